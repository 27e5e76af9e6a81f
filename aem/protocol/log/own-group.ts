import { Absences, RoostError, sample, type GroupState, type PeerId, type Rng } from '../../../overlay/index.ts'
import { REPLICAS_COUNT_MAX, signDelegation } from '../model/index.ts'
import { LOG_GROUP_KIND, type LogHost, type LogGroupClient } from './group.ts'
import type { LogHead } from './replicated-log.ts'

/** How long members may take to come in, until others are tried. Nobody waits for that: jobs are taken alone meanwhile. */
const JOIN_MS_MAX = 60_000
const POLL_MS = 25
/** How long a member may be away until another takes its place: longer than a restart. A second loss within it stops the board. */
const REPLACE_MS = 60_000
/** And until it leaves where there is no other, which costs the jobs their copies: longer than a night's update. */
const SHRINK_MS = 10 * 60_000
/** How long a new member may take to catch up: a large board over a slow line fits in. */
const LEARN_MS_MAX = 10 * 60_000
/** Between two tries to give a member what it needs, which may be much. */
const COPY_RETRY_MS = 60_000
const ASK_MS = 10_000

export interface OwnLogGroupDependencies {
  readonly host: LogHost
  /** The group that the board is to be. */
  readonly name: string
  readonly client: () => LogGroupClient
  /** Nodes that are to keep it, this one among them. */
  readonly copiesCount: number
  /** By whose word this node's replica stands, once it knows. */
  readonly head: () => LogHead | undefined
  readonly sleep: (delayMs: number) => Promise<void>
  /** Gives others what they need beside the board to go on with its jobs; fails where most of those who keep it do not have it then. */
  readonly copyInputs: (others: readonly PeerId[]) => Promise<void>
}

/** The board of this very node: made once, and kept by as many nodes as it is to be, as far as there are any. */
export class OwnLogGroup {
  readonly #dependencies: OwnLogGroupDependencies
  readonly #absences: Absences
  /** Since when those have been coming in who do not count yet. */
  #learningSinceMs = new Map<PeerId, number>()
  /** Members that may lack what `equip` gives, with when that is to be tried. */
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
   * How many can keep it now: an odd number, since one more survives no more, and with two either would stop both. So on a grid of one or two
   * nodes it is 1.
   */
  get reachableCount(): number {
    const { host, copiesCount } = this.#dependencies
    const livingCount = 1 + host.nodes.list().filter(({ id, state }) => id !== host.self && state === 'alive').length
    return oddUpTo(Math.min(copiesCount, REPLICAS_COUNT_MAX, livingCount))
  }

  /** Whether this node's replica knows whose board it is. */
  get isCreated(): boolean {
    return this.#dependencies.head() !== undefined
  }

  /** Whether others than this node may hold it. Where there are others and they may not, it has not all of the jobs yet. */
  get isShared(): boolean {
    return (this.#dependencies.head()?.mandate.holders.length ?? 0) > 1
  }

  /** Whether another leads it while its jobs are still to come onto it, from here: then nobody controls them. */
  get hasWrongLeader(): boolean {
    return this.isCreated && !this.isShared && this.#members().length > 1 && this.group!.role !== 'leader'
  }

  /** Has this node lead it again. */
  async reclaimLeadership(): Promise<void> {
    const { host, client } = this.#dependencies
    await client().handOver(host.self, { timeoutMs: ASK_MS })
  }

  /** Says that its members may hold it in this node's place. */
  async share(): Promise<void> {
    const members = this.#members()
    await this.#copyInputs(members)
    await this.#delegate(members)
  }

  /** Brings the members to as many as there can be, and finds another for one that is away for long. */
  async repair(): Promise<void> {
    if (!this.isShared && this.#members().length > 1) return
    // Who is replaced leaves when the other has come.
    if (await this.#changeOnce()) await this.#changeOnce()
    await this.#copyToNewMembers()
  }

  async #copyToNewMembers(): Promise<void> {
    const { nowMs } = this.#dependencies.host.runtime
    for (const [peer, dueMs] of this.#awaitingInputs)
      if (!this.#members().includes(peer)) this.#awaitingInputs.delete(peer)
      else if (dueMs <= nowMs && !this.group!.configuration.learners.includes(peer)) {
        this.#awaitingInputs.set(peer, nowMs + COPY_RETRY_MS)
        await this.#copyInputs([peer])
        this.#awaitingInputs.delete(peer)
      }
  }

  /** While some do not count yet no voter leaves for them; one that never comes in leaves itself. */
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

  /** By word of the home. False where there is nothing to change. */
  async #changeOnce(): Promise<boolean> {
    const { host } = this.#dependencies
    const members = this.#members()
    const others = members.filter((peer) => peer !== host.self)
    const { reachableCount } = this
    const change = nextChange(others, {
      awayMs: (peer) => this.#absences.awayMs(peer),
      spares: this.#choose(reachableCount, new Set(members)),
      reachableCount,
    })
    const { fresh } = change
    const leaving = fresh.length > 0 ? undefined : this.#leavingFor(change.leaving)
    const replicas = [...members.filter((peer) => peer !== leaving), ...fresh]
    // Also where a change broke off after the word for it: a member that may not hold the board can come to lead it.
    if (!this.#isDelegated(replicas)) await this.#delegate(replicas)
    if (fresh.length === 0 && leaving === undefined) return false
    for (const peer of fresh) this.#awaitingInputs.set(peer, 0)
    await (leaving === undefined ? this.#change('add', fresh) : this.#change('remove', [leaving]))
    host.log.info({ fresh, leaving }, 'job log replicas changed')
    return true
  }

  /** Makes it with others, for this node to hold; once at a time. `GROUP_UNREACHABLE` where they do not come in. */
  async create(): Promise<void> {
    const { host, name } = this.#dependencies
    if (this.isCreated) return
    const there = new Set([host.self, ...this.#members()])
    const members = this.#choose(this.reachableCount - there.size, there)
    if (!this.group) await host.groups.create(LOG_GROUP_KIND, name, { members })
    else await this.#change('add', members)
    await this.#joined()
    await this.#copyInputs(this.#members())
    await this.#delegate([host.self])
  }

  #copyInputs(members: readonly PeerId[]): Promise<void> {
    const { host, copyInputs } = this.#dependencies
    return copyInputs(members.filter((peer) => peer !== host.self))
  }

  /** All at once: a group of one takes several in together, and never depends on a second one alone. */
  async #change(action: 'add' | 'remove', peers: readonly PeerId[]): Promise<void> {
    const { client } = this.#dependencies
    await Promise.all(peers.map((peer) => client().change(action, peer, { timeoutMs: ASK_MS })))
  }

  /** Until all members count. Those who do not in time, or are gone, make room for others, who are tried the next time. */
  async #joined(): Promise<void> {
    const { host, sleep, name } = this.#dependencies
    const untilMs = host.runtime.nowMs + JOIN_MS_MAX
    for (;;) {
      const { voters = [], learners = [] } = this.group?.configuration ?? {}
      if (voters.length > 1 && voters.length % 2 === 1 && learners.length === 0) return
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
    const { nodes, runtime } = this.#dependencies.host
    const alive = nodes.list().filter(({ id, state }) => state === 'alive' && !except.has(id))
    return likelyToStay(alive, count, runtime.rng)
  }

  #members(): readonly PeerId[] {
    const { voters = [], learners = [] } = this.group?.configuration ?? {}
    return [...voters.map(({ peer }) => peer), ...learners]
  }
}

/**
 * Who comes into a board or who leaves it next, beside its home and these others. One that is gone leaves when another has come, where there is one: were it
 * back just then, and another gone, the rest would never be most again. Of an even number one leaves too.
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
 * So many of these nodes, first of the half that has been there for longest: who has stayed tends to stay (Maymounkov and Mazières, Kademlia,
 * section 2.2). Within a half by chance, so that the eldest does not keep every board.
 */
export function likelyToStay(
  nodes: readonly { readonly id: PeerId; readonly sinceMs: number }[],
  count: number,
  rng: Rng,
): readonly PeerId[] {
  const byAge = sample(nodes, nodes.length, rng).toSorted((one, other) => one.sinceMs - other.sinceMs)
  const eldersCount = Math.ceil(byAge.length / 2)
  const elders = sample(byAge.slice(0, eldersCount), count, rng)
  return [...elders, ...sample(byAge.slice(eldersCount), count - elders.length, rng)].map(({ id }) => id)
}

/** A group of four survives no more than one of three. */
export function oddUpTo(count: number): number {
  return count - ((count + 1) % 2)
}
