import { OBJECT_BYTES_MAX } from '../objects.ts'

const NOTHING = new Uint8Array()

/**
 * Splits a stream into chunks of `OBJECT_BYTES_MAX`; only the last may be shorter. The callback allocates a buffer for
 * a full chunk, which need not be zeroed.
 */
export async function* cut(
  body: AsyncIterable<Uint8Array>,
  makePiece: () => Uint8Array,
): AsyncGenerator<Uint8Array, void, void> {
  let piece: Uint8Array = NOTHING
  let filled = 0
  for await (const bytes of body)
    for (let taken = 0; taken < bytes.length;) {
      const part = bytes.subarray(taken, taken + OBJECT_BYTES_MAX - filled)
      if (filled + part.length > piece.length) {
        const begun = piece.subarray(0, filled)
        // A small file arrives in one part, so allocate only what it needs.
        piece = filled === 0 && part.length < OBJECT_BYTES_MAX ? new Uint8Array(part.length) : makePiece()
        piece.set(begun)
      }
      piece.set(part, filled)
      taken += part.length
      filled += part.length
      if (filled < OBJECT_BYTES_MAX) continue
      yield piece
      piece = NOTHING
      filled = 0
    }
  if (filled > 0) yield piece.subarray(0, filled)
}
