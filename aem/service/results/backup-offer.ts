import { crc32 } from 'node:zlib'
import { encode } from 'cborg'
import { ByteReader } from '../../../lib/common/streams/index.ts'
import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { OUTPUT_STREAMS } from '../../protocol/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import { PIECE_BYTES, referToInputs, type InputChunks, type Piece } from '../folders/index.ts'
import type { PackedBackup } from './backup-file.ts'
import { logRange } from './backup-index.ts'

/**
 * A worker offers a backup, and the holder reads it, saying what it has already. The holder answers the offer once the
 * backup is on its disk. A small backup travels inside the offer, which saves a round trip.
 */

export const SMALL_BYTES_MAX = 64 * 1024
/** How long either side waits for progress. The data in flight takes half of this at 50 kB/s. */
export const STALLED_MS = 90_000

export const backupOffer = shape.record({
  unitId: shape.text(64),
  owner: shape.peerId,
  bytes: shape.integer(1),
  keepMs: shape.integer(),
  receipt: shape.bytes(64),
  isComplete: shape.boolean,
  isWhole: shape.boolean,
  mayDisplace: shape.boolean,
  /** Where the logs start in the backup, and what it has of each. Absent if the worker would serve other output. */
  logs: shape.optional(shape.record({ offset: shape.integer(), stdout: logRange, stderr: logRange })),
  whole: shape.optional(shape.record({ data: shape.bytes(SMALL_BYTES_MAX), crc: shape.integer() })),
})

export const backupRead = shape.record({
  unitId: shape.text(64),
  hasInputs: shape.boolean,
  /** The output of which the holder has a copy. */
  stdout: shape.optional(logRange),
  stderr: shape.optional(logRange),
})

/** Asks whether a backup of this size would fit. */
export const roomRequest = shape.record({ bytes: shape.integer(), mayDisplace: shape.boolean })

export type BackupOffer = ShapeOf<typeof backupOffer>
export type BackupRead = ShapeOf<typeof backupRead>

/** Returns the options of a POST request with a body in CBOR. */
export function cborRequest(message: object, signal: AbortSignal): RequestInit {
  const body = encode(message) as Uint8Array<ArrayBuffer>
  return { method: 'POST', headers: { 'content-type': 'application/cbor' }, body, signal }
}

/** Yields a backup, with references to what its holder has. Small files share a piece. */
export async function* backupPieces(
  backup: PackedBackup,
  held: BackupRead,
  inputs: InputChunks | undefined,
): AsyncGenerator<Piece, void, void> {
  const [gathered, slice] = [[] as Uint8Array[], new TimeSlice()]
  let bytes = 0
  for await (const piece of splitBackup(backup, held, inputs)) {
    const isData = piece instanceof Uint8Array
    if (isData) gathered.push(piece)
    bytes += piece.length
    if (slice.isOver) await slice.next()
    if (isData && bytes < PIECE_BYTES) continue
    bytes = 0
    yield Buffer.concat(gathered.splice(0))
    if (!isData) yield piece
  }
  yield Buffer.concat(gathered)
}

async function* splitBackup(
  backup: PackedBackup,
  held: BackupRead,
  inputs: InputChunks | undefined,
): AsyncGenerator<Piece, void, void> {
  const source = (async function* () {
    for await (const { buffer, byteOffset, length } of backup.chunks()) yield Buffer.from(buffer, byteOffset, length)
  })()
  const reader = new ByteReader(source, 'a backup')
  try {
    yield* reader.stream(backup.logs.offset)
    for (const stream of OUTPUT_STREAMS) {
      const log = backup.logs[stream]
      const start = Math.min(log.to, Math.max(log.from, held[stream]?.from ?? 0))
      const end = Math.min(log.to, Math.max(start, held[stream]?.to ?? 0))
      yield* reader.stream(start - log.from)
      for (let from = start; from < end; from += PIECE_BYTES) {
        const data = await reader.read(Math.min(PIECE_BYTES, end - from))
        yield { type: 'output', stream, from, length: data.length, crc: crc32(data) }
      }
      yield* reader.stream(log.to - end)
    }
    for (const { bytes } of backup.files) yield* referToInputs(reader.stream(bytes), bytes, inputs)
  } finally {
    await source.return()
  }
}
