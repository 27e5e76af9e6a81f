import { totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { RoostError } from '../../overlay/error/index.ts'
import { quantityText, scaleFor } from '../report/index.ts'
import type { Cost } from './model.ts'

/** A run that is expected to take this long prints its estimate first. */
export const LONG_MS = 5_000
/** A run that is expected to take this long gets a warning. */
const VERY_LONG_MS = 3_600_000

export interface Memory {
  /** The machine's memory, or the limit of this process's cgroup. */
  readonly totalBytes: number
  readonly freeBytes: number
  readonly heapBytes: number
}

export function memoryOfMachine(): Memory {
  const totalBytes = Math.min(totalmem(), process.constrainedMemory() || Infinity)
  // macOS reports its file cache as used.
  const freeBytes = process.platform === 'darwin' ? totalBytes / 2 : Math.min(totalBytes, process.availableMemory())
  return { totalBytes, freeBytes, heapBytes: getHeapStatistics().heap_size_limit }
}

/** Returns warnings about a run. Throws `SIMULATION_TOO_LARGE` if it exceeds the machine's memory, unless forced. */
export function checkFit(what: string, cost: Cost, memory: Memory, isForced: boolean): string[] {
  const needs = `${what} needs about ${roughText(cost.memoryBytes, 'bytes')} of memory`
  if (cost.memoryBytes > memory.totalBytes && !isForced)
    throw new RoostError(
      'SIMULATION_TOO_LARGE',
      `${needs}, but the limit here is ${quantityText(memory.totalBytes, 'bytes')}`,
    )
  return [
    cost.memoryBytes > memory.freeBytes && `${needs}, but only ${quantityText(memory.freeBytes, 'bytes')} is free`,
    cost.memoryBytes > memory.heapBytes &&
      `${needs}, but the heap is limited to ${quantityText(memory.heapBytes, 'bytes')}; set NODE_OPTIONS=--max-old-space-size=MB`,
    cost.timeMs > VERY_LONG_MS &&
      `${what} will take about ${roughText(cost.timeMs, 'ms')}; consider fewer --nodes or --cycles`,
  ].flatMap((warning) => (warning ? [`warning: ${warning}`] : []))
}

/** Formats an estimate with two significant digits. */
export function roughText(value: number, unit: string): string {
  const [name, size] = scaleFor(value, unit)
  return quantityText(Number((value / size).toPrecision(2)), name)
}
