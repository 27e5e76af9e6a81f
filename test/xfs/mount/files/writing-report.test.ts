import { afterEach, expect, test, vi } from 'vitest'
import type { OpenFile } from '../../../../xfs/mount/files/index.ts'
import { WritingReport } from '../../../../xfs/mount/files/writing-report.ts'
import type { Session } from '../../../../xfs/mount/session/index.ts'
import { WRITING_MS } from '../../../../xfs/protocol/index.ts'

afterEach(() => void vi.useRealTimers())

test('reports a file that stays open, renews that, and withdraws it on close', async () => {
  vi.useFakeTimers()
  const sent: unknown[] = []
  const queue = { add: async ({ inodes }: { inodes: number[] }) => sent.push(inodes) }
  const report = new WritingReport({ queue, volume: {} } as unknown as Session)
  const [brief, log] = [2, 3].map((id) => ({ inode: { id }, writersCount: 1 }) as OpenFile) as [OpenFile, OpenFile]
  for (const file of [brief, log]) report.note(file)
  await vi.advanceTimersByTimeAsync(10)
  report.note(Object.assign(brief, { writersCount: 0 }))
  await vi.advanceTimersByTimeAsync(WRITING_MS / 2)
  expect(sent).toEqual([[3]])
  report.tick()
  await vi.advanceTimersByTimeAsync(1_000)
  report.note(Object.assign(log, { writersCount: 0 }))
  expect(sent).toEqual([[3], [3], []])
})
