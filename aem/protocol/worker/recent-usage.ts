import type { UnitOrder } from '../model/index.ts'
import { FairShare } from '../scheduling/index.ts'

/** A unit's past use of the node, taken from its log. */
export interface PastUse {
  readonly order: Pick<UnitOrder, 'owner' | 'cores'>
  /** Monotonic time in this daemon run. Earlier times are negative. */
  readonly fromMs: number
  readonly untilMs: number
}

/**
 * Tracks each user's recent usage of this node for fair share. Units are charged while they run, so a job that lasts
 * days lowers its owner's rank within hours. Call `count` before the set of units changes. After a restart, usage is
 * rebuilt from the remaining unit logs.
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

  /** Returns a user's fair-share factor; see `FairShare.factor`. */
  factorOf(owner: string, nowMs: number): number {
    return this.#shares.factor(owner, nowMs)
  }

  #charge({ owner, cores }: Pick<UnitOrder, 'owner' | 'cores'>, { fromMs, untilMs }: Omit<PastUse, 'order'>): void {
    this.#shares.charge(owner, (cores * (untilMs - fromMs)) / 1_000, untilMs)
  }
}
