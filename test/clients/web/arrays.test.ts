import { expect, test } from 'vitest'
import { arraysWithReruns, elementCountOf, RUN_LABELS, type JobState } from '../../../aem/protocol/index.ts'
import type { JobSummary } from '../../../aem/service/index.ts'
import { activeRunsOf, asOneJob, groupsOfRuns } from '../../../clients/web/pages/jobs/common/whole-array.ts'
import { addReasons, elementRows, type Reasons } from '../../../clients/web/pages/jobs/job/element-rows.ts'

function listed(id: string, partOf?: string, fields: Partial<JobSummary> = {}): JobSummary {
  const labels = partOf === undefined ? {} : { [RUN_LABELS.partOf]: partOf }
  const common = { name: id, owner: 'me', controller: 'n', reason: '', unitsCount: 1, submittedAtMs: id.charCodeAt(0) }
  return { ...common, id, labels, state: 'failed', status: fields.state ?? 'failed', ...fields }
}

function run(id: string, states: Partial<Record<JobState, string>>) {
  const groups = Object.entries(states).map(([state, indexes]) => ({
    state: state as JobState,
    indexes,
    count: elementCountOf({ indexes }),
  }))
  return { id, array: { count: 0, groups } }
}

const FIRST = run('a', { done: '1-195', failed: '196-200' })

test('an array is joined with the reruns of its reruns, in the order of submission', () => {
  const jobs = [listed('d', 'a'), listed('c', 'b'), listed('b', 'a'), listed('a'), listed('x'), listed('y', 'gone')]
  expect(arraysWithReruns(jobs).map((runs) => runs.map(({ id }) => id))).toEqual([['a', 'b', 'c', 'd']])
})

test.each([{ owner: 'other' }, { parent: 'p' }, { reportedBy: 'stranger' }])('a job with %o is no rerun', (fields) =>
  expect(arraysWithReruns([listed('a'), listed('b', 'a', fields)])).toEqual([]),
)

test('jobs whose labels form a cycle stay apart', () =>
  expect(arraysWithReruns([listed('a', 'b'), listed('b', 'a'), listed('c', 'c')])).toEqual([]))

test.each([
  ['done', { done: '196-200' }, 'done', '200 of 200 done'],
  ['failed', { done: '196-199', timeout: '200' }, 'timeout', '199 of 200 done, 1 failed'],
  ['done', { done: '196' }, 'failed', '196 of 200 done, 4 failed'],
  ['failed', { done: '196-200', failed: '1' }, 'failed', '199 of 200 done, 1 failed'],
  ['cancelled', { cancelled: '196-200' }, 'cancelled', '195 of 200 done, 5 cancelled'],
  ['running', { running: '196', queued: '197-200' }, 'running', '195 of 200 done'],
] as const)('a rerun that is %s with %o makes the array %s', (own, elements, state, text) => {
  const runs = [listed('a'), listed('b', 'a', { state: own })]
  const job = asOneJob({ runs, groups: groupsOfRuns([FIRST, run('b', elements)]) })
  expect(job).toMatchObject({ id: 'a', state, reason: `${text}, in 2 runs` })
  expect(activeRunsOf(job).map(({ id }) => id)).toEqual([own === 'running' ? 'b' : 'a'])
})

test("failed elements are grouped by their newest run's reason, most common first", () => {
  const reasons: Reasons = new Map()
  addReasons(reasons, 'a', { failures: [{ reason: 'memory', indexes: '196-199' }] })
  addReasons(reasons, 'b', { failures: [{ reason: 'exit 1', indexes: '197' }] })
  addReasons(reasons, 'b', { failures: [{ reason: 'memory', indexes: '196' }] })
  const rows = elementRows(groupsOfRuns([FIRST, run('b', { failed: '196-197', done: '198' })]), reasons)
  expect(rows.pop()).toMatchObject({ state: 'done', elements: { length: 196 } })
  expect(rows.map(({ reason, elements }) => [reason, elements.map((one) => one.run + one.index)])).toEqual([
    ['memory', ['b196', 'a199']],
    [undefined, ['a200']],
    ['exit 1', ['b197']],
  ])
})
