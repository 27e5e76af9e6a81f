import type { Log } from '../../overlay/contract/index.ts'
import type { UnitId } from '../protocol/index.ts'
import type { CgroupDriver, OomKills } from './cgroup/index.ts'
import { DiskQuotas } from './disk-quotas.ts'
import type { GpuUse } from './gpus/index.ts'
import { MemoryLimit } from './memory-limit.ts'
import { readProcesses, type Reading } from './metering/index.ts'
import { limitOutput, type OutputLimit } from './output-limit.ts'
import { isRunning } from './system/index.ts'
import type { Unit } from './unit.ts'
import { UsageSampler } from './usage-sampler.ts'
import { touchShortTmp } from './short-tmp.ts'

/** How often to check output sizes and to poll shims that are not the daemon's children. */
const CHECK_INTERVAL_MS = 250
/** The share of one CPU that listing processes for memory limits may use. */
const LISTING_SHARE_MAX = 0.05
const TOUCH_INTERVAL_MS = 3_600_000
/** The maximum age of a reading that is shown to a user. */
const READING_AGE_MS_MAX = 900

interface UnitWatcherDependencies extends OutputLimit {
  readonly log: Log
  readonly cgroups: CgroupDriver | undefined
  readonly oomKills: OomKills
  readonly gpuUse: GpuUse
  readonly diskBytesMax?: number | undefined
  /** Handles a unit whose shim has gone without a report. */
  readonly settle: (unit: Unit) => Promise<void>
  readonly kill: (unitId: UnitId) => Promise<void>
}

/** Periodically checks the shims, output sizes, resource usage and disk usage of running units. */
export class UnitWatcher {
  readonly #units: ReadonlyMap<UnitId, Unit>
  readonly #dependencies: UnitWatcherDependencies
  readonly #quotas: DiskQuotas
  readonly #sampler = new UsageSampler()
  #memoryDueMs = 0
  #timer: NodeJS.Timeout | undefined
  #touchedAtMs = 0
  #isClosed = false

  constructor(units: ReadonlyMap<UnitId, Unit>, dependencies: UnitWatcherDependencies) {
    this.#units = units
    this.#dependencies = dependencies
    this.#quotas = new DiskQuotas(dependencies)
  }

  readings(): ReadonlyMap<UnitId, Reading> {
    this.#sampler.sample(this.#units.values(), READING_AGE_MS_MAX)
    const running = [...this.#units.values()].filter(({ state, meter }) => state === 'running' && meter)
    return new Map(running.map(({ order, meter }) => [order.unitId, meter!.reading]))
  }

  close(): void {
    this.#isClosed = true
    clearInterval(this.#timer)
  }

  /** Starts the checks, which continue until no unit is running. */
  watch(): void {
    if (this.#isClosed) return
    if (this.#timer === undefined) this.#dependencies.oomKills.reset()
    this.#timer ??= setInterval(() => void this.#check(), CHECK_INTERVAL_MS).unref()
  }

  async #check(): Promise<void> {
    const running: Unit[] = []
    for (const unit of this.#units.values()) {
      if (unit.state !== 'running') continue
      running.push(unit)
      if (unit.runner?.isFresh) continue
      const { shim } = unit.directory!
      if (!unit.isExitReported && !(shim && isRunning(shim))) await this.#dependencies.settle(unit)
      else unit.bounding ??= limitOutput(unit, this.#dependencies).finally(() => (unit.bounding = undefined))
    }
    if (Math.abs(Date.now() - this.#touchedAtMs) > TOUCH_INTERVAL_MS) {
      this.#touchedAtMs = Date.now()
      for (const { directory } of running) if (directory) touchShortTmp(directory)
    }
    this.#sampler.sample(this.#units.values())
    this.#dependencies.oomKills.poll()
    this.#limitMemory(running)
    this.#dependencies.gpuUse
      .sample(running, performance.now())
      .catch((cause: unknown) => this.#dependencies.log.warn({ cause }, 'failed to measure the use of GPUs'))
    this.#quotas
      .sample(running, (unit, quotaBytes) => this.#killOverQuota(unit, quotaBytes))
      .catch((cause: unknown) =>
        this.#dependencies.log.warn({ cause }, 'failed to measure the disk usage of sandboxes'),
      )
    if (running.length === 0) {
      clearInterval(this.#timer)
      this.#timer = undefined
    }
  }

  #limitMemory(running: readonly Unit[]): void {
    const { cgroups, log } = this.#dependencies
    for (const unit of running) unit.memoryLimit ??= MemoryLimit.of(unit, cgroups)
    const due = running.filter(({ memoryLimit }) => memoryLimit?.isDue)
    if (due.length === 0 || performance.now() < this.#memoryDueMs) return
    const before = process.threadCpuUsage()
    const table = readProcesses()
    const { user, system } = process.threadCpuUsage(before)
    this.#memoryDueMs = performance.now() + (user + system) / 1_000 / LISTING_SHARE_MAX
    for (const { memoryLimit, runner } of due)
      memoryLimit
        ?.enforce(table, runner)
        .catch((cause: unknown) => log.warn({ cause }, 'failed to enforce a memory limit'))
  }

  /** Kills a unit without a grace period, in which it would keep writing. */
  #killOverQuota({ order, state, directory }: Unit, quotaBytes: number): void {
    if (state !== 'running' || this.#isClosed || !this.#units.has(order.unitId)) return
    try {
      directory!.markOverQuota(quotaBytes)
    } finally {
      this.#dependencies.kill(order.unitId).catch(() => {})
    }
  }
}
