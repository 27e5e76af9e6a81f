import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { giveRoomWhileBusy, LOOK_MS, ROOMY_BYTES_MAX } from '../../../node/daemon/heap-growth.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('a small heap has room while its daemon is busy, and V8 is told only what changes', () => {
  const now = { share: 0, bytes: 0 }
  const told: string[] = []
  giveRoomWhileBusy({ busyShare: () => now.share, usedBytes: () => now.bytes, setFlags: (one) => told.push(one) })
  const after = (share: number, bytes: number): string[] => {
    Object.assign(now, { share, bytes })
    vi.advanceTimersByTime(3 * LOOK_MS)
    return told.splice(0).map((flags) => (flags.includes('--no-memory-saver-mode') ? 'roomy' : 'tight'))
  }
  expect(after(0.01, ROOMY_BYTES_MAX)).toEqual(['tight'])
  expect(after(0.5, ROOMY_BYTES_MAX)).toEqual(['roomy'])
  expect(after(0.5, ROOMY_BYTES_MAX + 1)).toEqual(['tight'])
  expect(after(0.5, ROOMY_BYTES_MAX)).toEqual(['roomy'])
  expect(after(0.01, ROOMY_BYTES_MAX)).toEqual(['tight'])
})
