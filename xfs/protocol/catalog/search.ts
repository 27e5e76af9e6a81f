import {
  evaluate,
  EVALUATION_STEPS_MAX,
  ExpressionCache,
  isTrue,
  type EvaluationContext,
  type PeerId,
} from '../../../overlay/index.ts'
import { scopeOfInode, type NamedInode } from './inode-scope.ts'
import { PATH_BYTES_MAX } from './path.ts'
import type { Tree } from './tree.ts'

/**
 * The entries examined and the evaluation steps allowed for one reply. These block the catalog for about 10 ms, or 40
 * ms with the most expensive expression.
 */
const SEEN_COUNT_MAX = 2_000
const STEPS_MAX = 2 * EVALUATION_STEPS_MAX
/** The maximum estimated size of one page of search results or directory entries. */
export const PAGE_WEIGHT_MAX = 60_000
/** An upper bound on the size of an entry, excluding its path. */
const ENTRY_WEIGHT = 480

export interface FindQuestion {
  readonly directory: number
  /** The path of the directory, for expressions that refer to `path`. */
  readonly above: string
  readonly where: string
  /** The search resumes after this path. */
  readonly after: string
}

export interface FindRuntime {
  readonly wallMs: number
  ownerOf(inode: number): PeerId
  readonly isDamaged: NamedInode['isDamaged']
  readonly isArchived: NamedInode['isArchived']
  /** Reports whether the caller may list and enter a directory. */
  isOpen(directory: number): boolean
}

export interface Found {
  /** The matches, with paths relative to the searched directory. */
  readonly found: readonly { readonly path: string; readonly inode: number }[]
  /** The number of directories skipped because access was denied. */
  readonly closedCount: number
  /** The last path examined, if the search is not finished. */
  readonly next?: string
}

const expressions = new ExpressionCache()

/**
 * Walks a directory tree in pre-order and returns one page of the entries that match an expression. Each page resumes
 * after the last path of the previous one. An entry that stays in place is found exactly once; one that is created or
 * removed during the search may be missed.
 */
export function findBelow(tree: Tree, { directory, above, where, after }: FindQuestion, around: FindRuntime): Found {
  const expression = expressions.parse(where)
  const found: { path: string; inode: number }[] = []
  let [seenCount, closedCount, weight, stepsLeft, last] = [0, 0, 0, STEPS_MAX, after]
  const context: EvaluationContext = { wallMs: around.wallMs, spent: (steps) => void (stepsLeft -= steps) }
  for (const { path, name, inode: number, isClosed } of walk(tree, { directory, after }, around)) {
    const pathWeight = ENTRY_WEIGHT + 3 * path.length
    const isFull = seenCount === SEEN_COUNT_MAX || stepsLeft < EVALUATION_STEPS_MAX
    if (isFull || weight + pathWeight > PAGE_WEIGHT_MAX) return { found, closedCount, next: last }
    const named = {
      inode: tree.inode(number),
      path: `${above}/${path}`,
      name,
      owner: around.ownerOf(number),
      isDamaged: around.isDamaged,
      isArchived: around.isArchived,
    }
    const scope = scopeOfInode(named)
    if (isTrue(evaluate(expression, { my: scope, target: scope }, context))) {
      found.push({ path, inode: number })
      weight += pathWeight
    }
    seenCount++
    if (isClosed) closedCount++
    last = path
  }
  return { found, closedCount }
}

interface Step {
  readonly path: string
  readonly name: string
  readonly inode: number
  readonly isClosed: boolean
}

/** Yields the entries below a directory in pre-order, after a relative path. */
export function* walk(
  tree: Tree,
  { directory, after }: Pick<FindQuestion, 'directory' | 'after'>,
  { isOpen }: Pick<FindRuntime, 'isOpen'>,
): Generator<Step, void, void> {
  const levels: { readonly above: string; readonly entries: Iterator<[string, number], void> }[] = []
  const enter = (at: number, above: string, behind: string): void =>
    void levels.push({ above, entries: tree.entriesAfter(at, behind) })
  const mayEnter = (inode: number | undefined): inode is number =>
    inode !== undefined && tree.inode(inode).type === 'directory' && isOpen(inode)
  // Descend to the path at which the previous page ended, as far as it still exists.
  let [at, above]: [number | undefined, string] = [directory, '']
  for (const name of after.split('/')) {
    if (!mayEnter(at)) break
    enter(at, above, name)
    at = name === '' ? undefined : tree.entry(at, name)
    above += `${name}/`
  }
  if (after !== '' && mayEnter(at)) enter(at, above, '')
  while (levels.length > 0) {
    const level = levels.at(-1)!
    const next = level.entries.next()
    if (next.done) {
      levels.pop()
      continue
    }
    const [name, inode] = next.value
    const path = level.above + name
    const isDirectory = tree.inode(inode).type === 'directory'
    const isClosed = isDirectory && !isOpen(inode)
    yield { path, name, inode, isClosed }
    // Anything deeper would have a path that is too long to return.
    if (isDirectory && !isClosed && path.length < PATH_BYTES_MAX) enter(inode, `${path}/`, '')
  }
}
