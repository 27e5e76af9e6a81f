import { RoostError } from '../../../overlay/index.ts'
import {
  below,
  PATH_BYTES_MAX,
  UNDELETED_COUNT_MAX,
  utf8Bytes,
  withoutSlash,
  type TrashEntry,
} from '../catalog/index.ts'
import { runConcurrently } from '../concurrency/index.ts'
import { ancestorsOf, latestDeletion, PAUSE_MS, removedBy, withoutJournals } from './deletions.ts'
import { findLaterBackup, renameBackup } from './editor-backups.ts'
import { journalSuffixesOf } from './sqlite-journals.ts'
import { findEntry, isOlder, journalOf, moveLaterJournals, type RestoredFile } from './undeleted-journals.ts'
import type { VolumeSession } from './volume-session.ts'
import type { ReplyOf } from './volume-client.ts'

type Session = Pick<VolumeSession, 'name' | 'query' | 'execute' | 'known'>

export interface UndeleteRequest {
  readonly path: string
  /** Restores exactly this entry of the trash. */
  readonly id?: number | undefined
  /** Restores exactly what was removed with this `remover`. */
  readonly remover?: number | undefined
  /** Restores what was deleted since this Unix time, instead of only the latest deletion. */
  readonly sinceMs?: number | undefined
  /** In a directory, also restores the files that were overwritten. */
  readonly includesOverwritten?: boolean | undefined
  readonly to?: string | undefined
}

export interface Undeleted {
  restoredCount: number
  /** The number of those that have lost permissions, so as not to be open to more members than before. */
  narrowedCount: number
  readonly movedAside: { path: string; to: string }[]
  readonly failures: { path: string; code: string }[]
  /** The number of other paths below this one that the trash has entries for. */
  readonly otherCount: number
  /** Whether entries that were deleted at about the same time have already left the trash. */
  readonly mayBeIncomplete: boolean
}

export function listTrash(volume: Session, path: string, from: string): Promise<ReplyOf<'trash'>> {
  return volume.query('trash', { type: 'trash', path, from })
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

export interface PurgeRequest extends Pick<UndeleteRequest, 'path' | 'id' | 'remover'> {
  /** Also purges the entries below the path. */
  readonly isRecursive?: boolean | undefined
}

export interface Purged extends Pick<Undeleted, 'failures'> {
  purgedCount: number
}

/**
 * Deletes one entry of the trash, those of one remover, or all versions of a path, for good. Throws `ENOENT` if there
 * are none.
 */
export async function purgeTrash(volume: Session, { path, id, remover, isRecursive }: PurgeRequest): Promise<Purged> {
  const { entries, path: top } = await listAll(volume, path)
  const candidates = remover === undefined ? entries : removedBy(entries, remover)
  const chosen = candidates.filter((entry) => id === undefined || entry.id === id)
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
  const { chosen, isTree } = chooseWhole(entries, { ...request, path: top })
  const isOneFile = chosen.length === 0 ? entries.length === 0 : !isTree && chosen[0]?.type === 'file'
  const fromBackup = isOneFile && (await undeleteBackup(volume, { ...request, path: top }, chosen[0]))
  if (fromBackup) return fromBackup
  if (chosen.length === 0) throw await nothingToRestore(volume, request, entries.length > 0)
  const result: Undeleted = {
    restoredCount: 0,
    movedAside: [],
    narrowedCount: 0,
    failures: [],
    otherCount: new Set(entries.map(({ path }) => path)).size - chosen.length,
    mayBeIncomplete: isTree && chosen.some(({ groupMs }) => groupMs - PAUSE_MS <= evictedMs),
  }
  const target =
    request.to === undefined
      ? { movesAside: !isTree || request.includesOverwritten === true }
      : { movesAside: false, to: { path: request.to } }
  const restoration = { volume, top, target, result }
  const paths = new Set(chosen.map(({ path }) => path))
  const isJournal = ({ database }: TrashEntry): boolean => database !== undefined && paths.has(database)
  // A directory's contents can return only after the file or link in its place has been moved aside.
  const displaces = (entry: TrashEntry): boolean => isTree && isReplacedDirectory(entry)
  await restore(
    { ...restoration, target: { ...target, movesAside: request.to === undefined } },
    chosen.filter(displaces),
  )
  const files = await restore(
    restoration,
    chosen.filter((entry) => !isJournal(entry) && !displaces(entry)),
  )
  // A database that was merely missing has had no successor, so the journals at its path are its own.
  const isLatest = ({ path, id }: TrashEntry): boolean => isTree || entries.find((one) => one.path === path)?.id === id
  const displacing = files.filter(
    ({ entry, aside }) => aside !== undefined || !isLatest(entry) || (!isTree && request.to),
  )
  await runConcurrently(journalMoves(restoration, displacing))
  // A journal without its database would be applied to whichever file has that name.
  const restoredPaths = new Set(files.map(({ entry }) => entry.path))
  await restore(
    restoration,
    chosen.filter((entry) => isJournal(entry) && restoredPaths.has(entry.database!)),
  )
  if (!isTree) for (const file of files) await restoreJournals(restoration, file, entries)
  return result
}

/** Restores a file from an editor's backup, if that is its previous version. `own` would be restored otherwise. */
async function undeleteBackup(
  volume: Session,
  { path, id, remover, to, sinceMs = 0 }: UndeleteRequest,
  own: TrashEntry | undefined,
): Promise<Undeleted | undefined> {
  if (id !== undefined || remover !== undefined) return undefined
  if ((own?.currentType ?? (await findEntry(volume, path))?.type) !== 'file') return undefined
  const backup = await findLaterBackup(volume, { path, own }, (one) => listTrash(volume, one, ''))
  if (!backup || backup.atMs < sinceMs) return undefined
  const result = await undelete(volume, { path: backup.path, id: backup.id, to })
  const aside = to === undefined && result.restoredCount > 0 ? await renameBackup(volume, path) : undefined
  if (aside !== undefined) result.movedAside.push({ path, to: aside })
  return result
}

interface Restoration {
  readonly volume: Session
  readonly top: string
  readonly target: { readonly movesAside: boolean; readonly to?: { readonly path: string } }
  readonly result: Undeleted
}

/** Restores entries, records the outcomes, and returns the files that have come back. */
async function restore({ volume, top, target, result }: Restoration, entries: TrashEntry[]): Promise<RestoredFile[]> {
  const files: RestoredFile[] = []
  for (const batch of batchesOf(entries)) {
    const ids = batch.map(({ id }) => id)
    const { outcomes } = await volume.execute('undeleted', { type: 'undelete', place: { path: top }, ids, ...target })
    for (const [at, entry] of batch.entries()) {
      const { code, aside: name, isNarrowed } = outcomes[at] ?? {}
      if (code !== undefined) {
        result.failures.push({ path: entry.path, code })
        continue
      }
      result.restoredCount++
      if (isNarrowed) result.narrowedCount++
      const aside = name === undefined ? undefined : below(parentOf(entry.path), name)
      if (aside !== undefined) result.movedAside.push({ path: entry.path, to: aside })
      const path = withoutSlash(below(target.to?.path ?? top, entry.path.slice(below(top, '').length)))
      if (entry.type === 'file') files.push({ entry, path, aside })
    }
  }
  return files
}

async function* journalMoves(
  { volume, result }: Restoration,
  files: readonly RestoredFile[],
): AsyncGenerator<() => Promise<void>, void, void> {
  for (const file of files)
    yield async () => {
      for await (const move of moveLaterJournals(volume, file))
        if ('to' in move) result.movedAside.push(move)
        else result.failures.push(move)
    }
}

/** Restores the journals that were deleted with one file. They are beside it, so its own listing does not have them. */
async function restoreJournals(
  { volume, result }: Restoration,
  { entry, path }: RestoredFile,
  entries: readonly TrashEntry[],
): Promise<void> {
  const versions = entries.filter((one) => one.path === entry.path)
  for (const suffix of journalSuffixesOf(entry.path)) {
    const top = entry.path + suffix
    if (utf8Bytes(top) > PATH_BYTES_MAX) continue
    const live = path === entry.path ? undefined : await findEntry(volume, top)
    if (live?.type === 'file' && isOlder(live, entry)) {
      await volume.execute('entry', { type: 'copy', from: { path: top }, to: { path: path + suffix } })
      result.restoredCount++
      continue
    }
    const deleted = await listAll(volume, top)
    const journal = journalOf(
      entry,
      versions,
      deleted.entries.filter((one) => one.path === top),
    )
    if (!journal || (await findEntry(volume, path + suffix))) continue
    const target = { movesAside: false, ...(path !== entry.path && { to: { path: path + suffix } }) }
    await restore({ volume, top, target, result }, [journal])
  }
}

/** Like `choose`, but a copy of a removed directory also gets the entries whose paths are in use again. */
function chooseWhole(entries: readonly TrashEntry[], request: UndeleteRequest): ReturnType<typeof choose> {
  const choice = choose(entries, request)
  const own = entries.find(({ path }) => path === request.path)
  if (request.to === undefined || own?.type !== 'directory' || choice.chosen.some(({ id }) => id > own.id))
    return choice
  const then = entries.filter(({ id }) => id <= own.id).map(({ currentType: _currentType, ...entry }) => entry)
  return choose(then, request)
}

/** Chooses at most one entry for each path. */
function choose(entries: readonly TrashEntry[], request: UndeleteRequest): { chosen: TrashEntry[]; isTree: boolean } {
  const { id, remover, sinceMs, includesOverwritten } = request
  if (id !== undefined) return { chosen: entries.filter((entry) => entry.id === id), isTree: false }
  if (remover !== undefined) return { chosen: removedBy(entries, remover), isTree: true }
  const newest = entries.filter(({ path, atMs }, at) => path !== entries[at - 1]?.path && atMs >= (sinceMs ?? 0))
  const own = newest.find(({ path }) => path === request.path)
  if (own && own.type !== 'directory' && own.currentType !== 'directory') return { chosen: [own], isTree: false }
  const wanted = newest
    .filter(({ type, currentType }) => type !== 'directory' || currentType !== 'directory')
    .filter(({ reason, currentType }) => includesOverwritten || (reason === 'removed' && currentType === undefined))
    .sort((one, other) => other.id - one.id)
  const chosen = sinceMs === undefined ? latestDeletion(wanted, entries) : withoutJournals(wanted)
  return { chosen: [...replacedAncestors(chosen, entries), ...chosen], isTree: true }
}

/** Returns the newest version of each replaced directory that the chosen entries need and do not include. */
function replacedAncestors(chosen: readonly TrashEntry[], entries: readonly TrashEntry[]): TrashEntry[] {
  const needed = new Set(chosen.flatMap(({ path }) => ancestorsOf(path)))
  for (const { path } of chosen) needed.delete(path)
  const replaced = entries.filter((entry) => isReplacedDirectory(entry) && needed.has(entry.path))
  return replaced.filter(({ path }, at) => path !== replaced[at - 1]?.path)
}

function isReplacedDirectory({ type, currentType }: TrashEntry): boolean {
  return type === 'directory' && currentType !== undefined && currentType !== 'directory'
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
