import { BlockList, isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { isHostOnly } from './host-only.ts'

/** The far end of a connection. `localAddress` is known only once it is established. */
export interface Endpoint {
  readonly remoteAddress?: string | undefined
  readonly remotePort?: number | undefined
  readonly localAddress?: string | undefined
}

/** A connection to an unspecified address goes to loopback. Clouds hand out credentials on a link-local address. */
const LOCAL_SUBNETS = [
  ['0.0.0.0', 8, 'loopback'],
  ['127.0.0.0', 8, 'loopback'],
  ['169.254.0.0', 16, 'link-local'],
  ['::', 127, 'loopback'],
  ['fe80::', 10, 'link-local'],
] as const

/** Classifies an IP address. Returns undefined for all other addresses, and for names. */
export function localScopeOf(address: string): 'loopback' | 'link-local' | undefined {
  return LOCAL_SUBNETS.find(([network, prefix]) => {
    const subnet = new BlockList()
    subnet.addSubnet(network, prefix, familyOf(network))
    return subnet.check(address, familyOf(address))
  })?.[2]
}

/** Checks whether an endpoint is on this machine or one of its guests, or has a link-local address. */
export function isLocalEndpoint({ remoteAddress = '', localAddress }: Endpoint): boolean {
  if (localScopeOf(remoteAddress) !== undefined) return true
  if (localAddress !== undefined) return remoteAddress === localAddress || isHostOnly(remoteAddress)
  const own = new BlockList()
  for (const addresses of Object.values(networkInterfaces()))
    for (const { address } of addresses ?? []) own.addAddress(address, familyOf(address))
  return own.check(remoteAddress, familyOf(remoteAddress)) || isHostOnly(remoteAddress)
}

/** The ranges that are not routed on the Internet (RFC 6890), and those that embed an IPv4 address. */
const PRIVATE_SUBNETS = [
  ['10.0.0.0', 8],
  ['100.64.0.0', 10],
  ['172.16.0.0', 12],
  ['192.0.0.0', 24],
  ['192.168.0.0', 16],
  ['198.18.0.0', 15],
  ['224.0.0.0', 3],
  ['64:ff9b:1::', 48],
  ['2002::', 16],
  ['fc00::', 6],
] as const

/** Checks whether an endpoint is local, has a private address, or is on the subnet of one of this machine's interfaces. */
export function isPrivateEndpoint(endpoint: Endpoint): boolean {
  const { remoteAddress = '' } = endpoint
  const subnets = new BlockList()
  for (const [network, prefix] of PRIVATE_SUBNETS) subnets.addSubnet(network, prefix, familyOf(network))
  for (const { address, cidr } of Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []))
    if (cidr) subnets.addSubnet(address, Number(cidr.split('/')[1]), familyOf(address))
  return isLocalEndpoint(endpoint) || subnets.check(remoteAddress, familyOf(remoteAddress))
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIPv6(address) ? 'ipv6' : 'ipv4'
}
