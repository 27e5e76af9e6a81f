import { expect, test } from 'vitest'
import type { JobEvent, JobView } from '../../../../aem/protocol/index.ts'
import { applyEvent } from '../../../../aem/protocol/model/apply-event.ts'
import { hasHiddenFailure, hideEventFailure, hideFailure } from '../../../../aem/protocol/model/index.ts'

const ID = '12D3KooWJWoaqZhDaoEFshF7Rh1bpY9ohihFhzcW6d69Lr2NASuq'
const SECRET = 'https://example.org/?token=s3cret'
const unit = { unit: 0, node: ID, attempt: 1 }
const started = [
  { type: 'matched', attempt: 1, nodes: [ID] },
  { type: 'placed', attempt: 1 },
  { type: 'unit-started', ...unit },
]
const failed = { type: 'unit-exited', ...unit, exit: { kind: 'unstartable', reason: SECRET }, warning: SECRET }
const requeued = { type: 'queued', reason: `attempt 1 failed: unit 0: ${SECRET}` }
const ended = { type: 'ended', state: 'failed', exitCode: 1, reason: SECRET }

test.each([
  ['a failure', {}, [...started, failed, ended]],
  ['a retry', {}, [...started, failed, { type: 'retrying', attempt: 1, cause: 'exit', reason: SECRET }, requeued]],
  [
    'a cancellation',
    {},
    [...started, { type: 'cancelling', by: ID, reason: SECRET }, { ...ended, state: 'cancelled' }],
  ],
  ["a service's copy", { service: 'web' }, [...started, failed]],
  ["an array's element", { array: '1-2' }, [{ type: 'elements', events: [{ element: 1, event: requeued }] }]],
])('no event or state of %s tells other members why', (_, fields, payloads) => {
  const body = { controller: ID, description: { run: 'true', ...fields }, inputs: [], serviceGrant: {} }
  const submitted = { type: 'submitted', jobId: '0'.repeat(26), owner: ID, controller: ID, body }
  let view: JobView | undefined
  for (const [index, payload] of [submitted, ...payloads].entries()) {
    const event = { ...payload, number: index + 1, atMs: 1 } as JobEvent
    view = applyEvent(view, event)
    const { array: _array, ...shown } = view
    expect(JSON.stringify([hideFailure(shown), hideEventFailure(event)])).not.toContain('s3cret')
    expect(hasHiddenFailure(hideEventFailure(event))).toBe(JSON.stringify(event).includes(SECRET))
  }
  expect(view!.reason).toContain(SECRET)
})

test.each([
  ['failed', 'unit 0: exited with 3'],
  ['queued', 'no node has 64 cores'],
  ['done', 'every unit exited with 0'],
] as const)('a %s job keeps the reason "%s"', (state, reason) => {
  expect(hideFailure({ state, reason })).toEqual({ state, reason })
})
