import { expect, test } from 'vitest'
import { SLEPT_MS_MIN, SleepDetector } from '../../../../node/net/connections/sleep-detector.ts'

/** Creates a detector with test-controlled clocks and records the suspends that it reports. */
function watchOf(): {
  check: (passed: { readonly nowMs: number; readonly wallMs: number }) => void
  slept: readonly number[]
} {
  let [nowMs, wallMs] = [0, 1_700_000_000_000]
  const slept: number[] = []
  const watch = new SleepDetector({
    nowMs: () => nowMs,
    wallMs: () => wallMs,
    onWake: (sleptMs) => slept.push(sleptMs),
  })
  watch.start()
  watch.stop()
  const check: ReturnType<typeof watchOf>['check'] = (passed) => {
    nowMs += passed.nowMs
    wallMs += passed.wallMs
    watch.check()
  }
  return { check, slept }
}

const HOUR_MS = 3_600_000

test('detects a suspend by the wall clock and a stopped process by both clocks, once each', () => {
  const { check, slept } = watchOf()
  check({ nowMs: 1_000, wallMs: 1_000 })
  check({ nowMs: 1_000, wallMs: HOUR_MS })
  check({ nowMs: 1_000, wallMs: 1_000 })
  expect(slept).toEqual([HOUR_MS])
  check({ nowMs: 60_000, wallMs: 60_000 })
  check({ nowMs: 1_000, wallMs: 1_000 })
  expect(slept).toEqual([HOUR_MS, 60_000])
})

test('ignores short pauses, and a clock that is set back or slightly forward', () => {
  const { check, slept } = watchOf()
  check({ nowMs: SLEPT_MS_MIN, wallMs: SLEPT_MS_MIN })
  check({ nowMs: 1_000, wallMs: -HOUR_MS })
  check({ nowMs: 1_000, wallMs: SLEPT_MS_MIN })
  expect(slept).toEqual([])
})
