import { createHash } from 'node:crypto'
import { readFile, stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import {
  VOLUME_GRANT_ACTION,
  volumeGrantOf,
  RoostError,
  type KeyedVolumeGrant,
  type Plain,
} from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { readDescription, SUBMIT_ACTION, volumesOf, type JobDescription } from '../protocol/index.ts'
import type { Submitted } from '../service/index.ts'
import { ask } from './daemon.ts'
import { encodeStatement } from './statement.ts'

/** All input files of one job: what fits one request. Larger data belongs into files of the grid. */
export const INPUT_BYTES_MAX = 7 * 1024 * 1024

export interface InputSource {
  /** Its name in the sandbox. */
  readonly name: string
  /** Where it lies here. */
  readonly file: string
}

interface Submittable {
  readonly raw: Plain
  readonly inputs: readonly InputSource[]
  /** The same job under the same key is submitted once. */
  readonly key?: string
  /** Volumes that the job may use. Default: those that its description names. */
  readonly volumes?: readonly string[] | undefined
  /** As what `@last` stands for it; a job where it is not given. */
  readonly kind?: 'job' | 'reservation'
}

/** Reads the input files, signs and submits. Resolves when the job is kept. */
export async function submitDescription(
  context: CommandContext,
  { kind = 'job', ...job }: Submittable,
): Promise<Submitted> {
  const submitted = await submitJob(context, job)
  context.last.set(kind, submitted.id)
  if (submitted.lacks !== undefined) context.output.progress(submitted.lacks)
  return submitted
}

/** Signs and sends a job with its input files and volume grants. Both the CLI and the client library submit through this. */
export async function submitJob(
  context: Pick<CommandContext, 'fetch' | 'node' | 'sign' | 'keys'>,
  { raw, inputs, key, volumes }: Omit<Submittable, 'kind'>,
): Promise<Submitted> {
  const files = await readInputs(inputs)
  const loans = await lend(context, volumes ?? volumesOf(readDescription(raw)))
  const body = {
    // It will control the job, and the signature says so.
    controller: await context.node(),
    description: raw,
    inputs: files.map(({ name, bytes, sha256 }) => ({ name, bytes: bytes.length, sha256 })),
    ...(key !== undefined && { key }),
    ...(loans.length > 0 && { loans }),
  }
  const statement = encodeStatement(await context.sign(SUBMIT_ACTION, body))
  return ask<Submitted>(context, '/jobs', { method: 'POST', ...contentOf(statement, files) })
}

/** A form only where there are files: it takes longer to write and to read than all else of a submission. */
function contentOf(statement: Uint8Array<ArrayBuffer>, files: readonly ReadInput[]): RequestInit {
  if (files.length === 0) return { headers: { 'content-type': 'application/cbor' }, body: statement }
  const form = new FormData()
  form.set('statement', new Blob([statement]))
  for (const { sha256, bytes } of files) form.set(sha256, new Blob([bytes]))
  return { body: form }
}

/** What lets the nodes that run a job use volumes as its owner does. */
function lend(
  { sign, keys }: Pick<CommandContext, 'sign' | 'keys'>,
  volumes: readonly string[],
): Promise<KeyedVolumeGrant[]> {
  return Promise.all(
    volumes.map(async (volume) => {
      const key = await keys.get(volume)
      return { ...volumeGrantOf(await sign(VOLUME_GRANT_ACTION, { volume }), volume), ...(key && { key }) }
    }),
  )
}

/** Says what a grid that is small cannot survive. */
export function tellOfFewCopies({ output }: CommandContext, { copies, copiesWanted }: Submitted): void {
  if (copies >= copiesWanted) return
  const now =
    copies === 1
      ? 'only this machine keeps the job: while it is away the job waits, and what runs elsewhere is stopped'
      : `${copies} machines keep the job`
  output.progress(`${now}; ${copiesWanted} keep it as soon as the grid has so many`)
}

/** The files that a description names, below this directory. */
export function inputsOf(description: JobDescription, directory: string): InputSource[] {
  return description.stage.in.map((name) => ({ name, file: resolve(directory, name) }))
}

interface ReadInput {
  readonly name: string
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly sha256: string
}

/** Whether they are there, and not too large together. */
export async function checkInputs(inputs: readonly InputSource[]): Promise<void> {
  let bytesLeft = INPUT_BYTES_MAX
  for (const { file } of inputs) {
    bytesLeft -= await sizeOf(file)
    if (bytesLeft < 0)
      throw new RoostError('MESSAGE_TOO_LARGE', `the input files have more than ${INPUT_BYTES_MAX} bytes together`, {
        hint: 'put large files on a web server, and name them under `stage: { from: { NAME: URL } }`',
      })
  }
}

async function readInputs(inputs: readonly InputSource[]): Promise<ReadInput[]> {
  await checkInputs(inputs)
  const files: ReadInput[] = []
  for (const { name, file } of inputs) {
    const bytes = new Uint8Array(await readFile(file).catch(unreadable(file)))
    files.push({ name, bytes, sha256: createHash('sha256').update(bytes).digest('hex') })
  }
  return files
}

/** Asked before it is read: a file may be larger than memory. */
async function sizeOf(file: string): Promise<number> {
  const found = await stat(file).catch(unreadable(file))
  if (!found.isFile()) throw new RoostError('FILE_UNREADABLE', `the input ${file} is not a file`)
  return found.size
}

const UNREADABLE: Readonly<Record<string, string>> = {
  ENOENT: 'does not exist',
  EISDIR: 'is a directory',
  EACCES: 'may not be read by you',
}

export function unreadable(file: string): (cause: NodeJS.ErrnoException) => never {
  return (cause) => {
    const why = UNREADABLE[cause.code ?? ''] ?? `cannot be read: ${cause.message}`
    throw new RoostError('FILE_UNREADABLE', `${file} ${why}`, { cause })
  }
}
