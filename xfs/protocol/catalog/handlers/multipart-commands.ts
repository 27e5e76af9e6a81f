import { RoostError } from '../../../../overlay/index.ts'
import { OBJECT_BYTES_MAX } from '../../objects.ts'
import type { Multipart, Part } from '../bucket/index.ts'
import { BLOCK_STORES_COUNT_MAX, type Attested, type CatalogReply } from '../messages.ts'
import { posixError } from '../posix.ts'
import { BLOCK_BYTES, BLOCK_EXTENTS_COUNT, blockKey, type Extent } from '../rows.ts'
import { requireStaged, verifyExtents } from './content-commands.ts'
import { requireKeyWritable } from './key-paths.ts'
import type { CatalogState, CommandOf } from './state.ts'

/**
 * S3's multipart uploads. Each part has a file map, so it is repaired like a file and counts against the quota, but it
 * has no name in the tree. An upload's id is the serial of its first command.
 */

const MULTIPARTS_COUNT_MAX = 4_096
/** How long an upload is kept after its latest part, in group time. */
const MULTIPART_MS = 7 * 86_400_000

/** The contents that the command at `index` writes. */
interface NewContents {
  readonly key: string
  readonly sizeBytes: number
  readonly by: number
  readonly index: number
}

/** Formats an upload's id or a part's number so that rows sort numerically. */
export function rowKey(...numbers: readonly number[]): string {
  return numbers.map((number) => String(number).padStart(16, '0')).join('/')
}

export function startMultipart(
  state: CatalogState,
  { key, details, atMs }: CommandOf<'start-multipart'>,
  by: number,
  index: number,
): CatalogReply {
  requireKeyWritable(state, { key, sizeBytes: 0 }, by)
  const { multiparts } = state.rows
  if (multiparts.size >= MULTIPARTS_COUNT_MAX)
    throw posixError('EDQUOT', key, `a volume can have at most ${MULTIPARTS_COUNT_MAX} unfinished multipart uploads`)
  multiparts.set(rowKey(index), {
    key,
    by,
    details,
    startedMs: atMs,
    activeMs: state.atMs,
    version: index,
    sizeBytes: 0,
  })
  return { type: 'multipart', upload: index }
}

export function putPart(state: CatalogState, command: CommandOf<'put-part'>, by: number, index: number): CatalogReply {
  const { key, upload, number, sizeBytes, data, tag, mode, atMs } = command
  const multipart = requireMultipart(state, command, by)
  const replaced = state.rows.parts.get(rowKey(upload, number))
  const moreBytes = sizeBytes - (replaced?.sizeBytes ?? 0)
  state.retention.quota.require(moreBytes, { by, atMs: state.atMs, path: key })
  const map = finishData(state, data, { key, sizeBytes, by, index })
  if (replaced) state.maps.discard(replaced.map, state.atMs)
  state.retention.quota.use(moreBytes, by)
  state.rows.parts.set(rowKey(upload, number), { number, map, sizeBytes, changedMs: atMs, tag })
  const progress = { activeMs: state.atMs, version: index, sizeBytes: multipart.sizeBytes + moreBytes }
  const copied = mode !== undefined && { mode: mode & (multipart.mode ?? mode) }
  state.rows.multiparts.set(rowKey(upload), { ...multipart, ...progress, ...copied })
  return { type: 'done' }
}

export function abortMultipart(state: CatalogState, command: CommandOf<'abort-multipart'>, by: number): CatalogReply {
  requireMultipart(state, command, by)
  dropMultipart(state, command.upload)
  return { type: 'done' }
}

/** Drops one abandoned upload. Returns true if there was none. */
export function sweepMultiparts(state: CatalogState): boolean {
  for (const [upload, { activeMs }] of state.rows.multiparts.entriesFrom('')) {
    if (activeMs + MULTIPART_MS > state.atMs) continue
    dropMultipart(state, Number(upload))
    return false
  }
  return true
}

/** Returns an upload. Throws `UPLOAD_NOT_FOUND` unless the member started it or owns the volume. */
export function requireMultipart(
  state: CatalogState,
  { key, upload }: { readonly key: string; readonly upload: number },
  by: number,
): Multipart {
  const multipart = state.rows.multiparts.get(rowKey(upload))
  if (multipart?.key === key && (multipart.by === by || state.tree.ownsVolume(by))) return multipart
  throw new RoostError('UPLOAD_NOT_FOUND', `upload ${upload} has been completed or aborted, or has expired`)
}

export function* partsOf(state: CatalogState, upload: number, after = 0): Generator<Part, void, void> {
  for (const [key, part] of state.rows.parts.entriesFrom(rowKey(upload, after + 1))) {
    if (!key.startsWith(rowKey(upload))) return
    yield part
  }
}

export function dropMultipart(state: CatalogState, upload: number): void {
  for (const { number, map, sizeBytes } of [...partsOf(state, upload)]) {
    state.rows.parts.delete(rowKey(upload, number))
    state.maps.discard(map, state.atMs)
    state.retention.quota.use(-sizeBytes)
  }
  state.rows.multiparts.delete(rowKey(upload))
}

/** Completes the map of uploaded chunks and returns its number. */
export function finishData(
  state: CatalogState,
  data: Attested & { readonly map?: number },
  { key, sizeBytes, by, index }: NewContents,
): number {
  if (data.map !== undefined) requireStaged(state, data.map, by)
  if (state.maps.finish(data.map ?? index, verifyExtents(state, data), sizeBytes)) return data.map ?? index
  throw posixError('EINVAL', key, `the number of chunks does not match a size of ${sizeBytes} bytes`)
}

/**
 * Concatenates the maps of parts and returns the new map's number. Throws `EINVAL` if they do not make a valid map, in
 * which case the caller has to rewrite the data.
 */
export function joinParts(
  state: CatalogState,
  { upload, version, chosen }: { readonly upload: number; readonly version: number; readonly chosen: Uint8Array },
  { key, sizeBytes, by, index }: NewContents,
): number {
  if (requireMultipart(state, { key, upload }, by).version !== version)
    throw posixError('EAGAIN', key, 'a part arrived while the upload was being completed')
  const extents: Extent[] = []
  let joinedBytes = 0
  for (const part of partsOf(state, upload)) {
    if (((chosen[part.number >> 3] ?? 0) & (1 << (part.number & 7))) === 0) continue
    if (joinedBytes % OBJECT_BYTES_MAX !== 0) throw posixError('EINVAL', key, 'a part ends within a chunk')
    for (let block = 0; block * BLOCK_BYTES < part.sizeBytes; block++)
      extents.push(...state.maps.block(part.map, block))
    joinedBytes += part.sizeBytes
  }
  if (joinedBytes !== sizeBytes) throw posixError('EINVAL', key, `the parts do not add up to ${sizeBytes} bytes`)
  const blocks = Array.from({ length: Math.ceil(extents.length / BLOCK_EXTENTS_COUNT) }, (_, block) =>
    extents.slice(block * BLOCK_EXTENTS_COUNT, (block + 1) * BLOCK_EXTENTS_COUNT),
  )
  if (blocks.some((block) => new Set(block.flatMap(({ stores }) => stores)).size > BLOCK_STORES_COUNT_MAX))
    throw posixError('EINVAL', key, 'the parts are on too many stores')
  for (const [number, block] of blocks.entries()) state.rows.blocks.set(blockKey(index, number), block)
  return index
}
