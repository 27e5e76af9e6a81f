import {
  changeReplicas,
  oddUpTo,
  ReplicaPlacement,
  REPLICAS_COUNT,
  type GroupState,
  type PeerId,
  type PlacementOptions,
  type ReplicaChange,
} from '../../../overlay/index.ts'
import { hasJobPlugin } from '../jobspec/index.ts'
import {
  delegatesOf,
  extendDelegation,
  isFinal,
  isUnitOver,
  mayExtend,
  namesExactly,
  REPLICAS_COUNT_MAX,
  viewOf,
  type JobView,
} from '../model/index.ts'
import { LOG_GROUP_KIND, membersOf, type ControllerHost, type LogGroupClient, type LogHost } from './group.ts'
import { rankByAge } from './own-group.ts'
import type { LogHead, ReplicatedJobLog } from './replicated-log.ts'

const CHANGE_MS = 10_000
/** The most replicas besides an absent origin. A group also needs room for the origin and for a replacement. */
const OTHERS_COUNT_MAX = REPLICAS_COUNT_MAX - 2

export interface OrphanedLogDependencies {
  readonly host: LogHost
  readonly agent: Pick<ControllerHost, 'views'>
}

/**
 * Maintains the group of another node's job log, for as long as this node leads it. While the origin is away or retired,
 * the leader replaces replicas in its stead: it extends the delegation to a new one, adds it, and only then removes
 * the old one. An origin that is away stays a member, and takes over again when it returns.
 */
export class OrphanedLog {
  readonly jobLog: ReplicatedJobLog
  readonly #dependencies: OrphanedLogDependencies
  readonly #name: string
  readonly #client: LogGroupClient
  readonly #placement: ReplicaPlacement

  constructor(dependencies: OrphanedLogDependencies, name: string, jobLog: ReplicatedJobLog, client: LogGroupClient) {
    this.jobLog = jobLog
    this.#dependencies = dependencies
    this.#name = name
    this.#client = client
    this.#placement = new ReplicaPlacement(dependencies.host)
  }

  /** Makes the next changes to the group. Unless `isDue`, only urgent ones. Do not call it concurrently. */
  async maintain(isDue: boolean): Promise<void> {
    const origin = this.#head.mandate.home
    // A rebuild may have left the origin out.
    if (this.#isSpare(origin)) return this.#change({ action: 'add', peers: [origin] })
    if (!this.#standsIn) {
      const change = await this.#planWithoutExtension()
      return change && this.#change(change)
    }
    if (!isDue && !this.#hasRetiringMember) return
    if (!this.#head.mandate.extensions && !this.#needsReplicas) return
    await this.#changeOnce()
    await this.#changeOnce()
  }

  get #head(): LogHead {
    return this.jobLog.head!
  }

  get #group(): GroupState | undefined {
    return this.#dependencies.host.groups
      .list()
      .find(({ kind, name }) => kind === LOG_GROUP_KIND && name === this.#name)
  }

  get #hasRetiringMember(): boolean {
    return membersOf(this.#group).some((peer) => this.#placement.isRetiring(peer))
  }

  /** Whether the origin cannot maintain the group, and this node may extend the delegation. */
  get #standsIn(): boolean {
    const { self } = this.#dependencies.host
    const group = this.#group
    return group?.role === 'leader' && this.#isOriginAway(group) && mayExtend(this.#head.mandate, self)
  }

  #isOriginAway(group: GroupState): boolean {
    const origin = this.#head.mandate.home
    if (this.#placement.isRetiring(origin)) return !membersOf(group).includes(origin) || !this.#isUp(origin)
    return (
      this.#placement.isOverdue(origin, { isUrgent: this.jobLog.unfinished.size > 0 }) &&
      !group.syncedStandbys?.includes(origin)
    )
  }

  /** Whether new replicas cannot wait for the origin. */
  get #needsReplicas(): boolean {
    const origin = this.#head.mandate.home
    return this.jobLog.unfinished.size > 0 || this.#hasRetiringMember || this.#placement.isRetiring(origin)
  }

  /** Makes one membership change, if one is needed. Every member is named in the delegation throughout. */
  async #changeOnce(): Promise<void> {
    const group = this.#group
    const change = group && (await this.#placement.plan(group, this.#options()))
    const joining = change?.action === 'add' ? change.peers : []
    if (!(await this.#extendTo(joining)) || !change) return
    await this.#change(change)
    await this.#extendTo([])
  }

  #options(): PlacementOptions {
    const { agent, host } = this.#dependencies
    const { home: origin, holders: named } = this.#head.mandate
    const unfinished = agent.views().filter(({ id }) => this.jobLog.unfinished.has(id))
    const workers = new Set(unfinished.flatMap(workersOf))
    const mayGrow = this.#needsReplicas
    return {
      // The origin's setting is not in the log, but its own list shows how many replicas it wanted.
      count: Math.min(OTHERS_COUNT_MAX, Math.max(REPLICAS_COUNT, oddUpTo(named.length))),
      ...(!this.#placement.isRetiring(origin) && { uncounted: origin }),
      isUrgent: this.jobLog.unfinished.size > 0,
      isPreferred: (peer) => workers.has(peer),
      rank: rankByAge,
      confirm: async (candidates) =>
        candidates.filter((peer) => mayGrow && hasJobPlugin(host.nodes.get(peer)?.attributes)),
    }
  }

  /** Names the members and `joining` in the delegation. Returns false if this node does not stand in for the origin now. */
  async #extendTo(joining: readonly PeerId[]): Promise<boolean> {
    const { self, runtime } = this.#dependencies.host
    const { mandate: delegation, epoch, holder: leader } = this.#head
    if (leader !== self || !this.#standsIn) return false
    const replicas = [...new Set([...membersOf(this.#group), ...joining])]
    if (namesExactly(delegation, replicas)) return true
    const { signature, extensions } = extendDelegation(delegation, self, replicas, runtime.crypto)!
    await this.#client.execute({ type: 'extend', epoch, signature, extensions: extensions! }, { timeoutMs: CHANGE_MS })
    return true
  }

  /**
   * Plans the changes that need no signature: retiring nodes are removed, and a retired origin's log gets new replicas
   * after its jobs have ended, when no worker needs to obey them.
   */
  async #planWithoutExtension(): Promise<ReplicaChange | undefined> {
    const origin = this.#head.mandate.home
    const group = this.#group
    const members = membersOf(group)
    const retiring = this.#dependencies.host.groups.recovery?.retiring
    if (!group || !retiring?.size || (members.includes(origin) && this.#isUp(origin))) return undefined
    const stayingCount = members.filter((peer) => !retiring.has(peer)).length
    if (stayingCount === members.length && stayingCount >= REPLICAS_COUNT) return undefined
    const mayGrow = (): boolean => retiring.has(origin) && unfinishedCountOf(this.jobLog) === 0
    return this.#placement.plan(group, {
      count: Math.max(REPLICAS_COUNT, stayingCount),
      replaceMs: Infinity,
      rank: rankByAge,
      confirm: async (candidates) => (mayGrow() ? candidates.filter((peer) => this.#isSpare(peer)) : []),
    })
  }

  async #change(change: ReplicaChange): Promise<void> {
    await changeReplicas(this.#client, change, CHANGE_MS)
    this.#dependencies.host.log.info({ home: this.#head.mandate.home, ...change }, 'job log replicas changed')
  }

  #isSpare(peer: PeerId): boolean {
    return !this.#placement.isRetiring(peer) && !membersOf(this.#group).includes(peer) && this.#isUp(peer)
  }

  #isUp(peer: PeerId): boolean {
    return this.#dependencies.host.nodes.get(peer)?.state === 'alive'
  }
}

export function unfinishedCountOf(jobLog: ReplicatedJobLog): number {
  return jobLog.jobs().filter((id) => !isFinal(viewOf(jobLog.log(id, 1))?.state ?? 'done')).length
}

/** Returns whether a node leads a log whose chain of extensions has no room for its signature. */
export function hasFullChain({ mandate: delegation, holder: leader }: LogHead, self: PeerId): boolean {
  return leader === self && delegatesOf(delegation).includes(self) && !mayExtend(delegation, self)
}

/** Returns the nodes on which a job may have units. */
export function workersOf({ units, array }: JobView): readonly PeerId[] {
  return [...units.flatMap((unit) => (unit.node && !isUnitOver(unit) ? unit.node : [])), ...(array?.nodes ?? [])]
}
