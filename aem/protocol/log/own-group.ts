import {
  Absences,
  RoostError,
  sample,
  type GroupState,
  type NodeInfo,
  type PeerId,
  type Rng,
} from '../../../overlay/index.ts'
import { REPLICAS_COUNT_MAX, signDelegation } from '../model/index.ts'
import { LOG_GROUP_KIND, membersOf, type LogHost, type LogGroupClient } from './group.ts'
import type { LogHead } from './replicated-log.ts'

/** How long the first members may take to join before others are tried. Jobs are stored locally in the meantime. */
const JOIN_MS_MAX = 60_000
const POLL_MS = 25
/**
 * How long a member may be down before it is replaced. It covers a restart; a second failure within it loses the
 * quorum.
 */
const REPLACE_MS = 60_000
/**
 * How long a member may be down before it is removed without a replacement, which reduces redundancy. It covers a
 * system update.
 */
const SHRINK_MS = 10 * 60_000
/** How long a new member may take to catch up. It allows for a large log on a slow link. */
const LEARN_MS_MAX = 10 * 60_000
/** The delay between attempts to copy input files, which may be large, to a new member. */
const COPY_RETRY_MS = 60_000
const ASK_MS = 10_000
/** How many other nodes a retiring origin leaves its log to. */
const SUCCESSORS_COUNT = 3

export interface OwnLogGroupDependencies {
  readonly host: LogHost
  /** The name of the Raft group. */
  readonly name: string
  readonly client: () => LogGroupClient
  /** The desired number of replicas, including this node. */
  readonly copiesCount: number
  /** Returns the head of the local replica, once the log exists. */
  readonly head: () => LogHead | undefined
  /** Returns whether a node cannot read the log's jobs, and so must not be a member. */
  readonly isUnfit: (peer: PeerId) => boolean
  /** Returns whether jobs are waiting to move into the log, which the delegation must not change under. */
  readonly hasInterimJobs?: () => boolean
  readonly sleep: (delayMs: number) => Promise<void>
  /** Copies the jobs' input files to other members. Fails if they do not reach a majority. */
  readonly copyInputs: (others: readonly PeerId[]) => Promise<void>
}

/** Creates this node's own job log group, and keeps it as close to the desired size as the grid allows. */
export class OwnLogGroup {
  readonly #dependencies: OwnLogGroupDependencies
  readonly #absences: Absences
  /** When each learner started to catch up. */
  #learningSinceMs = new Map<PeerId, number>()
  /** Members that may lack input files, with the time of the next copy attempt. */
  readonly #awaitingInputs = new Map<PeerId, number>()

  constructor(dependencies: OwnLogGroupDependencies) {
    this.#dependencies = dependencies
    this.#absences = new Absences(dependencies.host)
  }

  get group(): GroupState | undefined {
    const { host, name } = this.#dependencies
    return host.groups.list().find((group) => group.kind === LOG_GROUP_KIND && group.name === name)
  }

  /**
   * The group size that is possible now. It is odd, because an extra member tolerates no extra failure, and in a group
   * of 2 either failure stops both. On a grid of 1 or 2 nodes it is 1.
   */
  get reachableCount(): number {
    const { host, copiesCount } = this.#dependencies
    const livingCount = 1 + this.#eligible().filter(({ id }) => id !== host.self).length
    if (this.isRetiring) return Math.min(SUCCESSORS_COUNT + 1, livingCount)
    return oddUpTo(Math.min(copiesCount, REPLICAS_COUNT_MAX, livingCount))
  }

  /** Whether this node is being retired, and must leave its log to others. */
  get isRetiring(): boolean {
    return this.#isRetiring(this.#dependencies.host.self)
  }

  /** Whether a retirement is waiting for a change to this group. */
  get hasRetiringMember(): boolean {
    return this.isRetiring || this.members().some((peer) => this.#isRetiring(peer))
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

  #isRetiring(peer: PeerId): boolean {
    return this.#dependencies.host.groups.recovery?.retiring.has(peer) === true
  }

  /** Whether the local replica has applied the command that creates the log. */
  get isCreated(): boolean {
    return this.#dependencies.head() !== undefined
  }

  /** Whether other members may lead. They may not until all local jobs have moved into the log. */
  get isShared(): boolean {
    return (this.#dependencies.head()?.mandate.holders.length ?? 0) > 1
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

  /** Copies input files to all members, then delegates to them. */
  async share(): Promise<void> {
    const members = this.members()
    await this.#copyInputs(members)
    await this.#delegate(members)
  }

  /** Lets only this node lead, until `share` is called. Input files are copied first, to keep that time short. */
  async unshare(): Promise<void> {
    await this.#copyInputs(this.members())
    await this.#delegate([this.#dependencies.host.self])
  }

  /** Grows the group if possible, and replaces a member that has been down for too long. */
  async repair(): Promise<void> {
    if (!this.isShared && this.members().length > 1) return
    // A replacement takes two steps: add the new member, then remove the old one.
    if (await this.#changeOnce()) await this.#changeOnce()
    await this.#copyToNewMembers()
    if (this.isRetiring) await this.#leave()
  }

  /** Leaves the group once the other members can run its jobs. */
  async #leave(): Promise<void> {
    const { self } = this.#dependencies.host
    const others = this.members().filter((peer) => peer !== self)
    const upCount = others.filter((peer) => this.#absences.awayMs(peer) === 0).length
    const isReady = this.#mayChange && this.isShared && this.#awaitingInputs.size === 0
    if (isReady && 2 * upCount > others.length) await this.#change('remove', [self])
  }

  get #mayChange(): boolean {
    const { host, hasInterimJobs } = this.#dependencies
    return this.isCreated && this.members().includes(host.self) && !hasInterimJobs?.()
  }

  async #copyToNewMembers(): Promise<void> {
    const { nowMs } = this.#dependencies.host.runtime
    for (const [peer, dueMs] of this.#awaitingInputs)
      if (!this.members().includes(peer)) this.#awaitingInputs.delete(peer)
      else if (dueMs <= nowMs && !this.group!.configuration.learners.includes(peer)) {
        this.#awaitingInputs.set(peer, nowMs + COPY_RETRY_MS)
        await this.#copyInputs([peer])
        this.#awaitingInputs.delete(peer)
      }
  }

  /** Chooses the member to remove. No voter is removed while learners are catching up, but a stuck learner is. */
  #leavingFor(wanted: PeerId | undefined): PeerId | undefined {
    const { nowMs } = this.#dependencies.host.runtime
    const { learners = [] } = this.group?.configuration ?? {}
    const sinceMs = new Map(learners.map((peer) => [peer, this.#learningSinceMs.get(peer) ?? nowMs]))
    this.#learningSinceMs = sinceMs
    if (learners.length === 0 || (wanted !== undefined && learners.includes(wanted))) return wanted
    return learners.find(
      (peer) => this.#absences.awayMs(peer) > REPLACE_MS || nowMs - sinceMs.get(peer)! > LEARN_MS_MAX,
    )
  }

  /** Makes one membership change and signs the matching delegation. Returns false if no change is needed. */
  async #changeOnce(): Promise<boolean> {
    const { host, isUnfit } = this.#dependencies
    if (!this.#mayChange) return false
    const members = this.members()
    const others = members.filter((peer) => peer !== host.self)
    const { reachableCount } = this
    const change = nextChange(others, {
      awayMs: (peer) =>
        Math.max(
          this.#absences.awayMs(peer),
          isUnfit(peer) ? REPLACE_MS + 1 : 0,
          this.#isRetiring(peer) ? SHRINK_MS + 1 : 0,
        ),
      spares: this.#choose(reachableCount, new Set(members)),
      reachableCount,
    })
    const { fresh } = change
    const leaving = fresh.length > 0 ? undefined : this.#leavingFor(this.isRetiring ? undefined : change.leaving)
    const replicas = [...members.filter((peer) => peer !== leaving), ...fresh]
    // This also repairs an interrupted change. Otherwise a member without a delegation could become the Raft leader.
    if (!this.#isDelegated(replicas)) await this.#delegate(replicas)
    if (fresh.length === 0 && leaving === undefined) return false
    for (const peer of fresh) this.#awaitingInputs.set(peer, 0)
    await (leaving === undefined ? this.#change('add', fresh) : this.#change('remove', [leaving]))
    host.log.info({ fresh, leaving }, 'job log replicas changed')
    return true
  }

  /**
   * Creates the group, with only this node allowed to lead. Do not call it concurrently. Throws `GROUP_UNREACHABLE` if
   * the members do not join.
   */
  async create(): Promise<void> {
    const { host, name } = this.#dependencies
    if (this.isCreated) return
    const there = new Set([host.self, ...this.members()])
    const members = this.#choose(this.reachableCount - there.size, there)
    if (!this.group) await host.groups.create(LOG_GROUP_KIND, name, { members })
    else await this.#change('add', members)
    await this.#joined()
    await this.#copyInputs(this.members())
    await this.#delegate([host.self])
  }

  #copyInputs(members: readonly PeerId[]): Promise<void> {
    const { host, copyInputs } = this.#dependencies
    return copyInputs(members.filter((peer) => peer !== host.self))
  }

  /** Requests all changes at once, so that a group of 1 grows without passing through a fragile group of 2. */
  async #change(action: 'add' | 'remove', peers: readonly PeerId[]): Promise<void> {
    const { client } = this.#dependencies
    await Promise.all(peers.map((peer) => client().change(action, peer, { timeoutMs: ASK_MS })))
  }

  /**
   * Waits until all members are voters. If a learner is too slow or down, removes the learners so that the next attempt
   * picks others.
   */
  async #joined(): Promise<void> {
    const { host, sleep, name } = this.#dependencies
    const untilMs = host.runtime.nowMs + JOIN_MS_MAX
    for (;;) {
      const { voters = [], learners = [] } = this.group?.configuration ?? {}
      if (voters.length > 1 && (voters.length % 2 === 1 || this.isRetiring) && learners.length === 0) return
      if (host.runtime.nowMs > untilMs || learners.some((peer) => this.#absences.awayMs(peer) > 0)) {
        await this.#change('remove', learners)
        throw new RoostError('GROUP_UNREACHABLE', `${learners.length} nodes did not join job log group ${name}`)
      }
      await sleep(POLL_MS)
    }
  }

  #isDelegated(replicas: readonly PeerId[]): boolean {
    const named = this.#dependencies.head()!.mandate.holders
    return named.length === replicas.length && replicas.every((peer) => named.includes(peer))
  }

  async #delegate(replicas: readonly PeerId[]): Promise<void> {
    const { host, client } = this.#dependencies
    const delegation = signDelegation(host.self, replicas, host.runtime.crypto)
    await client().execute({ type: 'found', mandate: delegation }, { timeoutMs: ASK_MS })
  }

  #choose(count: number, except: ReadonlySet<PeerId>): readonly PeerId[] {
    const spares = this.#eligible().filter(({ id }) => !except.has(id))
    return likelyToStay(spares, count, this.#dependencies.host.runtime.rng)
  }

  #eligible(): readonly NodeInfo[] {
    const { host, name, isUnfit } = this.#dependencies
    const mayHost = (id: PeerId): boolean => host.groups.recovery?.mayHost(LOG_GROUP_KIND, name, id) ?? true
    return host.nodes.list().filter(({ id, state }) => state === 'alive' && !isUnfit(id) && mayHost(id))
  }

  /** Returns the voters and learners. */
  members(): readonly PeerId[] {
    return membersOf(this.group)
  }
}

/**
 * Chooses the next membership change, given the members other than the origin. A dead member is removed only after a
 * replacement has joined, if one exists. Otherwise a second failure could lose the quorum for good, even if the first
 * member returned. A group of even size also drops one member.
 */
export function nextChange(
  others: readonly PeerId[],
  {
    awayMs = () => 0,
    spares = [],
    reachableCount,
  }: { awayMs?: (peer: PeerId) => number; spares?: readonly PeerId[]; reachableCount: number },
): { readonly fresh: readonly PeerId[]; readonly leaving?: PeerId | undefined } {
  const count = 1 + others.length
  if (count < reachableCount) return { fresh: spares.slice(0, reachableCount - count) }
  const [longest] = others.toSorted((one, other) => awayMs(other) - awayMs(one))
  const isGone = longest !== undefined && awayMs(longest) > (spares.length > 0 ? REPLACE_MS : SHRINK_MS)
  const isEven = count % 2 === 0
  if (isGone && !isEven && spares.length > 0 && count < REPLICAS_COUNT_MAX) return { fresh: spares.slice(0, 1) }
  const stayingCount = 1 + others.filter((peer) => peer !== longest && awayMs(peer) === 0).length
  return { fresh: [], ...((isGone || isEven) && 2 * stayingCount > count - 1 && { leaving: longest }) }
}

/**
 * Picks `count` nodes, preferring the older half, because long-lived nodes tend to stay (Maymounkov and Mazières,
 * Kademlia, section 2.2). The choice within a half is random, so that the oldest node does not replicate every log.
 */
export function likelyToStay(
  nodes: readonly { readonly id: PeerId; readonly sinceMs: number }[],
  count: number,
  rng: Rng,
): readonly PeerId[] {
  const byAge = sample(nodes, nodes.length, rng).toSorted((one, other) => one.sinceMs - other.sinceMs)
  const olderCount = Math.ceil(byAge.length / 2)
  const older = sample(byAge.slice(0, olderCount), count, rng)
  return [...older, ...sample(byAge.slice(olderCount), count - older.length, rng)].map(({ id }) => id)
}

/** Rounds down to an odd number. A group of 4 tolerates no more failures than a group of 3. */
export function oddUpTo(count: number): number {
  return count - ((count + 1) % 2)
}
