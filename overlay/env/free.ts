/// <reference lib="esnext.disposable" />

/** The smallest buffer that is freed explicitly. Smaller buffers are cheaper to leave to the garbage collector. */
const FREED_BYTES_MIN = 4_096

/**
 * Releases a buffer's memory immediately and leaves it empty. Otherwise V8 marks its whole heap after every few dozen
 * MiB of traffic, which costs more than hashing and encrypting the data.
 *
 * The caller must be the only owner, with no I/O pending on the buffer. A view into a larger buffer is left alone.
 */
export function free({ buffer, byteLength }: Uint8Array): void {
  if (byteLength >= FREED_BYTES_MIN && byteLength === buffer.byteLength) (buffer as ArrayBuffer).transfer(0)
}

/** Marks each chunk as `Disposable`, so that the sender can free it once it is sent. */
export async function* disposable(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array & Disposable, void, void> {
  for await (const chunk of chunks) yield Object.assign(chunk, { [Symbol.dispose]: () => free(chunk) })
}

/** Returns a write callback that disposes of `chunk` on success. After an error the system may still use it. */
export function disposerOf(chunk: object): (error?: unknown) => void {
  return (error) => void (error ?? (chunk as Partial<Disposable>)[Symbol.dispose]?.())
}
