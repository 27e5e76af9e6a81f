import { existsSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Plain } from '../../overlay/index.ts'
import {
  activePrefix,
  isInPlace,
  mergeFields,
  readDescription,
  type Each,
  type JobDescription,
  type JobFields,
} from '../protocol/index.ts'
import type { FolderContext } from './folder/index.ts'
import type { LeftOut } from './left-out.ts'
import type { TypedCommand } from './unsent.ts'
import { checkItems } from './item-check.ts'
import type { UnsentNote } from './unsent.ts'

/** The limit on the files that travel in the submission's own request. Larger inputs are sent as a snapshot. */
export const INPUT_BYTES_MAX = 7 * 1024 * 1024
/** How much of the signed request a list of such files may take, and what each takes beside its name. */
const LIST_BYTES_MAX = 24 * 1024
const LISTED_FILE_BYTES = 92
/** The longest `stage.in` that is kept as written if the files are in a snapshot. */
const NAMES_BYTES_MAX = 8 * 1024

export interface InputSource {
  /** The file's name in the sandbox. */
  readonly name: string
  /** The local file, directory or pattern. */
  readonly file: string
  /** The contents, for an input that is not on disk. Implies `inline`. */
  readonly bytes?: Uint8Array
  /** Sends the file with the submission itself, even if the job has a folder. */
  readonly inline?: true
  /** Whether an item of `each` names the file. */
  readonly isItem?: boolean
  /** Whether the user did not name this very file. If it is a credential, it then stays behind. */
  readonly isImplied?: boolean
  /** Set for a list of items that the job's dependencies can still change. */
  readonly early?: EarlyItems
}

/** The fields from which a provisional list of items was made. */
export interface EarlyItems {
  readonly each: Each
  readonly array: Plain | undefined
  /** Whether the items could not be listed yet, so that a single one stands in for them. */
  readonly isMissing: boolean
}

export interface JobWithInputs {
  readonly raw: Plain
  readonly inputs: readonly InputSource[]
  /** The submit directory, unless the description names one. Default: the current directory. */
  readonly directory?: string | undefined
  /** Sends a home directory or a large folder without asking. */
  readonly yes?: boolean | undefined
  /** Leaves out the results of earlier jobs that Git ignores. */
  readonly fresh?: boolean | undefined
  /** The paths of those that were sent. `withFolder` sets it. */
  readonly sentResults?: ReadonlySet<string>
  /** The earlier runs of a job that is repeated as a whole. It starts without their results, unless it continues from them. */
  readonly replaces?: readonly string[] | undefined
  /** What stayed behind although the job may need it. `withFolder` sets it. */
  readonly leftOut?: LeftOut | undefined
  /** An idempotency key: the same job with the same key is only created once. */
  readonly key?: string
  /** Stands in for the snapshot when jobs with one key are compared. `withFolder` sets it. */
  readonly contentDigest?: string | undefined
  /** The Git commit and branch of the job's folder. `withFolder` looks them up. */
  readonly commit?: string | undefined
  readonly branch?: string | undefined
  /** Set for the rerun of a job that was signed before 0.5, whose command line is for sh. */
  readonly hasFormerDefaults?: boolean | undefined
  /** The command to check for local files and programs that are not sent. */
  readonly typed?: TypedCommand
  /** Warnings to print before anything is sent. */
  readonly notes?: readonly string[] | undefined
}

/**
 * Sends a job's folder and the inputs that do not fit in its submission. Returns the job with the completed description
 * and the remaining inputs. A few small files are left as they are, which nodes of every version accept.
 */
export async function withFolder<Job extends JobWithInputs>(
  context: FolderContext,
  job: Job,
  { isDryRun = false } = {},
): Promise<Job> {
  for (const note of job.notes ?? []) context.output?.progress(note, 'warning')
  if (!job.inputs.some(({ early }) => early?.isMissing)) checkItems(job.raw, job.inputs)
  const sent = await sendFiles(context, job, isDryRun)
  // A file that cannot be inspected must not stop the submission.
  for (const { text, topic } of await notesFor(sent).catch(() => [])) context.output?.progress(text, 'warning', topic)
  return sent
}

async function notesFor({ raw, typed, sentResults }: JobWithInputs): Promise<UnsentNote[]> {
  if (!typed) return []
  const description = readDescription(raw)
  const words = [...(typed.code?.split(/\s+/) ?? []), ...(typed.words ?? [])]
  const mayLackSomething =
    description.stage.here ||
    activePrefix(process.env) ||
    words.some((word) => !word.startsWith('/') && existsSync(word))
  return mayLackSomething ? (await import('./unsent.ts')).unsentNotes(typed, description, process.env, sentResults) : []
}

async function sendFiles<Job extends JobWithInputs>(context: FolderContext, job: Job, isDryRun: boolean): Promise<Job> {
  const raw = job.raw as JobFields
  if (!raw?.['stage']) return job
  const description = readDescription(raw)
  const { stage } = description
  const inline = job.inputs.filter(isInline)
  if (stage.snapshot || isInPlace(stage)) return { ...job, inputs: inline }
  if (!stage.here && (inline.length === job.inputs.length || fitInSubmission(job.inputs))) return job
  const { checkoutOf, previewFolder, sendFolder } = await import('./folder/index.ts')
  const directory = resolve(stage.directory ?? job.directory ?? '.')
  const checkout = stage.here ? checkoutOf(directory) : undefined
  const sentResults = new Set<string>()
  let contentDigest: string | undefined
  let leftOut: LeftOut | undefined
  const added = await (isDryRun ? previewFolder : sendFolder)(context, {
    raw,
    description,
    directory,
    inputs: job.inputs.filter((input) => !isInline(input)),
    yes: job.yes === true,
    fresh: job.fresh === true,
    replaces: job.replaces,
    sentResults,
    onLeftOut: (found) => (leftOut = found),
    onDigest: job.key === undefined ? undefined : (digest) => (contentDigest = digest),
  })
  const fields = { ...(raw['stage'] as JobFields), ...shortenedNames(description, inline) }
  return {
    ...job,
    raw: mergeFields({ ...raw, stage: fields }, added ?? {}),
    inputs: inline,
    commit: (await checkout)?.commit,
    branch: (await checkout)?.branch,
    sentResults,
    contentDigest,
    leftOut,
  }
}

export const loadFolder = (): Promise<typeof import('./folder/index.ts')> => import('./folder/index.ts')

/** Throws `FILE_UNREADABLE` unless every input exists or is a pattern with a match. */
export async function checkInputs(inputs: readonly InputSource[]): Promise<void> {
  const absent = inputs.filter(({ file, bytes }) => bytes === undefined && !existsSync(file))
  if (absent.length > 0) (await import('./folder/index.ts')).expandInputs(absent)
}

function isInline({ inline, bytes }: InputSource): boolean {
  return inline === true || bytes !== undefined
}

function fitInSubmission(inputs: readonly InputSource[]): boolean {
  let [contentBytes, listBytes] = [0, 0]
  for (const { name, file, bytes } of inputs) {
    const stats = existsSync(file) ? statSync(file) : undefined
    contentBytes += bytes?.length ?? (stats?.isFile() ? stats.size : Infinity)
    listBytes += LISTED_FILE_BYTES + 2 * Buffer.byteLength(name)
  }
  return contentBytes <= INPUT_BYTES_MAX && listBytes <= LIST_BYTES_MAX
}

/** Abbreviates a long `stage.in`, such as a pattern that the shell expanded. The snapshot has the exact list. */
function shortenedNames({ stage, container }: JobDescription, inline: readonly InputSource[]): JobFields {
  if (Buffer.byteLength(stage.in.join()) <= NAMES_BYTES_MAX) return {}
  const exact = new Set([container, ...inline.map(({ name }) => name)])
  const tops = new Set(stage.in.filter((name) => !exact.has(name)).map((name) => name.split('/', 1)[0]))
  return { in: [...stage.in.filter((name) => exact.has(name)), tops.size === 1 ? `${[...tops][0]}/**` : '**'] }
}
