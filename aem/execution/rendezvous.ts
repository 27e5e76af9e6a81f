import { hash } from 'node:crypto'
import { networkInterfaces } from 'node:os'
import type { UnitOrder } from '../protocol/index.ts'
import { unitHostsOf, type HostOf } from './peers.ts'

/**
 * The variables with which PyTorch's processes find each other. By itself it relies on host names, which a grid's
 * machines cannot resolve for each other, and which Debian maps to 127.0.1.1 locally. torchrun reads the default of each
 * option from `PET_OPTION`, so its command line takes precedence.
 */

/** The nodes that run a command together: a job's, or those of one srun step. */
interface Group {
  /** The first node's address. */
  readonly address: string
  /** Selects the port. It is the same on all nodes, and differs between groups. */
  readonly key: string
  readonly nodesCount: number
  readonly nodeRank: number
  /** The command, if it runs once on each node. */
  readonly command: string | readonly string[] | undefined
}

type UserVariables = Readonly<Record<string, string | number | undefined>>

/** These ports lie below PyTorch's default, 29500, and below the ephemeral ones. */
const FIRST_PORT = 20_000
const PORTS_COUNT = 9_000
/** The options with which each node's torchrun works alone. */
const STANDALONE = /--(standalone|nnodes[= ](1:)?1)(\s|$)/

/** Returns the defaults for a unit of a multi-node job. A job with `tasks` gets its groups from srun. */
export function unitRendezvous(order: UnitOrder, hostOf: HostOf, user: UserVariables): Record<string, string> {
  const { jobId, attempt, index, peers, absent, tasks, run } = order
  const units = [...peers.keys()].filter((at) => !absent?.includes(at))
  if (units.length < 2) return {}
  const allHosts = unitHostsOf(order, hostOf)
  const hosts = units.map((at) => allHosts[at])
  const nodeRank = units.indexOf(index)
  const isOneMachine = hosts.every((host) => host !== undefined && host === hosts[0])
  const [address, own] = isOneMachine ? ['127.0.0.1', '127.0.0.1'] : [hosts[0], hosts[nodeRank]]
  const device = interfaceOf(own)
  // Without the `=`, NCCL would take any interface whose name starts like this.
  const interfaces = device && { GLOO_SOCKET_IFNAME: device, NCCL_SOCKET_IFNAME: `=${device}`, FI_TCP_IFACE: device }
  const local = { ...(own && { PET_LOCAL_ADDR: own }), ...interfaces }
  if (tasks) return local
  // Without an address, torchrun must fail to connect instead of training on each node alone.
  const group = { address: address ?? 'node-0.invalid', key: `${jobId} ${attempt}`, nodesCount: units.length }
  return { ...local, ...rendezvousVariables({ ...group, nodeRank, command: run }, user) }
}

/** Returns the variables that the user has not set. torchrun follows the user's `MASTER_ADDR` and `MASTER_PORT`. */
export function rendezvousVariables(group: Group, user: UserVariables): Record<string, string> {
  const { key, nodesCount, nodeRank, command } = group
  const address = user['MASTER_ADDR'] ?? group.address
  const port = user['MASTER_PORT'] ?? FIRST_PORT + (hash('sha256', key, 'buffer').readUInt32BE() % PORTS_COUNT)
  const isAlone =
    command === undefined ||
    STANDALONE.test([command].flat().join(' ')) ||
    user['PET_STANDALONE'] === '1' ||
    user['PET_NNODES'] === '1'
  const torchrun = {
    PET_NNODES: nodesCount,
    PET_NODE_RANK: nodeRank,
    PET_MASTER_ADDR: address,
    PET_MASTER_PORT: port,
    // The c10d backend would start its server only if the host name resolved to the endpoint.
    ...(address === group.address && { PET_RDZV_CONF: `is_host=${Number(nodeRank === 0)}` }),
  }
  const entries = Object.entries({ MASTER_ADDR: address, MASTER_PORT: port, ...(!isAlone && torchrun) })
  return Object.fromEntries(entries.flatMap(([name, value]) => (user[name] === undefined ? [[name, `${value}`]] : [])))
}

/** Returns the interface that has an address. An isolated unit's interfaces have the host's names, without aliases. */
export function interfaceOf(host: string | undefined): string | undefined {
  const found = Object.entries(networkInterfaces()).find(([, list]) => list?.some(({ address }) => address === host))
  return found?.[0].split(':')[0]
}
