import { RoostError } from '../../../../overlay/index.ts'

/** SSH message numbers (RFC 4250, section 4.1, and RFC 5656, section 7.1). */
export const MESSAGE = {
  disconnect: 1,
  ignore: 2,
  unimplemented: 3,
  debug: 4,
  serviceRequest: 5,
  serviceAccept: 6,
  kexInit: 20,
  newKeys: 21,
  ecdhInit: 30,
  ecdhReply: 31,
  authRequest: 50,
  authSuccess: 52,
  globalRequest: 80,
  requestFailure: 82,
  open: 90,
  openConfirmation: 91,
  openFailure: 92,
  windowAdjust: 93,
  data: 94,
  extendedData: 95,
  eof: 96,
  close: 97,
  request: 98,
  success: 99,
  failure: 100,
} as const

/** A field of a message: a uint32, a boolean or a string (RFC 4251, section 5). */
export type Field = number | boolean | string | Uint8Array

export function encodeFields(...fields: readonly Field[]): Buffer {
  return Buffer.concat(
    fields.flatMap((field): Uint8Array[] => {
      if (typeof field === 'boolean') return [Uint8Array.of(Number(field))]
      if (typeof field === 'number') return [Uint8Array.of(field >>> 24, field >>> 16, field >>> 8, field)]
      const bytes = typeof field === 'string' ? Buffer.from(field) : field
      return [encodeFields(bytes.length), bytes]
    }),
  )
}

export function encodeMessage(type: number, ...fields: readonly Field[]): Buffer {
  return Buffer.concat([Uint8Array.of(type), encodeFields(...fields)])
}

/** Reads a message's fields in order. Throws `MESSAGE_MALFORMED` at its end. */
export class Message {
  readonly type: number
  #rest: Buffer

  constructor(payload: Buffer) {
    this.#rest = payload
    this.type = this.#take(1).readUInt8()
  }

  boolean(): boolean {
    return this.#take(1).readUInt8() !== 0
  }

  uint32(): number {
    return this.#take(4).readUInt32BE()
  }

  bytes(): Buffer {
    return this.#take(this.uint32())
  }

  text(): string {
    return this.bytes().toString()
  }

  #take(count: number): Buffer {
    if (count > this.#rest.length) throw protocolError('a truncated message')
    const bytes = this.#rest.subarray(0, count)
    this.#rest = this.#rest.subarray(count)
    return bytes
  }
}

export function protocolError(what: string): RoostError {
  return new RoostError('MESSAGE_MALFORMED', `the ssh client sent ${what}`, { hint: 'run ssh with -v for details' })
}
