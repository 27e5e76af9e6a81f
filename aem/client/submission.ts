import { createHash, hash } from 'node:crypto'
import { readFile, stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import { RoostError, type Plain } from '../../overlay/index.ts'
import type { CommandContext, SignedStatement } from '../../overlay/contract/index.ts'
import { inLocalTime, noteOwnService } from '../../lib/terminal/index.ts'
import {
  malformedJob,
  readDescription,
  SECRETS_INPUT,
  SUBMISSION_FORMAT,
  SUBMIT_ACTION,
  mergeFields,
  isInPlace,
  isRegistryImage,
  canResume,
  resumeOf,
  GRANT_ACTION,
  grantBodyOf,
  SERVE_ACTION,
  type InputFile,
  type JobDescription,
  type JobFields,
} from '../protocol/index.ts'
import type { Submitted } from '../service/index.ts'
import { earlySignalNote, lowLimitNote, queueLimitNotes } from './early-ends.ts'
import { requestJson } from './job-api.ts'
import { INPUT_BYTES_MAX, withFolder, type InputSource, type JobWithInputs } from './job-inputs.ts'
import { leftOutNotes, type LeftOut } from './left-out.ts'
import { refuseStrayPlaceholders } from './stray-placeholders.ts'
import { encodeStatement } from './statement.ts'
import { sealBody, secretsInputs, splitGrants, type JobSecrets, type RegistryLogin } from '../secrets/index.ts'
import { mapForSite } from './mappings.ts'
import { withQueue } from './queues.ts'
import { grantVolumes } from './volume-grants.ts'
import { withAccessList } from './reservation-name.ts'

type SubmitContext = Pick<CommandContext, 'fetch' | 'node' | 'submitNode' | 'resumesJobs' | 'sign' | 'keys'> &
  Partial<Pick<CommandContext, 'output' | 'signal' | 'stateDir'>>

export interface Submittable extends JobWithInputs {
  /** Secret variables by name. Those that only the description names are read from the environment. */
  readonly secrets?: Readonly<Record<string, string>> | undefined
  /** The login with which nodes pull the job's image. `submitJob` looks it up. */
  readonly registryLogin?: RegistryLogin | undefined
  /** The directory to which `env-from` is relative. Default: `directory`. */
  readonly envFromDirectory?: string
  /** The variables that locate the submitter's environments and indexes. Default: those of this process. */
  readonly submitterEnv?: NodeJS.ProcessEnv
  /** A SHA-256 that decides whether two submissions with one key are the same job. Default: see `fingerprintOf`. */
  readonly fingerprint?: string | undefined
  /** Set if `key` has never been sent before, so that the job need not wait for a log without a quorum. */
  readonly isNewKey?: boolean | undefined
  /** Volumes that the job's nodes may use as a whole. Default: only the paths that its description names. */
  readonly volumes?: readonly string[] | undefined
  /** Forbids taking anything from this process's files or environment, for a job that a browser sent. */
  readonly isSelfContained?: true
  /** Receives the job as it is signed, with its pinned image and its folder. */
  readonly onSigned?: (description: Plain, inputs: readonly InputFile[]) => void
  /** Which `@last` to update. Default: `job`. */
  readonly kind?: 'job' | 'reservation'
}

/** The daemon's reply, and what the client did not send. */
export type SubmittedJob = Submitted & { readonly leftOut?: LeftOut }

/** Submits a job from the CLI, updates `@last` and prints any warning. Resolves once the job is stored. */
export async function submitDescription(
  context: CommandContext,
  { kind = 'job', ...job }: Submittable,
): Promise<SubmittedJob> {
  const submitted = await submitJob(context, job)
  context.last.set(kind, submitted.id)
  const { service } = readDescription(job.raw)
  if (service) noteOwnService(context, service.name)
  if (submitted.lacks !== undefined) context.output.progress(inLocalTime(submitted.lacks), 'warning')
  return submitted
}

/** Signs and sends a job with its input files and volume grants. Both the CLI and the client library submit through this. */
async function submitJob(context: SubmitContext, given: Omit<Submittable, 'kind'>): Promise<SubmittedJob> {
  const warn = (text: string): void => context.output?.progress(text, 'warning')
  const job = { ...given, raw: await withAccessList(context, await withQueue(context, given.raw)) }
  const description = readDescription(job.raw)
  const { container, envFrom } = description
  refuseChild(description)
  refuseStrayPlaceholders(job.raw as JobFields)
  const notes = [
    ...(description.queue ? queueLimitNotes(readDescription(given.raw), description) : []),
    earlySignalNote(description),
    lowLimitNote(description),
    container?.endsWith('.sif') ? 'a SIF file is no image for --container; run it with `apptainer exec`' : undefined,
  ]
  for (const note of notes) if (note !== undefined) warn(note)
  if (job.isSelfContained) requireSelfContained(job, description)
  // Report a missing secret before anything is uploaded.
  secretValues(description, job.secrets)
  const pinned = isRegistryImage(container)
    ? await (await import('./job-image.ts')).withPinnedImage(job, description, context.signal)
    : job
  if (pinned.registryLogin) context.output?.progress('the image is private; your registry login is sent as a secret')
  // A job that is run again brings its original files.
  if (envFrom === undefined || envFrom.sha256 !== undefined) return sendJob(context, pinned)
  const { withEnvironmentFiles } = await import('./job-environment.ts')
  return withEnvironmentFiles(pinned, envFrom, context.output, (complete) => sendJob(context, complete))
}

/** Throws for the description of a child. Another machine wrote it, and it could name any local file or secret. */
export function refuseChild({ parent }: JobDescription): void {
  if (parent)
    throw new RoostError('USAGE', `this job was submitted by job ${parent.job}, and cannot be submitted again`, {
      hint: 'rerun its parent, or submit its command yourself',
    })
}

/** Throws `JOB_MALFORMED` if submitting the job would read a local file or variable. */
export function requireSelfContained(
  { inputs, secrets = {} }: Pick<Submittable, 'inputs' | 'secrets'>,
  { stage, envFrom, secrets: names = [] }: JobDescription,
): void {
  const missing = names.filter((name) => !Object.hasOwn(secrets, name))
  if (missing.length > 0) throw malformedJob(['secrets'], `enter a value for ${missing.join(', ')}`)
  if (envFrom && envFrom.sha256 === undefined)
    throw malformedJob(['env-from'], 'only `roost submit` can collect the files of an environment')
  if ((stage.here && !stage.snapshot && !isInPlace(stage)) || inputs.some(({ bytes }) => bytes === undefined))
    throw malformedJob(['stage'], 'only `roost submit` can send local files')
}

async function sendJob(context: SubmitContext, given: Submittable): Promise<SubmittedJob> {
  const job = await withFolder(context, given)
  const { statement, jobKey, files } = await signJob(context, job)
  const content = contentOf(encodeStatement({ ...statement, ...(jobKey && { jobKey }) }), files)
  const path = job.isNewKey ? '/jobs?isNewKey=true' : '/jobs'
  const submitted = await requestJson<Submitted>(context, path, { method: 'POST', ...content })
  return { ...submitted, ...(job.leftOut && { leftOut: job.leftOut }) }
}

/** Submits a job for the client library. Its `stage.in` paths are relative to the submit directory. */
export async function submitFromDirectory(
  context: SubmitContext,
  job: Omit<Submittable, 'kind' | 'inputs'>,
): Promise<Submitted & { readonly warnings: readonly string[] }> {
  const raw = await mapForSite(context, job.raw)
  const description = readDescription(raw)
  const { leftOut, ...submitted } = await submitJob(context, {
    ...job,
    raw,
    inputs: inputsOf(description, description.stage.directory ?? job.directory ?? '.'),
  })
  return { ...submitted, warnings: [...leftOutNotes(leftOut), ...(submitted.lacks?.split('\n') ?? [])] }
}

interface SignedJob {
  readonly statement: SignedStatement
  /** The key to the sealed part, for the submit node. */
  readonly jobKey?: Uint8Array
  readonly files: readonly ReadInput[]
}

/** Reads a job's input files, and seals and signs its submission, without sending it. */
export async function signJob(context: SubmitContext, submittable: Submittable): Promise<SignedJob> {
  const {
    raw: given,
    inputs,
    key,
    contentDigest,
    commit,
    branch,
    volumes,
    secrets,
    registryLogin,
    onSigned,
  } = submittable
  const job = (await context.resumesJobs?.()) ? withResume(given) : given
  const raw = secrets ? mergeFields(job as JobFields, { secrets: Object.keys(secrets).toSorted() }) : job
  const description = readDescription(raw)
  const variables = secretValues(description, secrets)
  const staged = await readInputs(inputs)
  const { grantId, grants, grantEnds } = await grantVolumes(context, description, volumes)
  const { loans, volumeKeys } = splitGrants(grants)
  const files = [...staged, ...secretsInputs({ variables, registry: registryLogin, volumeKeys })]
  const fingerprint =
    submittable.fingerprint ?? (contentDigest && fingerprintOf(raw as JobFields, files, contentDigest))
  // The signature binds the job to the node that will control it.
  const controller = await (context.submitNode ?? context.node)()
  const grant = description.children && (await context.sign(GRANT_ACTION, grantBodyOf(description, controller)))
  const { service } = description
  const body = {
    controller,
    ...(service && {
      serviceGrant: (await context.sign(SERVE_ACTION, {
        controller,
        name: service.name,
        volumes: loans.map(({ volume }) => volume),
        grantId,
      })) as unknown as Plain,
    }),
    ...(!submittable.hasFormerDefaults && { format: SUBMISSION_FORMAT }),
    description: raw,
    inputs: files.map(({ name, bytes, sha256 }) => ({ name, bytes: bytes.length, sha256 })),
    ...(key !== undefined && { key }),
    ...(fingerprint !== undefined && { fingerprint }),
    ...(commit !== undefined && { commit }),
    ...(branch !== undefined && { branch }),
    ...(loans.length > 0 && { loans, grantEnds }),
    ...(grant && { grant: grant as unknown as Plain }),
  }
  onSigned?.(raw, body.inputs)
  // A reservation runs nothing, so all of it is outline.
  if (description.reserve) return { statement: await context.sign(SUBMIT_ACTION, body), files }
  const sealed = sealBody(body)
  return { statement: await context.sign(SUBMIT_ACTION, sealed.body), jobKey: sealed.key, files }
}

/** Hashes a job with a snapshot, whose own hash also covers file times. Other jobs are compared as they are sent. */
function fingerprintOf(raw: JobFields, files: readonly ReadInput[], contentDigest: string): string {
  const job = { ...raw, stage: { ...(raw['stage'] as JobFields), snapshot: contentDigest } }
  const inputs = files.filter(({ name }) => name !== SECRETS_INPUT).map(({ name, sha256 }) => [name, sha256])
  const sorted = (_: string, value: unknown): unknown =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).toSorted(([one], [other]) => (one < other ? -1 : 1)))
      : value
  return hash('sha256', JSON.stringify([job, inputs], sorted))
}

/** Adds `resume` to a job that does not set it and would gain from it. */
function withResume(raw: Plain): Plain {
  const job = readDescription(raw)
  const gains = job.resume === undefined && canResume(job) && !resumeOf(job) && !job.interactive
  return gains ? { ...(raw as JobFields), resume: true } : raw
}

/**
 * Builds the request body. Uses a multipart form only if there are files, because a form is the slowest part of a
 * submission.
 */
function contentOf(statement: Uint8Array<ArrayBuffer>, files: readonly ReadInput[]): RequestInit {
  if (files.length === 0) return { headers: { 'content-type': 'application/cbor' }, body: statement }
  const form = new FormData()
  form.set('statement', new Blob([statement]))
  for (const { sha256, bytes } of files) form.set(sha256, new Blob([bytes]))
  return { body: form }
}

/** Warns if the grid is too small, or too much of it is down, to replicate the job fully. */
export function warnIfUnderReplicated(
  { output }: CommandContext,
  { copies, copiesWanted, isInterim, gateway = 'this machine' }: Submitted,
): void {
  if (isInterim)
    return output.progress(
      `the job log has no quorum, so this job is stored only on ${gateway} until the other replicas return; if they are lost for good, run \`roost recover\``,
      'warning',
    )
  if (copies >= copiesWanted) return
  const where = copies === 1 ? `only on ${gateway}` : `on ${copies} machines`
  const text = `the job log is stored ${where} (${copiesWanted} copies once enough machines are up)`
  // In a small grid this is the normal state, and only a single copy is at risk.
  if (copies === 1 || output.json) output.progress(text, 'warning', text)
  else output.detail?.(text)
}

/** Resolves a description's input files against `directory`. */
export function inputsOf(description: JobDescription, directory: string): InputSource[] {
  return description.stage.in.map((name) => ({ name, file: resolve(directory, name) }))
}

interface ReadInput {
  readonly name: string
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly sha256: string
}

/** Throws if one of a job's secrets is not set, or if the files of its environment cannot be read. */
export async function checkEnvironment(job: Submittable): Promise<void> {
  const description = readDescription(job.raw)
  const { envFrom } = description
  secretValues(description, job.secrets)
  if (envFrom && envFrom.sha256 === undefined)
    await (await import('./job-environment.ts')).environmentFilesOf(job, envFrom)
}

/** Throws unless all input files exist and together fit within `INPUT_BYTES_MAX`. */
async function requireSmall(inputs: readonly InputSource[]): Promise<void> {
  let bytesLeft = INPUT_BYTES_MAX
  for (const { file, bytes } of inputs) {
    bytesLeft -= bytes?.length ?? (await sizeOf(file))
    if (bytesLeft < 0)
      throw new RoostError('MESSAGE_TOO_LARGE', `the input files exceed ${INPUT_BYTES_MAX} bytes in total`, {
        hint: 'move large content to a separate file, and list it under `stage: { in: [...] }`',
      })
  }
}

async function readInputs(inputs: readonly InputSource[]): Promise<ReadInput[]> {
  await requireSmall(inputs)
  const files: ReadInput[] = []
  for (const { name, file, bytes: given } of inputs) {
    const bytes = new Uint8Array(given ?? (await readFile(file).catch(unreadable(file))))
    files.push({ name, bytes, sha256: createHash('sha256').update(bytes).digest('hex') })
  }
  return files
}

/** Returns a file's size without reading it, since it may not fit in memory. */
async function sizeOf(file: string): Promise<number> {
  const found = await stat(file).catch(unreadable(file))
  if (!found.isFile()) throw new RoostError('FILE_UNREADABLE', `the input ${file} is not a file`)
  return found.size
}

const UNREADABLE: Readonly<Record<string, string>> = {
  ENOENT: 'does not exist',
  EISDIR: 'is a directory',
  EACCES: 'cannot be read: permission denied',
}

export function unreadable(file: string): (cause: NodeJS.ErrnoException) => never {
  return (cause) => {
    const why = UNREADABLE[cause.code ?? ''] ?? `cannot be read: ${cause.message}`
    throw new RoostError('FILE_UNREADABLE', `${file} ${why}`, { cause })
  }
}

/**
 * Returns the `given` secrets, and the others that a job names, which come from this process's environment. Throws
 * `USAGE` if one is not set.
 */
function secretValues(
  { secrets: names = [] }: Pick<JobDescription, 'secrets'>,
  given: JobSecrets['variables'] = {},
): JobSecrets['variables'] {
  const values = new Map(Object.entries(given))
  const unknown = names.filter((one) => !values.has(one))
  const [unset, ...others] = unknown.filter((name) => typeof process.env[name] !== 'string')
  if (unset !== undefined) {
    const more = others.length > 0 ? `, nor ${others.join(', ')}` : ''
    throw new RoostError('USAGE', `secret ${unset} is not set in the environment${more}`, {
      hint: `export it first, for example with \`read -rs ${unset} && export ${unset}\``,
    })
  }
  for (const name of unknown) values.set(name, process.env[name]!)
  return Object.fromEntries(values)
}
