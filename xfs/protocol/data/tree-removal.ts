import { BATCH_COUNT_MAX, below, posixError, safeName, utf8Bytes, withoutSlash } from '../catalog/index.ts'
import type { VolumeSession } from './volume-session.ts'

type Session = Pick<VolumeSession, 'query' | 'execute'>

/** A batch is sent once its paths reach this size. It then still fits in one commit if the last path is very long. */
const BATCH_BYTES = 24_576
/** The commits of one step. With more, directories are listed less often, but progress and interruptions come later. */
const STEP_BATCHES_COUNT = 10

export interface TreeRemoval {
  readonly path: string
  /** Marks the removed entries in the trash. */
  readonly remover?: number | undefined
}

export interface RemovalStep {
  readonly removedCount: number
  readonly isDone: boolean
}

interface Removal {
  readonly path: string
  readonly isDirectory: boolean
}

/**
 * Removes an entry and everything below it, without following links. A large tree takes several calls. Stops at the
 * first failure, and keeps the earlier removals.
 */
export async function removeTree(volume: Session, { path, remover }: TreeRemoval): Promise<RemovalStep> {
  // With a trailing slash, a link would be resolved to the directory that it points to.
  const top = withoutSlash(path)
  // The catalog would reject such a path too, but only after its contents had been deleted.
  if (/(^|\/)\.{0,2}$/.test(top)) throw posixError('EINVAL', path, 'cannot remove "/", "." or ".."')
  const { entry } = await volume.query('entry', { type: 'look', place: { path: top }, isLink: true })
  let removedCount = 0
  let batchesCount = 0
  for await (const batch of batchesOf(contentsFirst(volume, { path, isDirectory: entry.type === 'directory' }))) {
    if (batchesCount === STEP_BATCHES_COUNT) return { removedCount, isDone: false }
    const changes = batch.map(({ path: one, isDirectory }) => ({
      type: 'remove' as const,
      place: { path: one },
      isDirectory,
      ...(remover !== undefined && { remover }),
    }))
    await volume.execute('done', { type: 'batch', changes })
    removedCount += batch.length
    batchesCount++
  }
  return { removedCount, isDone: true }
}

async function* contentsFirst(volume: Session, top: Removal): AsyncGenerator<Removal, void, void> {
  let after = top.isDirectory ? '' : undefined
  while (after !== undefined) {
    const { entries, isWhole } = await volume.query('entries', { type: 'list', place: { path: top.path }, after })
    for (const { name, entry } of entries)
      yield* contentsFirst(volume, { path: below(top.path, safeName(name)), isDirectory: entry.type === 'directory' })
    after = isWhole ? undefined : entries.at(-1)?.name
  }
  yield top
}

async function* batchesOf(removals: AsyncIterable<Removal>): AsyncGenerator<Removal[], void, void> {
  const batch: Removal[] = []
  let bytes = 0
  for await (const removal of removals) {
    batch.push(removal)
    bytes += utf8Bytes(removal.path)
    if (batch.length < BATCH_COUNT_MAX && bytes < BATCH_BYTES) continue
    yield batch.splice(0)
    bytes = 0
  }
  if (batch.length > 0) yield batch
}
