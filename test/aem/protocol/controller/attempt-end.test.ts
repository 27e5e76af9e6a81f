import { expect, test } from 'vitest'
import { viewOf, type JobEvent, type JobEventPayload } from '../../../../aem/protocol/index.ts'
import { afterUnits } from '../../../../aem/protocol/controller/attempt-end.ts'

const NODE = '12D3KooWJ2sZ9LSRm3Hnknode11111111111111111111111111'
const of = (unit: number, attempt = 1) => ({ unit, node: NODE, attempt })
const lost: JobEventPayload = { type: 'unit-lost', ...of(0), reason: 'away' }
const exited = (unit: number, code: number, attempt = 1): JobEventPayload => ({
  type: 'unit-exited',
  ...of(unit, attempt),
  exit: { kind: 'exited', code },
})

/** Returns the event that the controller appends next for a placed two-unit job, after the given events. */
function next(retry: object, payloads: readonly JobEventPayload[], leaseMs: number | undefined = 45_000) {
  const body = { controller: NODE, description: { run: 'true', nodes: 2, retry }, inputs: [] } as never
  const placed: readonly JobEventPayload[] = [
    { type: 'submitted', jobId: '0123456789abcdefghjkmnpqrs', owner: NODE, controller: NODE, body, statement: 1 },
    { type: 'matched', attempt: 1, nodes: [NODE, NODE] },
    { type: 'placed', attempt: 1, ...(leaseMs && { leaseMs }) },
  ]
  const events = [...placed, ...payloads].map((event, index): JobEvent => ({ ...event, number: index + 1, atMs: 1 }))
  return afterUnits(viewOf(events)!)
}

const NODE_LOSS = { type: 'retrying', attempt: 1, cause: 'node-loss', reason: 'unit 0: away' } as const
const EXIT = { type: 'retrying', attempt: 1, cause: 'exit', reason: 'unit 1: exited with 3' } as const

test('a lost unit ends the attempt, and the job is requeued once the other units have ended', () => {
  expect(next({}, [lost])).toEqual(NODE_LOSS)
  expect(next({}, [lost, NODE_LOSS])).toBe(undefined)
  expect(next({}, [lost, NODE_LOSS, exited(1, 0)])).toMatchObject({ type: 'queued' })
})

test('a lost unit without a lease is not retried', () => {
  expect(next({}, [lost, exited(1, 0)], 0)).toMatchObject({ type: 'ended', state: 'lost' })
  expect(next({ exit: 1 }, [exited(1, 3), EXIT, lost], 0)).toMatchObject({ type: 'ended', state: 'lost' })
})

test('a failure is retried only as often as the job allows', () => {
  expect(next({}, [exited(1, 3)])).toBe(undefined)
  expect(next({ exit: 1 }, [exited(1, 3)])).toEqual(EXIT)
  const again: readonly JobEventPayload[] = [
    exited(1, 3),
    EXIT,
    exited(0, 0),
    { type: 'queued', reason: 'once more' },
    { type: 'matched', attempt: 2, nodes: [NODE, NODE] },
    { type: 'placed', attempt: 2, leaseMs: 45_000 },
    exited(1, 3, 2),
  ]
  expect(next({ exit: 2 }, again)).toMatchObject({ type: 'retrying', attempt: 2 })
  expect(next({ exit: 1 }, again)).toBe(undefined)
  expect(next({ exit: 1 }, [...again, exited(0, 0, 2)])).toMatchObject({ type: 'ended', state: 'failed', exitCode: 3 })
})

test('with retry codes, a failure is retried only if some unit exits with one of them', () => {
  const retry = { exit: 1, codes: [3, 124] }
  expect(next(retry, [exited(1, 3)])).toEqual(EXIT)
  expect(next(retry, [exited(0, 1), exited(1, 3)])).toEqual(EXIT)
  expect(next(retry, [{ type: 'unit-exited', ...of(0), exit: { kind: 'timeout' } }])).toMatchObject({ cause: 'exit' })
  expect(next(retry, [exited(0, 1), exited(1, 0)])).toMatchObject({ type: 'ended', state: 'failed', exitCode: 1 })
  expect(next(retry, [lost])).toEqual(NODE_LOSS)
})

test('a cancelled job is not retried', () => {
  const cancelling = { type: 'cancelling', by: NODE, reason: 'enough' } as const
  expect(next({}, [lost, cancelling])).toBe(undefined)
  expect(next({}, [lost, NODE_LOSS, cancelling, exited(1, 0)])).toMatchObject({ type: 'ended', state: 'cancelled' })
})
