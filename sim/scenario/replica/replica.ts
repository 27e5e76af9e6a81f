import { RoostError } from '../../../overlay/error/index.ts'
import { sample, type PeerId } from '../../../overlay/env/index.ts'
import { findNonlinearizable, type Operation } from '../../history/index.ts'
import { quantile } from '../../metrics/index.ts'
import { ReplicaGrid, type Group, type User } from './replica-grid.ts'
import { registerModel, type RegisterInput } from './replica-register.ts'
import type { Scenario } from '../scenario.ts'

const CYCLE_MS = 5_000
/** The downtime after a power cut. */
const AWAY_MS = 12_000
/** The longest pause between a client's operations. */
const BREAK_MS = 100
const OPERATION_MS = 10_000
/** A group counts as unavailable once it has answered no client for this long. */
const ANSWER_MS = 1_000
/**
 * Clients change keys after this many cycles. That spans a machine's downtime, but limits the operations with unknown
 * outcomes, which make a history slow to check.
 */
const CYCLES_A_KEY = 5
const MEMBERS_COUNT = 3
const MAJORITY_COUNT = 2
const FORMING_MS = 30_000
const CALM_CYCLES = 4

/**
 * Runs Raft groups of three on many machines, each with two busy clients. Leaders lose power, the network splits in
 * two, and then many machines fail at once and return. Every group's history must be linearizable.
 */
export const replica: Scenario = {
  name: 'replica',
  summary: 'Raft groups run under power cuts and partitions; checks linearizability and measures failover',
  nodes: { min: 3, max: 3_000, default: 30 },
  settings: { cycles: '30', kill: '0.3@20', latency: 'uniform:1-10', loss: '0.01' },
  assumptions: [
    'Every machine comes back with its disk after 12 s. Clients know the members of their group, and never fail.',
  ],

  async play({ simulation, nodesCount, settings, progress }) {
    const cycles = settings.cycles!
    const metrics = new ReplicaMetrics()
    const grid = new ReplicaGrid(simulation, { nodesCount, membersCount: MEMBERS_COUNT }, (at, event) => {
      if (event.type !== 'leading') return
      metrics.led(event.group, event.term, at, simulation.nowMs)
      const { broken } = metrics
      simulation.require('a term has one leader', broken === undefined, broken ?? '')
    })
    const { groups } = grid
    await simulation.until(() => groups.every((group) => grid.commitIndex(group) > MEMBERS_COUNT), FORMING_MS)
    progress(`${groups.length} groups on ${nodesCount} machines`)

    let isOver = false
    const beganMs = simulation.nowMs
    const cycle = (): number => 1 + Math.floor((simulation.nowMs - beganMs) / CYCLE_MS)
    const watches = groups.map((group) => new GroupWatch(group, simulation.nowMs))
    const operating = watches.flatMap((watch) =>
      watch.group.users.map((user) => watch.operate(user, { isOver: () => isOver, cycle })),
    )
    let half: readonly PeerId[] = []
    const hasMajority = ({ members }: Group): boolean => {
      const up = members.filter((id) => simulation.isUp(id))
      const here = up.filter((id) => half.includes(id)).length
      return Math.max(here, up.length - here) >= MAJORITY_COUNT
    }
    /** Runs `bringBack` and restarts the failover timer of each group that regains its quorum. */
    const rejoining = (bringBack: () => void): void => {
      const cutOff = groups.filter((group) => !hasMajority(group))
      bringBack()
      for (const group of cutOff) if (hasMajority(group)) metrics.canLead(group.name, simulation.nowMs)
    }
    const crash = (id: PeerId): void => {
      if (!simulation.isUp(id)) return
      for (const { name } of groups) if (grid.leads(id, name)) metrics.lost(name, simulation.nowMs)
      grid.crash(id)
      metrics.crashCount++
      simulation.act(AWAY_MS, () => rejoining(() => grid.restart(id)))
    }
    const third = Math.max(1, Math.floor((cycles - CALM_CYCLES) / 3))
    for (let number = 1; number <= cycles; number++) {
      const mayCrash = number <= third || (number > 2 * third && number <= cycles - CALM_CYCLES)
      if (mayCrash) {
        // Crash one group's leader per cycle, so that a group rarely loses two members at once.
        const [one] = sample(groups, 1, simulation.rng)
        const leader = one!.members.find((id) => grid.leads(id, one!.name))
        if (leader !== undefined) crash(leader)
      }
      if (number === third + 1) {
        half = sample(simulation.ids, simulation.ids.length >> 1, simulation.rng)
        simulation.network.partition([half])
        progress('split')
      } else if (number === 2 * third + 1) {
        rejoining(() => {
          simulation.network.heal()
          half = []
        })
        progress('healed')
      }
      if (number === settings.kill?.cycle) {
        const doomed = sample(grid.ids, Math.floor(settings.kill.share * nodesCount), simulation.rng)
        for (const id of doomed) crash(id)
        progress(`${doomed.length} machines lose power`)
      }
      await simulation.run(CYCLE_MS)
    }
    simulation.network.heal()
    isOver = true
    let isSettled = false
    void Promise.all(operating).then(() => (isSettled = true))
    await simulation.until(() => isSettled, 2 * OPERATION_MS)
    simulation.require('every operation ends', isSettled, 'a client is still waiting')
    for (const watch of watches) watch.end(simulation.nowMs)
    for (const { history, group } of watches) {
      const broken = findNonlinearizable(history, registerModel)
      simulation.require('linearizability', broken === undefined, `${group.name}: ${broken}`)
    }
    if (cycles > 2 * CALM_CYCLES + (settings.kill?.cycle ?? 0))
      for (const { isAway, group } of watches)
        simulation.require('a group is available once its members return', !isAway, `${group.name} does not answer`)
    const operations = watches.flatMap(({ history }) => history)
    const tookMs = watches.flatMap((watch) => watch.tookMs)
    const lastedMs = groups.length * (simulation.nowMs - beganMs)
    return {
      replica: {
        groups: groups.length,
        crashes: metrics.crashCount,
        commits: groups.reduce((sum, group) => sum + grid.commitIndex(group), 0),
        operations: operations.length,
        answered: operations.filter(({ output }) => output !== undefined).length,
        failed: watches.reduce((sum, { failedCount }) => sum + failedCount, 0),
        linearizable: 'yes',
        takeovers: metrics.takeoverMs.length,
        pendingTakeovers: metrics.pendingCount,
        takeoverMs: { p50: quantile(metrics.takeoverMs, 0.5), p99: quantile(metrics.takeoverMs, 0.99) },
        operationMs: { p50: quantile(tookMs, 0.5), p99: quantile(tookMs, 0.99) },
        unavailableShare: watches.reduce((sum, { awayMs }) => sum + awayMs, 0) / lastedMs,
      },
    }
  },
}

/** Tracks each term's leader, and how long groups with a quorum take to replace a lost leader. */
class ReplicaMetrics {
  readonly takeoverMs: number[] = []
  crashCount = 0
  /** Describes two leaders in the same term, if that happened. */
  broken: string | undefined
  readonly #leaders = new Map<string, PeerId>()
  readonly #lostMs = new Map<string, number>()

  /** The number of groups that have lost their leader and have no new one yet. */
  get pendingCount(): number {
    return this.#lostMs.size
  }

  lost(group: string, nowMs: number): void {
    this.#lostMs.set(group, nowMs)
  }

  /** Records that a group has regained its quorum. */
  canLead(group: string, nowMs: number): void {
    if (this.#lostMs.has(group)) this.#lostMs.set(group, nowMs)
  }

  led(group: string, term: number, id: PeerId, nowMs: number): void {
    const place = `${group} in term ${term}`
    const other = this.#leaders.get(place)
    if (other !== undefined && other !== id) this.broken = `${other} and ${id} lead ${place}`
    this.#leaders.set(place, id)
    const lostMs = this.#lostMs.get(group)
    if (lostMs !== undefined) this.takeoverMs.push(nowMs - lostMs)
    this.#lostMs.delete(group)
  }
}

/** Drives one group's clients and records their history. */
class GroupWatch {
  readonly group: Group
  readonly history: Operation<RegisterInput, number>[] = []
  readonly tookMs: number[] = []
  /** The total unavailability: the sum of all gaps between replies, less `ANSWER_MS` each. */
  awayMs = 0
  /** The operations without a latency, including those that the history omits because they had no effect. */
  failedCount = 0
  #answeredMs: number
  #endMs = Infinity
  #moment = 0
  #lastValue = 0

  constructor(group: Group, nowMs: number) {
    this.group = group
    this.#answeredMs = nowMs
  }

  /** Whether the group had been silent for longer than an operation's timeout when the run ended. */
  get isAway(): boolean {
    return this.#endMs - this.#answeredMs > OPERATION_MS + ANSWER_MS
  }

  end(nowMs: number): void {
    this.#endMs = nowMs
    this.awayMs += Math.max(0, nowMs - this.#answeredMs - OPERATION_MS)
  }

  /** Runs reads and writes in sequence. Every write has a unique value. */
  async operate(user: User, fixture: { isOver(): boolean; cycle(): number }): Promise<void> {
    const { env } = user
    while (!fixture.isOver()) {
      const key = `key ${Math.floor(fixture.cycle() / CYCLES_A_KEY)}`
      await this.#ask(user, key, env.rng.below(2) === 0 ? 'read' : ++this.#lastValue)
      await env.sleep(BREAK_MS * env.rng.real())
    }
  }

  async #ask({ client, env }: User, key: string, input: RegisterInput): Promise<void> {
    const call = this.#moment++
    const calledMs = env.nowMs
    const options = { timeoutMs: OPERATION_MS }
    const note = (output: number | undefined): void => {
      this.history.push({ key, input, output, call, return: this.#moment++ })
    }
    try {
      note(
        input === 'read' ? await client.read({ key }, options) : await client.execute({ key, value: input }, options),
      )
      this.awayMs += Math.max(0, env.nowMs - this.#answeredMs - ANSWER_MS)
      this.#answeredMs = env.nowMs
      this.tookMs.push(env.nowMs - calledMs)
    } catch (thrown) {
      if (!(thrown instanceof RoostError)) throw thrown
      this.failedCount++
      if (!thrown.certain && input !== 'read') note(undefined)
    }
  }
}
