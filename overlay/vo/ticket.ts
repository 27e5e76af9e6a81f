import { fromString } from 'uint8arrays/from-string'
import { toString } from 'uint8arrays/to-string'
import type { PeerId } from '../env/index.ts'
import { shape } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { fromBase64url, toBase64url } from './base64url.ts'
import { crc32 } from './crc32.ts'
import { isVoName } from './names.ts'

/**
 * An invitation to join a grid: the inviting node's addresses, the grid's fingerprint and a secret. The text form is
 * `roost1-` followed by the base64url encoding of
 *
 *   length 2 | secret 16 | fingerprint 32 | expiry in seconds 5 | name | peer | address count 1 | addresses | CRC-32 4
 *
 * Numbers are big-endian, and strings are a length byte followed by ASCII. The length detects truncation, and the
 * checksum detects any single wrong character. The peer id that ends every address is stored once.
 *
 * A deputy takes the place of one address, as `/deputy/ID/or/ADDRESS/or/ADDRESS`.
 *
 * The format is not CBOR because protocol code imports no packages, and because a ticket of half the size is easier to
 * paste into an email.
 */
export interface Ticket {
  /** The name of the grid. */
  readonly name: string
  /** Fingerprint of the VO's authority, 64 hexadecimal digits. */
  readonly fingerprint: string
  readonly secret: Uint8Array
  /** Unix time of expiry. The text form rounds it down to seconds. */
  readonly expiresAtMs: number
  /** Multiaddrs of the inviting node, each ending in `/p2p/<its peer id>`; may be empty if there are deputies. */
  readonly addresses: readonly string[]
  /** Whether it logs in as the member who issued it, instead of admitting a new one. */
  readonly isLogin?: true
  /** The nodes to ask, in order, if the inviting node is unreachable. */
  readonly deputies?: readonly TicketContact[]
}

export interface TicketContact {
  readonly peer: PeerId
  /** Multiaddrs, each ending in `/p2p/<peer>`. */
  readonly addresses: readonly string[]
}

export const TICKET_DEPUTIES_MAX = 3
const DEPUTY = '/deputy/'
export const TICKET_PREFIX = 'roost1-'
const LOGIN_PREFIX = 'roost2-login-'
export const TICKET_SECRET_BYTES = 16
/** The default lifetime of a ticket. */
export const TICKET_MS_DEFAULT = 24 * 60 * 60 * 1000
/** The maximum lifetime, so that forgotten tickets do not stay valid. */
export const TICKET_MS_MAX = 30 * TICKET_MS_DEFAULT
/** Addresses beyond this number are left out of the ticket. */
const TICKET_ADDRESS_COUNT_MAX = 8
const ADDRESS_CHARS_MAX = 200
/** Longer input is rejected without being parsed. */
export const TICKET_CHARS_MAX = 3_000

const LENGTH_BYTES = 2
/** The leading characters that encode the length. Four characters decode to three bytes. */
const LENGTH_LETTERS = 4
const FINGERPRINT_BYTES = 32
const EXPIRY_BYTES = 5
const CHECKSUM_BYTES = 4

/** The node that redeems the ticket: the peer id that ends its addresses. */
export function ticketPeer(ticket: Ticket): PeerId {
  return splitAddress(ticket.addresses[0] ?? '').peer
}

/** Encodes a ticket. Throws `USAGE` for an invalid name, no addresses, or addresses of several nodes. */
export function formatTicket(ticket: Ticket): string {
  const deputies = (ticket.deputies ?? []).slice(0, TICKET_DEPUTIES_MAX).flatMap(formatDeputy)
  const addresses = ticket.addresses.slice(0, TICKET_ADDRESS_COUNT_MAX - deputies.length).map(splitAddress)
  const peer = (addresses[0] ?? deputies[0])?.peer
  if (peer === undefined) throw new RoostError('USAGE', 'a ticket needs an address where its grid can be reached')
  if (addresses.some((address) => address.peer !== peer))
    throw new RoostError('USAGE', 'all addresses in a ticket must belong to one node')
  if (!isVoName(ticket.name)) throw new RoostError('USAGE', `invalid grid name ${JSON.stringify(ticket.name)}`)
  const body = [
    ...ticket.secret,
    ...fromString(ticket.fingerprint, 'hex'),
    ...bigEndian(Math.floor(ticket.expiresAtMs / 1000), EXPIRY_BYTES),
    ...lengthAndText(ticket.name),
    ...lengthAndText(peer),
    addresses.length + deputies.length,
    ...[...addresses, ...deputies].flatMap((address) => lengthAndText(address.where)),
  ]
  const checked = Uint8Array.from([...bigEndian(LENGTH_BYTES + body.length + CHECKSUM_BYTES, LENGTH_BYTES), ...body])
  return (
    (ticket.isLogin ? LOGIN_PREFIX : TICKET_PREFIX) +
    toBase64url(Uint8Array.from([...checked, ...bigEndian(crc32(checked), CHECKSUM_BYTES)]))
  )
}

/**
 * Parses a ticket, ignoring white space such as line breaks added by email. Throws `TICKET_MALFORMED`, saying whether
 * the input is truncated, mistyped, from another version or not a ticket.
 */
export function parseTicket(text: string): Ticket {
  if (text.length > TICKET_CHARS_MAX) throw malformed(`the ticket is too long: ${text.length} characters`)
  const compact = text.replace(/\s+/g, '')
  if (compact.startsWith(LOGIN_PREFIX))
    return { ...parseTicket(compact.replace(LOGIN_PREFIX, TICKET_PREFIX)), isLogin: true }
  if (!compact.startsWith(TICKET_PREFIX))
    throw /^roost\d+-/.test(compact)
      ? malformed('this ticket was created by another version of roost', 'use the version of roost that printed it')
      : malformed(`a ticket must start with ${TICKET_PREFIX}`)
  const bytes = decodeLetters(compact.slice(TICKET_PREFIX.length))
  const checked = bytes.subarray(0, -CHECKSUM_BYTES)
  if (crc32(checked) !== new Reader(bytes.subarray(-CHECKSUM_BYTES)).number(CHECKSUM_BYTES))
    throw malformed('the ticket is mistyped: its checksum is wrong')
  return readBody(new Reader(checked.subarray(LENGTH_BYTES)))
}

/** Decodes a ticket's characters and checks them against the embedded length. */
function decodeLetters(letters: string): Uint8Array {
  const badIndex = letters.search(/[^A-Za-z0-9_-]/)
  if (badIndex >= 0)
    throw malformed(
      `the ticket is mistyped: unexpected ${JSON.stringify(letters[badIndex])} (character ${TICKET_PREFIX.length + badIndex + 1})`,
    )
  const head = fromBase64url(letters.slice(0, LENGTH_LETTERS))
  if (letters.length < LENGTH_LETTERS || head === undefined)
    throw malformed('the ticket is truncated: nearly all of it is missing')
  const letterCount = Math.ceil((new Reader(head).number(LENGTH_BYTES) * 8) / 6)
  if (letters.length < letterCount)
    throw malformed(`the ticket is truncated: ${letterCount - letters.length} characters are missing`)
  const bytes = letters.length === letterCount ? fromBase64url(letters) : undefined
  if (bytes === undefined) throw malformed('the ticket is mistyped: its length is wrong')
  return bytes
}

/** Parses the fields between the length and the checksum. Each is validated, since anyone can compute a checksum. */
function readBody(reader: Reader): Ticket {
  const secret = reader.bytes(TICKET_SECRET_BYTES)
  const fingerprint = toString(reader.bytes(FINGERPRINT_BYTES), 'hex')
  const expiresAtMs = reader.number(EXPIRY_BYTES) * 1000
  const name = reader.text()
  if (!isVoName(name)) throw malformed('the ticket has no valid grid name')
  const peer = reader.text()
  if (!PEER.test(peer)) throw malformed('the ticket has no valid peer id')
  const addressCount = reader.number(1)
  if (addressCount === 0 || addressCount > TICKET_ADDRESS_COUNT_MAX)
    throw malformed(`a ticket must have 1 to ${TICKET_ADDRESS_COUNT_MAX} addresses`)
  const places = Array.from({ length: addressCount }, () => {
    const where = reader.text()
    if (!WHERE.test(where)) throw malformed('the ticket contains an invalid address')
    return where
  })
  if (!reader.isAtEnd) throw malformed('the ticket has trailing data')
  const addresses = places.filter((where) => !where.startsWith(DEPUTY)).map((where) => `${where}/p2p/${peer}`)
  const deputies = places.filter((where) => where.startsWith(DEPUTY)).map(parseDeputy)
  return { name, fingerprint, secret, expiresAtMs, addresses, ...(deputies.length > 0 && { deputies }) }
}

/** Encodes a deputy with the addresses that fit. A node chooses its own addresses, so invalid ones are left out. */
function formatDeputy({ peer, addresses }: TicketContact): { readonly where: string; readonly peer: PeerId }[] {
  let where = DEPUTY + peer
  for (const address of addresses) {
    const place = address.replace(`/p2p/${peer}`, '')
    const longer = `${where}/or${place}`
    if (WHERE.test(place) && longer.length <= ADDRESS_CHARS_MAX) where = longer
  }
  return where === DEPUTY + peer ? [] : [{ where, peer }]
}

function parseDeputy(where: string): TicketContact {
  const [peer = '', ...places] = where.slice(DEPUTY.length).split('/or/')
  if (!PEER.test(peer) || places.length === 0) throw malformed('the ticket contains an invalid deputy')
  return { peer, addresses: places.map((place) => `/${place}/p2p/${peer}`) }
}

/** Checks only the general syntax of a multiaddr. The network layer interprets it. */
const WHERE = /^(?:\/[A-Za-z0-9.:%_-]+)+$/
const PEER = /^[1-9A-HJ-NP-Za-km-z]{40,64}$/

function splitAddress(address: string): { readonly where: string; readonly peer: PeerId } {
  const cut = address.lastIndexOf('/p2p/')
  const where = address.slice(0, Math.max(cut, 0))
  const peer = address.slice(cut + '/p2p/'.length)
  if (cut < 0 || !PEER.test(peer) || !WHERE.test(where) || where.length > ADDRESS_CHARS_MAX)
    throw new RoostError('USAGE', `not an address with a peer id: ${address}`)
  return { where, peer: shape.peerId(peer, 'peer') }
}

/** A byte reader that throws `TICKET_MALFORMED` on reading past the end. */
class Reader {
  readonly #bytes: Uint8Array
  #position = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  get isAtEnd(): boolean {
    return this.#position === this.#bytes.length
  }

  bytes(count: number): Uint8Array {
    const end = this.#position + count
    if (end > this.#bytes.length) throw malformed('the ticket is truncated')
    const taken = this.#bytes.slice(this.#position, end)
    this.#position = end
    return taken
  }

  number(byteCount: number): number {
    return this.bytes(byteCount).reduce((number, byte) => number * 256 + byte, 0)
  }

  text(): string {
    const bytes = this.bytes(this.number(1))
    if (bytes.length > ADDRESS_CHARS_MAX) throw malformed('a field in the ticket is too long')
    return String.fromCharCode(...bytes)
  }
}

function bigEndian(number: number, byteCount: number): number[] {
  return Array.from({ length: byteCount }, (_, index) => Math.floor(number / 256 ** (byteCount - 1 - index)) % 256)
}

function lengthAndText(text: string): number[] {
  return [text.length, ...[...text].map((letter) => letter.charCodeAt(0))]
}

function malformed(message: string, hint?: string): RoostError {
  return new RoostError('TICKET_MALFORMED', message, hint === undefined ? {} : { hint })
}
