import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { writeFileAtomicSync } from '../../lib/common/disk/index.ts'
import type { PeerId } from '../../overlay/index.ts'
import type { UnitOrder } from '../protocol/index.ts'

const HOST = /^[\w.:-]+$/

/** Returns a node's IP address or host name, or undefined if it has none. `chosen` is the one from a job's placement. */
export type HostOf = (node: PeerId, chosen?: string) => string | undefined

/** Returns the address of each unit of a job, by index. */
export function unitHostsOf({ peers, hosts }: UnitOrder, hostOf: HostOf | undefined): (string | undefined)[] {
  return peers.map((node, index) => hostOf?.(node, HOST.test(hosts?.[index] ?? '') ? hosts?.[index] : undefined))
}

/** Returns how many cores a node offers to jobs, if that is known. */
export type CoresOf = (node: PeerId) => number | undefined

/** Returns the cores of each unit of a job. They differ only if it has whole nodes. */
export function coresPerUnit({ peers, index: own, cores, exclusive }: UnitOrder, coresOf?: CoresOf): number[] {
  return peers.map((node, index) => (exclusive && index !== own ? (coresOf?.(node) ?? cores) : cores))
}

/**
 * The files that locate a job's units. `peers` has one line per unit with its index, node and address; `hosts` is an
 * Open MPI host file. They are outside the sandbox, so that an isolated unit cannot replace files that the daemon
 * writes to. Updates are atomic.
 */
export class PeersFiles {
  readonly directory: string
  readonly peers: string
  readonly hosts: string

  constructor(unitPath: string) {
    this.directory = join(unitPath, 'grid')
    this.peers = join(this.directory, 'peers')
    this.hosts = join(this.directory, 'hosts')
  }

  write(order: UnitOrder, hostOf: HostOf, coresOf?: CoresOf): void {
    const { peers, absent } = order
    const cores = coresPerUnit(order, coresOf)
    const isFirst = mkdirSync(this.directory, { recursive: true, mode: 0o755 }) !== undefined
    // The first write need not be atomic, because the unit has not started.
    const put = isFirst ? write : replace
    const hosts = unitHostsOf(order, hostOf)
    const units = peers
      .map((node, index) => ({ index, node, host: hosts[index] }))
      .filter(({ index }) => !absent?.includes(index))
    const lines = units.map(({ index, node, host = '-' }) => `${index} ${node} ${host}\n`)
    // Open MPI refuses a host that is listed twice.
    const slots = [...Map.groupBy(units, ({ host }) => host)].flatMap(([host, onHost]) =>
      host === undefined ? [] : [`${host} slots=${onHost.reduce((sum, { index }) => sum + cores[index]!, 0)}\n`],
    )
    put(this.peers, lines.join(''))
    put(this.hosts, slots.join(''))
  }
}

/** Lists the hosts of the direct addresses, preferring plain TCP to a reverse proxy, and both to loopback. */
export function hostsIn(addresses: readonly string[]): string[] {
  const hosts = addresses
    .filter((address) => !address.includes('/p2p-circuit'))
    .sort((one, other) => Number(isWebSocket(one)) - Number(isWebSocket(other)))
    .flatMap((address) => /^\/(?:ip4|ip6|dns|dns4|dns6)\/([^/]+)\//.exec(address)?.[1] ?? [])
  return [...new Set(hosts)].sort((one, other) => Number(isLoopback(one)) - Number(isLoopback(other)))
}

function isWebSocket(address: string): boolean {
  return /\/tcp\/\d+(\/tls)?\/ws/.test(address)
}

function isLoopback(host: string): boolean {
  return host.startsWith('127.') || host === '::1'
}

function write(path: string, text: string): void {
  writeFileSync(path, text, { mode: 0o644, encoding: 'utf8' })
}

function replace(path: string, text: string): void {
  writeFileAtomicSync(path, text, { mode: 0o644, sync: false })
}
