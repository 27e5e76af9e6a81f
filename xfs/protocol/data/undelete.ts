import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { below, UNDELETED_COUNT_MAX, type TrashEntry } from '../catalog/index.ts'
import { latestDeletion, PAUSE_MS, withoutJournals } from './deletions.ts'
import type { VolumeSession } from './volume-session.ts'
import type { ReplyOf } from './volume-client.ts'

type Session = Pick<VolumeSession, 'name' | 'query' | 'execute' | 'known'>

export interface UndeleteRequest {
  readonly path: string
  /** Restores exactly this entry of the trash. */
  readonly id?: number | undefined
  /** Restores what was deleted since this Unix time, instead of only the latest deletion. */
  readonly sinceMs?: number | undefined
  /** In a directory, also restores the files that were overwritten. */
  readonly includesOverwritten?: boolean | undefined
  readonly to?: string | undefined
}

export interface Undeleted {
  restoredCount: number
  readonly movedAside: { path: string; to: string }[]
  readonly failures: { path: string; code: string }[]
  /** The number of other paths below this one that the trash has entries for. */
  readonly otherCount: number
  /** Whether entries that were deleted at about the same time have already left the trash. */
  readonly mayBeIncomplete: boolean
}

export function listTrash(volume: Session, path: string, from: string): Promise<ReplyOf<'trash'>> {
  return volume.query('trash', { type: 'trash', path, from }).catch((thrown: unknown) => {
    // An older leader does not know the query, and has no trash.
    if (asRoostError(thrown).code !== 'MESSAGE_MALFORMED') throw thrown
    return { type: 'trash', path, entries: [] }
  })
}

async function listAll(volume: Session, path: string): Promise<ReplyOf<'trash'>> {
  let page = await listTrash(volume, path, '')
  const entries = [...page.entries]
  while (page.next !== undefined) {
    page = await listTrash(volume, path, page.next)
    entries.push(...page.entries)
  }
  return { ...page, entries }
}

export interface PurgeRequest extends Pick<UndeleteRequest, 'path' | 'id'> {
  /** Also purges the entries below the path. */
  readonly isRecursive?: boolean | undefined
}

export interface Purged extends Pick<Undeleted, 'failures'> {
  purgedCount: number
}

/** Deletes one entry of the trash, or all versions of a path, for good. Throws `ENOENT` if there are none. */
export async function purgeTrash(volume: Session, { path, id, isRecursive }: PurgeRequest): Promise<Purged> {
  const { entries, path: top } = await listAll(volume, path)
  const chosen = entries.filter((entry) => id === undefined || entry.id === id)
  if (chosen.length === 0)
    throw new RoostError('ENOENT', `nothing to purge at ${volume.name}:${path}`, {
      hint: `\`roost fs undelete --list ${volume.name}:/\` shows the trash`,
    })
  if (id === undefined && !isRecursive && chosen.some((entry) => entry.path !== top))
    throw new RoostError('EISDIR', `the trash has entries below ${volume.name}:${path}`, {
      hint: 'purge them all with --recursive, or one with --id',
    })
  const result: Purged = { purgedCount: 0, failures: [] }
  for (const batch of batchesOf(chosen)) {
    const ids = batch.map((entry) => entry.id)
    const { outcomes } = await volume.execute('undeleted', { type: 'purge-trash', place: { path: top }, ids })
    for (const [at, entry] of batch.entries()) {
      const code = outcomes[at]?.code
      if (code === undefined) result.purgedCount++
      else result.failures.push({ path: entry.path, code })
    }
  }
  return result
}

/** Restores a file, or the deleted contents of a directory. Throws `ENOENT` if the trash has nothing that matches. */
export async function undelete(volume: Session, request: UndeleteRequest): Promise<Undeleted> {
  const { entries, path: top, evictedMs = -Infinity } = await listAll(volume, request.path)
  const { chosen, isTree } = choose(entries, { ...request, path: top })
  if (chosen.length === 0) throw await nothingToRestore(volume, request, entries.length > 0)
  const result: Undeleted = {
    restoredCount: 0,
    movedAside: [],
    failures: chosen.filter(({ isClosed }) => isClosed).map(({ path }) => ({ path, code: 'EACCES' })),
    otherCount: new Set(entries.map(({ path }) => path)).size - chosen.length,
    mayBeIncomplete: isTree && chosen.some(({ groupMs }) => groupMs - PAUSE_MS <= evictedMs),
  }
  const target =
    request.to === undefined
      ? { movesAside: !isTree || request.includesOverwritten === true }
      : { movesAside: false, to: { path: request.to } }
  for (const batch of batchesOf(chosen.filter(({ isClosed }) => !isClosed))) {
    const ids = batch.map(({ id }) => id)
    const { outcomes } = await volume.execute('undeleted', { type: 'undelete', place: { path: top }, ids, ...target })
    for (const [at, { path }] of batch.entries()) {
      const { code, aside } = outcomes[at] ?? {}
      if (code === undefined) result.restoredCount++
      else result.failures.push({ path, code })
      if (aside !== undefined) result.movedAside.push({ path, to: below(parentOf(path), aside) })
    }
  }
  return result
}

/** Chooses at most one entry for each path. */
function choose(entries: readonly TrashEntry[], request: UndeleteRequest): { chosen: TrashEntry[]; isTree: boolean } {
  const { id, sinceMs, includesOverwritten } = request
  if (id !== undefined) return { chosen: entries.filter((entry) => entry.id === id), isTree: false }
  const newest = entries.filter(({ path, atMs }, at) => path !== entries[at - 1]?.path && atMs >= (sinceMs ?? 0))
  const own = newest.find(({ path }) => path === request.path)
  if (own && own.type !== 'directory' && own.currentType !== 'directory') return { chosen: [own], isTree: false }
  const wanted = newest
    .filter(({ type, currentType }) => type !== 'directory' || currentType !== 'directory')
    .filter(({ reason, currentType }) => includesOverwritten || (reason === 'removed' && currentType === undefined))
    .sort((one, other) => other.id - one.id)
  return { chosen: sinceMs === undefined ? latestDeletion(wanted, entries) : withoutJournals(wanted), isTree: true }
}

/** Yields directories before their contents, and the hard links of a file together if they fit in one batch. */
function* batchesOf(entries: readonly TrashEntry[]): Generator<TrashEntry[], void> {
  const rankOf = ({ type, path }: TrashEntry): number => (type === 'directory' ? path.length : Number.MAX_SAFE_INTEGER)
  const ordered = entries.toSorted((one, other) => rankOf(one) - rankOf(other))
  const batch: TrashEntry[] = []
  for (const links of Map.groupBy(ordered, ({ inode }) => inode).values()) {
    if (batch.length > 0 && batch.length + links.length > UNDELETED_COUNT_MAX) yield batch.splice(0)
    for (const link of links) {
      batch.push(link)
      if (batch.length === UNDELETED_COUNT_MAX) yield batch.splice(0)
    }
  }
  if (batch.length > 0) yield batch
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}

async function nothingToRestore(volume: Session, { path }: UndeleteRequest, hasOthers: boolean): Promise<RoostError> {
  const { name } = volume
  let hint = `\`roost fs undelete --list ${name}:/\` shows the trash, and \`roost fs snap ls ${name}\` the snapshots`
  if (hasOthers) hint = 'see the other entries with --list, and choose them with --overwritten, --since or --id'
  else if (!(await volume.known()).trashMs)
    hint = `this volume has no trash; turn it on with \`roost fs policy ${name} --trash 1d\``
  return new RoostError('ENOENT', `nothing to restore at ${name}:${path}`, { hint })
}
