/**
 * The rules by which a job's results merge into a tree, whether that is the user's folder, the sandbox of a later job, or
 * that of another node after `srun`. It is a three-way merge, as in Git: `base` is what the job started with, `theirs` what it
 * left, and `ours` what the tree has. Each is a name for a content, and undefined means that the path is absent. The rules see
 * neither times nor the disk.
 */

/** Where the contents of `ours` came from, relative to the results that are being merged. */
export type Origin =
  /** The user, who may also have deleted it. */
  | 'user'
  /** What these replace: a result that the job built on, a look at the job while it ran, or nothing. */
  | 'superseded'
  /** The user or job that wrote or deleted it already had these results. */
  | 'newer'
  /** A result that was in the tree when the job was sent, but stayed behind. */
  | 'unseen'
  /** A job that ran in parallel. */
  | 'parallel'
  /** An element that this partial rerun of an array does not repeat. */
  | 'sibling'

export interface PathState {
  readonly base: string | undefined
  readonly ours: string | undefined
  readonly theirs: string | undefined
  readonly origin: Origin
  /** Whether the contents of `ours` also exist outside this path, as in Git. It matters only for a deletion. */
  readonly hasCopy?: boolean
}

/**
 * `take` makes the path as the job left it, which may delete it. `set-aside` does so too, after renaming `ours`. After a
 * `conflict`, `ours` keeps the name, and `theirs` needs another.
 */
export type Action = 'keep' | 'take' | 'set-aside' | 'conflict'

export function decide({ base, ours, theirs, origin, hasCopy = false }: PathState): Action {
  if (ours === theirs || origin === 'newer') return 'keep'
  if (origin === 'superseded') return 'take'
  if (ours === undefined)
    return base === undefined || (origin !== 'user' && origin !== 'parallel') ? 'take' : 'conflict'
  // The job rewrote the file as it was.
  if (theirs !== undefined && theirs === base) return 'keep'
  if (origin === 'sibling') return theirs === undefined ? 'keep' : 'conflict'
  if (ours === base) return theirs !== undefined || hasCopy ? 'take' : 'conflict'
  return origin === 'unseen' ? 'set-aside' : 'conflict'
}

/** Decides for paths that make sense only together. They conflict if the two sides have changed any of them, even different ones. */
export function decideAsOne(parts: readonly PathState[]): Exclude<Action, 'set-aside'> {
  const differing = parts.filter(({ ours, theirs }) => ours !== theirs)
  const isChangedThere = differing.some(({ base, theirs, origin }) => theirs !== base || origin === 'superseded')
  if (!isChangedThere || differing.some(({ origin }) => origin === 'newer')) return 'keep'
  const isChangedHere = ({ base, ours, origin }: PathState): boolean =>
    ours !== undefined && ours !== base && origin !== 'superseded' && origin !== 'unseen'
  return differing.some(isChangedHere) ? 'conflict' : 'take'
}

/** One side's file: its contents, its base, and the contents of as many of its first bytes as that has. */
export interface Growth {
  readonly base: string
  readonly start: string | undefined
  readonly whole: string
}

/** Returns whether two writers have each added to a file. Both additions count even if they are equal, so ask before `decide`. */
export function areBothAppended(...sides: readonly [Growth, Growth]): boolean {
  return sides.every(({ base, start, whole }) => start === base && whole !== base)
}
