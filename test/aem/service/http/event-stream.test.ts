import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { JobEvent } from '../../../../aem/protocol/index.ts'
import { eventStream, LogNotifier } from '../../../../aem/service/http/event-stream.ts'
import { RoostError } from '../../../../overlay/index.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

test('a followed event stream detects a takeover without being notified', async () => {
  const first: JobEvent = { type: 'queued', number: 1, atMs: 1, reason: 'waiting' }
  let isHere = true
  const read = async (from: number): Promise<readonly JobEvent[]> => {
    if (!isHere) throw new RoostError('JOB_NOT_FOUND', 'it is not controlled here')
    return from === 1 ? [first] : []
  }
  const options = { from: 1, follow: true, signal: new AbortController().signal }
  const events = eventStream('job', read, new LogNotifier(), options)
  expect((await events.next()).value).toEqual(first)
  const next = events.next()
  const rejection = expect(next).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' })
  await vi.advanceTimersByTimeAsync(60_000)
  isHere = false
  await vi.advanceTimersByTimeAsync(60_000)
  await rejection
})
