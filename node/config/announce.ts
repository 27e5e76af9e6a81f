import { isIPv4, isIPv6 } from 'node:net'

/** The longest DNS name that leaves room for the rest of a multiaddr, relayed ones included. */
const NAME_CHARS_MAX = 100
/** The longest multiaddr of a URL that still fits into a ticket when it is a relay's. */
const URL_ADDRESS_CHARS_MAX = 128
const DNS_NAME = /^(?:[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?\.)*[a-z](?:[a-z\d-]{0,61}[a-z\d])?$/i

/** Converts `HOST:PORT` or a WebSocket URL to a multiaddr. Returns undefined if it is invalid. */
export function parseAnnounceAddress(text: string): string | undefined {
  return text.includes('://') ? parseUrl(text) : parseHostAndPort(text)
}

/** Like `parseAnnounceAddress`, but also accepts a host without a port, and a multiaddr as `roost status` prints it. */
export function parsePeerAddress(text: string, defaultPort: number): string | undefined {
  if (/^\/(ip[46]|dns[46]?)\/[\w.:-]+\/tcp\/\d+(\/[\w.%-]+)*$/.test(text)) return text
  return parseAnnounceAddress(text) ?? parseHostAndPort(`${isIPv6(text) ? `[${text}]` : text}:${defaultPort}`)
}

function parseUrl(text: string): string | undefined {
  const [, tls, authority = '', path] = /^(?:ws|http)(s)?:\/\/([^/]+)(?:\/([\w./-]*))?$/i.exec(text) ?? []
  const tcp = parseHostAndPort(authority) ?? parseHostAndPort(`${authority}:${tls ? 443 : 80}`)
  const address = `${tcp}${tls ? '/tls' : ''}/ws${path ? `/http-path/${encodeURIComponent(path)}` : ''}`
  return tcp !== undefined && address.length <= URL_ADDRESS_CHARS_MAX ? address : undefined
}

/**
 * Converts `203.0.113.7:7667`, `[2001:db8::7]:7667` or `grid.example.org:7667` to a multiaddr. Returns undefined for
 * anything that a peer could not dial, including wildcard addresses and port 0.
 */
function parseHostAndPort(text: string): string | undefined {
  const [, ipv6, host = '', digits] = /^(?:\[([\da-f:.]+)\]|([^:]+)):(\d{1,5})$/i.exec(text) ?? []
  const port = Number(digits)
  if (!(port >= 1 && port <= 65_535) || /^[0:.]+$/.test(ipv6 ?? host)) return undefined
  if (ipv6 !== undefined) return isIPv6(ipv6) ? `/ip6/${ipv6}/tcp/${port}` : undefined
  if (isIPv4(host)) return `/ip4/${host}/tcp/${port}`
  return host.length <= NAME_CHARS_MAX && DNS_NAME.test(host) ? `/dns/${host.toLowerCase()}/tcp/${port}` : undefined
}
