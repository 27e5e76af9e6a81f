import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { relaxHeapWhileBusy, BUSY_GARBAGE_BYTES, CHECK_MS } from '../../../node/daemon/heap-growth.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('allows a busy heap a fixed amount of garbage, and sets V8 flags only when they change', () => {
  const now = { share: 0, bytes: 0 }
  const shown: string[] = []
  relaxHeapWhileBusy({ busyShare: () => now.share, usedBytes: () => now.bytes, setFlags: (one) => shown.push(one) })
  const after = (share: number, bytes: number): string[] => {
    Object.assign(now, { share, bytes })
    vi.advanceTimersByTime(3 * CHECK_MS)
    return shown.splice(0)
  }
  const tight = ['--heap-growing-percent=20 --memory-saver-mode']
  const roomy = (percent: number): string[] => [`--heap-growing-percent=${percent} --no-memory-saver-mode`]
  expect(after(0.01, BUSY_GARBAGE_BYTES)).toEqual(tight)
  expect(after(0.5, BUSY_GARBAGE_BYTES / 4)).toEqual(roomy(150))
  expect(after(0.5, 2 * BUSY_GARBAGE_BYTES)).toEqual(roomy(50))
  expect(after(0.5, 10 * BUSY_GARBAGE_BYTES)).toEqual(tight)
  expect(after(0.5, BUSY_GARBAGE_BYTES)).toEqual(roomy(100))
  expect(after(0.01, BUSY_GARBAGE_BYTES)).toEqual(tight)
})
