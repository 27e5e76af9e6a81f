import type { DirectConnection } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { SMALL_OBJECT_BYTES_MAX, STORED_BYTES_MAX } from '../protocol/index.ts'
import type { SocketReader } from './socket-reader.ts'

/**
 * A message on an object connection, in either direction. It has a JSON head and a body, which is an object, a
 * signature or empty. Both are preceded by their lengths as 4-byte big-endian integers.
 */
export interface Frame {
  readonly head: unknown
  readonly body: Uint8Array
}

const LENGTHS_BYTES = 8
/** The size limit for a head. Its largest field is the capability. */
export const HEAD_BYTES_MAX = 8_192

/**
 * Reads the next frame's head and body length. Rejects with `MESSAGE_TOO_LARGE`, `MESSAGE_MALFORMED` or
 * `CONNECTION_LOST`, after which the connection is unusable.
 */
export async function readHead(reader: SocketReader): Promise<{ readonly head: unknown; readonly bodyBytes: number }> {
  const lengths = Buffer.alloc(LENGTHS_BYTES)
  await reader.fill(lengths)
  const [headBytes, bodyBytes] = [lengths.readUInt32BE(0), lengths.readUInt32BE(4)]
  if (headBytes > HEAD_BYTES_MAX || bodyBytes > STORED_BYTES_MAX)
    throw new RoostError('MESSAGE_TOO_LARGE', `frame too large: head of ${headBytes} bytes, body of ${bodyBytes} bytes`)
  const head = Buffer.alloc(headBytes)
  await reader.fill(head)
  try {
    return { head: JSON.parse(head.toString()) as unknown, bodyBytes }
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', 'the frame head is not valid JSON', { cause })
  }
}

/** Writes frames, and resolves once their buffers may be reused. */
export async function writeFrames(to: Pick<DirectConnection, 'write'>, frames: readonly Frame[]): Promise<void> {
  const parts = frames.flatMap(encodeFrame)
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const done = (error?: Error | null): void => (error ? reject(error) : resolve())
  // Each write costs a packet, a TLS record and a system call. Coalesce them unless that means copying a large body.
  if (parts.at(-1)!.length <= SMALL_OBJECT_BYTES_MAX) to.write(Buffer.concat(parts), done)
  else {
    to.write(Buffer.concat(parts.slice(0, -1)))
    to.write(parts.at(-1)!, done)
  }
  await promise
}

function encodeFrame({ head, body }: Frame): Uint8Array[] {
  const text = Buffer.from(JSON.stringify(head))
  const lengths = Buffer.alloc(LENGTHS_BYTES)
  lengths.writeUInt32BE(text.length, 0)
  lengths.writeUInt32BE(body.length, 4)
  return [lengths, text, body]
}
