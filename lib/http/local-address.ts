import { BlockList, isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { covers, parseAddressRange } from './address-range.ts'
import { hasOwnRoute, isHostOnly } from './host-only.ts'
import { translatedRanges } from './nat64.ts'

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

/** The IPv4 ranges that are not routed on the Internet (RFC 6890), and Azure's address for its platform services. */
const PRIVATE_IPV4 = [
  '0.0.0.0/8',
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '168.63.129.16/32',
  '169.254.0.0/16',
  '172.16.0.0/12',
  '192.0.0.0/24',
  '192.168.0.0/16',
  '198.18.0.0/15',
  '224.0.0.0/3',
]
/** The same for IPv6, with the transition ranges that can lead to a private IPv4 address. */
const PRIVATE_IPV6 = ['::/96', '::ffff:0:0:0/96', '64:ff9b:1::/48', '2001::/32', '2002::/16', 'fc00::/6']

/**
 * Lists the ranges that are private anywhere, the subnets of this machine's interfaces, and the NAT64 addresses of both.
 * Await `learnNat64Prefixes` before relying on it.
 */
export function privateRanges(): string[] {
  const own = Object.values(networkInterfaces()).flatMap((addresses = []) =>
    addresses.flatMap(({ cidr }) => cidr ?? []),
  )
  const direct = [...PRIVATE_IPV4, ...PRIVATE_IPV6, ...own]
  return [...direct, ...translatedRanges(direct)]
}

/** Checks whether an endpoint is local, has a private address, or is on this machine's LAN or VPN. */
export function isPrivateEndpoint(endpoint: Endpoint): boolean {
  return isAmong(privateRanges(), endpoint) || isLocalEndpoint(endpoint) || hasOwnRoute(endpoint.remoteAddress ?? '')
}

/**
 * Returns the test for the endpoints that a transfer for another member's job must not reach: the local ones and, if there
 * is an allow-list of private ranges, all other private ones.
 */
export function closedEndpoints(allowedPrivate: readonly string[] | undefined): (endpoint: Endpoint) => boolean {
  return (endpoint) =>
    allowedPrivate && !isAmong(allowedPrivate, endpoint) ? isPrivateEndpoint(endpoint) : isLocalEndpoint(endpoint)
}

/** Says why `closedEndpoints` has refused a host, and how to open it, as a phrase that follows the host's name. */
export function describeClosed(endpoint: Endpoint): string {
  if (isLocalEndpoint(endpoint)) return 'is this machine, which an isolated job cannot use'
  const { remoteAddress = '', remotePort } = endpoint
  const address = isIPv6(remoteAddress) ? `[${remoteAddress}]` : remoteAddress
  return `is on a private network; the machine's owner can open it with \`roost node share ${address}:${remotePort}\``
}

function isAmong(ranges: readonly string[], { remoteAddress = '', remotePort }: Endpoint): boolean {
  return ranges
    .flatMap((text) => parseAddressRange(text) ?? [])
    .some((range) => covers(range, remoteAddress, remotePort))
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIPv6(address) ? 'ipv6' : 'ipv4'
}
