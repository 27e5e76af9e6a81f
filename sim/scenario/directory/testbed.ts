/** What the scenario needs from `testbed/`, which runs the daemon's own network stack. The simulator may not import that. */
import type { JobEvent } from '../../../aem/protocol/index.ts'
import type { GossipDiscovery } from '../../../overlay/discovery/index.ts'
import type { PeerId } from '../../../overlay/env/index.ts'

export interface Testbed {
  /** The testbed's clock, which starts at 0. */
  readonly nowMs: number
  readonly totals: TestbedTotals
  /** Returns a machine's peer id, which follows from the seed. */
  idOf(index: number): PeerId
  start(machine: Machine): Promise<TestbedNode>
  advance(ms: number): Promise<void>
}

export interface TestbedTotals {
  readonly sentBytes: number
  readonly connectionsCount: number
  /** The messages of errors that no code handled. */
  readonly uncaughtErrors: readonly string[]
}

export interface Machine {
  readonly index: number
  readonly discovery: GossipDiscovery
  /** All jobs of the grid. A node uses only those whose log it stores. */
  readonly jobs: ReadonlyMap<string, Job>
}

/** The replica group that stores the jobs of one user. */
export interface JobLog {
  readonly name: string
  /** Undefined during a failover. */
  controller: PeerId | undefined
  /** The members, including the controller. */
  replicas: readonly PeerId[]
  epoch: number
}

export interface Job {
  readonly id: string
  readonly log: JobLog
  readonly submittedMs: number
  readonly events: JobEvent[]
}

/** Receives the numbers of a job's events. */
export interface JobListener {
  /** Called when pub/sub brings an event. */
  onPushed(number: number): void
  /** Called when the user gets an event, through pub/sub or from the job's log. */
  onDelivered(number: number): void
}

/** The size of a node's routing table, and the totals of its Kademlia lookups. */
export interface NodeCounts {
  readonly tableCount: number
  readonly lookupCount: number
  readonly multiHopCount: number
  readonly hopCount: number
  readonly requestCount: number
}

export interface TestbedNode {
  readonly counts: NodeCounts
  connect(peer: PeerId, addresses: readonly string[]): Promise<void>
  /** Cuts the power. Peers are told nothing. */
  crash(): void
  publishApplication(name: string): Promise<void>
  findPublishers(name: string): Promise<readonly PeerId[]>
  /** Tells the node that it has become a replica of a job log. */
  storeJobs(): void
  submitJob(job: Job): void
  findController(jobId: string): Promise<PeerId>
  /** Returns the epoch in a job's signed record. */
  findEpoch(jobId: string): Promise<number>
  publishEvent(jobId: string, event: JobEvent): Promise<void>
  /** Follows a job until the node crashes. Rejects if the job is not found. */
  followJob(jobId: string, listener: JobListener): Promise<void>
}
