import { expect, test } from 'vitest'
import { LogUse } from '../../../../aem/protocol/log/log-use.ts'

/** Plays periods with and without work, in milliseconds, and returns whether the log is in use after each. */
function play(...periods: [hasWork: boolean, forMs: number][]) {
  const [runtime, log] = [{ nowMs: 0 }, {}]
  const use = new LogUse(runtime)
  return periods.map(([hasWork, forMs]) => {
    let isInUse
    for (const untilMs = runtime.nowMs + forMs; runtime.nowMs < untilMs; runtime.nowMs += 200)
      isInUse = use.isInUse(log, () => hasWork)
    return isInUse
  })
}

test('trivial jobs are no use of a log', () => {
  expect(play([true, 400], [false, 3_000], [true, 400])).toEqual([false, false, false])
})

test('a stream of trivial jobs is', () => {
  expect(play([true, 200], [false, 800], [true, 200]).at(-1)).toBe(true)
})

test('the use lasts from half a second into the work until a minute after it', () => {
  expect(play([true, 600], [false, 58_000], [false, 3_000])).toEqual([true, true, false])
})
