import { RoostError, type Plain } from '../../overlay/index.ts'
import type { JobDescription, JobFields } from '../protocol/index.ts'
import type { Invocation } from './invocation.ts'
import type { Position } from './position.ts'

/** Real job files are a page or two. The limit guards against mistakes and abuse. */
export const JOB_TEXT_BYTES_MAX = 96 * 1024

/** One job parsed from a file in any format. */
export interface JobText {
  /** The job in the native format, as written or as translated. This is what gets signed. */
  readonly raw: Plain
  readonly description: JobDescription
  /** Warnings for the submitter about ignored or altered settings, each with its position. */
  readonly notes: readonly string[]
  /** Returns a copy of `error` with the file position that corresponds to its `data.path`. */
  readonly placed: (error: RoostError) => RoostError
  /** Set if `run` holds a script's text, followed by its arguments. */
  readonly isScript?: true
  /** For a script: the text that runs, and the environment that it activates, as a value of `env-from`. */
  readonly script?: { readonly text: string; readonly activates?: string }
  /** For a batch script: its text, directory and command line, without what it inherits from its submitter. */
  readonly request?: readonly unknown[]
  /** Set if the format gives command-line arguments a meaning of its own, so that they are not passed to the job. */
  readonly hasUsedArguments?: true
  /** The overridden fields that the reader has already applied in its format's own way. */
  readonly consumed?: readonly string[]
  /** Information for the submitter that is not a warning, such as which variables are sent. */
  readonly remarks?: readonly string[]
  /** The sources of those `stage.in` entries that are not next to the job file. */
  readonly inputs?: readonly JobInput[]
  /** The values of those `secrets` that the reader already knows. */
  readonly secrets?: Readonly<Record<string, string>>
  /** The options of `submit` that the file asks for. */
  readonly flags?: Readonly<Partial<Record<'wait' | 'dryRun' | 'parsable' | 'quiet', true>>>
}

export interface JobInput {
  readonly name: string
  /** The local path, or a label if `bytes` holds the content. */
  readonly file: string
  readonly bytes?: Uint8Array<ArrayBuffer>
}

/** What the command line adds to a job file. */
export interface ReadOptions extends Invocation {
  /** Fields in the native format that take precedence over the file's. */
  readonly overrides?: JobFields
  /** Arguments for the job's script or program. */
  readonly args?: readonly string[]
  /** The command line that the script was made from, for `--wrap`. */
  readonly wrap?: string | undefined
  /** For a rerun: the job that it repeats, whose variables take precedence over the submitter's. */
  readonly original?: OriginalJob | undefined
}

export interface OriginalJob extends Pick<JobDescription, 'env' | 'secrets' | 'run'> {
  /** The values of the secrets that it inherited from its submitter's shell, if they are known. */
  readonly exported?: Readonly<Record<string, string>> | undefined
}

/** Reads a file that a job file refers to by relative path. Returns its display name and contents. */
export type ReadIncluded = (path: string) => { readonly file: string; readonly text: string }

export function jobTextTooLong(file: string, bytesMax = JOB_TEXT_BYTES_MAX): RoostError {
  return new RoostError('JOB_MALFORMED', `${file}: a job file can have at most ${bytesMax} bytes`, {
    file,
    hint: 'move long content to a separate file and list it in `stage: { in: [...] }`',
  })
}

/** Prefixes a message with `file:line:column`. Line 0 stands for a setting from outside the file. */
export function where(file: string, position: Position | undefined, message: string): string {
  return position?.line ? `${file}:${position.line}:${position.column}: ${message}` : `${file}: ${message}`
}
