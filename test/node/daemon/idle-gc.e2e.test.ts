import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { collectGarbage, startIdleGc } from '../../../node/daemon/idle-gc.ts'
import { MemoryLog } from '../net/grid.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('runs after start-up and then periodically, and is postponed while busy or overloaded', async () => {
  let share = 0.9
  let isOverloaded = false
  let collectedCount = 0
  const collect = async (): Promise<void> => void collectedCount++
  const stop = startIdleGc(new MemoryLog(), { busyShare: () => share, isOverloaded: () => isOverloaded, collect })
  await vi.advanceTimersByTimeAsync(60_000)
  expect(collectedCount).toBe(0)
  share = 0.01
  isOverloaded = true
  await vi.advanceTimersByTimeAsync(60_000)
  expect(collectedCount).toBe(0)
  isOverloaded = false
  await vi.advanceTimersByTimeAsync(20_000)
  expect(collectedCount).toBe(1)
  await vi.advanceTimersByTimeAsync(1_700_000)
  expect(collectedCount).toBe(1)
  await vi.advanceTimersByTimeAsync(200_000)
  expect(collectedCount).toBe(2)
  stop()
  await vi.advanceTimersByTimeAsync(10_000_000)
  expect(collectedCount).toBe(2)
})

test('collects garbage on request', async () => {
  vi.useRealTimers()
  const gone = new WeakRef({ text: 'nobody holds this' })
  await new Promise((resolve) => setTimeout(resolve, 0))
  await collectGarbage()
  expect(gone.deref()).toBeUndefined()
})
