import { decode, encode } from '../../codec/index.ts'
import { RoostError, errorFromRecord } from '../../../overlay/index.ts'
import type { Plain } from '../../../overlay/index.ts'

/**
 * A frame on the grid stream: the CBOR array [channel, kind, id, body], where the channel is a protocol id. The body
 * stays encoded, so that the protocol's size limit applies before decoding, and so that a malformed request can still
 * be answered.
 */
export interface Envelope {
  readonly channel: string
  readonly kind: Kind
  /** Matches a reply to its request, per peer and direction, also across connections. 0 for one-way messages. */
  readonly id: number
  readonly body: Uint8Array
}

export type Kind = 'message' | 'request' | 'reply' | 'error'

/** The largest message size that a protocol may declare: 1 MiB. */
export const BODY_BYTES_MAX = 1_048_576
const CHANNEL_CHARS_MAX = 128
/** The allowance for the array header, channel, kind, id and body length. */
const ENVELOPE_BYTES_MAX = 1_024
export const FRAME_BYTES_MAX = BODY_BYTES_MAX + ENVELOPE_BYTES_MAX
/** The size limit for an error sent to a peer. A larger error is sent without its `data`. */
export const ERROR_BYTES_MAX = 16_384

const KINDS: readonly Kind[] = ['message', 'request', 'reply', 'error']

export function encodeEnvelope({ channel, kind, id, body }: Envelope): Uint8Array {
  return encode([channel, KINDS.indexOf(kind), id, body])
}

/** Decodes a frame. Throws `MESSAGE_MALFORMED` for any invalid input. */
export function decodeEnvelope(frame: Uint8Array): Envelope {
  const value = decode(frame, { bytesMax: FRAME_BYTES_MAX })
  if (!Array.isArray(value) || value.length !== 4)
    throw new RoostError('MESSAGE_MALFORMED', 'invalid frame: expected an array of 4 items')
  const [channel, kindIndex, id, body] = value as unknown[]
  const kind = typeof kindIndex === 'number' ? KINDS[kindIndex] : undefined
  if (typeof channel !== 'string' || channel.length > CHANNEL_CHARS_MAX)
    throw new RoostError('MESSAGE_MALFORMED', 'invalid frame channel')
  if (kind === undefined) throw new RoostError('MESSAGE_MALFORMED', 'unknown frame kind')
  if (typeof id !== 'number' || !Number.isSafeInteger(id) || id < 0)
    throw new RoostError('MESSAGE_MALFORMED', 'invalid frame id')
  if (!(body instanceof Uint8Array)) throw new RoostError('MESSAGE_MALFORMED', 'invalid frame body')
  return { channel, kind, id, body }
}

/**
 * Encodes an error for a peer within `ERROR_BYTES_MAX`. Text is truncated, and `data` is dropped if it is too large or
 * not plain.
 */
export function encodeError(error: RoostError): Uint8Array {
  const { data, ...rest } = error.toJSON()
  const short = {
    ...rest,
    message: rest.message.slice(0, ERROR_BYTES_MAX / 8),
    hint: rest.hint.slice(0, ERROR_BYTES_MAX / 8),
  }
  if (data !== undefined) {
    try {
      const whole = encode({ ...short, data: data as Plain })
      if (whole.length <= ERROR_BYTES_MAX) return whole
    } catch {
      // Data that cannot be encoded is only for the local log.
    }
  }
  return encode({ ...short })
}

/** Decodes a peer's error. If it is invalid, returns `MESSAGE_MALFORMED` with an uncertain outcome. */
export function decodeError(body: Uint8Array): RoostError {
  try {
    return errorFromRecord(decode(body, { bytesMax: ERROR_BYTES_MAX }))
  } catch (cause) {
    return new RoostError('MESSAGE_MALFORMED', 'the peer sent a malformed error', {
      cause,
      certain: false,
    })
  }
}
