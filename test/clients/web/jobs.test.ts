import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { Attempt } from '../../../aem/protocol/index.ts'
import type { JobSummary } from '../../../aem/service/index.ts'
import { ApiError, offlineError } from '../../../clients/web/lib/api-error.ts'
import { SubmitKey } from '../../../clients/web/pages/jobs/common/submit-key.ts'
import { refusalOf } from '../../../clients/web/pages/jobs/common/permissions.ts'
import { GRAPH_JOBS_MAX, layOut } from '../../../clients/web/pages/jobs/job/graph-layout.ts'
import { periodsOf } from '../../../clients/web/pages/jobs/job/periods.ts'
import { searchJobs, stateFilterOf } from '../../../clients/web/pages/jobs/list/filters.ts'
import { LINES_COUNT_MAX, LogBuffer } from '../../../clients/web/pages/jobs/logs/log-buffer.ts'
import { classesOf } from '../../../clients/web/pages/jobs/logs/text-style.ts'
import { jobFileOf, secretsOf } from '../../../clients/web/pages/jobs/submit/form-fields.ts'

const JOB: JobSummary = {
  id: 'a'.repeat(26),
  name: 'Render',
  labels: { team: 'vfx' },
  owner: 'me',
  state: 'queued',
  status: 'queued',
  reason: '',
  controller: 'n',
  unitsCount: 1,
  submittedAtMs: 0,
}

describe('logs', () => {
  function logOf(text: string, chunkBytes = Infinity): LogBuffer {
    const [buffer, bytes] = [new LogBuffer(), Buffer.from(text)]
    for (let at = 0; at < bytes.length; at += chunkBytes) buffer.write(bytes.subarray(at, at + chunkBytes))
    return buffer
  }
  const textOf = ({ lines }: LogBuffer): string[] => lines.map(({ spans }) => spans.map(({ text }) => text).join(''))

  test.each([
    ['CRLF and empty lines', 'a\r\n\r\né€\n', ['a', '', 'é€']],
    ['a progress bar', ' 10%\r 50%\r100%\nok', ['100%', 'ok']],
    ['a shorter overwrite', 'abcdef\rXY', ['XYcdef']],
    ['erasing', 'abcdef\rXY\x1b[K\nold\x1b[2K\x1b[Gnew', ['XY', 'new']],
    ['a spinner', 'wait |\b/\b-', ['wait -']],
    ['nested bars', 'outer 1\ninner 1\x1b[A\router 2\ninner 2', ['outer 2', 'inner 2']],
    ['links and titles', '\x1b]8;;javascript:x\x1b\\text\x1b]8;;\x1b\\\x1b]0;title\x07', ['text']],
    ['other controls', 'kept\n\x1b[?25l\x1b[2J\x1b(B\0\x07a\tb', ['kept', 'a\tb']],
    ['an unterminated title', '\x1b]0;a\nb', ['0;a', 'b']],
  ])('handles %s, however the bytes are split', (_, input, lines) => {
    for (const size of [1, 2, 3, Infinity]) expect(textOf(logOf(input, size))).toEqual(lines)
  })

  test('reduces colours to those of the theme, and cannot be made to hide text', () => {
    const [line] = logOf('\x1b[1;31ma\x1b[22;38;5;46mb\x1b[38;2;0;0;200mc\x1b[0;8;30;48;5;1md').lines
    expect(line!.spans.map(({ style }) => classesOf(style))).toEqual([
      'ansi-bold ansi-red',
      'ansi-green',
      'ansi-blue',
      '',
    ])
  })

  test('keeps only the end of many lines or of one endless line', () => {
    const many = logOf(`${'x\n'.repeat(2 * LINES_COUNT_MAX)}end`)
    expect([many.isCut, many.lines.length, textOf(many).at(-1)]).toEqual([true, LINES_COUNT_MAX, 'end'])
    for (const text of ['x'.repeat(3e6), '\x1b[3999Cx'.repeat(1_000)])
      expect(textOf(logOf(text, 65_536)).join('').length).toBeLessThan(1e6)
    expect(logOf('short\n').isCut).toBe(false)
  })
})

describe('the dependency graph', () => {
  const jobsOf = (parents: number[][]): Pick<JobSummary, 'id' | 'after'>[] =>
    parents.map((list, at) => ({ id: `j${at}`, after: list.map((parent) => ({ job: `j${parent}`, on: 'done' })) }))

  test('has ancestors, descendants and siblings, but no unrelated jobs', () => {
    const { cells, edges } = layOut('j1', jobsOf([[], [0], [0], [1, 2], [], [4]]))
    expect([...cells].map(([id, { column, row }]) => `${id} ${column} ${row}`)).toEqual([
      'j0 0 0.5',
      'j1 1 0',
      'j2 1 1',
      'j3 2 0.5',
    ])
    expect(edges).toHaveLength(4)
  })

  test('never puts a job on another job or on an edge, even with cycles', () => {
    fc.assert(
      fc.property(fc.array(fc.uniqueArray(fc.nat(11), { maxLength: 3 }), { maxLength: 12 }), (parents) => {
        const { cells, edges } = layOut('j0', jobsOf(parents))
        const taken = new Set([...cells.values()].map((cell) => JSON.stringify(cell)))
        expect(taken.size).toBe(cells.size)
        expect(
          edges.flatMap(({ path }) => path.slice(1, -1)).filter((cell) => taken.has(JSON.stringify(cell))),
        ).toEqual([])
      }),
    )
  })

  test('keeps the nearest jobs of a long chain, and counts the rest', () => {
    const { cells, omittedCount } = layOut(
      'j5000',
      jobsOf(Array.from({ length: 10_000 }, (_, at) => (at ? [at - 1] : []))),
    )
    expect([cells.has('j4960'), cells.has('j5040'), omittedCount]).toEqual([true, true, 10_000 - GRAPH_JOBS_MAX])
  })
})

test('the timeline alternates waits and attempts, even if the browser is behind', () => {
  const first: Attempt = { attempt: 1, atMs: 10, outcome: 'retried', units: [{ unit: 0, node: 'n', endedAtMs: 20 }] }
  const second: Attempt = { attempt: 2, atMs: 30, outcome: 'placed', units: [{ unit: 0, node: 'n' }] }
  const rows = (attempts: Attempt[], nowMs: number): string[] =>
    periodsOf({ ...JOB, state: 'running' }, attempts, nowMs).map(
      ({ state, fromMs, untilMs }) => `${state} ${fromMs}-${untilMs}`,
    )
  expect(rows([], 5)).toEqual(['queued 0-5'])
  expect(rows([first], 25)).toEqual(['queued 0-10', 'failed 10-20', 'queued 20-25'])
  expect(rows([first, second], 7)).toEqual(['queued 0-10', 'failed 10-20', 'queued 20-30', 'running 30-30'])
})

test.each<[Partial<JobSummary>, string]>([
  [{}, 'cancel hold rerun'],
  [{ state: 'held' }, 'cancel release rerun'],
  [{ state: 'running' }, 'cancel rerun terminal'],
  [{ state: 'running', submittedBy: 'other' }, 'cancel rerun'],
  [{ state: 'failed' }, 'rerun'],
  [{ id: `${JOB.id}_3` }, 'cancel rerun'],
  [{ owner: 'other' }, ''],
])('a job with %j offers: %s', (fields, expected) => {
  const actions = ['cancel', 'hold', 'release', 'rerun', 'terminal'] as const
  expect(actions.filter((action) => !refusalOf(action, { ...JOB, ...fields }, { id: 'me' })).join(' ')).toBe(expected)
  const admin = { id: 'ada', role: 'admin' }
  expect(actions.filter((action) => !refusalOf(action, { ...JOB, ...fields }, admin)).join(' ')).toBe(
    fields.owner ? 'cancel hold' : expected.replace(/ ?rerun.*/, ''),
  )
})

test('a search needs all its words, in any field and case', () => {
  const count = (text: string): number =>
    searchJobs([{ ...JOB, nodes: ['n'] }], text, { member: () => 'owner', node: () => 'gpu-1' }).length
  expect([' ', 'rEND team=vfx', 'aaaa owner gpu-1', 'render other', '.*'].map(count)).toEqual([1, 1, 1, 0, 0])
  expect(['queued', 'running', 'x'].map((text) => stateFilterOf(text)?.id)).toEqual(['waiting', 'running', undefined])
})

test('the form omits blank fields, and does not read a bare number as bytes or seconds', () => {
  expect(JSON.parse(jobFileOf({ run: 'x', cores: ' ', 'limits.time': '2h ' }))).toEqual({
    run: 'x',
    limits: { time: '2h' },
  })
  expect(() => jobFileOf({ run: 'x', memory: '4' })).toThrow('Add a unit')
  expect(secretsOf('A=b=c\n\n')).toEqual({ A: 'b=c' })
  expect(() => secretsOf('A=1\nsesame')).toThrow(/^Line 2: expected NAME=value.$/)
})

test("a submission's key is kept until the page knows that it has succeeded or has had no effect", async () => {
  const refusal = new ApiError('refused', { certain: true })
  const submitKey = new SubmitKey()
  const sent: { key: string; isNewKey: boolean }[] = []
  for (const error of [refusal, offlineError(), refusal, undefined, undefined])
    await Promise.allSettled([
      submitKey.use(async (fields) => {
        sent.push(fields)
        if (error) throw error
      }),
    ])
  const keys = sent.map(({ key }) => key)
  expect(keys.map((key) => keys.indexOf(key))).toEqual([0, 1, 1, 1, 4])
  expect(sent.map(({ isNewKey }) => isNewKey)).toEqual([true, true, false, false, true])
})
