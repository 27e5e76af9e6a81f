import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { relaxHeapWhileBusy, CHECK_MS, RELAXED_BYTES_MAX } from '../../../node/daemon/heap-growth.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('relaxes the growth of a small heap while busy, and sets V8 flags only when they change', () => {
  const now = { share: 0, bytes: 0 }
  const shown: string[] = []
  relaxHeapWhileBusy({ busyShare: () => now.share, usedBytes: () => now.bytes, setFlags: (one) => shown.push(one) })
  const after = (share: number, bytes: number): string[] => {
    Object.assign(now, { share, bytes })
    vi.advanceTimersByTime(3 * CHECK_MS)
    return shown.splice(0).map((flags) => (flags.includes('--no-memory-saver-mode') ? 'roomy' : 'tight'))
  }
  expect(after(0.01, RELAXED_BYTES_MAX)).toEqual(['tight'])
  expect(after(0.5, RELAXED_BYTES_MAX)).toEqual(['roomy'])
  expect(after(0.5, RELAXED_BYTES_MAX + 1)).toEqual(['tight'])
  expect(after(0.5, RELAXED_BYTES_MAX)).toEqual(['roomy'])
  expect(after(0.01, RELAXED_BYTES_MAX)).toEqual(['tight'])
})
