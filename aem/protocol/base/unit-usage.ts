import { shape } from '../../../overlay/index.ts'

/**
 * What a unit has used, of all its processes together. A field that nobody could measure is absent: a unit may be over before anybody looked at
 * its memory.
 */
export type UnitUsage = ReturnType<typeof unitUsage>

const amount = shape.optional(shape.integer())

export const unitUsage = shape.record({
  /** From the start of its process to its end, also while it was suspended. */
  wallMs: amount,
  /** Processor time in its own code, and in the kernel for it. */
  userMs: amount,
  systemMs: amount,
  /** The most memory that its processes had at once, as far as was looked. */
  memoryBytes: amount,
  /** From and to disks; what comes from the kernel's cache does not count. */
  readBytes: amount,
  writtenBytes: amount,
  /** The most processes that were seen at once. */
  processesCount: amount,
})

/** All processor time; undefined where it is not known. */
export function cpuMsOf({
  userMs,
  systemMs,
}: {
  readonly userMs?: number | undefined
  readonly systemMs?: number | undefined
}): number | undefined {
  return userMs === undefined && systemMs === undefined ? undefined : (userMs ?? 0) + (systemMs ?? 0)
}

/** What several have seen of one unit: nothing that is counted here ever becomes less. */
export function mostOf(...seen: readonly (UnitUsage | undefined)[]): UnitUsage {
  const most: Record<string, number> = {}
  for (const usage of seen)
    for (const [name, value] of Object.entries(usage ?? {}) as [string, number][])
      most[name] = Math.max(value, most[name] ?? 0)
  return most
}
