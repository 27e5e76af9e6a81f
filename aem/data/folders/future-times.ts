/** The distance between two times that had to move. File systems on Linux keep at least microseconds. */
export const TIME_STEP_MS = 0.004

/**
 * Maps the times that are after `nowMs` to just before it, in their order. A folder from a machine whose clock is ahead has
 * such times, and make would take its targets for newer than anything that the job builds.
 */
export function pastTimesFor(times: Iterable<number>, nowMs: number): Map<number, number> {
  const future = [...new Set(times)].filter((timeMs) => timeMs > nowMs).sort((one, other) => other - one)
  return new Map(future.map((timeMs, rank) => [timeMs, nowMs - rank * TIME_STEP_MS]))
}
