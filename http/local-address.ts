import { BlockList, isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'

/** The far end of a connection. `localAddress` is known only once it is established. */
export interface Endpoint {
  readonly remoteAddress?: string | undefined
  readonly remotePort?: number | undefined
  readonly localAddress?: string | undefined
}

/** Unspecified, loopback and link-local addresses. Clouds hand out credentials on a link-local address. */
const LOCAL_SUBNETS = [
  ['0.0.0.0', 8],
  ['127.0.0.0', 8],
  ['169.254.0.0', 16],
  ['::', 127],
  ['fe80::', 10],
] as const

/** Checks whether an endpoint is on this machine or has a link-local address. */
export function isLocalEndpoint({ remoteAddress = '', localAddress }: Endpoint): boolean {
  const local = new BlockList()
  for (const [network, prefix] of LOCAL_SUBNETS) local.addSubnet(network, prefix, familyOf(network))
  if (localAddress === undefined)
    for (const addresses of Object.values(networkInterfaces()))
      for (const { address } of addresses ?? []) local.addAddress(address, familyOf(address))
  return remoteAddress === localAddress || local.check(remoteAddress, familyOf(remoteAddress))
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIPv6(address) ? 'ipv6' : 'ipv4'
}
