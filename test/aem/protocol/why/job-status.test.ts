import { expect, test } from 'vitest'
import { describeStatus, viewOf, type JobEventPayload } from '../../../../aem/protocol/index.ts'

const NODE = '12D3KooWJ2sZ9LSRm3Hnknode11111111111111111111111111'
const OWNER = '12D3KooWJ2sZ9LSRm3Hnkuser11111111111111111111111111'
const JOB_ID = '0123456789abcdefghjkmnpqrs'
const OTHER = 'zzzzzzzzzzzzzzzzzzzzzzzzzz'

function statusOf(description: Readonly<Record<string, unknown>>, ...payloads: JobEventPayload[]): string | undefined {
  const body = { controller: NODE, description: { run: 'true', ...description }, inputs: [] } as never
  const submitted: JobEventPayload = { type: 'submitted', jobId: JOB_ID, owner: OWNER, controller: NODE, body }
  const events = [submitted, ...payloads].map((event, index) => ({
    ...event,
    number: index + 1,
    atMs: 1_000 + index,
  }))
  return describeStatus(viewOf(events)!, () => 'ada')
}

const HELD: JobEventPayload = { type: 'held', by: OWNER, reason: 'not now' }
const WAITS: JobEventPayload = { type: 'queued', reason: 'to run after job zzzzzzzzzz is done' }
const AWAITED: JobEventPayload = { type: 'awaited', job: OTHER, state: 'done' }

function begun(...elements: number[]): JobEventPayload {
  const event = { type: 'matched', attempt: 1, nodes: [NODE], number: 2, atMs: 2_000 } as const
  return { type: 'elements', events: elements.map((element) => ({ element, event })) }
}

test.each<readonly [string, Readonly<Record<string, unknown>>, JobEventPayload[], string | undefined]>([
  ['is held', {}, [HELD], 'it is held by its owner: not now'],
  [
    'is waiting for dependencies',
    { after: OTHER },
    [WAITS],
    'it is waiting for other jobs: to run after job zzzzzzzzzz is done',
  ],
  ['has waited for dependencies', { after: OTHER }, [WAITS, AWAITED], undefined],
  ['is waiting for nodes', {}, [], undefined],
  ['has elements waiting for nodes', { array: '1-9%3' }, [begun(1, 2)], undefined],
  [
    'is at its limit of concurrent elements',
    { array: '1-9%3' },
    [begun(1, 2, 3)],
    'the array is at its concurrency limit: 3 matched, 6 queued',
  ],
])('describes a job that %s, unless it is waiting for nodes', (_how, description, payloads, words) => {
  expect(statusOf(description, ...payloads)).toBe(words)
})
