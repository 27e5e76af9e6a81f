import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { PeerId } from '../../overlay/index.ts'
import type { UnitOrder } from '../protocol/index.ts'

/** How programs reach a node: an IP address or a name; undefined where it has none that others could dial. */
export type HostOf = (node: PeerId) => string | undefined

/**
 * Where the units of a job are, in two files for its programs: `peers` has a line for each unit, its index, node and address, and `hosts` is what
 * `mpirun` of Open MPI takes for a host file. They lie beside the sandbox, where the unit can read but not replace them: an isolated unit is another user than the daemon,
 * which writes there. Whoever reads one has a whole one, however often it changes.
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

  write({ peers, absent, cores }: Pick<UnitOrder, 'peers' | 'absent' | 'cores'>, hostOf: HostOf): void {
    const isFirst = mkdirSync(this.directory, { recursive: true, mode: 0o755 }) !== undefined
    // Before the unit has begun nobody reads them.
    const put = isFirst ? write : replace
    const units = peers
      .map((node, index) => ({ index, node, host: hostOf(node) }))
      .filter(({ index }) => !absent?.includes(index))
    const lines = units.map(({ index, node, host = '-' }) => `${index} ${node} ${host}\n`)
    const slots = units.flatMap(({ host }) => (host === undefined ? [] : [`${host} slots=${cores}\n`]))
    put(this.peers, lines.join(''))
    put(this.hosts, slots.join(''))
  }
}

/** The host part of the first address that leads to the machine itself, by preference one that others can use, too. */
export function hostIn(addresses: readonly string[]): string | undefined {
  const hosts = addresses
    .filter((address) => !address.includes('/p2p-circuit'))
    .flatMap((address) => /^\/(?:ip4|ip6|dns|dns4|dns6)\/([^/]+)\//.exec(address)?.[1] ?? [])
  return hosts.find((host) => !isLoopback(host)) ?? hosts[0]
}

function isLoopback(host: string): boolean {
  return host.startsWith('127.') || host === '::1'
}

function write(path: string, text: string): void {
  writeFileSync(path, text, { mode: 0o644 })
}

function replace(path: string, text: string): void {
  write(`${path}.new`, text)
  renameSync(`${path}.new`, path)
}
