import { describe, expect, test } from 'vitest'
import { orderJobs, parseJobTexts } from '../../../aem/description/index.ts'

const order = (text: string) => orderJobs(parseJobTexts(text, 'jobs.yaml'))

describe('a file with several jobs', () => {
  test.each([
    ['documents', 'name: b\nrun: b\nafter: a\n---\nname: a\nrun: a\n---\nrun: c\nafter: [b, { job: a, on: any }]'],
    [
      'a list',
      'jobs:\n- { name: b, run: b, after: a }\n- { name: a, run: a }\n- { run: c, after: [b, { job: a, on: any }] }',
    ],
  ])('written as %s is sorted with dependencies first', (_how, text) => {
    const jobs = order(text)
    expect(jobs.map((job) => job.text.description.name)).toEqual(['a', 'b', 'c'])
    expect(jobs[2]!.after.map(({ job, on }) => [job, on])).toEqual([
      [jobs[1]!.text, 'done'],
      [jobs[0]!.text, 'any'],
    ])
  })

  test('can refer to previously submitted jobs', () => {
    const [job] = order('run: a\nafter: [7m2k, "@last"]')
    expect(job!.after.map((one) => one.job)).toEqual(['7m2k', '@last'])
  })

  test('sorts a job after the jobs whose files it stages', () => {
    const text =
      'run: a\nstage: { from: { ./in: "job:make.2/out/a b", more: "job:7m2k_3/x" } }\n---\nname: make\nrun: b'
    const [make, taking] = order(text)
    expect(taking!.files).toMatchObject([
      { name: './in', job: make!.text, file: { unit: 2, path: 'out/a b' } },
      { name: 'more', job: '7m2k_3', file: { unit: 0, path: 'x' } },
    ])
  })

  test.each([
    [
      'a file from an unknown job',
      'run: a\nstage:\n  from:\n    b: job:prepair/b\n',
      4,
      8,
      'neither a job in this file',
    ],
    ['an unknown name', 'run: a\nafter: prepair\n---\nname: prepare\nrun: b', 2, 8, 'did you mean `prepare`?'],
    ['an ambiguous name', 'run: a\n---\nrun: a\n---\nrun: b\nafter:\n  - a', 7, 5, 'two jobs'],
    ['a job after itself', 'name: a\nrun: a\nafter: [a]', 3, 9, 'a after a'],
    [
      'a cycle',
      'jobs:\n  - { name: a, run: a, after: [b] }\n  - { name: b, run: b, after: [c] }\n  - { name: c, run: c, after: [a] }',
      4,
      32,
      'a after b after c after a',
    ],
    [
      'an unknown condition',
      'run: a\nafter: { job: b, on: maybe }',
      2,
      22,
      '`done`, `failed`, `any`, `started` or `corresponding`',
    ],
    ['a fault in the second job', 'jobs:\n  - run: a\n  - run: b\n    nodes: many', 4, 12, 'whole number'],
    ['a field beside the list', 'cores: 2\njobs: [{ run: a }]', 1, 8, 'must be inside one of the entries'],
    ['no jobs', 'jobs: []', 1, 7, 'a list of jobs'],
  ])('rejects %s and reports the position', (_name, text, line, column, words) => {
    expect(() => order(text)).toThrowError(
      expect.objectContaining({ code: 'JOB_MALFORMED', line, column, message: expect.stringContaining(words) }),
    )
  })
})
