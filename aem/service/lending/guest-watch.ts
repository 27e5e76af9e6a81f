import { BoundedMap } from '../../../overlay/index.ts'
import {
  cpuDemandOf,
  MemoryGauge,
  processesOfUnits,
  StarvationMeter,
  type UnitDirectory,
} from '../../execution/index.ts'
import { type JobId, type UnitId, type UnitOrder } from '../../protocol/index.ts'

/** The interval between checks. Memory must be freed before systemd-oomd acts, which takes 20 s of pressure. */
export const GUEST_CHECK_MS = 3_000
/** How long the next guest may stay, while the last one leaves and the pressure's average falls. */
const RELIEF_MS = 9_000
/** How long no guest starts after memory was short, and how long a job that had to leave stays away. */
const CLOSED_MS = 60_000
const AWAY_MS = 600_000
const AWAY_COUNT_MAX = 1_000
/** A guest with less than this share of the memory would lose its work for nothing. */
const MEMORY_SHARE_MIN = 0.01

export const SHORT_OF_MEMORY = 'is short of memory'

export interface Guest {
  readonly order: UnitOrder
  readonly directory: UnitDirectory
}

interface Dependencies {
  /** Lists the running units that yield to the machine's owner and are not leaving yet. */
  readonly guests: () => readonly Guest[]
  readonly totalBytes: number
  readonly isMemoryShort: () => boolean
  readonly nowMs: () => number
  readonly move: (guest: Guest) => void
  readonly kill: (guest: Guest) => Promise<void>
}

/** Watches how guests compete with the machine's owner: it sends them away if memory is short, and notes which are starved. */
export class GuestWatch {
  readonly #dependencies: Dependencies
  readonly #leftAtMs = new BoundedMap<JobId, number>(AWAY_COUNT_MAX)
  #meters = new Map<UnitId, StarvationMeter>()
  #shortAtMs = -Infinity
  #relievedAtMs = -Infinity

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  get starved(): UnitId[] {
    return [...this.#meters.keys()].filter((unitId) => this.starvedMsOf(unitId) !== undefined)
  }

  starvedMsOf(unitId: UnitId): number | undefined {
    return this.#meters.get(unitId)?.starvedMs
  }

  /** Returns whether a guest's job may not start here for now. */
  keepsAway(jobId: JobId): boolean {
    const nowMs = this.#dependencies.nowMs()
    return nowMs - this.#shortAtMs < CLOSED_MS || nowMs - (this.#leftAtMs.get(jobId) ?? -Infinity) < AWAY_MS
  }

  /** Measures the guests. Returns whether any must leave or is starved. */
  async check(): Promise<boolean> {
    const { guests: list, isMemoryShort, nowMs } = this.#dependencies
    const guests = list()
    const processes = guests.length > 0 ? processesOfUnits(guests.map(({ directory }) => directory)) : []
    const meters = new Map<UnitId, StarvationMeter>()
    for (const [at, { order, directory }] of guests.entries()) {
      // The threads of a frozen cgroup can still look runnable.
      if (directory.suspendedAtS !== undefined || directory.isFrozen) continue
      const meter = this.#meters.get(order.unitId) ?? new StarvationMeter()
      meter.note(cpuDemandOf(processes[at]!, nowMs()))
      meters.set(order.unitId, meter)
    }
    this.#meters = meters
    if (guests.length === 0 && nowMs() - this.#shortAtMs >= CLOSED_MS) return false
    if (!isMemoryShort()) return this.starved.length > 0
    this.#shortAtMs = nowMs()
    if (nowMs() - this.#relievedAtMs < RELIEF_MS) return true
    const sizes: number[] = []
    for (const rows of processes)
      sizes.push(
        await new MemoryGauge().measure(
          rows.map(({ pid }) => pid),
          Infinity,
        ),
      )
    const bytes = Math.max(0, ...sizes)
    const largest = guests[sizes.indexOf(bytes)]
    if (largest) await this.#relieve(largest, bytes)
    return true
  }

  async #relieve(guest: Guest, bytes: number): Promise<void> {
    const { totalBytes, nowMs, move, kill } = this.#dependencies
    if (bytes < MEMORY_SHARE_MIN * totalBytes) return
    const { jobId, memoryBytes = 0 } = guest.order
    // A job that fills the machine by itself would otherwise come back for ever.
    const isAtFault = this.#leftAtMs.get(jobId) !== undefined && bytes > Math.max(memoryBytes, totalBytes / 2)
    this.#relievedAtMs = nowMs()
    this.#leftAtMs.renew(jobId, nowMs())
    if (isAtFault) await kill(guest)
    else move(guest)
  }
}
