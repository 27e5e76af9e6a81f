import type { Plain } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import { plainBytes, plainOf } from './size.ts'

/** The daemon's codec. It is injected because the simulator may not import it. */
export interface Codec {
  encode(value: Plain): Uint8Array
  /** Decodes a value. Invalid input always throws a `RoostError`. */
  decode(bytes: Uint8Array, limits: { readonly bytesMax: number }): unknown
}

/**
 * Defines how values are serialised between nodes. The `plain` mode has no such object: it passes values by reference
 * without checks, which is fastest and suits protocols known to be well behaved.
 */
export interface CodecMode {
  /** Packs a value for sending. Throws `MESSAGE_TOO_LARGE` if it exceeds the sender's limit. */
  pack(value: unknown, bytesMax: number): Packet
  /** Unpacks a value without validating it. Throws `MESSAGE_TOO_LARGE` if it exceeds the receiver's limit. */
  unpack(packet: Packet, bytesMax: number): unknown
}

export interface Packet {
  readonly content: unknown
  readonly bytesCount: number
}

/** Returns a mode that encodes every value to bytes, as daemons do. */
export function encodingMode(codec: Codec): CodecMode {
  return {
    pack(value, bytesMax) {
      const content = codec.encode(plainOf(value) as Plain)
      refuseBeyond(content.length, bytesMax)
      return { content, bytesCount: content.length }
    },
    unpack: (packet, bytesMax) => codec.decode(packet.content as Uint8Array, { bytesMax }),
  }
}

/**
 * Passes values by reference, but checks their size and deep-freezes them. A protocol that mutates a sent or received
 * message throws at the offending line.
 */
export const strictMode: CodecMode = {
  pack(value, bytesMax) {
    const content = plainOf(value)
    const bytesCount = plainBytes(content)
    refuseBeyond(bytesCount, bytesMax)
    return { content: deepFreeze(content), bytesCount }
  },
  unpack(packet, bytesMax) {
    refuseBeyond(packet.bytesCount, bytesMax)
    return packet.content
  },
}

function refuseBeyond(bytesCount: number, bytesMax: number): void {
  if (bytesCount > bytesMax)
    throw new RoostError('MESSAGE_TOO_LARGE', `a message of ${bytesCount} bytes exceeds the limit of ${bytesMax}`, {
      data: { bytes: bytesCount, bytesMax },
    })
}

/** Freezes a value recursively, except for typed arrays and the keys of maps, which cannot be frozen. */
export function deepFreeze<Value>(value: Value): Value {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || Object.isFrozen(value)) return value
  Object.freeze(value)
  for (const field of value instanceof Map ? value.values() : Object.values(value)) deepFreeze(field)
  return value
}
