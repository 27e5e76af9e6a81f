import { shape } from '../../../overlay/index.ts'

/**
 * The resources used by all processes of a unit. Unmeasured fields are absent: a short unit may exit before its memory
 * is sampled.
 */
export type UnitUsage = ReturnType<typeof unitUsage>

const amount = shape.optional(shape.integer())

export const unitUsage = shape.record({
  /** Elapsed time, including time spent suspended. */
  wallMs: amount,
  /** CPU time in user mode. `systemMs` is the time in the kernel. */
  userMs: amount,
  systemMs: amount,
  /** The highest sampled memory use. */
  memoryBytes: amount,
  /** Disk I/O, excluding reads from the page cache. */
  readBytes: amount,
  writtenBytes: amount,
  /** The highest sampled number of processes. */
  processesCount: amount,
})

/** Returns user plus system CPU time, or undefined if neither is known. */
export function cpuMsOf({
  userMs,
  systemMs,
}: {
  readonly userMs?: number | undefined
  readonly systemMs?: number | undefined
}): number | undefined {
  return userMs === undefined && systemMs === undefined ? undefined : (userMs ?? 0) + (systemMs ?? 0)
}

/** Merges samples of one unit by taking each field's maximum, since no field can decrease. */
export function mostOf(...seen: readonly (UnitUsage | undefined)[]): UnitUsage {
  const most: Record<string, number> = {}
  for (const usage of seen)
    for (const [name, value] of Object.entries(usage ?? {}) as [string, number][])
      most[name] = Math.max(value, most[name] ?? 0)
  return most
}
