import type { LendingJobs, Pause } from '../../overlay/contract/index.ts'
import type { Runtime } from '../../overlay/index.ts'
import { measureBattery } from '../measure/index.ts'
import { readClock, type Condition, type Readings } from './condition.ts'

/** How long a condition on the load must fail before jobs are suspended. One sample is not enough. */
const SUSPEND_AFTER_MS = 3_000
/** How far ahead the end of the lending hours is sought, and how long the answer is reused. */
const FORECAST = { aheadMs: 7 * 86_400_000, validMs: 600_000 } as const

type Clocks = Pick<Runtime, 'nowMs' | 'wallMs'>
type Loads = Pick<LendingJobs, 'ownerCpuLoad' | 'ownerGpuLoad' | 'ownerIdleMs'>

/** Follows a condition over time. One that depends on the load changes its state only after a delay. */
export class ConditionWatch {
  readonly condition: Condition
  readonly #clocks: Clocks
  /** Undefined until the first sample. */
  #state: { readonly isMet: boolean; readonly sinceWallMs: number } | undefined
  /** Since when all samples have contradicted the state. */
  #differsSinceMs: number | undefined
  #forecast: { readonly atMs: number; readonly endMs: number } | undefined
  readings: Readings = {}
  /** Why the last sample has no readings. */
  failure: string | undefined

  constructor(condition: Condition, clocks: Clocks) {
    this.condition = condition
    this.#clocks = clocks
  }

  pause(moveAfterMs: number): Pause | undefined {
    if (!this.#state) return { reason: "paused until its owner's load has been measured" }
    if (this.#state.isMet) return undefined
    const reason = this.condition.usesOnlyClock ? 'paused outside its hours' : "paused by its owner's --when condition"
    return { reason, moveAtMs: this.#state.sinceWallMs + moveAfterMs }
  }

  /** The time until the clock makes the condition false if all other readings stay as they are. It may be infinite. */
  get lentMs(): number {
    if (!this.#state?.isMet || !this.condition.holds(this.readings)) return Infinity
    const { wallMs } = this.#clocks
    const { atMs = -Infinity, endMs = 0 } = this.#forecast ?? {}
    if (!this.#forecast || Math.abs(wallMs - atMs) > FORECAST.validMs || wallMs > endMs)
      this.#forecast = { atMs: wallMs, endMs: this.#findEnd(wallMs) }
    return Math.max(0, this.#forecast.endMs - wallMs)
  }

  #findEnd(wallMs: number): number {
    const { names, holds } = this.condition
    if (!names.some((name) => name in readClock(wallMs))) return Infinity
    // In every time zone, an hour starts at a multiple of 15 minutes.
    const stepMs = names.includes('Minute') ? 60_000 : 900_000
    for (let atMs = wallMs - (wallMs % stepMs); atMs <= wallMs + FORECAST.aheadMs; atMs += stepMs)
      if (!holds({ ...this.readings, ...readClock(atMs) })) return atMs
    return Infinity
  }

  async sample(loads: Loads | undefined, resumeAfterMs: number): Promise<void> {
    if (!loads && (this.condition.usesLoad || this.condition.names.includes('IdleMinutes'))) return
    this.failure = undefined
    this.readings = await this.#read(loads).catch((error: Error) => {
      this.failure = error.message
      return {}
    })
    const isMet = this.condition.holds(this.readings)
    const { nowMs, wallMs } = this.#clocks
    if (isMet !== this.#state?.isMet) {
      const delayMs = isMet ? resumeAfterMs : SUSPEND_AFTER_MS
      if (this.#state && this.condition.usesLoad && nowMs - (this.#differsSinceMs ??= nowMs) < delayMs) return
      this.#state = { isMet, sinceWallMs: Math.floor(wallMs) }
    }
    this.#differsSinceMs = undefined
  }

  /** Measures only what the condition uses. Sampling a GPU, for example, keeps it awake. */
  async #read(loads: Loads | undefined): Promise<Readings> {
    const { names } = this.condition
    const all: Readings = {
      ...readClock(this.#clocks.wallMs),
      ...(names.some((name) => name.endsWith('Battery')) && (await measureBattery())),
      ...(loads && names.includes('OwnerCpuLoad') && { OwnerCpuLoad: await loads.ownerCpuLoad() }),
      ...(loads && names.includes('OwnerGpuLoad') && { OwnerGpuLoad: await loads.ownerGpuLoad() }),
      ...(loads?.ownerIdleMs &&
        names.includes('IdleMinutes') && { IdleMinutes: Math.floor((await loads.ownerIdleMs()) / 60_000) }),
    }
    return Object.fromEntries(names.map((name) => [name, all[name]]))
  }
}
