import { expect, test } from 'vitest'
import { attemptsOf } from '../../../../aem/protocol/model/attempts.ts'
import type { JobEvent, JobEventPayload } from '../../../../aem/protocol/index.ts'

/** Builds a log of the given events, 1 s apart. */
const log = (...payloads: JobEventPayload[]): JobEvent[] =>
  payloads.map((payload, index) => ({ ...payload, number: index + 1, atMs: index * 1_000 }))

test('reports why an attempt was abandoned, and the units of the next one', () => {
  const attempts = attemptsOf(
    log(
      { type: 'queued', reason: 'no node is free' },
      { type: 'matched', attempt: 1, nodes: ['a', 'b'] },
      { type: 'queued', reason: 'b did not confirm' },
      { type: 'queued', reason: 'no node is free' },
      { type: 'matched', attempt: 2, nodes: ['a', 'c'] },
      { type: 'placed', attempt: 2 },
      { type: 'unit-started', unit: 0, node: 'a', attempt: 2 },
      { type: 'unit-started', unit: 1, node: 'c', attempt: 2 },
      { type: 'unit-lost', unit: 1, node: 'c', attempt: 2, reason: 'c is away' },
      { type: 'unit-exited', unit: 0, node: 'a', attempt: 2, exit: { kind: 'exited', code: 0 } },
    ),
  )
  expect(attempts).toEqual([
    {
      attempt: 1,
      atMs: 1_000,
      outcome: 'given-up',
      reason: 'b did not confirm',
      units: [
        { unit: 0, node: 'a' },
        { unit: 1, node: 'b' },
      ],
    },
    {
      attempt: 2,
      atMs: 4_000,
      outcome: 'placed',
      units: [
        { unit: 0, node: 'a', startedAtMs: 6_000, endedAtMs: 9_000, end: 'exited with 0' },
        { unit: 1, node: 'c', startedAtMs: 7_000, endedAtMs: 8_000, end: 'lost: c is away' },
      ],
    },
  ])
})

test('reports why an attempt was retried', () => {
  const [first, second] = attemptsOf(
    log(
      { type: 'matched', attempt: 1, nodes: ['a'] },
      { type: 'placed', attempt: 1, leaseMs: 45_000 },
      { type: 'unit-lost', unit: 0, node: 'a', attempt: 1, reason: 'away' },
      { type: 'retrying', attempt: 1, cause: 'node-loss', reason: 'unit 0: away' },
      { type: 'queued', reason: 'attempt 1 failed: unit 0: away' },
      { type: 'matched', attempt: 2, nodes: ['b'] },
    ),
  )
  expect(first).toMatchObject({ outcome: 'retried', reason: 'unit 0: away', units: [{ node: 'a', end: 'lost: away' }] })
  expect(second).toMatchObject({ attempt: 2, outcome: 'asking' })
})

test('a unit that was lost and found again has not ended', () => {
  const [attempt] = attemptsOf(
    log(
      { type: 'matched', attempt: 1, nodes: ['a'] },
      { type: 'placed', attempt: 1 },
      { type: 'unit-lost', unit: 0, node: 'a', attempt: 1, reason: 'away' },
      { type: 'unit-found', unit: 0, node: 'a', attempt: 1, reason: 'back' },
    ),
  )
  expect(attempt!.units).toEqual([{ unit: 0, node: 'a' }])
})

test('tolerates a log whose start is missing', () => {
  expect(attemptsOf(log({ type: 'placed', attempt: 3 }, { type: 'cancelling', by: 'me', reason: 'enough' }))).toEqual(
    [],
  )
})

test('includes units that were added to an attempt', () => {
  const [attempt] = attemptsOf(
    log(
      { type: 'matched', attempt: 1, nodes: ['a'] },
      { type: 'placed', attempt: 1 },
      { type: 'joining', attempt: 1, nodes: ['b', 'c'] },
      { type: 'joined', attempt: 1, units: [2] },
      { type: 'unit-started', unit: 2, node: 'c', attempt: 1 },
    ),
  )
  expect(attempt!.units).toEqual([
    { unit: 0, node: 'a' },
    { unit: 1, node: 'b' },
    { unit: 2, node: 'c', startedAtMs: 4_000 },
  ])
})
