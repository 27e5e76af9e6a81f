/** Where a multiaddr that needs no relay leads. */
export interface Endpoint {
  readonly host: string
  readonly port: number
  /** The `ws:` or `wss:` URL, unless the address is plain TCP. */
  readonly url?: string
}

const ENDPOINT =
  /^\/(?:ip[46]|dns[46]?)\/([\w.:-]+)\/tcp\/(\d+)(?:(\/tls)?(\/ws)(?:\/http-path\/((?:[\w.-]|%2F)+))?)?(?:\/p2p\/\w+)?$/

/** Parses a TCP or WebSocket multiaddr. Peers choose these, so only characters that are safe in HTTP are accepted. */
export function endpointOf(address: string): Endpoint | undefined {
  const [, host, port, tls, ws, path = ''] = ENDPOINT.exec(address) ?? []
  if (host === undefined) return undefined
  const tcp = { host, port: Number(port) }
  if (ws === undefined) return tcp
  const url = URL.parse(`${tls ? 'wss' : 'ws'}://${authorityOf(tcp)}/${decodeURIComponent(path)}`)
  return url === null ? undefined : { ...tcp, url: url.href }
}

export function isWebSocket(address: string): boolean {
  return /\/tcp\/\d+(\/tls)?\/ws(\/|$)/.test(address)
}

/** Returns the multiaddr of an IP address and port. */
export function tcpAddress({ host, port }: Endpoint): string {
  return `/${host.includes(':') ? 'ip6' : 'ip4'}/${host}/tcp/${port}`
}

export function authorityOf({ host, port }: Endpoint): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`
}

/** Formats a multiaddr as people write it: as `HOST:PORT` or a URL. */
export function describeAddress(address: string): string {
  const endpoint = endpointOf(address)
  return endpoint === undefined ? address : (endpoint.url ?? authorityOf(endpoint))
}

const UNTRUSTED = 'its TLS certificate is not trusted; for a private CA, set NODE_EXTRA_CA_CERTS'
const NOT_ROOST = 'the program that listens there did not answer as a roost daemon'
const REASONS = new Map(
  Object.entries({
    ECONNREFUSED: 'connection refused',
    ECONNRESET: 'connection reset',
    EHOSTUNREACH: 'no route to host',
    ENETUNREACH: 'no route to host',
    ENOTFOUND: 'unknown host',
    EAI_AGAIN: 'the DNS lookup failed',
    EPROTO: 'that port does not speak TLS',
    DEPTH_ZERO_SELF_SIGNED_CERT: UNTRUSTED,
    SELF_SIGNED_CERT_IN_CHAIN: UNTRUSTED,
    UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNTRUSTED,
    UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNTRUSTED,
    AbortError: 'timed out',
    TimeoutError: 'timed out',
    EncryptionFailedError: NOT_ROOST,
  }),
)

/** Explains a failed dial in a few words. */
export function describeDialError(thrown: unknown): string {
  if (thrown instanceof AggregateError) return [...new Set(thrown.errors.map(describeDialError))].join('; ')
  if (!(thrown instanceof Error)) return String(thrown)
  if (thrown.message.includes('does not match expected remote identity')) return 'another node answers there'
  return REASONS.get((thrown as NodeJS.ErrnoException).code ?? '') ?? REASONS.get(thrown.name) ?? thrown.message
}

/** The application protocol in the TLS greeting of a direct connection, by which the peer port recognises it. */
export const DIRECT_ALPN = 'roost-direct'
