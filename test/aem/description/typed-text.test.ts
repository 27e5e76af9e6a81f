import { expect, test } from 'vitest'
import { formatJobs, JOB_FORMATS, parseJobText } from '../../../aem/description/index.ts'
import type { JobDescription } from '../../../aem/protocol/index.ts'

const read = (text: string): JobDescription => parseJobText(text, 'job').description
const SPELLINGS = '3.10 007 12345678901234567890 1e-5 0x1F 0o17 +1 -0 1. .inf .NaN True false'.split(' ')

test.each(SPELLINGS)('unquoted %s keeps its spelling in every text field', (text) => {
  const fields = [
    ...['name', 'workdir', 'container', 'reservation', 'after'].map((name) => `${name}: ${text}`),
    `env: { A: ${text} }`,
    `labels: { a: ${text} }`,
    `stage: { in: [${text}], out: [${text}] }`,
    'cores: 02',
  ]
  const expected = {
    name: text,
    workdir: text,
    container: text,
    reservation: text,
    after: [{ job: text }],
    env: { A: text },
    labels: { a: text },
    stage: { in: [text], out: [text] },
    cores: 2,
  }
  expect(read([`run: [echo, ${text}]`, ...fields].join('\n'))).toMatchObject({ ...expected, run: ['echo', text] })
  expect(read(`jobs: [{ run: ${text}, ${fields.join(', ')} }]`)).toMatchObject({ ...expected, run: text })
  expect(read(['#!/bin/sh', ...fields].join('\n#ROOST '))).toMatchObject(expected)
})

test.each(['007', '1.10', '1e3', '0x10'])('unquoted %s keeps its spelling as a GPU model and a parameter', (text) => {
  const fieldsWith = (value: string): JobDescription =>
    read(
      `run: date\narray: [1]\ngpus: { model: ${value} }\nstage: { from: { a: "home:/{P}" }, parameters: { P: [${value}] } }`,
    )
  expect(fieldsWith(text)).toEqual(fieldsWith(`"${text}"`))
})

test('null is text in variables and arguments, and leaves other fields unset', () => {
  const job = read('run: [ls, ~]\nname: null\nenv:\n  A: null\n  B: ~\n  C:')
  expect(job).toMatchObject({ name: 'ls', run: ['ls', '~'], env: { A: 'null', B: '~', C: '' } })
})

test('an anchor can be a number in one field and text in another', () => {
  const job = read('run: date\ncores: &n 04\nenv: &e { N: *n }\nlabels: *e')
  expect(job).toMatchObject({ cores: 4, env: { N: '04' }, labels: { N: '04' } })
})

test('a checksum of digits is text', () => {
  const sha256 = '01'.repeat(32)
  const { stage } = read(`run: date\nstage: { from: { 007: { url: "home:/a", sha256: ${sha256} } } }`)
  expect(stage.from).toEqual([{ name: '007', url: 'home:/a', sha256 }])
})

test.each(JOB_FORMATS)('the spelling survives conversion to %s', (format) => {
  const job = parseJobText('{ "run": "date", "env": { "A": 3.10 }, "labels": { "b": 1e3 } }', 'job')
  expect(read(formatJobs([job], format).text)).toMatchObject({ env: { A: '3.10' }, labels: { b: '1e3' } })
})

test('the parameters of a JDL job keep their spelling', () => {
  const { stage } = read(`[ JobType = "Parametric"; Executable = "/bin/true"; InputSandbox = "in-_PARAM_";
    Parameters = { 007, "a, 1", /* 2 */ 3.10, name, 1e-5 } ]`)
  expect(stage.in).toEqual(['in-007', 'in-a, 1', 'in-3.10', 'in-name', 'in-1e-5'])
})

test('the start time of an attached process is text', () => {
  expect(read('attach: { pid: 7, begun: 0123 }').attached).toEqual({ pid: 7, begun: '0123' })
})
