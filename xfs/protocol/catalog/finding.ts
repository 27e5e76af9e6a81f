import {
  evaluate,
  EVALUATION_STEPS_MAX,
  ExpressionCache,
  isTrue,
  type EvaluationContext,
  type PeerId,
} from '../../../overlay/index.ts'
import { scopeOfInode } from './inode-scope.ts'
import { PATH_BYTES_MAX } from './path.ts'
import type { Tree } from './tree.ts'

/**
 * Names that are looked at for one answer, and steps that evaluation may take for it: 10 ms in which the catalog does nothing else, and 40 where an expression costs as much
 * as it may.
 */
const SEEN_COUNT_MAX = 2_000
const STEPS_MAX = 2 * EVALUATION_STEPS_MAX
/** What the things in one answer may weigh, found or listed. */
export const PAGE_WEIGHT_MAX = 60_000
/** What one weighs beside its path, at most. */
const ENTRY_WEIGHT = 450

export interface FindQuestion {
  readonly directory: number
  /** Where that is, for expressions that ask for paths. */
  readonly above: string
  readonly where: string
  /** Only what comes behind this path. */
  readonly after: string
}

export interface FindRuntime {
  readonly wallMs: number
  ownerOf(inode: number): PeerId
  /** Whether whoever asks may look into a directory. */
  isOpen(directory: number): boolean
}

export interface Found {
  /** Paths from the directory in which it was looked, and what they lead to. */
  readonly found: readonly { readonly path: string; readonly inode: number }[]
  /** Directories that were passed by. */
  readonly closedCount: number
  /** The last path that was looked at, where there are more. */
  readonly next?: string
}

const expressions = new ExpressionCache()

/**
 * Goes through what is below a directory, each thing before what is in it, and gives that for which an expression holds. Where one answer ends the next
 * begins behind its last path, by names alone: what comes and goes meanwhile is found or not, and what stays where it is is found once.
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
    const named = { inode: tree.inode(number), path: `${above}/${path}`, name, owner: around.ownerOf(number) }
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

function* walk(
  tree: Tree,
  { directory, after }: Pick<FindQuestion, 'directory' | 'after'>,
  { isOpen }: Pick<FindRuntime, 'isOpen'>,
): Generator<Step, void, void> {
  const levels: { readonly above: string; readonly entries: Iterator<[string, number], void> }[] = []
  const enter = (at: number, above: string, behind: string): void =>
    void levels.push({ above, entries: tree.entriesAfter(at, behind) })
  const mayEnter = (inode: number | undefined): inode is number =>
    inode !== undefined && tree.inode(inode).type === 'directory' && isOpen(inode)
  // Back to where the last answer ended, as far as that is there.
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
    // What is below a longer path has none that could be told.
    if (isDirectory && !isClosed && path.length < PATH_BYTES_MAX) enter(inode, `${path}/`, '')
  }
}
