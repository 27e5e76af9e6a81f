import { statSync } from 'node:fs'
import { bytesText, type UnitOrder } from '../protocol/index.ts'
import type { Cgroup, CgroupDriver } from './cgroup/index.ts'
import { belowShim, MemoryGauge, readProcesses, type ProcessRow } from './metering/index.ts'
import { signalGroup } from './system/index.ts'
import type { UnitDirectory } from './unit-directory.ts'

const MIB = 1024 ** 2
/** The assumed maximum rate at which a unit touches new pages. */
const TOUCHED_BYTES_PER_MS = 4_000_000
const CHECK_GAP_MS_MAX = 5_000
/** The share of time spent measuring one unit, as far as `CHECK_GAP_MS_MAX` allows. */
const CHECK_SHARE_MAX = 0.1

/**
 * Enforces the memory limit of a unit or build that has no memory cgroup, by measuring it again as soon as it could
 * have reached the limit. A resource limit would not do: it is per process, and counts pages that are never touched.
 */
export class MemoryLimit {
  readonly #directory: UnitDirectory
  readonly #limitBytes: number
  #gauge: MemoryGauge | undefined
  #dueMs = 0
  /** The use for which the unit was killed, which its samples may have missed. */
  killedAtBytes: number | undefined

  /** Returns undefined if there is no limit, or if the kernel enforces it. */
  static of(
    {
      order,
      directory,
      cgroup,
    }: { order: UnitOrder; directory: UnitDirectory | undefined; cgroup: Cgroup | undefined },
    driver: CgroupDriver | undefined,
  ): MemoryLimit | undefined {
    const { memoryBytes } = order.limits
    if (memoryBytes === undefined || order.attached || (cgroup && driver?.features.has('memory'))) return undefined
    return directory && new MemoryLimit(directory, memoryBytes)
  }

  private constructor(directory: UnitDirectory, limitBytes: number) {
    this.#directory = directory
    this.#limitBytes = limitBytes
  }

  get isDue(): boolean {
    return performance.now() >= this.#dueMs
  }

  /**
   * Measures the unit, and kills it if it is over its limit. `table` must be fresh. A runner is retired before the
   * deciding measurement, because it might otherwise start its next element, which would then be killed instead.
   */
  async enforce(table: readonly ProcessRow[] = readProcesses(), runner?: { retire(): void }): Promise<void> {
    const beganMs = performance.now()
    this.#dueMs = Infinity
    let usedBytes = await this.#measure(table)
    if (usedBytes > this.#limitBytes) {
      runner?.retire()
      // Measure twice, because a child of vfork(2) briefly shows all of its parent's memory as its own.
      usedBytes = await this.#measure(readProcesses())
    }
    if (usedBytes > this.#limitBytes) return this.#kill(usedBytes)
    const nowMs = performance.now()
    const fullInMs = (this.#limitBytes - usedBytes) / TOUCHED_BYTES_PER_MS
    this.#dueMs = nowMs + Math.min(CHECK_GAP_MS_MAX, Math.max(fullInMs, (nowMs - beganMs) / CHECK_SHARE_MAX))
  }

  async #measure(table: readonly ProcessRow[]): Promise<number> {
    const { shim, path } = this.#directory
    const root = table.find(({ pid, begun }) => pid === shim?.pid && begun === shim.begun)
    // The shim of a finished unit may already be running another unit.
    if (root === undefined || this.#directory.readExit()) return 0
    this.#gauge ??= new MemoryGauge(statSync(`${path}/shim`, { throwIfNoEntry: false })?.mtimeMs)
    const pids = belowShim(root, table).map(({ pid }) => pid)
    return this.#gauge.measure(pids, this.#limitBytes)
  }

  #kill(usedBytes: number): void {
    const { group } = this.#directory
    if (group === undefined || this.#directory.readExit()) return
    const reason = `it used ${bytesText(Math.ceil(usedBytes / MIB) * MIB)}, and its memory limit is ${bytesText(this.#limitBytes)}`
    this.#directory.markKilled({ kind: 'oom', reason })
    this.killedAtBytes = usedBytes
    signalGroup(group, 'SIGKILL')
  }
}
