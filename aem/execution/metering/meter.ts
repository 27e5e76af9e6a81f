import { cpuMsOf, mostOf, type UnitUsage } from '../../protocol/index.ts'
import type { ProcessMark } from '../system/index.ts'
import { MemoryGauge, sumFields } from './memory-gauge.ts'
import { readProcessFile, type ProcessRow } from './process-table.ts'

/** A unit's current resource use. */
export interface Reading {
  /** The average number of busy cores between the last two samples. */
  readonly cores: number
  readonly memoryBytes: number
  readonly processesCount: number
}

/**
 * Meters a running unit by sampling its shim's descendants and their sessions. CPU time and disk I/O include exited
 * processes, because parents inherit them on wait. Memory covers only live processes and their peaks. So the first
 * sample comes early and the next whenever the unit is 25% older, which keeps the unobserved share small.
 */
export class Meter {
  readonly #root: ProcessMark
  readonly #isShim: boolean
  readonly #earlier: UnitUsage
  readonly #gauge = new MemoryGauge()
  /** The memory of all processes together, and when it may next be measured. */
  #total = { bytes: 0, dueMs: 0 }
  #usage: UnitUsage = {}
  #reading: Reading = { cores: 0, memoryBytes: 0, processesCount: 0 }
  #beganMs: number | undefined
  #sampledMs = -Infinity

  /**
   * Meters the process tree under `root`. If `isShim` is set, `root` itself is not part of the unit. `earlier` is the
   * usage that a reused shim inherited from its previous units.
   */
  constructor(root: ProcessMark, { isShim = true, earlier = {} }: { isShim?: boolean; earlier?: UnitUsage } = {}) {
    this.#earlier = earlier
    this.#root = root
    this.#isShim = isShim
  }

  get usage(): UnitUsage {
    return this.#usage
  }

  get reading(): Reading {
    return { ...this.#reading, memoryBytes: Math.max(this.#reading.memoryBytes, this.#total.bytes) }
  }

  /** Returns the age of the last sample, if there is one. */
  ageMs(nowMs: number): number | undefined {
    return this.#beganMs === undefined ? undefined : nowMs - this.#sampledMs
  }

  /** Checks whether a sample is due, by the schedule or because the last is older than `ageMsMax`. */
  isDue(nowMs: number, ageMsMax = SAMPLE_MS_MAX): boolean {
    const ageMs = this.#sampledMs - (this.#beganMs ?? nowMs)
    return nowMs - this.#sampledMs >= Math.min(ageMsMax, Math.max(SAMPLE_MS_MIN, ageMs / 4))
  }

  sample(table: readonly ProcessRow[], nowMs: number): void {
    const root = table.find(({ pid, begun }) => pid === this.#root.pid && begun === this.#root.begun)
    if (root === undefined) return
    const processes = this.#isShim ? belowShim(root, table) : [root, ...below(root, table)]
    const seen = usedSince(usageOf(processes, this.#isShim ? root : undefined), this.#earlier)
    const passedMs = nowMs - this.#sampledMs
    const usedMs = (cpuMsOf(seen) ?? 0) - (cpuMsOf(this.#usage) ?? 0)
    const memory = processes.map(({ pid }) => memoryOf(pid))
    const memoryBytes = Math.max(...memory.map(({ nowBytes }) => nowBytes), 0)
    this.#reading = {
      cores: Math.max(0, usedMs) / passedMs,
      memoryBytes,
      processesCount: processes.length,
    }
    const memoryPeakBytes = Math.max(memoryBytes, ...memory.map(({ peakBytes }) => peakBytes))
    const most = { memoryBytes: memoryPeakBytes, processesCount: processes.length }
    this.#usage = mostOf(this.#usage, seen, processes.length > 0 ? most : undefined)
    this.#sampledMs = nowMs
    this.#beganMs ??= nowMs
    if (processes.length > 0 && performance.now() >= this.#total.dueMs) void this.#measureTotal(processes)
  }

  /** Measures in the background, because counting shared pages once is slow. Until then, the largest process counts. */
  async #measureTotal(processes: readonly ProcessRow[]): Promise<void> {
    const beganMs = performance.now()
    this.#total.dueMs = Infinity
    const bytes = await this.#gauge.measure(processes.map(({ pid }) => pid))
    this.#total = { bytes, dueMs: beganMs + (performance.now() - beganMs) / TOTAL_SHARE_MAX }
    this.#usage = mostOf(this.#usage, { memoryBytes: bytes })
  }
}

/** The shortest interval between samples. */
const SAMPLE_MS_MIN = 200
const SAMPLE_MS_MAX = 5_000
/** The share of time spent measuring a unit's total memory. */
const TOTAL_SHARE_MAX = 0.05

/** Returns the unit's live processes, excluding helpers in the shim's own process group. */
export function belowShim(shim: ProcessRow, table: readonly ProcessRow[]): ProcessRow[] {
  return below(
    shim,
    table.filter(({ groupId }) => groupId !== shim.groupId),
  )
}

/** Returns a process's live descendants and the members of their sessions. */
function below(root: ProcessRow, table: readonly ProcessRow[]): ProcessRow[] {
  const found = new Set([root.pid])
  // Rescan the process table until no new descendant is found. After process ids wrap around, a child can be listed
  // before its parent.
  for (let countBefore = 0; countBefore !== found.size;) {
    countBefore = found.size
    for (const { pid, parentId, sessionId } of table) if (found.has(parentId) || found.has(sessionId)) found.add(pid)
  }
  return table.filter(({ pid, state }) => pid !== root.pid && found.has(pid) && state !== 'Z' && state !== 'X')
}

/** Sums the usage of processes. The shim's own CPU time is excluded. */
function usageOf(processes: readonly ProcessRow[], shim: ProcessRow | undefined): UnitUsage {
  const shims = shim ? [shim] : []
  const times = [
    ...shims.map(({ ofChildren }) => ofChildren),
    ...processes.flatMap(({ own, ofChildren }) => [own, ofChildren]),
  ]
  const traffic = [...shims, ...processes].map(({ pid }) => readTraffic(readProcessFile(pid, 'io') ?? ''))
  return {
    userMs: times.reduce((sum, { userMs }) => sum + userMs, 0),
    systemMs: times.reduce((sum, { systemMs }) => sum + systemMs, 0),
    readBytes: traffic.reduce((sum, { readBytes }) => sum + readBytes, 0),
    writtenBytes: traffic.reduce((sum, { writtenBytes }) => sum + writtenBytes, 0),
  }
}

/** Subtracts an earlier usage, clamping at zero. */
export function usedSince(counted: UnitUsage, earlier: UnitUsage): UnitUsage {
  const amounts = Object.entries(counted) as [keyof UnitUsage, number][]
  return Object.fromEntries(amounts.map(([name, amount]) => [name, Math.max(0, amount - (earlier[name] ?? 0))]))
}

/** Parses the disk counters in /proc/PID/io. Missing ones are zero. */
export function readTraffic(text: string): { readonly readBytes: number; readonly writtenBytes: number } {
  const field = (name: string): number => Number(new RegExp(`^${name}: (\\d+)$`, 'm').exec(text)?.[1] ?? 0)
  return { readBytes: field('read_bytes'), writtenBytes: field('write_bytes') }
}

function memoryOf(pid: number): { readonly nowBytes: number; readonly peakBytes: number } {
  const status = readProcessFile(pid, 'status') ?? ''
  return { nowBytes: sumFields(status, 'VmRSS'), peakBytes: sumFields(status, 'VmHWM') }
}
