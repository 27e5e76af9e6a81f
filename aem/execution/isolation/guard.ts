import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import {
  bytesOfAddress,
  FAR_ADDRESSES,
  learnNat64Prefixes,
  parseAddressRange,
  privateRanges,
  UPLINK_RULES,
} from '../../../lib/http/index.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { findProgram, systemCall } from '../system/index.ts'
import { portRegistryName } from './port-registry.ts'
import { seccompFilter } from './seccomp-filter.ts'

/**
 * The guard wraps the isolator for another member's unit. It installs a seccomp filter and, for a unit with a private
 * network, relays connections to and from other machines. docs/design/jobs.md explains the design.
 */

/** What a unit's relay may reach. */
export interface Relay {
  /** The member whose other units the unit may connect to. */
  readonly member: string
  readonly node: string
  /** The node's name, with which a refusal is explained. */
  readonly machine?: string | undefined
  /** The nodes of the job. Some may run on this machine. */
  readonly peers: readonly string[]
  /** The loopback ports that the machine's owner shares. */
  readonly ports: readonly number[]
  /** Limits other machines to public addresses and the member's own units, or closes them and the name servers. */
  readonly scope?: 'internet' | 'none'
  /** The ranges on other machines that are open in any scope. */
  readonly allowed?: readonly string[]
  /** The addresses of the owner's proxies, which may be on this machine. */
  readonly proxies?: readonly { readonly address: string; readonly port: number }[]
}

const CALLS = [
  'bind',
  'connect',
  'ioctl',
  'listen',
  'pidfd_getfd',
  'pidfd_open',
  'ppoll',
  'prctl',
  'prlimit64',
  'process_vm_readv',
  'seccomp',
  'sendmmsg',
  'sendmsg',
  'sendto',
  'setns',
  'setsid',
] as const

/** How many of the host's addresses a unit gets, and how many of a job's nodes are looked for on this machine. */
const ADDRESSES_COUNT_MAX = 32
const PEERS_COUNT_MAX = 256
const DNS_PORT = 53

/** Returns the reason why this machine cannot run the guard, if there is one. */
export function guardProblem(): string | undefined {
  if (systemCall('seccomp') === undefined) return `isolation is not supported on ${process.platform} ${process.arch}`
  return findProgram('perl') === undefined ? 'Perl is not installed' : undefined
}

/** Finds out which addresses `guardPrefix` must close for this relay. */
export async function prepareGuard(relay: Relay | undefined): Promise<void> {
  if (relay?.scope === 'internet') await learnNat64Prefixes()
}

/** Returns the command prefix for a unit or for an exec session in it. */
export function guardPrefix(role: 'unit' | 'session', relay: Relay | undefined): string[] {
  const script = [
    ...CALLS.map((name) => `sub SYS_${name}() { ${systemCall(name)} }\n`),
    ...(['system', 'namespace', 'refusals', 'relay', 'guard'] as const).map((name) => SCRIPTS[`network/${name}.pl`]),
  ]
  const settings = {
    role: [relay ? role : 'filter'],
    filter: [seccompFilter({ reportsSockets: relay !== undefined })],
    ...(relay && relaySettings(relay)),
  }
  const words = Object.entries(settings).map(([name, values]) => `${name}=${values.join(' ')}`)
  return [findProgram('perl') ?? 'perl', '-e', script.join(''), '--', ...words, '--']
}

function relaySettings(relay: Relay): Record<string, readonly string[]> {
  const { member, node, machine = '', scope = 'private', ports, allowed = [], proxies = [] } = relay
  const peers = scope === 'none' ? [] : relay.peers.filter((peer) => peer !== node)
  const { alias, ...patterns } = UPLINK_RULES
  return {
    ...Object.fromEntries(Object.entries(patterns).map(([name, { source }]) => [name, [source]])),
    alias: [alias],
    far: FAR_ADDRESSES.map(hexOf),
    member: [member],
    machine: [machine.replaceAll(/\p{Cc}/gu, ' ')],
    node: [portRegistryName(node)],
    peers: peers.slice(0, PEERS_COUNT_MAX).map(portRegistryName),
    // Without the host's addresses, the unit's servers stay inside its namespace.
    interfaces: scope === 'none' ? [] : hostAddresses().slice(0, ADDRESSES_COUNT_MAX),
    scope: [scope],
    closed: scope === 'internet' ? privateRanges().flatMap(rangePatternOf) : [],
    allowed: allowed.flatMap(rangePatternOf),
    shared: [
      ...(scope === 'none' ? [] : nameServers()).map((address) => `${hexOf(address)}/${DNS_PORT}`),
      ...proxies.map(({ address, port }) => `${hexOf(address)}/${port}`),
      ...ports.flatMap((port) => ['127.0.0.1', '::1'].map((address) => `${hexOf(address)}/${port}`)),
    ],
  }
}

/** Lists the addresses that are neither loopback nor link-local, as `INTERFACE/ADDRESS/PREFIX`. */
function hostAddresses(): string[] {
  return Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ internal, scopeid }) => !internal && !scopeid)
      .map(({ address, cidr }) => `${name.split(':')[0]}/${hexOf(address)}/${cidr?.split('/')[1] ?? 32}`),
  )
}

/** Lists the host's name servers. Without any, resolvers ask this machine (resolv.conf(5)). */
function nameServers(): string[] {
  let text = ''
  try {
    text = readFileSync('/etc/resolv.conf', 'utf8')
  } catch {
    // The default applies.
  }
  const listed = Array.from(text.matchAll(/^nameserver\s+([\da-f.:]+)/gim), ([, address = '']) => address).filter(isIP)
  return listed.length > 0 ? listed : ['127.0.0.1']
}

/** Returns a range as the start of `LENGTH:BITS`, and a port or 0. */
function rangePatternOf(text: string): string[] {
  const range = parseAddressRange(text)
  if (!range) return []
  const bits = Array.from(range.bytes, (byte) => byte.toString(2).padStart(8, '0')).join('')
  return [`${range.bytes.length}:${bits.slice(0, range.bitsCount)}/${range.port ?? 0}`]
}

function hexOf(address: string): string {
  return bytesOfAddress(address)!.toString('hex')
}
