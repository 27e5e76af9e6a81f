import {
  Absences,
  changeReplicas,
  joinersOf,
  oddUpTo,
  ReplicaPlacement,
  REPLICAS_COUNT,
  replicasOf,
  RoostError,
  shuffle,
  type GroupState,
  type NodeInfo,
  type PeerId,
  type PlacementOptions,
  type ReplicaChange,
  type Rng,
} from '../../../overlay/index.ts'
import { delegatesOf, namesExactly, REPLICAS_COUNT_MAX, signDelegation } from '../model/index.ts'
import { LOG_GROUP_KIND, membersOf, type LogHost, type LogGroupClient } from './group.ts'
import type { LogHead } from './replicated-log.ts'

/** How long the first members may take to join before others are tried. Jobs are stored locally in the meantime. */
const JOIN_MS_MAX = 60_000
const POLL_MS = 25
/**
 * How long a member may be down before it is removed without a replacement, which reduces redundancy. It covers a
 * system update.
 */
const SHRINK_MS = 10 * 60_000
const ASK_MS = 10_000

export interface OwnLogGroupDependencies {
  readonly host: LogHost
  /** The name of the Raft group. */
  readonly name: string
  readonly client: () => LogGroupClient
  /** The desired number of replicas, including this node. */
  readonly copiesCount: number
  /** Returns the head of the local replica, once the log exists. */
  readonly head: () => LogHead | undefined
  /** Returns whether jobs are waiting to move into the log, which the delegation must not change under. */
  readonly hasInterimJobs?: () => boolean
  readonly hasUnfinishedJobs?: () => boolean
  readonly sleep: (delayMs: number) => Promise<void>
}

/** Creates this node's own job log group, and keeps it as close to the desired size as the grid allows. */
export class OwnLogGroup {
  readonly #dependencies: OwnLogGroupDependencies
  readonly #absences: Absences
  readonly #placement: ReplicaPlacement

  constructor(dependencies: OwnLogGroupDependencies) {
    this.#dependencies = dependencies
    this.#absences = new Absences(dependencies.host)
    this.#placement = new ReplicaPlacement(dependencies.host)
  }

  get group(): GroupState | undefined {
    const { host, name } = this.#dependencies
    return host.groups.list().find((group) => group.kind === LOG_GROUP_KIND && group.name === name)
  }

  /** The group size that is possible now. */
  get reachableCount(): number {
    const { host } = this.#dependencies
    const options = this.#options
    const spares = this.#placement.listSpares([host.self], options).map(({ id }) => id)
    return this.isRetiring
      ? 1 + Math.min(options.count, spares.length)
      : this.#placement.countUseful([host.self, ...spares].slice(0, options.count))
  }

  get #options(): PlacementOptions & { readonly count: number } {
    const { copiesCount } = this.#dependencies
    return {
      count: this.isRetiring ? REPLICAS_COUNT : oddUpTo(Math.min(copiesCount, REPLICAS_COUNT_MAX)),
      shrinkMs: SHRINK_MS,
      isUrgent: this.#dependencies.hasUnfinishedJobs?.() ?? false,
      rank: rankByAge,
      // The group has a replica too many after this node's absence. Trimming it should not interrupt the controller.
      ...(this.#isExtended && { isPreferred: (peer) => peer === this.group?.leader }),
    }
  }

  /** Whether this node is being retired, and must leave its log to others. */
  get isRetiring(): boolean {
    return this.#placement.isRetiring(this.#dependencies.host.self)
  }

  /** Whether a retirement is waiting for a change to this group. */
  get hasRetiringMember(): boolean {
    return this.isRetiring || this.members().some((peer) => this.#placement.isRetiring(peer))
  }

  /** Returns whether the group has no leader, and half or more of its voters are in a state that `isDown` accepts. */
  lacksQuorum(isDown: (state: NodeInfo['state'] | undefined) => boolean): boolean {
    const { group } = this
    if (!group || (group.leader !== undefined && group.role !== 'candidate')) return false
    const { voters } = group.configuration
    return (
      2 * voters.filter(({ peer }) => isDown(this.#dependencies.host.nodes.get(peer)?.state)).length >= voters.length
    )
  }

  /** Whether the local replica has applied the command that creates the log. */
  get isCreated(): boolean {
    return this.#dependencies.head() !== undefined
  }

  /** Whether other members may lead. They may not until all local jobs have moved into the log. */
  get isShared(): boolean {
    return delegatesOf(this.#dependencies.head()?.mandate).length > 1 || this.#isExtended
  }

  /** Whether another member has changed the replicas while this node was away. */
  get #isExtended(): boolean {
    return this.#dependencies.head()?.mandate.extensions !== undefined
  }

  /**
   * Whether another member became the Raft leader before it was delegated to, which leaves the jobs without a
   * controller.
   */
  get hasWrongLeader(): boolean {
    return this.isCreated && !this.isShared && this.members().length > 1 && this.group!.role !== 'leader'
  }

  /** Transfers Raft leadership back to this node. */
  async reclaimLeadership(): Promise<void> {
    const { host, client } = this.#dependencies
    await client().handOver(host.self, { timeoutMs: ASK_MS })
  }

  /** Lets all members lead. */
  async share(): Promise<void> {
    await this.#delegate(this.members())
  }

  /** Lets only this node lead, until `share` is called. */
  async unshare(): Promise<void> {
    await this.#delegate([this.#dependencies.host.self])
  }

  /** Grows the group if possible, and replaces a member that has been down for too long. */
  async repair(): Promise<void> {
    if (!this.isShared && this.members().length > 1) return
    // A replacement takes two steps: add the new member, then remove the old one.
    if (await this.#changeOnce()) await this.#changeOnce()
  }

  get #mayChange(): boolean {
    const { host, hasInterimJobs } = this.#dependencies
    return this.isCreated && this.members().includes(host.self) && !hasInterimJobs?.()
  }

  /** Makes one membership change and signs the matching delegation. Returns false if no change is needed. */
  async #changeOnce(): Promise<boolean> {
    const { host, head } = this.#dependencies
    const change = this.group && (await this.#placement.plan(this.group, this.#options))
    if (!this.#mayChange) return false
    const joining = change?.action === 'add' ? change.peers : []
    const leaving = change?.action === 'remove' ? change.peers : []
    const replicas = [...this.members().filter((peer) => peer === host.self || !leaving.includes(peer)), ...joining]
    // This also repairs an interrupted change. Otherwise a member without a delegation could become the Raft leader.
    if (this.#isExtended || !namesExactly(head()!.mandate, replicas)) await this.#delegate(replicas)
    const canOthersRunJobs = this.#mayChange && this.isShared
    if (!change || (leaving.includes(host.self) && !canOthersRunJobs)) return false
    await this.#change(change)
    host.log.info({ ...change }, 'job log replicas changed')
    return true
  }

  /**
   * Creates the group, with only this node allowed to lead. Do not call it concurrently. Throws `GROUP_UNREACHABLE` if
   * the members do not join.
   */
  async create(): Promise<void> {
    const { host, name } = this.#dependencies
    if (this.isCreated) return
    // Members from an earlier attempt count even if they are down. `repair` replaces them once the log exists.
    const options = { ...this.#options, replaceMs: Infinity, isUrgent: false }
    const there = new Set([host.self, ...this.members()])
    const members = await this.#placement.choose(name, [...there], options)
    if (!this.group) await host.groups.create(LOG_GROUP_KIND, name, { members })
    else await this.#change({ action: 'add', peers: members })
    await this.#joined()
    await this.#delegate([host.self])
  }

  #change(change: ReplicaChange): Promise<void> {
    return changeReplicas(this.#dependencies.client(), change, ASK_MS)
  }

  /**
   * Waits until all members have caught up. If a learner is too slow or down, removes the learners so that the next attempt
   * picks others.
   */
  async #joined(): Promise<void> {
    const { host, sleep, name } = this.#dependencies
    const untilMs = host.runtime.nowMs + JOIN_MS_MAX
    for (;;) {
      const [replicas, learners] = [replicasOf(this.group?.configuration), joinersOf(this.group?.configuration)]
      const isUseful = this.#placement.countUseful(replicas) === replicas.length || this.isRetiring
      if (replicas.length > 1 && isUseful && learners.length === 0) return
      if (host.runtime.nowMs > untilMs || learners.some((peer) => this.#absences.awayMs(peer) > 0)) {
        await this.#change({ action: 'remove', peers: learners })
        throw new RoostError('GROUP_UNREACHABLE', `${learners.length} nodes did not join job log group ${name}`)
      }
      await sleep(POLL_MS)
    }
  }

  async #delegate(replicas: readonly PeerId[]): Promise<void> {
    const { host, client, head } = this.#dependencies
    const replaces = head()?.mandate.extensions?.at(-1)?.signature
    const delegation = signDelegation(host.self, replicas, host.runtime.crypto)
    await client().execute({ type: 'found', mandate: delegation, ...(replaces && { replaces }) }, { timeoutMs: ASK_MS })
  }

  /** Returns the voters and learners. */
  members(): readonly PeerId[] {
    return membersOf(this.group)
  }
}

/**
 * Puts the older half of the nodes first, because long-lived nodes tend to stay (Maymounkov and Mazières, Kademlia,
 * section 2.2). The order within a half is random, so that the oldest node does not replicate every log.
 */
export function rankByAge(nodes: readonly NodeInfo[], rng: Rng): NodeInfo[] {
  const byAge = shuffle([...nodes], rng).toSorted((one, other) => one.sinceMs - other.sinceMs)
  const olderCount = Math.ceil(byAge.length / 2)
  return [...shuffle(byAge.slice(0, olderCount), rng), ...shuffle(byAge.slice(olderCount), rng)]
}
