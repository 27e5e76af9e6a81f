import { expect, test } from 'vitest'
import type { JobEvent } from '../../../../aem/protocol/index.ts'
import { remoteEvents } from '../../../../aem/service/peers/remote-events.ts'
import { seededRng } from '../../../../overlay/index.ts'

test('a slow reader receives thousands of events from a single fetch', async () => {
  const log = Array.from({ length: 3_000 }, (_, index): JobEvent => {
    const event = { number: index + 1, atMs: 0 }
    if (index === 2_999) return { ...event, type: 'ended', state: 'done', exitCode: 0, reason: '' }
    return { ...event, type: 'queued', reason: 'no nodes' }
  })
  const asked: number[] = []
  const events = remoteEvents(
    'job',
    {
      env: { rng: seededRng(1), sleep: () => new Promise(() => {}) },
      events: { publish: async () => {}, subscribe: () => () => {} },
      controller: () => 'node',
      read: async (from) => {
        asked.push(from)
        return log.slice(from - 1)
      },
    },
    { from: 1, signal: new AbortController().signal },
  )
  const got: number[] = []
  for await (const { number } of events) {
    got.push(number)
    if (number % 100 === 0) await new Promise((resolve) => setImmediate(resolve))
  }
  expect(got).toEqual(log.map(({ number }) => number))
  expect(asked).toEqual([1])
})

test('the subscription moves to the new controller after a failover', async () => {
  const changes: string[] = []
  let controller = 'old'
  const events = remoteEvents(
    'job',
    {
      env: { rng: seededRng(1), sleep: () => new Promise(() => {}) },
      events: {
        publish: async () => {},
        subscribe: (_key, { near }) => {
          changes.push(`+${near}`)
          return () => void changes.push(`-${near}`)
        },
      },
      controller: () => controller,
      read: async () => {
        controller = 'new'
        return [{ number: 1, atMs: 0, type: 'ended', state: 'done', exitCode: 0, reason: '' }]
      },
    },
    { from: 1, signal: new AbortController().signal },
  )
  for await (const event of events) expect(event.type).toBe('ended')
  expect(changes).toEqual(['+old', '+new', '-old', '-new'])
})
