import { RoostError, type PeerId } from '../../../../overlay/index.ts'
import { JOURNAL } from '../history/index.ts'
import type { CatalogReply } from '../messages.ts'
import { posixError } from '../posix.ts'
import { BLOCK_EXTENTS_COUNT } from '../rows.ts'
import { findReferringSnapshot } from '../snapshots.ts'
import { verifyExtents } from './content-commands.ts'
import type { CatalogState, CommandOf } from './state.ts'
import { filesBeingWritten } from './writers.ts'

/**
 * Archive storage keeps a map's objects outside the grid. A *freed* map keeps its hashes and sizes and loses only its
 * stores, so code that forgets to check for it fails instead of reading zeros, and a recall can bring back nothing but
 * the same bytes.
 */

type Outcome = Extract<CatalogReply, { readonly type: 'archived' }>['outcomes'][number]

export function archiveFiles(
  state: CatalogState,
  { place, archive, frees, files }: CommandOf<'archive'>,
  by: number,
  peer: PeerId,
): CatalogReply {
  const { maps, rows, retention } = state
  const { tree } = state.selectTree(place)
  const written = filesBeingWritten(state)
  const outcomes = files.map(({ inode, map, ...copy }): Outcome => {
    if (!tree.has(inode) || tree.inode(inode).map !== map) return 'changed'
    if (!tree.owns(inode, by)) return 'foreign'
    // The catalog cannot check a copy, so freeing a map or moving its only copy is as good as deleting it.
    const isProtected = !tree.ownsVolume(by) && findReferringSnapshot(rows.snapshots, map, '') !== undefined
    const wasFreed = maps.isFreed(map)
    if (wasFreed && isProtected) return 'snapshot'
    rows.archived.set(String(map), {
      ...copy,
      archive,
      node: state.peers.numberOf(peer),
      ...(wasFreed && { isFreed: true }),
    })
    if (!frees) return 'done'
    if (isProtected) return 'snapshot'
    if (retention.pins.isOnMap(map, state.atMs)) return 'pinned'
    if (!wasFreed && isInUse(state, inode, map, written)) return 'locked'
    maps.free(map)
    return 'done'
  })
  return { type: 'archived', outcomes }
}

/** Reports whether a live file with this map is open for writing or locked, or is the journal of a locked SQLite database. */
function isInUse(
  { tree, locks, atMs }: CatalogState,
  inode: number,
  map: number,
  written: ReadonlySet<number>,
): boolean {
  if (!tree.has(inode) || tree.inode(inode).map !== map) return false
  if (written.has(inode)) return true
  const databases = tree.namesOf(inode).map(({ directory, name }) => {
    const database = JOURNAL.exec(name)?.[1]
    return database === undefined ? undefined : tree.entry(directory, database)
  })
  return [inode, ...databases].some((one) => one !== undefined && !locks.held(one, atMs).next().done)
}

/** Applies a step of a recall. Skips the maps that have meanwhile been recalled or deleted. */
export function unarchiveChunks(state: CatalogState, command: CommandOf<'unarchive'>, peer: PeerId): CatalogReply {
  const { maps } = state
  requireArchiveNode(state, command, peer)
  if (command.chunks.length !== command.extents.length)
    throw new RoostError('USAGE', `got ${command.extents.length} chunks but ${command.chunks.length} chunk indexes`)
  const extents = command.chunks.some(({ map }) => maps.isFreed(map)) ? verifyExtents(state, command) : []
  const restored = command.chunks.flatMap(({ map, index }, number) => {
    if (!maps.isFreed(map) || !maps.exists(map)) return []
    const position = { map, block: Math.floor(index / BLOCK_EXTENTS_COUNT), at: index % BLOCK_EXTENTS_COUNT }
    const { hash, stores } = extents[number]!
    if (hash === '' || maps.block(map, position.block)[position.at]?.hash !== hash)
      throw posixError('EINVAL', `map ${map}`, `chunk ${index} is not the object ${hash}`)
    return [{ position, stores }]
  })
  for (const { position, stores } of restored) maps.restore(position, stores)
  for (const map of command.finished)
    if (maps.isFreed(map) && maps.exists(map) && !maps.finishRestore(map))
      throw new RoostError('CONFLICT', 'a file was freed again during its recall', { hint: 'recall it again' })
  return { type: 'done' }
}

/**
 * Throws unless the sender is the node that archived the freed maps. It acts for nobody, because whoever recalls a file
 * would otherwise have to trust a node that the file's owner has chosen.
 */
export function requireArchiveNode(
  { maps, peers }: CatalogState,
  { chunks, finished }: CommandOf<'unarchive'>,
  peer: PeerId,
): void {
  for (const map of [...chunks.map((chunk) => chunk.map), ...finished])
    if (maps.isFreed(map) && maps.copyOf(map)?.node !== peers.find(peer))
      throw posixError('EPERM', `map ${map}`, 'only the machine that has its archive can recall it')
}
