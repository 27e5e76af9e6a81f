import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { pipeline } from 'node:stream/promises'
import type { Output } from '../../overlay/contract/index.ts'
import {
  archiveOf,
  captureEnvironment,
  EDITABLES_DIRECTORY,
  editableInputs,
  type CapturedEnvironment,
  collectEnvironmentFiles,
  type EnvironmentFiles,
  type GpuBuild,
} from '../environment-files/index.ts'
import {
  ENVIRONMENT_ARCHIVE,
  gpuConditionsFor,
  isInstalledEnvironment,
  listText,
  mergeFields,
  readDescription,
  type EnvFrom,
  type JobFields,
} from '../protocol/index.ts'
import type { Submittable } from './submission.ts'

/** An archive up to this size travels with the submission. A larger one is sent like a folder, once per node. */
const INLINE_BYTES_MAX = 2 * 1024 ** 2

/** Packs the files of a job's environment, and calls `send` with the job that stages them. */
export async function withEnvironmentFiles<Result>(
  given: Submittable,
  envFrom: EnvFrom,
  output: Output | undefined,
  send: (job: Submittable) => Promise<Result>,
): Promise<Result> {
  const files = await environmentFilesOf(given, envFrom)
  const isCaptured = 'prefix' in files
  if (isCaptured) output?.progress(`captured the environment ${files.prefix} as ${basename(files.main)}`)
  for (const note of files.notes) output?.progress(note, 'warning')
  const directory = await mkdtemp(join(tmpdir(), 'roost-environment-'))
  try {
    const job = isCaptured ? await withEditables(given, files, directory, output) : given
    const [file, hash] = [join(directory, ENVIRONMENT_ARCHIVE), createHash('sha256')]
    await writeFile(file, archiveOf(files))
    await pipeline(createReadStream(file), hash)
    // A folder's hash covers modification times, and must repeat for an idempotency key to match.
    await utimes(file, 1, 1)
    const isInline = (await stat(file)).size <= INLINE_BYTES_MAX
    const input = { name: ENVIRONMENT_ARCHIVE, file, ...(isInline && { bytes: await readFile(file) }) }
    const variables = [...new Set([...(envFrom.variables ?? []), ...files.variables])]
    const pinned = {
      file: isCaptured ? basename(files.main) : envFrom.file,
      sha256: hash.digest('hex'),
      ...(variables.length > 0 && { variables }),
    }
    // A job that runs in place gets only inline inputs.
    const stage = { in: [input.name], ...(!isInline && readDescription(job.raw).stage.here && { here: 'copy' }) }
    const raw = { ...mergeFields(withGpuConditions(job, files.gpuBuild, output), { stage }), 'env-from': pinned }
    return await send({ ...job, raw, inputs: [...job.inputs.filter(({ name }) => name !== input.name), input] })
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

/** Returns the fields of a job, with a `where` that keeps it from the GPUs that its environment cannot use. */
function withGpuConditions(job: Submittable, build: GpuBuild | undefined, output: Output | undefined): JobFields {
  const fields = job.raw as JobFields
  const { gpus, where, env } = readDescription(fields)
  const choosesBuild = Object.entries(env).some(
    ([name, value]) => name === 'UV_TORCH_BACKEND' || (/^(UV|PIP)_/.test(name) && value.includes('/whl/')),
  )
  if (!gpus?.count || build === undefined || choosesBuild) return fields
  const { source, limits } = build
  if (limits === undefined) output?.progress(`${source} is built for CPUs only, and cannot use the GPU`, 'warning')
  const conditions = limits ? gpuConditionsFor(limits, where) : []
  if (conditions.length === 0) return fields
  output?.progress(`${source} needs ${listText(conditions.map(({ text }) => text))}`)
  const added = conditions.map(({ expression }) => expression).join(' && ')
  return { ...fields, where: where === 'true' ? added : `(${where}${/\/\/|#/.test(where) ? '\n' : ''}) && ${added}` }
}

export function environmentFilesOf(
  job: Submittable,
  { file }: EnvFrom,
): Promise<EnvironmentFiles | CapturedEnvironment> {
  const directory = resolve(job.envFromDirectory ?? job.directory ?? '.')
  if (!isInstalledEnvironment(file)) return collectEnvironmentFiles(resolve(directory, file))
  const secrets = [...(readDescription(job.raw).secrets ?? []), ...Object.keys(job.secrets ?? {})]
  return captureEnvironment(file, { directory, secrets, env: { ...(job.submitterEnv ?? process.env), ...job.secrets } })
}

/** Adds the code of editable packages to a job's inputs, unless its folder has it. */
async function withEditables(
  job: Submittable,
  { editables }: CapturedEnvironment,
  temporary: string,
  output: Output | undefined,
): Promise<Submittable> {
  const { stage } = readDescription(job.raw)
  const folder = stage.here ? resolve(stage.directory ?? job.directory ?? '.') : undefined
  const notes: string[] = []
  const added = (await Promise.all(editables.map((editable) => editableInputs(editable, folder, notes)))).flat()
  for (const note of notes) output?.progress(note, 'warning')
  const inputs = [...job.inputs, ...added]
  if (stage.here || added.length === 0) return { ...job, inputs }
  // A directory among the inputs makes them travel as a snapshot, whose files `stage.in` need not list.
  const parent = { name: EDITABLES_DIRECTORY, file: join(temporary, EDITABLES_DIRECTORY) }
  await mkdir(parent.file)
  await utimes(parent.file, 1, 1)
  const raw = mergeFields(job.raw as JobFields, { stage: { in: [parent.name] } })
  return { ...job, raw, inputs: [parent, ...inputs] }
}
