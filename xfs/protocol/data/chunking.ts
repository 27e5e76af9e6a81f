import { OBJECT_BYTES_MAX } from '../objects.ts'

const NOTHING = new Uint8Array()

/**
 * Splits a stream into chunks of `OBJECT_BYTES_MAX`; only the last may be shorter. The callback allocates a buffer for
 * a full chunk, which need not be zeroed.
 */
export async function* splitIntoChunks(
  body: AsyncIterable<Uint8Array>,
  allocateChunk: () => Uint8Array,
): AsyncGenerator<Uint8Array, void, void> {
  let chunk: Uint8Array = NOTHING
  let filled = 0
  for await (const bytes of body)
    for (let taken = 0; taken < bytes.length;) {
      const part = bytes.subarray(taken, taken + OBJECT_BYTES_MAX - filled)
      if (filled + part.length > chunk.length) {
        const begun = chunk.subarray(0, filled)
        // A small file arrives in one part, so allocate only what it needs.
        chunk = filled === 0 && part.length < OBJECT_BYTES_MAX ? new Uint8Array(part.length) : allocateChunk()
        chunk.set(begun)
      }
      chunk.set(part, filled)
      taken += part.length
      filled += part.length
      if (filled < OBJECT_BYTES_MAX) continue
      yield chunk
      chunk = NOTHING
      filled = 0
    }
  if (filled > 0) yield chunk.subarray(0, filled)
}
