import type { UnitOrder } from '../model/index.ts'
import { FairShare } from '../scheduling/index.ts'

/** A unit that ended, as its log tells it. */
export interface PastUse {
  readonly order: Pick<UnitOrder, 'owner' | 'cores'>
  /** Monotonic times of this life; what was before it is negative. */
  readonly fromMs: number
  readonly untilMs: number
}

/**
 * What each user has used of this node of late. It is counted while it is used, so that whoever fills a node for days is behind the others after
 * hours; to be called before what is used changes. After a restart it is taken from the logs that the node still has.
 */
export class RecentUsage {
  readonly #shares: FairShare
  #countedMs: number

  constructor(nowMs: number, past: readonly PastUse[] = []) {
    const inOrder = past.toSorted((one, other) => one.untilMs - other.untilMs)
    this.#shares = new FairShare(inOrder[0]?.untilMs ?? nowMs)
    for (const { order, fromMs, untilMs } of inOrder) this.#charge(order, { fromMs, untilMs })
    this.#countedMs = nowMs
  }

  count(running: Iterable<Pick<UnitOrder, 'owner' | 'cores'>>, nowMs: number): void {
    for (const order of running) this.#charge(order, { fromMs: this.#countedMs, untilMs: nowMs })
    this.#countedMs = nowMs
  }

  /** As `FairShare.factor`. */
  factorOf(owner: string, nowMs: number): number {
    return this.#shares.factor(owner, nowMs)
  }

  #charge({ owner, cores }: Pick<UnitOrder, 'owner' | 'cores'>, { fromMs, untilMs }: Omit<PastUse, 'order'>): void {
    this.#shares.charge(owner, (cores * (untilMs - fromMs)) / 1_000, untilMs)
  }
}
