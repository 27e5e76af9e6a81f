import { Resolver } from 'node:dns/promises'
import { networkInterfaces } from 'node:os'
import { bytesOfAddress, parseAddressRange } from './address-range.ts'

/**
 * A NAT64 gateway leads IPv6 addresses with its prefix to the IPv4 addresses in them (RFC 6052). A site's own prefix
 * looks like the Internet, but its name servers give it away in the AAAA records of ipv4only.arpa (RFC 7050). The
 * answer is not validated, because a prefix only ever closes addresses.
 */

const PROBE_NAME = 'ipv4only.arpa'
const PROBE_ADDRESSES = ['192.0.0.170', '192.0.0.171']
const PREFIX_LENGTHS_BYTES = [4, 5, 6, 7, 8, 12]
/** An embedded address skips this byte, which should be zero. */
const RESERVED_AT = 8
const WELL_KNOWN_PREFIX = bytesOfAddress('64:ff9b::')!.subarray(0, 12)
const PREFIXES_COUNT_MAX = 8
/** How long a job waits for a silent name server, and how soon it is asked again. */
const QUERY_MS = 2_000
const ANSWER_MS = 60_000

/** The prefixes that were seen, newest first. Silence does not remove one. */
let learned: readonly Buffer[] = []
let last: { readonly network: string; readonly atMs: number; readonly done: Promise<void> } | undefined

/**
 * Asks for the prefixes, unless this machine has no IPv6 address with which to use one, or `ROOST_NAT64` is `off`. Waits only
 * for the first answer on each network. Never rejects.
 */
export async function learnNat64Prefixes(): Promise<void> {
  if (process.env['ROOST_NAT64'] === 'off') return
  const network = Object.values(networkInterfaces())
    .flatMap((addresses = []) => addresses)
    .flatMap(({ family, internal, scopeid, cidr }) => (family === 'IPv6' && !internal && !scopeid ? cidr : []))
    .join()
  if (network === '') return
  if (last?.network !== network) last = { network, atMs: performance.now(), done: ask() }
  else if (performance.now() - last.atMs > ANSWER_MS) {
    last = { ...last, atMs: performance.now() }
    void ask()
  }
  await last.done
}

async function ask(): Promise<void> {
  const resolver = new Resolver({ timeout: QUERY_MS / 4 })
  const timer = setTimeout(() => resolver.cancel(), QUERY_MS)
  // A network without NAT64 has no such records.
  const addresses = await resolver.resolve6(PROBE_NAME).catch(() => [])
  clearTimeout(timer)
  const all = [...addresses.flatMap(prefixesIn), ...learned]
  learned = [...new Map(all.map((prefix) => [prefix.toString('hex'), prefix])).values()].slice(0, PREFIXES_COUNT_MAX)
}

function prefixesIn(answer: string): Buffer[] {
  const bytes = bytesOfAddress(answer)
  if (bytes?.length !== 16) return []
  return PREFIX_LENGTHS_BYTES.filter((length) =>
    PROBE_ADDRESSES.includes(
      placesAfter(length)
        .map((at) => bytes[at])
        .join('.'),
    ),
  ).map((length) => bytes.subarray(0, length))
}

/** Returns the IPv6 ranges that lead to these IPv4 ranges, through the well-known prefix or a learned one. */
export function translatedRanges(ranges: readonly string[]): string[] {
  const parsed = ranges.flatMap((text) => parseAddressRange(text) ?? []).filter(({ bytes }) => bytes.length === 4)
  const translated = [WELL_KNOWN_PREFIX, ...learned].flatMap((prefix) =>
    parsed.flatMap(({ bytes, bitsCount }) => translate(prefix, bytes, bitsCount)),
  )
  return [...new Set(translated)]
}

function translate(prefix: Buffer, ipv4: Buffer, bitsCount: number): string[] {
  const bytes = Buffer.concat([prefix], 16)
  for (const [index, at] of placesAfter(prefix.length).entries()) bytes[at] = ipv4[index]!
  const endBit = 8 * prefix.length + bitsCount
  if (prefix.length > RESERVED_AT || endBit <= 8 * RESERVED_AT) return [rangeText(bytes, endBit)]
  // A gateway may ignore the reserved byte, so the addresses in which it is not zero count too.
  const malformed = Array.from({ length: 8 }, (_, bit) =>
    rangeText(Buffer.concat([bytes.subarray(0, RESERVED_AT), Buffer.of(0x80 >> bit)], 16), 8 * RESERVED_AT + bit + 1),
  )
  return [rangeText(bytes, endBit + 8), ...malformed]
}

/** Returns where the four bytes of an IPv4 address are, behind a prefix of this many bytes. */
function placesAfter(length: number): number[] {
  return Array.from({ length: 5 }, (_, index) => length + index)
    .filter((at) => at !== RESERVED_AT)
    .slice(0, 4)
}

function rangeText(bytes: Buffer, bitsCount: number): string {
  return `${bytes.toString('hex').match(/.{4}/g)!.join(':')}/${bitsCount}`
}
