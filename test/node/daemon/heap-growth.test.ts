import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { relaxHeapWhileBusy, CHECK_MS, RELAXED_BYTES_MAX } from '../../../node/daemon/heap-growth.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('a small heap has room while its daemon is busy, and V8 is told only what changes', () => {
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
