import { decode } from 'cborg'
import { BlockEncoder, readBlocks } from '../../../lib/common/streams/index.ts'
import { free, RoostError, shape } from '../../../overlay/index.ts'
import { BATCH_BYTES_MAX, BATCH_COUNT_MAX, CHUNK_BYTES } from '../../data/folders/index.ts'
import { STATEMENT_BYTES_MAX } from '../../protocol/index.ts'

const MESSAGE_BYTES_MAX = BATCH_BYTES_MAX + 2 * STATEMENT_BYTES_MAX
/** How many of its predecessors in a chain a node is told about. */
export const RELAYS_COUNT_MAX = 2

const chainPlace = shape.record({ ticket: shape.text(64), relays: shape.list(shape.peerId, RELAYS_COUNT_MAX) })
const chunkMessage = shape.record({
  statement: shape.optional(shape.bytes(STATEMENT_BYTES_MAX)),
  chunks: shape.list(shape.bytes(CHUNK_BYTES), BATCH_COUNT_MAX),
  block: shape.optional(shape.bytes(MESSAGE_BYTES_MAX)),
  chain: shape.optional(chainPlace),
})

/** A node's place in a chain: the secret that lets it read the snapshot, and its predecessors, nearest first. */
export type ChainPlace = ReturnType<typeof chainPlace>
export type ChunkMessage = Omit<ReturnType<typeof chunkMessage>, 'block'>

/** Returns the fields of a message that carry these chunks compressed. */
export async function packChunks(chunks: readonly Uint8Array[]): Promise<{ chunks: []; block: Uint8Array }> {
  return { chunks: [], block: Buffer.concat(await new BlockEncoder().encode(chunks)) }
}

/**
 * Reads the untrusted CBOR body of a folder request or response. `chunks` is the same body without a web stream; see
 * `RouteBindings`.
 */
export async function readChunkMessage(
  message: Request | Response,
  chunks?: AsyncIterable<Uint8Array>,
): Promise<ChunkMessage> {
  let whole = Buffer.allocUnsafeSlow(Math.min(Number(message.headers.get('content-length')) || 0, MESSAGE_BYTES_MAX))
  let bytes = 0
  for await (const part of chunks ?? message.body ?? []) {
    const end = bytes + part.length
    if (end > MESSAGE_BYTES_MAX)
      throw new RoostError('MESSAGE_TOO_LARGE', `the body exceeds ${MESSAGE_BYTES_MAX} bytes`)
    if (end > whole.length) whole = Buffer.concat([whole], Math.min(2 * end, MESSAGE_BYTES_MAX))
    whole.set(part, bytes)
    bytes = end
  }
  try {
    // The decoder copies byte strings out of a plain array.
    const { block, ...fields } = chunkMessage(decode(new Uint8Array(whole.buffer, whole.byteOffset, bytes)), 'body')
    free(whole)
    const unpacked = block && (await readBlocks([block]).next()).value
    return unpacked ? { ...fields, chunks: unpacked.parts } : fields
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', 'the body must be `{ statement, chunks }` in CBOR', { cause })
  }
}
