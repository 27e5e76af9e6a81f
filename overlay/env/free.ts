/// <reference lib="esnext.disposable" />

/** Less is left to the collector, which is quicker for it. */
const FREED_BYTES_MIN = 4_096

/**
 * Gives the memory of bytes back now; they are empty afterwards. V8 otherwise marks its whole heap for every few dozen MiB that pass
 * through, which costs more than to hash and encrypt them.
 *
 * Only for their sole owner, and not while the system still reads or writes them. What is a part of something larger is left as it is.
 */
export function free({ buffer, byteLength }: Uint8Array): void {
  if (byteLength >= FREED_BYTES_MIN && byteLength === buffer.byteLength) (buffer as ArrayBuffer).transfer(0)
}

/** The same chunks, for whoever sends them to free once they are sent. */
export async function* disposable(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array & Disposable, void, void> {
  for await (const chunk of chunks) yield Object.assign(chunk, { [Symbol.dispose]: () => free(chunk) })
}

/** For the callback of a write: after an error the system may still hold the chunk. */
export function disposerOf(chunk: object): (error?: unknown) => void {
  return (error) => void (error ?? (chunk as Partial<Disposable>)[Symbol.dispose]?.())
}
