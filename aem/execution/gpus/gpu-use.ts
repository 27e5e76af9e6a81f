/**
 * Warns about a unit that holds a GPU and does not use it. A framework that cannot open the GPU often computes on the CPU
 * without a word. A device is sampled only until its first use, and any doubt counts as use.
 */
import type { GpuLoad } from '../../../overlay/contract/index.ts'
import { spanText } from '../../protocol/index.ts'
import { noteInOutput, type Unit } from '../unit.ts'
import { isComputing, PROCESS_BYTES_MIN, type GpuMonitor } from './gpu-monitor.ts'

/** How long a unit may load its data before it is warned. A later use withdraws the warning of the job. */
export const UNUSED_GPU_MS = 120_000
/** How often a device is sampled within that time. Afterwards it is sampled at the same rate. */
const SAMPLES_COUNT = 24
const LATE_MS_MAX = 2_000
/** The utilization that counts as use. A desktop on the same card stays below it. */
const USED_PERCENT = 20
/** The memory that counts as use even if the driver names no process, as under WSL2 and in containers. */
const USED_BYTES = 2 * 1024 ** 3

export type GpuLoads = Pick<GpuMonitor, 'refresh' | 'loadOf'>

interface Watch {
  /** The devices that have not been used, each with the least memory that was in use on it. */
  readonly unused: Map<string, number>
  /** The time for which the unit has been sampled while it was running. */
  watchedMs: number
  isWarned: boolean
}

export class GpuUse {
  readonly #loads: () => GpuLoads | undefined
  readonly #unusedMs: number
  readonly #watches = new WeakMap<Unit, Watch>()
  #dueMs = 0

  /** With an `unusedMs` of 0, no unit is warned. */
  constructor(loads: () => GpuLoads | undefined, unusedMs: number) {
    this.#loads = loads
    this.#unusedMs = unusedMs
  }

  /** Samples the devices of these running units if that is due, and writes a warning to the stderr of those that idle. */
  async sample(running: readonly Unit[], nowMs: number): Promise<void> {
    const loads = this.#loads()
    if (loads === undefined || this.#unusedMs === 0) return
    const watched = running.filter((unit) => unit.order.devices?.length && this.#watchOf(unit, loads).unused.size > 0)
    if (watched.length === 0 || nowMs < this.#dueMs) return
    const intervalMs = this.#unusedMs / SAMPLES_COUNT
    // Time in which nothing was sampled, such as a sleep of the machine, does not count.
    const lateMs = nowMs - this.#dueMs
    const passedMs = lateMs < LATE_MS_MAX ? intervalMs + lateMs : 0
    this.#dueMs = nowMs + intervalMs
    await loads.refresh()
    for (const unit of watched) {
      const { state, directory } = unit
      if (state !== 'running' || directory?.isFrozen || directory?.suspendedAtS !== undefined) continue
      const watch = this.#watchOf(unit, loads)
      if (updateWatch(watch, loads)) watch.watchedMs += passedMs
      if (watch.isWarned || watch.unused.size === 0 || watch.watchedMs < this.#unusedMs) continue
      watch.isWarned = true
      noteInOutput(unit, `warning: ${this.warningOf(unit)}`)
    }
  }

  /** Returns the warning for a unit that has still not used one of its devices. */
  warningOf(unit: Unit): string | undefined {
    const watch = this.#watches.get(unit)
    if (!watch?.isWarned || watch.unused.size === 0) return undefined
    const count = unit.order.devices?.length ?? 0
    const span = `over ${spanText(this.#unusedMs)}`
    if (watch.unused.size < count)
      return `no use of ${watch.unused.size} of the job's ${count} GPUs was seen in ${span}; request fewer, or start a process on each`
    return `no use of the job's ${count > 1 ? 'GPUs' : 'GPU'} was seen in ${span}; check that the program is built for this GPU and its driver, and does not fall back to the CPU`
  }

  #watchOf(unit: Unit, loads: GpuLoads): Watch {
    const known = this.#watches.get(unit)
    if (known) return known
    // The last sample is usually the one that admitted the unit.
    const before = (unit.order.devices ?? []).map(({ id }) => [id, loads.loadOf(id)?.usedBytes ?? 0] as const)
    const watch = { unused: new Map(before), watchedMs: 0, isWarned: false }
    this.#watches.set(unit, watch)
    return watch
  }
}

/** Forgets the devices that are in use. Returns whether all were measured, which MIG instances never are. */
function updateWatch({ unused }: Watch, loads: GpuLoads): boolean {
  let isComplete = true
  for (const [id, leastBytes] of unused) {
    const load = loads.loadOf(id)
    if (load && isUsed(load, leastBytes)) unused.delete(id)
    else if (load?.usedBytes === undefined) isComplete = false
    else unused.set(id, Math.min(leastBytes, load.usedBytes))
  }
  return isComplete
}

function isUsed({ usedBytes = 0, utilizationPercent = 0, processes }: GpuLoad, leastBytes: number): boolean {
  const hasMemory = usedBytes >= Math.min(USED_BYTES, leastBytes + PROCESS_BYTES_MIN)
  return hasMemory || utilizationPercent >= USED_PERCENT || processes.some(isComputing)
}
