import type { Writable } from 'node:stream'
import { RoostError } from '../../overlay/index.ts'
import { SMALL_OBJECT_BYTES_MAX, STORED_BYTES_MAX } from '../protocol/index.ts'
import type { Inflow } from './inflow.ts'

/**
 * What goes over a connection for objects, in both directions: a head, which is JSON, and a body, which is the bytes of an object, a signature or nothing.
 * Before them stand their lengths, four bytes each, the higher first.
 */
export interface Frame {
  readonly head: unknown
  readonly body: Uint8Array
}

const LENGTHS_BYTES = 8
/** A capability is the longest that stands in a head. */
export const HEAD_BYTES_MAX = 8_192

/**
 * The beginning of the next frame, and how long its body is, which follows. Rejects with `MESSAGE_TOO_LARGE`, `MESSAGE_MALFORMED` or `CONNECTION_LOST`;
 * then the connection is of no more use.
 */
export async function readHead(inflow: Inflow): Promise<{ readonly head: unknown; readonly bodyBytes: number }> {
  const lengths = Buffer.alloc(LENGTHS_BYTES)
  await inflow.fill(lengths)
  const [headBytes, bodyBytes] = [lengths.readUInt32BE(0), lengths.readUInt32BE(4)]
  if (headBytes > HEAD_BYTES_MAX || bodyBytes > STORED_BYTES_MAX)
    throw new RoostError('MESSAGE_TOO_LARGE', `a frame of ${headBytes} and ${bodyBytes} bytes`)
  const head = Buffer.alloc(headBytes)
  await inflow.fill(head)
  try {
    return { head: JSON.parse(head.toString()) as unknown, bodyBytes }
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', 'the head of a frame is no JSON', { cause })
  }
}

/** Resolves when the connection has taken all of them, and their bodies may be used for something else. */
export async function writeFrames(to: Writable, frames: readonly Frame[]): Promise<void> {
  const pieces = frames.flatMap(piecesOf)
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const done = (error?: Error | null): void => (error ? reject(error) : resolve())
  // Each write takes a packet, a turn of the cipher and a call; but a large body is not copied to save one.
  if (pieces.at(-1)!.length <= SMALL_OBJECT_BYTES_MAX) to.write(Buffer.concat(pieces), done)
  else {
    to.write(Buffer.concat(pieces.slice(0, -1)))
    to.write(pieces.at(-1), done)
  }
  await promise
}

function piecesOf({ head, body }: Frame): Uint8Array[] {
  const text = Buffer.from(JSON.stringify(head))
  const lengths = Buffer.alloc(LENGTHS_BYTES)
  lengths.writeUInt32BE(text.length, 0)
  lengths.writeUInt32BE(body.length, 4)
  return [lengths, text, body]
}
