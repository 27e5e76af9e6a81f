import { crc32 } from 'node:zlib'
import { BlockEncoder, readBlocks } from '../../../lib/common/streams/index.ts'
import { RoostError, shape, type ShapeOf } from '../../../overlay/index.ts'
import { OUTPUT_STREAMS } from '../../protocol/index.ts'
import { CHUNK_BYTES, cutChunks, sha256Of, TimeSlice, UNCUT_BYTES_MAX } from '../../data/folders/index.ts'
import type { InputChunks } from './input-chunks.ts'

/**
 * Output, results and backups travel as pieces, one in each of the blocks that folders use. A piece is
 * data, or a reference to data that the receiver has: a chunk of the job's folder, or output that it has passed on. A
 * block's first part is a header in JSON, with a CRC-32 that the receiver checks in either case.
 */

/** A daemon asks for pieces with the Accept header. */
export const PIECES_TYPE = 'application/vnd.roost.pieces'
/** The request header in which a daemon says that it has the job's `inputs`, or can keep the unit's `backup`. */
export const HOLDS_HEADER = 'roost-holds'
/** The size to which data is gathered. Each block costs a task of the thread pool and a write. */
export const PIECE_BYTES = 512 * 1024

const content = { length: shape.integer(0, CHUNK_BYTES), crc: shape.integer() }
const header = shape.union({
  data: shape.record(content),
  input: shape.record({ ...content, sha256: shape.text(64) }),
  output: shape.record({ ...content, stream: shape.oneOf(...OUTPUT_STREAMS), from: shape.integer() }),
})

export type Reference = Exclude<ShapeOf<typeof header>, { type: 'data' }>
export type Piece = Uint8Array | Reference

/** Encodes pieces, each as soon as it arrives. Cancelling the result cancels `pieces`. */
export function encodePieces(pieces: ReadableStream<Piece>): ReadableStream<Uint8Array> {
  const encoder = new BlockEncoder()
  const encode = (head: ShapeOf<typeof header>, ...data: Uint8Array[]): Promise<Uint8Array[]> =>
    encoder.encode([Buffer.from(JSON.stringify(head)), ...data])
  return pieces.pipeThrough(
    new TransformStream<Piece, Uint8Array>({
      async transform(piece, blocks) {
        const send = (block: readonly Uint8Array[]): void => block.forEach((part) => blocks.enqueue(part))
        if (!(piece instanceof Uint8Array)) return send(await encode(piece))
        for (let at = 0; at < piece.length; at += 2 * PIECE_BYTES) {
          const data = piece.subarray(at, at + 2 * PIECE_BYTES)
          send(await encode({ type: 'data', length: data.length, crc: crc32(data) }, data))
        }
      },
    }),
  )
}

/** Yields the verified bytes of an untrusted response that consists of pieces. */
export async function* decodeResponse(
  { body }: Response,
  resolve?: (reference: Reference) => Uint8Array | undefined,
): AsyncGenerator<Uint8Array, void, void> {
  if (!body) return
  const [source, slice] = [body.values(), new TimeSlice()]
  try {
    for await (const { parts } of readBlocks(source)) {
      const head = parseHeader(String(parts[0]))
      const data = head.type === 'data' ? parts[1] : resolve?.(head)
      if (data?.length !== head.length || crc32(data) !== head.crc)
        throw new RoostError('TRANSFER_FAILED', 'part of the data differs from what the other node has')
      if (data.length > 0) yield data
      if (slice.isOver) await slice.next()
    }
  } finally {
    await source.return?.().catch(() => {})
  }
}

function parseHeader(text: string): ShapeOf<typeof header> {
  try {
    return header(JSON.parse(text), 'piece')
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', 'the node sent a block with an invalid header', { cause })
  }
}

/** Yields a file of at most `bytes`, with references in place of the chunks that are among `inputs`. */
export async function* referToInputs(
  file: AsyncIterable<Uint8Array>,
  bytes: number,
  inputs: InputChunks | undefined,
): AsyncGenerator<Piece, void, void> {
  if (!inputs || bytes <= UNCUT_BYTES_MAX) return yield* file
  let [window, offset, end] = [Buffer.alloc(0), 0, 0]
  const added: Uint8Array[] = []
  const chunks = cutChunks(bytes, inputs.chunking, (into, position) => window.copy(into, 0, position - offset))
  const cutUntil = function* (leftBytes: number): Generator<Piece, void, void> {
    window = Buffer.concat([window, ...added.splice(0)])
    while (window.length > leftBytes) {
      // The chunks end early if the file has shrunk.
      const { length } = chunks.next().value ?? window
      const data = window.subarray(0, length)
      window = window.subarray(length)
      offset += length
      const sha256 = sha256Of(data)
      yield inputs.has(sha256) ? { type: 'input', sha256, length, crc: crc32(data) } : data
    }
  }
  for await (const data of file) {
    added.push(data)
    end += data.length
    // `cutChunks` cannot wait for data, so it must always find enough for the largest chunk.
    if (end - offset >= 2 * CHUNK_BYTES) yield* cutUntil(CHUNK_BYTES)
  }
  yield* cutUntil(0)
}
