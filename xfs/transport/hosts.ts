/** Matches a TCP multiaddr such as `/ip4/10.0.0.7/tcp/4510/p2p/...`, unless it uses a relay. */
const DIRECT = /^\/(?:ip4|ip6|dns|dns4|dns6)\/([^/]+)\/tcp\/\d+(?!.*\/p2p-circuit)/

const HOSTS_COUNT_MAX = 4

/** Returns the hosts in a node's multiaddrs that can be reached without a relay. */
export function hostsOf(addresses: readonly string[]): readonly string[] {
  const hosts = addresses.flatMap((address) => DIRECT.exec(address)?.[1] ?? [])
  return [...new Set(hosts)].slice(0, HOSTS_COUNT_MAX)
}

export function isLoopback(address: string): boolean {
  return /^\/(ip4\/127\.|ip6\/::1\/)/.test(address)
}
