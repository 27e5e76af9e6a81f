import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  formatJobs,
  JOB_FORMATS,
  orderJobs,
  parseJobText,
  parseJobTexts,
  type JobText,
} from '../../../aem/description/index.ts'
import { caseFiles, readCase } from './cases.ts'
import { runText } from './run-text.ts'
import { SLOW } from '../../support/long-test.ts'
import { NEEDS_CASES } from '../../support/cases.ts'

const read = (raw: object): JobText => parseJobText(JSON.stringify(raw), 'job.json')

const word = fc.string({
  unit: fc.constantFrom('a', '9', ' ', '-', "'", '"', '\\', '$HOME', '&', '<', ';', '\n', 'ü', '*'),
  maxLength: 6,
})
const path = fc.constantFrom('a.txt', 'deep/b c.txt', 'deep/er/c', "it's")
const jobs = fc.record(
  {
    name: fc.constantFrom('render', 'two words', 'x<&>"'),
    run: fc.oneof(
      fc.array(word, { maxLength: 4 }).map((words) => ['printf', '%s|', ...words]),
      fc.constantFrom('printf "%s" "$A$ROOST_ARRAY_INDEX"; cat <<E\n$B\nE\n', 'pwd | sed "s/.*work//"'),
    ),
    env: fc.record({ A: word, B: word }, { requiredKeys: [] }),
    where: fc.constantFrom('Cores >= 2', 'Memory >= 2GiB && member("a", Software) || false'),
    rank: fc.constantFrom('CpuSpeed', '-Load'),
    nodes: fc.integer({ min: 1, max: 9 }),
    cores: fc.integer({ min: 1, max: 9 }),
    memory: fc.constantFrom(1, '2GiB'),
    array: fc.constantFrom('1-9', '2-8:3', '1,5,9-12', '1-100%5'),
    limits: fc.record(
      { time: fc.constant('90s'), memory: fc.constant('1GiB'), processes: fc.constant(9), disk: fc.constant('2GB') },
      { requiredKeys: [] },
    ),
    stage: fc.record(
      {
        in: fc.uniqueArray(path),
        out: fc.uniqueArray(fc.oneof(path, fc.constant('*.png'))),
        from: fc.record(
          {
            'far.dat': fc.constantFrom('https://lab.example/far.dat?v=2', 'https://lab.example/other'),
            'deep/far': fc.constantFrom('http://lab.example/far', 'home:/data/far', {
              url: 'http://lab.example/far',
              sha256: 'a'.repeat(64),
            }),
          },
          { requiredKeys: [] },
        ),
      },
      { requiredKeys: [] },
    ),
    workdir: fc.constantFrom('sub', 'sub dir/er'),
    labels: fc.constant({ team: 'film' }),
    isolate: fc.constantFrom(true, { network: true }),
    retry: fc.record(
      { exit: fc.integer({ min: 0, max: 3 }), 'node-loss': fc.integer({ min: 0, max: 4 }) },
      { requiredKeys: [] },
    ),
    priority: fc.constant(-3),
    'on-node-loss': fc.constant('wait'),
  },
  { requiredKeys: ['run'] },
)

describe.each(['jsdl', 'jdl'] as const)('%s', (format) => {
  const again = (job: JobText): JobText => parseJobText(formatJobs([job], format).text, 'job')

  test('a round trip preserves all fields except the form of the command', SLOW, () => {
    fc.assert(
      fc.property(jobs, (raw) => {
        const job = read(raw)
        const { run: _run, env: _env, workdir: _workdir, where: _where, array, ...others } = job.description
        const back = again(job).description
        // `where` and `array` may be respelled: `2GiB` becomes a number, and a sweep counts from 0.
        expect(back).toMatchObject(others)
        expect(back.array === undefined).toBe(array === undefined)
        expect(again(again(job)).description.where).toBe(back.where)
      }),
    )
  })

  test('a converted job produces the same output', SLOW, () => {
    const element = { env: { ROOST_ARRAY_INDEX: '4' } }
    fc.assert(
      fc.property(jobs, ({ run, env, workdir, stage }) => {
        const job = read({
          run,
          ...(env && { env }),
          ...(workdir && { workdir }),
          ...(stage && { stage: { ...stage, from: {} } }),
        })
        const inputs = Object.fromEntries(job.description.stage.in.map((name) => [name, name]))
        const [before, after] = [runText(job, { ...element, inputs }), runText(again(job), { ...element, inputs })]
        expect(after.stdout.replaceAll(after.sandbox, '')).toBe(before.stdout.replaceAll(before.sandbox, ''))
      }),
      { numRuns: 25 },
    )
  })

  test('preserves volume staging', () => {
    const stage = { from: { far: 'home:/data/far' }, out: ['a', '*.png'], to: 'home:/results/{job}' }
    const job = read({ run: 'date', stage })
    expect(again(job).description.stage).toEqual(job.description.stage)
  })

  test('preserves array indexes', () => {
    const job = again(read({ run: 'echo $ROOST_ARRAY_INDEX', array: '3-9:2' }))
    const second = format === 'jsdl' ? '1' : '5'
    expect(runText(job, { env: { ROOST_ARRAY_INDEX: second } }).stdout).toBe('5\n')
  })

  test('lists the fields that other systems will ignore', () => {
    expect(formatJobs([read({ run: 'date', isolate: true, array: '1,3' })], format).beyond).toEqual([
      'isolate',
      'array',
    ])
  })
})

test('writes several jobs to one file, except in JSDL', () => {
  const file = parseJobTexts('name: first\nrun: date\n---\nrun: "true"\nafter: first\n', 'job.yaml')
  for (const format of ['yaml', 'jdl'] as const) {
    const back = orderJobs(parseJobTexts(formatJobs(file, format).text, 'job'))
    expect(back.map(({ text, after }) => [text.description.name, after.length])).toEqual([
      ['first', 0],
      ['true', 1],
    ])
  }
  expect(() => formatJobs(file, 'jsdl')).toThrow('holds one job')
})

test.each(['jdl', 'jsdl'])('real %s files convert to every format', NEEDS_CASES, (folder) => {
  for (const { file } of caseFiles(folder))
    for (const job of readCase(folder, file).jobs.slice(0, 2))
      for (const format of JOB_FORMATS) {
        const { stage, limits } = parseJobText(formatJobs([job], format).text, file).description
        expect({ file, format, stage, limits }).toEqual({
          file,
          format,
          stage: job.description.stage,
          limits: job.description.limits,
        })
      }
})
