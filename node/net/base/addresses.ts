/**
 * Returns the multiaddrs that another machine could dial, in their original order. Link-local addresses are dropped
 * because they need an interface name. Loopback addresses are dropped unless there are no others, as in a dev grid.
 */
export function outwardAddresses(addresses: readonly string[]): readonly string[] {
  const dialable = addresses.filter((address) => !LINK_LOCAL.test(address))
  const outward = dialable.filter((address) => !LOOPBACK.test(address))
  return outward.length > 0 ? outward : dialable
}

const LOOPBACK = /^\/(ip4\/127\.|ip6\/::1\/|dns[46]?\/localhost\/)/
const LINK_LOCAL = /^\/(ip4\/169\.254\.|ip6\/fe[89ab][0-9a-f]:)/i

/** Returns whether a multiaddr goes through a relay. */
export function isRelayed(address: string): boolean {
  return address.includes('/p2p-circuit')
}

/** Returns the IP address that a multiaddr connects to (the relay's, if it is relayed), or undefined for a DNS name. */
export function hostOf(address: string): string | undefined {
  return /^\/ip[46]\/([^/]+)/.exec(address)?.[1]
}

/** Returns the DNS name that a multiaddr starts with, or undefined if it starts with an IP address. */
export function dnsNameOf(address: string): string | undefined {
  return /^\/dns[46]?\/([^/]+)/.exec(address)?.[1]
}

export function isLoopback(address: string): boolean {
  return LOOPBACK.test(address)
}

const PRIVATE_IPV4 =
  /^(::ffff:)?((10|127)\.\d+|172\.(1[6-9]|2\d|3[01])|192\.168|169\.254|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7]))\.\d+\.\d+$/
const PRIVATE_IPV6 = /^(f[cd][\da-f]{2}:|fe[89ab][\da-f]:|::1$)/i

/** Returns whether an IP address is private (RFC 1918, 6598, 4193), link-local or loopback. Browsers run it too. */
export function isPrivate(host: string): boolean {
  return PRIVATE_IPV4.test(host) || PRIVATE_IPV6.test(host)
}

/** Returns the IPv4 /24 or IPv6 /48 prefix. Hosts that share it usually share their route to us. */
export function networkOf(host: string): string {
  return host.includes(':') ? host.split(':').slice(0, 3).join(':') : host.split('.').slice(0, 3).join('.')
}

/**
 * Guesses whether an own address belongs to a bridge for containers or VMs, since libp2p does not name interfaces.
 * Returns 2 for the first host of a network in Docker's main pool, 1 for that of another private network, which a
 * VPN's server has too, and otherwise 0.
 */
export function bridgeRankOf(address: string): number {
  const host = hostOf(address) ?? ''
  if (isRelayed(address) || isLoopback(address) || !isPrivate(host) || !/(\.|::)1$/.test(host)) return 0
  return /^172\.\d+\.0\.1$/.test(host) ? 2 : 1
}
