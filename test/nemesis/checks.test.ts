import { expect, test } from 'vitest'
import * as checks from './checks.ts'
import type { Operation } from './history.ts'
import { parseMark, type Mark } from './marks.ts'
import { contentOf, versionOf } from './versions.ts'

/** Returns an operation that takes one millisecond. */
function at<Result>(startMs: number, fields: Partial<Operation<Result>> = {}): Operation<Result> {
  return { kind: 'test', key: 'a', machine: 'm1', startMs, endMs: startMs + 1, outcome: 'ok', ...fields }
}

const kindsOf = (violations: Iterable<checks.Violation>): string => [...violations].map(({ kind }) => kind).join()
const marksOf = (text: string): Mark[] => text.split(', ').map(parseMark)

test.each([
  ['nothing, before any write', { 0: checks.MISSING }, ''],
  ['either version during a write', { 20: 1, 20.5: 2 }, ''],
  ['an unanswered write that arrives late', { 60: 5, 70: 4 }, ''],
  ['nothing, after a write', { 15: checks.MISSING }, 'lost-file'],
  ['a replaced version', { 25: 1 }, 'stale-file'],
  ['an older version than an earlier read', { 42: 4, 45: 2 }, 'stale-file'],
  ['a refused version', { 35: 3 }, 'refused-but-applied'],
  ['a future version', { 15: 2 }, 'torn-file'],
  ['part of a version', { 15: versionOf('a', contentOf('a', 1).slice(0, -1)) }, 'torn-file'],
  ['another file', { 15: versionOf('a', contentOf('b', 1)) }, 'torn-file'],
])('judges reads that find %s', (_name, found, expected) => {
  const outcomes = ['ok', 'ok', 'refused', 'unknown', 'ok'] as const
  const writes = outcomes.map((outcome, index) => at(10 * (index + 1), { version: index + 1, outcome }))
  const reads = Object.entries(found).map(([startMs, result]) => at<number>(Number(startMs), { result }))
  expect(kindsOf(checks.checkVersions(writes, reads))).toBe(expected)
})

const APPENDS = [
  at(10),
  at(20, { key: 'u', outcome: 'unknown' }),
  at(30, { key: 'r', outcome: 'refused' }),
  at(40, { key: 'b' }),
]

test.each([
  ['ab', ''],
  ['abu', ''],
  ['a', 'lost-write'],
  ['auub', 'applied-twice'],
  ['arb', 'refused-but-applied'],
  ['abx', 'never-written'],
  ['ba', 'reordered'],
])('judges the lines %s', ([...lines], expected) => {
  expect(kindsOf([...checks.checkTokens(APPENDS, lines), ...checks.checkOrder(APPENDS, lines)])).toBe(expected)
})

test.each([
  ['ab', ''],
  ['a', 'stale-object'],
  ['au', 'forked-read'],
])('judges a late read of the list %s', ([...result], expected) => {
  expect(kindsOf(checks.checkPrefixes(APPENDS, [at(50, { result })], ['a', 'b']))).toBe(expected)
})

test('reports only an observation that is not allowed', () => {
  const observations = ['old', 'new', 'other'].map((found) => at(0, { result: { found, allowed: ['old', 'new'] } }))
  expect(kindsOf(checks.checkObservations('wrong', observations))).toBe('wrong')
})

test.each([
  ['a 1 start, a 2 start, b 1 start, a 2 end', ''],
  ['a 1 start, a 2 start, a 1 tick', 'ran-twice'],
  ['a 1 start, a 1 start', 'ran-twice'],
])('judges the attempts %s', (marks, expected) => {
  expect(kindsOf(checks.checkAttempts(marksOf(marks)))).toBe(expected)
})

test('counts an attempt as running until its last mark', () => {
  expect(kindsOf(checks.checkConcurrency(marksOf('a 1 start, a 1 tick, b 1 start'), 1))).toBe('')
  expect(kindsOf(checks.checkConcurrency(marksOf('a 1 start, b 1 start, a 1 tick'), 1))).toBe('too-many-at-once')
})

test.each([
  [0, 'abc', ''],
  [1, 'ab', ''],
  [0, 'ab', 'truncated-output'],
  [1, 'abb', 'wrong-output'],
])('judges exit code %i with the output %s', (status, stdout, expected) => {
  expect(kindsOf(checks.checkOutput('run', status, stdout, 'abc'))).toBe(expected)
})

test('counts a file against the quota until its removal begins', () => {
  expect(kindsOf(checks.checkStorage(APPENDS, [at(35)], 1))).toBe('')
  expect(kindsOf(checks.checkStorage(APPENDS, [at(45)], 1))).toBe('over-quota')
})

test('accepts only errors that an outage explains', () => {
  expect(kindsOf(checks.checkErrors([at(0), at(0, { code: 'GROUP_UNREACHABLE' })]))).toBe('')
  expect(kindsOf(checks.checkErrors([at(0, { code: 'REPLICA_OUTDATED' })]))).toBe('wrong-error')
})

test('lets a restart fail only the writes on its own machine, and those that time out', () => {
  const write = at(0, { kind: 'append', outcome: 'unknown' })
  expect(kindsOf(checks.checkBystanders([write], 'm1'))).toBe('')
  expect(kindsOf(checks.checkBystanders([{ ...write, endMs: 30_000 }], 'm2'))).toBe('')
  expect(kindsOf(checks.checkBystanders([write], 'm2'))).toBe('disturbed')
})

test('finds an uncaught error in a log', () => {
  expect(kindsOf(checks.checkLog('m1', '{"msg":"ready"}\n{"msg":"uncaught error"}\n'))).toBe('uncaught-error')
})
