import { readFileSync } from 'node:fs'
import { isIP, isIPv4 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { FAR_ADDRESSES, UPLINK_RULES } from '../../../lib/http/index.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { findProgram, systemCall } from '../system/index.ts'
import { portRegistryName } from './port-registry.ts'
import { seccompFilter } from './seccomp-filter.ts'

/**
 * The guard wraps the isolator for another member's unit. It installs a seccomp filter and, for a unit with a private
 * network, relays connections to and from other machines. docs/design/jobs.md explains the design.
 */

/** What a unit's relay may reach on this machine, apart from the name servers. */
export interface Relay {
  /** The member whose other units the unit may connect to. */
  readonly member: string
  readonly node: string
  /** The nodes of the job. Some may run on this machine. */
  readonly peers: readonly string[]
  /** The loopback ports that the machine's owner shares. */
  readonly ports: readonly number[]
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

/** Returns the command prefix for a unit or for an exec session in it. */
export function guardPrefix(role: 'unit' | 'session', relay: Relay | undefined): string[] {
  const script = [
    ...CALLS.map((name) => `sub SYS_${name}() { ${systemCall(name)} }\n`),
    ...(['system', 'namespace', 'relay', 'guard'] as const).map((name) => SCRIPTS[`network/${name}.pl`]),
  ]
  const settings = {
    role: [relay ? role : 'filter'],
    filter: [seccompFilter({ reportsSockets: relay !== undefined })],
    ...(relay && relaySettings(relay)),
  }
  const words = Object.entries(settings).map(([name, values]) => `${name}=${values.join(' ')}`)
  return [findProgram('perl') ?? 'perl', '-e', script.join(''), '--', ...words, '--']
}

function relaySettings({ member, node, peers, ports }: Relay): Record<string, readonly string[]> {
  const { alias, ...patterns } = UPLINK_RULES
  return {
    ...Object.fromEntries(Object.entries(patterns).map(([name, { source }]) => [name, [source]])),
    alias: [alias],
    far: FAR_ADDRESSES.map(hexOf),
    member: [member],
    node: [portRegistryName(node)],
    peers: peers
      .filter((peer) => peer !== node)
      .slice(0, PEERS_COUNT_MAX)
      .map(portRegistryName),
    interfaces: hostAddresses().slice(0, ADDRESSES_COUNT_MAX),
    shared: [
      ...nameServers().map((address) => `${hexOf(address)}/${DNS_PORT}`),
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

function hexOf(address: string): string {
  if (isIPv4(address)) return Buffer.from(address.split('.').map(Number)).toString('hex')
  const halves = new URL(`http://[${address}]`).hostname.slice(1, -1).split('::')
  const [head = '', tail = ''] = halves.map((half) => half.replace(/(\w+):?/g, (_, group) => group.padStart(4, '0')))
  return head.padEnd(32 - tail.length, '0') + tail
}
