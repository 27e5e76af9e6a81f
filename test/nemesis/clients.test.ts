import { expect, onTestFinished, test, vi } from 'vitest'
import { Clients } from './clients.ts'
import type { Member } from './member.ts'
import type { Client } from './workload.ts'

const HANG_MS = 60_000

test.each<[string, Client['step'], string[]]>([
  ['is served now and then', async (turn) => turn % 50 === 0, []],
  ['was served only before the fault', async (turn) => turn === 1, ['unavailable']],
  ['gets no answer', () => new Promise(() => {}), ['unavailable', 'hung']],
  ['throws', () => Promise.reject(new Error('a bug in the test')), ['aborted']],
])('judges a client that %s', async (_name, step, expected) => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const clients = new Clients(1, HANG_MS)
  clients.start('files', { member: { name: 'm1' } as Member, pauseMs: 10_000, step })
  const judged = clients
    .requireProgress('during a fault')
    .then(async (starved) => [...starved, ...(await clients.stop())])
  await vi.advanceTimersByTimeAsync(3 * HANG_MS)
  expect((await judged).map(({ kind }) => kind)).toEqual(expected)
})
