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
