import { bytesText, spanText, utcText, type JobDescription, type Span } from '../protocol/index.ts'

/** Points out the limits that a queue has added to a job. The daemon cannot tell them from those that the user gave. */
export function queueLimitNotes(asked: JobDescription, { queue, limits, service }: JobDescription): string[] {
  if (!queue) return []
  // The daemon reports when a service ends.
  const timeMs = asked.limits.timeMs || service ? undefined : limits.timeMs
  const memoryBytes = asked.limits.memoryBytes ? undefined : limits.memoryBytes
  return [
    ...(timeMs ? [`queue ${queue.name} stops the job after ${spanText(timeMs)}, because it sets no --time`] : []),
    ...(memoryBytes ? [`queue ${queue.name} stops the job if it uses over ${bytesText(memoryBytes)} of memory`] : []),
  ]
}

/** Points out a warning signal that is due before the job has started. */
export function earlySignalNote({ signal, limits: { timeMs } }: JobDescription): string | undefined {
  if (!signal || !timeMs || signal.beforeMs < timeMs) return undefined
  return `the job gets ${signal.name} as soon as it starts, because its time limit of ${spanText(timeMs)} is no longer than the ${spanText(signal.beforeMs)} of warning that it asks for`
}

/** Points out a memory limit below what the job says that it needs. */
export function lowLimitNote({ memoryBytes = 0, limits }: JobDescription): string | undefined {
  if (limits.memoryBytes === undefined || limits.memoryBytes >= memoryBytes) return undefined
  return `the job asks for ${bytesText(memoryBytes)} of memory, but is stopped if it uses over ${bytesText(limits.memoryBytes)}`
}

/** Points out that a job's reservation ends before its time limit, even if the job starts as soon as it may. */
export function reservationEndNote(
  { limits: { timeMs = Infinity }, beginMs = 0 }: JobDescription,
  { fromMs, untilMs }: Span,
  wallMs: number,
): string | undefined {
  const leftMs = untilMs - Math.max(wallMs, fromMs, beginMs)
  if (leftMs >= timeMs) return undefined
  if (leftMs <= 0) return `the job cannot start before the end of its reservation, at ${utcText(untilMs)}`
  const limit = timeMs === Infinity ? '' : `, although its time limit is ${spanText(timeMs)}`
  return `the job is stopped when its reservation ends at ${utcText(untilMs)}, after at most ${spanText(leftMs)}${limit}`
}
