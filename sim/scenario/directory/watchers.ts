import type { Rng } from '../../../overlay/env/index.ts'
import { divide } from '../../metrics/index.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import type { Section } from '../scenario.ts'
import type { DirectoryGrid, Member } from './grid.ts'
import { percentiles } from './lookups.ts'
import type { Services } from './services.ts'
import type { Job } from './testbed.ts'

const NODES_PER_WATCHER = 10
/** An event that takes longer counts as lost. */
export const DEADLINE_MS = 60_000

interface Watcher {
  readonly member: Member
  readonly job: Job
  readonly startedMs: number
  /** The events that it must get, by number. */
  readonly expected: Map<number, Delivery>
}

interface Delivery {
  readonly member: Member
  readonly cycle: number
  readonly sentMs: number
  isPushed: boolean
  tookMs?: number
}

/** Has users follow jobs from other nodes, and measures how each event reaches them. */
export class Watchers {
  readonly #grid: DirectoryGrid
  readonly #services: Services
  readonly #rng: Rng
  readonly #wantedCount: number
  readonly #deliveries: Delivery[] = []
  #watchers: Watcher[] = []

  constructor(grid: DirectoryGrid, services: Services, rng: Rng) {
    this.#grid = grid
    this.#services = services
    this.#rng = rng
    this.#wantedCount = Math.ceil(grid.upCount / NODES_PER_WATCHER)
  }

  get isDone(): boolean {
    return this.#deliveries.every(
      ({ member, sentMs, tookMs }) =>
        tookMs !== undefined || member.endedMs < Infinity || this.#grid.nowMs - sentMs > DEADLINE_MS,
    )
  }

  /** Replaces a watcher that has left, or whose job has. One that has failed stays, and misses its events. */
  maintain(): void {
    const grid = this.#grid
    this.#watchers = this.#watchers.filter(({ member, job }) => member.endedMs === Infinity && grid.jobs.has(job.id))
    if (this.#watchers.length >= this.#wantedCount) return
    const jobs = [...grid.jobs.values()].filter(
      ({ log, submittedMs }) => log.controller !== undefined && grid.nowMs - submittedMs >= CYCLE_MS,
    )
    const job = jobs.length === 0 ? undefined : jobs[this.#rng.below(jobs.length)]
    const member = job && grid.drawMember(...job.log.replicas)
    if (job !== undefined && member !== undefined) this.#watch(member, job)
  }

  /** Makes each watched job publish an event. Watchers that started within the last cycle are not measured yet. */
  emit(cycle: number): void {
    const { nowMs } = this.#grid
    for (const [job, watchers] of Map.groupBy(this.#watchers, (watcher) => watcher.job)) {
      const event = this.#services.emit(job)
      for (const { member, startedMs, expected } of watchers) {
        if (event === undefined || nowMs - startedMs < CYCLE_MS) continue
        const delivery = { member, cycle, sentMs: nowMs, isPushed: false }
        expected.set(event.number, delivery)
        this.#deliveries.push(delivery)
      }
    }
  }

  summary(): Section {
    const counted = this.#deliveries.filter(isCounted)
    const tookMs = counted.flatMap((delivery) => delivery.tookMs ?? [])
    return {
      count: counted.length,
      pushedShare: pushedShareOf(counted),
      deliveredShare: divide(tookMs.length, counted.length),
      latencyMs: percentiles(tookMs),
    }
  }

  pushedShareIn(cycle: number): number | null {
    return pushedShareOf(this.#deliveries.filter((delivery) => delivery.cycle === cycle && isCounted(delivery)))
  }

  #watch(member: Member, job: Job): void {
    const expected = new Map<number, Delivery>()
    this.#watchers.push({ member, job, startedMs: this.#grid.nowMs, expected })
    const onPushed = (number: number): void => {
      const delivery = expected.get(number)
      if (delivery !== undefined) delivery.isPushed = true
    }
    const onDelivered = (number: number): void => {
      const delivery = expected.get(number)
      if (delivery === undefined) return
      const tookMs = this.#grid.nowMs - delivery.sentMs
      if (tookMs <= DEADLINE_MS) delivery.tookMs = tookMs
    }
    // A failure shows as events that are not delivered.
    member.node.followJob(job.id, { onPushed, onDelivered }).catch(() => {})
  }
}

/** An event does not count if its watcher left while it was still due. */
function isCounted({ member, sentMs, tookMs }: Delivery): boolean {
  return tookMs !== undefined || member.endedMs - sentMs > DEADLINE_MS
}

function pushedShareOf(deliveries: readonly Delivery[]): number | null {
  return divide(deliveries.filter(({ isPushed }) => isPushed).length, deliveries.length)
}
