// The server side of SSH's transport layer (RFC 4253), with one algorithm of each kind: Curve25519 (RFC 8731), Ed25519
// (RFC 8709) and AES-GCM (RFC 5647). It only ever runs on the pipe between ssh and its ProxyCommand, so it protects
// nothing: roost's own connections encrypt the traffic between machines, and its signatures authenticate the user.
import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  randomBytes,
  sign,
  type KeyObject,
} from 'node:crypto'
import { RoostError } from '../../../../overlay/index.ts'
import { encodeFields, encodeMessage, Message, MESSAGE, protocolError, type Field } from './wire.ts'

/** OpenSSH reports that its output is closed only to servers whose name starts like its own. */
const VERSION = 'SSH-2.0-OpenSSH_compatible roost'
const VERSION_BYTES_MAX = 255
const PACKET_BYTES_MAX = 256 * 1024
const BLOCK_BYTES = 16
const TAG_BYTES = 16
const HOST_KEY_TYPE = 'ssh-ed25519'
/** The PKCS #8 encoding of an Ed25519 key, up to its 32 bytes (RFC 8410). */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex')
/** Key exchange, host key, then cipher, MAC (unused with GCM), compression and language for both directions. */
const ALGORITHMS = [
  'curve25519-sha256,curve25519-sha256@libssh.org',
  HOST_KEY_TYPE,
  ...['aes256-gcm@openssh.com', 'hmac-sha2-256', 'none', ''].flatMap((names) => [names, names]),
]

interface Keys {
  readonly key: Buffer
  readonly nonce: Buffer
}

export class Transport {
  readonly #write: (bytes: Uint8Array) => void
  readonly #hostKey: KeyObject
  #unread: Buffer = Buffer.alloc(0)
  #clientVersion: string | undefined
  #sessionId: Buffer | undefined
  #incoming: Keys | undefined
  #nextIncoming: Keys | undefined
  #outgoing: Keys | undefined
  /** Both sides' offers, and the messages that must wait for the new keys. Channel windows limit their size. */
  #exchange: { readonly offers: readonly Buffer[]; readonly held: Buffer[] } | undefined

  /** `hostKey` is a 32-byte secret. */
  constructor(hostKey: Uint8Array, write: (bytes: Uint8Array) => void) {
    this.#hostKey = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, hostKey]), format: 'der', type: 'pkcs8' })
    this.#write = write
  }

  /** Yields the client's messages until it disconnects. Handles key exchanges itself. */
  async *messages(input: AsyncIterable<Uint8Array>): AsyncGenerator<Message, void, void> {
    for await (const chunk of input) {
      this.#unread = Buffer.concat([this.#unread, chunk])
      this.#clientVersion ??= this.#exchangeVersions()
      if (this.#clientVersion === undefined) continue
      for (let payload; (payload = this.#readPacket());) {
        const message = new Message(payload)
        if (message.type === MESSAGE.disconnect) return
        if (message.type === MESSAGE.kexInit) this.#offer(payload)
        else if (message.type === MESSAGE.ecdhInit) this.#exchangeKeys(this.#clientVersion, message.bytes())
        else if (message.type === MESSAGE.newKeys) this.#incoming = this.#nextIncoming
        else if (message.type > MESSAGE.debug) yield message
      }
    }
    if (this.#clientVersion === undefined) throw notSsh()
  }

  send(type: number, ...fields: readonly Field[]): void {
    const payload = encodeMessage(type, ...fields)
    if (this.#exchange) this.#exchange.held.push(payload)
    else this.#writePacket(payload)
  }

  #exchangeVersions(): string | undefined {
    const end = this.#unread.indexOf('\n')
    if (end === -1 && this.#unread.length < VERSION_BYTES_MAX) return undefined
    const version = this.#unread.toString('utf8', 0, end).replace(/\r$/, '')
    if (!version.startsWith('SSH-2.0-')) throw notSsh()
    this.#unread = this.#unread.subarray(end + 1)
    this.#write(Buffer.from(`${VERSION}\r\n`))
    return version
  }

  #offer(clientOffer: Buffer): void {
    const offer = Buffer.concat([
      Uint8Array.of(MESSAGE.kexInit),
      randomBytes(16),
      encodeFields(...ALGORITHMS, false, 0),
    ])
    this.#writePacket(offer)
    this.#exchange = { offers: [clientOffer, offer], held: [] }
  }

  #exchangeKeys(clientVersion: string, clientPublic: Buffer): void {
    if (!this.#exchange) throw protocolError('a key before its list of algorithms')
    const { offers, held } = this.#exchange
    const { privateKey } = generateKeyPairSync('x25519')
    const publicKey = createPublicKey({
      format: 'jwk',
      key: { kty: 'OKP', crv: 'X25519', x: clientPublic.toString('base64url') },
    })
    const secret = encodeFields(mpint(diffieHellman({ privateKey, publicKey })))
    const ownPublic = publicBytes(privateKey)
    const host = encodeFields(HOST_KEY_TYPE, publicBytes(this.#hostKey))
    const hash = sha256(encodeFields(clientVersion, VERSION, ...offers, host, clientPublic, ownPublic), secret)
    const sessionId = (this.#sessionId ??= hash)
    const derive = (letter: string): Buffer => sha256(secret, hash, Buffer.from(letter), sessionId)
    this.#exchange = undefined
    this.send(MESSAGE.ecdhReply, host, ownPublic, encodeFields(HOST_KEY_TYPE, sign(null, hash, this.#hostKey)))
    this.send(MESSAGE.newKeys)
    this.#nextIncoming = { nonce: derive('A').subarray(0, 12), key: derive('C') }
    this.#outgoing = { nonce: derive('B').subarray(0, 12), key: derive('D') }
    for (const payload of held) this.#writePacket(payload)
  }

  /** Returns the next packet's payload, if all of it has arrived. */
  #readPacket(): Buffer | undefined {
    const [bytes, keys] = [this.#unread, this.#incoming]
    if (bytes.length < 4) return undefined
    const bodyEnd = 4 + bytes.readUInt32BE()
    if (bodyEnd < 8 || bodyEnd > PACKET_BYTES_MAX) throw protocolError(`a packet of ${bodyEnd} bytes`)
    const end = bodyEnd + (keys ? TAG_BYTES : 0)
    if (bytes.length < end) return undefined
    this.#unread = bytes.subarray(end)
    let body = bytes.subarray(4, bodyEnd)
    if (keys) {
      const decipher = createDecipheriv('aes-256-gcm', keys.key, nextNonce(keys))
      decipher.setAAD(bytes.subarray(0, 4)).setAuthTag(bytes.subarray(bodyEnd, end))
      body = Buffer.concat([decipher.update(body), decipher.final()])
    }
    return body.subarray(1, -body.readUInt8())
  }

  #writePacket(payload: Buffer): void {
    const keys = this.#outgoing
    // At least 4 bytes of padding fill the last block. With GCM, the length field does not count.
    const paddingBytes = 4 + BLOCK_BYTES - ((payload.length + (keys ? 5 : 9)) % BLOCK_BYTES)
    const body = Buffer.concat([Uint8Array.of(paddingBytes), payload, Buffer.alloc(paddingBytes)])
    if (!keys) return this.#write(encodeFields(body))
    const length = encodeFields(body.length)
    const cipher = createCipheriv('aes-256-gcm', keys.key, nextNonce(keys)).setAAD(length)
    this.#write(Buffer.concat([length, cipher.update(body), cipher.final(), cipher.getAuthTag()]))
  }
}

/** Returns the current nonce and increments its 64-bit counter. */
function nextNonce({ nonce }: Keys): Buffer {
  const current = Buffer.from(nonce)
  nonce.writeBigUInt64BE(BigInt.asUintN(64, nonce.readBigUInt64BE(4) + 1n), 4)
  return current
}

/** Converts a positive big-endian integer to its shortest two's complement form. */
export function mpint(bytes: Buffer): Buffer {
  const digits = bytes.subarray(bytes.findIndex((byte) => byte !== 0))
  return digits.readUInt8() < 0x80 ? digits : Buffer.concat([Uint8Array.of(0), digits])
}

function publicBytes(privateKey: KeyObject): Buffer {
  return createPublicKey(privateKey).export({ format: 'der', type: 'spki' }).subarray(-32)
}

function sha256(...parts: readonly Buffer[]): Buffer {
  return createHash('sha256').update(Buffer.concat(parts)).digest()
}

function notSsh(): RoostError {
  return new RoostError('USAGE', 'standard input is neither a terminal nor an ssh client', {
    hint: 'set up ssh with `roost ssh --print-config`, or run a command with `roost ssh JOB -- COMMAND`',
  })
}
