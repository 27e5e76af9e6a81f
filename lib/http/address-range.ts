import { isIP, isIPv4 } from 'node:net'

/** The addresses that start with some bits, on one port or on all. */
export interface AddressRange {
  /** 4 or 16 bytes. */
  readonly bytes: Buffer
  readonly bitsCount: number
  readonly port: number | undefined
}

const MAPPED_PREFIX = Buffer.from('00000000000000000000ffff', 'hex')

/** Parses `ADDRESS`, `ADDRESS/BITS` or either with `:PORT`. An IPv6 range needs brackets before a port. */
export function parseAddressRange(text: string): AddressRange | undefined {
  const [, range = text, digits] = /^\[(.*)\](?::(\d+))?$/.exec(text) ?? /^([^:]*):(\d+)$/.exec(text) ?? []
  const [, address = '', bits] = /^([^/%]*)(?:\/(\d+))?$/.exec(range) ?? []
  const bytes = bytesOfAddress(address)
  if (!bytes) return undefined
  const mappedBitsCount = bytes.length === 4 && !isIPv4(address) ? 96 : 0
  const bitsCount = bits === undefined ? 8 * bytes.length : Number(bits) - mappedBitsCount
  const port = digits === undefined ? undefined : Number(digits)
  const isValid = bitsCount >= 0 && bitsCount <= 8 * bytes.length && (port === undefined || (port > 0 && port < 65_536))
  return isValid ? { bytes, bitsCount, port } : undefined
}

/** Checks whether a range includes an IP address and port. */
export function covers(range: AddressRange, address: string, port: number | undefined): boolean {
  const bytes = bytesOfAddress(address)
  if (bytes?.length !== range.bytes.length || (range.port !== undefined && range.port !== port)) return false
  const leadingBits = (all: Buffer): bigint =>
    BigInt(`0x${all.toString('hex')}`) >> BigInt(8 * all.length - range.bitsCount)
  return leadingBits(bytes) === leadingBits(range.bytes)
}

/** Returns the bytes of an IP address, or undefined for any other text. An IPv4-mapped address counts as IPv4. */
export function bytesOfAddress(address: string): Buffer | undefined {
  if (!isIP(address)) return undefined
  if (isIPv4(address)) return Buffer.from(address.split('.').map(Number))
  const halves = new URL(`http://[${address.replace(/%.*/, '')}]`).hostname.slice(1, -1).split('::')
  const [head = '', tail = ''] = halves.map((half) => half.replace(/(\w+):?/g, (_, group) => group.padStart(4, '0')))
  const bytes = Buffer.from(head.padEnd(32 - tail.length, '0') + tail, 'hex')
  return bytes.subarray(0, 12).equals(MAPPED_PREFIX) ? bytes.subarray(12) : bytes
}
