import type { Attributes } from '../../overlay/attributes/index.ts'
import type { CallOptions, PeerId, ProtocolHost } from '../../overlay/env/index.ts'

/**
 * A discovery protocol that the query scenarios can run in place of roost's. To be reproducible, it must take time,
 * randomness and the network from its node's host.
 */
export interface DiscoveryProtocol<Parameter extends string = string> {
  readonly name: string
  /** Tunable numbers. `--protocol NAME:walkers=8` overrides one. */
  readonly parameters?: Readonly<Record<Parameter, ParameterRange>>
  /** The ids of the wires that carry only queries. On other wires, only what a running query causes counts towards it. */
  readonly queryWires?: readonly string[]
  /** How long a query may take. Default: 10 s, as for roost. */
  readonly timeoutMs?: number
  /** The cycles of 5 s between the last join and the first query. Default: 12. */
  readonly settleCycles?: number
  /** Configures the protocol for one run. Its nodes may learn of each other only through messages. */
  setup(grid: GridSetup<Parameter>): Deployment
}

/** A parameter's default and limits. It takes only whole numbers unless `isReal` is set. */
export interface ParameterRange {
  readonly default: number
  readonly min: number
  readonly max: number
  readonly isReal?: boolean
}

/** The facts that an administrator would know when configuring a grid. */
export interface GridSetup<Parameter extends string = string> {
  readonly nodesCount: number
  /** The attributes of up to 1,000 of the machines. */
  readonly sample: readonly Attributes[]
  /** The expressions that users will search for. */
  readonly queries: readonly string[]
  readonly parameters: Readonly<Record<Parameter, number>>
}

/** A protocol that is configured for one run. */
export interface Deployment {
  /** Mounts the protocol on a machine. Called when it joins and at every restart. */
  startNode(node: NodeContext): DiscoveryNode
  /** Mounts a dedicated server, which never fails and is not one of the machines. */
  startServer?(server: ServerContext): Pick<DiscoveryNode, 'storedCount'>
}

export interface ServerContext {
  readonly host: ProtocolHost
  /** Evaluates a query on a machine's attributes, locally. */
  readonly matches: (where: string, attributes: Attributes) => boolean
}

export interface NodeContext extends ServerContext {
  /** This machine. It is replaced when the attributes change, because they are frozen. */
  readonly profile: Profile
  /** Up to three nodes that are up now. The first node of a grid has none. */
  readonly seeds: readonly PeerId[]
  /** The server's id, if the protocol has one. */
  readonly server: PeerId | undefined
  /** Asks a machine whether it matches, as roost does for each result. Returns false if it does not answer. */
  readonly confirm: (peer: PeerId, where: string) => Promise<boolean>
}

/** A machine's unsigned description. Messages are routed by id; the addresses give them a realistic size. */
export interface Profile {
  readonly peer: PeerId
  readonly addresses: readonly string[]
  readonly attributes: Attributes
}

export interface DiscoveryNode {
  /** Searches for machines. It must resolve, with what it has found so far, soon after `timeoutMs` at the latest. */
  find(query: FindRequest): Promise<Found>
  /** Returns the number of entries about other nodes in this node's tables, which the simulator cannot see. */
  storedCount(): number
  /** Called when this machine's attributes have changed. `--changes` requires it. */
  update?(profile: Profile): void
}

export interface FindRequest {
  readonly where: string
  /** The number of machines wanted, or `WANT_ALL`. */
  readonly count: number
  readonly timeoutMs: number
}

export interface Found {
  /** The results. The run fails if one is repeated, was down or did not match throughout, or cannot be known here. */
  readonly peers: readonly PeerId[]
  /** @deprecated Ignored: the simulator counts contacts. */
  readonly contactCount?: number
  /** @deprecated Ignored: the simulator counts confirmations. */
  readonly checkCount?: number
  /** @deprecated Ignored: the simulator counts sequential steps. */
  readonly roundTripCount?: number
}

/** How long the baselines wait for a reply, the same as roost's searches. */
export const REPLY_MS = 2_000
export const CALL_OPTIONS: CallOptions = { timeoutMs: REPLY_MS, excludesHandshake: true }
/** The query timeout of the sequential baselines. It is long, so that slowness shows as latency and not as lost recall. */
export const PATIENT_MS = 300_000
