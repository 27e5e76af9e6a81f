import type { Attributes, NamedQueue } from '../../overlay/index.ts'
import type { Mappings } from '../protocol/index.ts'

/** The circumstances in which a script is submitted. A conversion has none, so its result depends on the file alone. */
export interface Invocation extends Mappings {
  /** The absolute path of the submit directory. */
  readonly directory?: string
  /** The submitter's environment variables. */
  readonly env?: Readonly<Record<string, string | undefined>>
  readonly user?: string
  readonly host?: string
  readonly nowMs?: number
  /** sbatch options from the command line, such as `--mem=4G`. They make any script a Slurm script. */
  readonly sbatch?: readonly string[]
  /** Returns the attributes of the grid's nodes. It is called only if the job depends on them. */
  readonly nodes?: () => readonly Attributes[]
  /** Returns the submitter's jobs, newest first, if they are known. It is called only to resolve a job's name. */
  readonly jobs?: () =>
    | readonly { readonly id: string; readonly name: string; readonly hasEnded: boolean }[]
    | undefined
  /** Returns the grid's named queues, if they are known. It is called only if a script names one. */
  readonly queues?: () => readonly NamedQueue[] | undefined
  readonly files?: LocalFiles
}

/** The submitter's files, by absolute path. */
export interface LocalFiles {
  /** Throws a `RoostError` if the file cannot be read. */
  read(path: string): string
  isFile(path: string): boolean
  isDirectory(path: string): boolean
  /** Returns the sorted paths that match a pattern. A relative one starts in the submit directory. */
  match(pattern: string): readonly string[]
  /** Returns whether this is a directory of the submitter's, as opposed to a common one such as `/tmp`. */
  isOwnDirectory(path: string): boolean
}
