import type { Failures } from './failures.ts'
import type { Filter } from './filter.ts'
import type { TreeEntry } from './tree.ts'

/** `update` replaces an entry or its contents, and `metadata` changes only its mode, time or the like. */
export type Change = 'create' | 'update' | 'metadata' | 'delete'

/** What distinguishes `put`, `get`, `cp`, `mv`, `sync` and `snap restore`. */
export interface CopyRules {
  /** What must match, besides the size, for a file to count as unchanged. With `nothing`, every file is copied. */
  readonly comparison: 'time' | 'contents' | 'time-and-contents' | 'nothing'
  /** Which existing entries may be replaced. `entries` includes empty directories, and `trees` all directories. */
  readonly replaces: 'nothing' | 'entries' | 'trees'
  /**
   * Makes the destination a mirror: an existing top directory gets the source's metadata too, and metadata that cannot
   * be set is a failure rather than a warning.
   */
  readonly isMirror?: boolean
  /** Also copies owners, groups, attributes and ACLs. */
  readonly isExtended?: boolean
  /** Lets a source give other members more access to an existing entry of a volume. Default: `isExtended`. */
  readonly widens?: boolean
  /** Deletes what the source does not have, once everything has been copied. */
  readonly deletes?: boolean
  /** Removes each source entry once it is copied. A directory stays if anything in it was skipped or has failed. */
  readonly isMove?: boolean
  /** Leaves the SQLite journals beside a written file that its source lacks. By default, they are moved aside. */
  readonly keepsJournals?: boolean
  readonly isDryRun?: boolean
  readonly isExcluded?: Filter
  readonly onChange?: (change: Change, relativePath: string, entry: TreeEntry, replaced?: TreeEntry) => void
  /** Is called for each entry that only the destination has, in a directory that both sides have. */
  readonly onExtraneous?: (entry: TreeEntry) => void
  readonly tally: CopyTally
  readonly failures: Failures
}

/** Receives the progress of a copy. */
interface CopyTally {
  file(): void
  /** Reports a socket, pipe or device, which is not copied. */
  skip(path: string): void
  /** Reports an entry that keeps stricter permissions than its source has. */
  keptStricter?(): void
  /** Reports a directory that does not get its source's group. */
  lostGroup?(): void
  warn(text: string): void
}
