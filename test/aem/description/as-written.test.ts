import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { describe, expect, onTestFinished, test } from 'vitest'
import { readJobs } from '../../../aem/commands/job-file.ts'
import { JOB_TEXT_BYTES_MAX, parseJobText, parseJobTexts, type JobText } from '../../../aem/description/index.ts'
import { JSDL, SPMD } from '../../../aem/description/jsdl/names.ts'
import { readDescription } from '../../../aem/protocol/index.ts'

const read = (text: string): JobText => parseJobText(text, 'job')

describe('YAML', () => {
  test('quoted values and clock times are signed in the form that daemons accept', () => {
    const fields = [
      'cores: "2"',
      'tasks: "2"',
      'hold: "true"',
      'grace: 0:01:00',
      'isolate: "true"',
      'limits: { time: 1:30:00 }',
      'queue-timeout: 1-00:00:01',
      'retry: { exit: "1", codes: ["3"] }',
      'env: { cores: "02", sample: 1:30 }',
    ]
    const raw = {
      cores: 2,
      tasks: 2,
      hold: true,
      grace: '60s',
      isolate: true,
      limits: { time: '5400s' },
      'queue-timeout': '86401s',
      retry: { exit: 1, codes: [3] },
      env: { cores: '02', sample: '1:30' },
    }
    expect(read(['run: date', ...fields].join('\n')).raw).toMatchObject(raw)
    expect(read(['#!/bin/sh', ...fields].join('\n#ROOST ')).raw).toMatchObject(raw)
  })

  test('hundreds of jobs can share an anchor', () => {
    const jobs = parseJobTexts(`jobs:\n- { run: a, env: &e { A: 1.0 } }${'\n- { run: a, env: *e }'.repeat(300)}`, 'job')
    expect(jobs[300]!.description.env).toEqual({ A: '1.0' })
  })

  test.each([
    ['an ambiguous time', 'run: a\nlimits: { time: 1:30 }', /job:2:17: .*`1h30m` or `1m30s`/],
    ['a code fence', 'Try this:\n```yaml\nrun: a\n```', /job:2:1: .*Markdown/],
    ['no-break indentation', '# a\u00A0b\nrun: a\nenv:\n\u00A0 A: 1', /job:4:1: .*no-break/],
    ['a no-break space after a colon', 'run:\u00A0a', /job:1:5: .*no-break/],
    ['a zero-width space', 'run\u200B: a', /U\+200B/],
    ['an error next to a harmless no-break space', 'run: a\nnodes: x # \u00A0', /whole number/],
    ['an unquoted pattern', 'run: a\nstage: { out: [*.png] }', /job:2:16: .*quote it/],
    ['deep nesting', `run: ${'['.repeat(110)}${']'.repeat(110)}`, /nested more than 100/],
    ['nesting that overflows the stack', `run: ${'['.repeat(9_000)}${']'.repeat(9_000)}`, /nested more than 100/],
    ['oversized aliases', `run: [&a ${'x'.repeat(10_000)}${', *a'.repeat(500)}]`, /job:1:\d+: aliases expand/],
  ])('the error for %s names the cause', (_, text, message) => {
    expect(() => read(text)).toThrow(message)
  })

  test.each([
    ['run: a\nlimits: { memory: 4000 }', /job:2:19: .*only 4000 bytes/],
    ['#!/bin/sh\n#ROOST memory: 8', /job:2:.*only 8 bytes/],
    ['run: ls\u00A0-l', /no-break space/],
  ])('%j gets a warning', (text, note) => {
    expect(read(text).notes).toEqual([expect.stringMatching(note)])
  })
})

test.each([
  ['Membr("a", Software)', 'did you mean `member`'],
  [String.raw`regexp("\\p{Elvish}", Name)`, 'cannot use the pattern'],
  ['regexp("a(?=b)", Name)', 'look-around'],
])('%s is rejected in files but still parses in stored jobs', (where, message) => {
  for (const fields of [{ where }, { rank: where }])
    expect(() => read(JSON.stringify({ run: 'a', ...fields }))).toThrow(message)
  expect(() => read(`Executable = "a"; Requirements = ${where};`)).toThrow(message)
  expect(readDescription({ run: 'a', where }).where).toBe(where)
})

describe('JSDL', () => {
  const spmd = (counts: string, resources: string): JobText =>
    read(`<JobDefinition xmlns="${JSDL}"><JobDescription><Application>
      <SPMDApplication xmlns="${SPMD}"><Executable>a</Executable>${counts}</SPMDApplication>
      </Application><Resources>${resources}</Resources></JobDescription></JobDefinition>`)

  test('MPI processes that do not fit on the requested hosts are rejected', () => {
    const hosts = '<TotalResourceCount><Exact>3</Exact></TotalResourceCount>'
    expect(() => spmd('<NumberOfProcesses>6</NumberOfProcesses><ProcessesPerHost>1</ProcessesPerHost>', hosts)).toThrow(
      'need 6 hosts',
    )
  })

  test.each([
    ['<NumberOfProcesses actualtotalcpucount="true"/>', 6],
    ['<NumberOfProcesses actualTotalCPUCount="1"/>', 6],
    ['<NumberOfProcesses>2</NumberOfProcesses><ThreadsPerProcess actualIndividualCPUCount="true"/>', 2],
    ['<ProcessesPerHost>3</ProcessesPerHost>', 3],
  ])('%s starts %i processes and keeps the requested CPUs', (counts, processes) => {
    const { description } = spmd(counts, '<TotalCPUCount><Exact>6</Exact></TotalCPUCount>')
    expect(description).toMatchObject({ cores: 6, run: `exec mpirun -np ${processes} a` })
  })

  test('an invalid boolean attribute is rejected', () => {
    const bound = '<LowerBoundedRange exclusiveBound="maybe">1</LowerBoundedRange>'
    expect(() => spmd('', `<TotalCPUCount>${bound}</TotalCPUCount>`)).toThrow('exclusiveBound: expected `true`')
  })

  test('overlapping bounds get a warning', () => {
    const bounds = '<UpperBoundedRange>9</UpperBoundedRange><LowerBoundedRange>2</LowerBoundedRange>'
    expect(spmd('', `<TotalCPUTime>${bounds}</TotalCPUTime>`).notes).toEqual([expect.stringContaining('use `Range`')])
  })
})

describe('JDL', () => {
  test.each(['// a', '# a', '/* a */'])('the comment %s can surround the opening bracket', (comment) => {
    expect(read(`${comment}\n[\n${comment}\nExecutable = "a" ]`).description.run).toBe('exec a')
  })

  test('empty file names and the local CREAM destination are skipped', () => {
    const { description } = read(`Executable = "a"; InputSandbox = ""; OutputSandbox = { "b", "" };
      OutputSandboxBaseDestURI = "gsiftp://localhost";`)
    expect(description.stage).toEqual({ in: [], out: ['b'] })
  })

  test('an overridden attribute is not reported as a misspelling', () => {
    const { notes } = read('Type = "collection"; Executable = "a"; Nodes = { [ Executable = "b" ] }')
    expect(notes).toEqual([expect.stringContaining('Executable: ignored; it is overridden')])
  })

  test('errors do not reveal URL passwords', async () => {
    const text = 'Executable = "a"; InputSandbox = "gsiftp://me:s3cr@t@files.invalid/a";'
    const error = inspect(
      await Promise.resolve(text)
        .then(read)
        .catch((thrown: unknown) => thrown),
    )
    expect(error).toContain('gsiftp://me:******@files.invalid/a')
    expect(error).not.toContain('s3cr')
  })

  function readCollection(member: string, path = 'member.jdl'): Promise<readonly JobText[]> {
    const directory = mkdtempSync(join(tmpdir(), 'roost-jdl-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    writeFileSync(join(directory, 'member.jdl'), member)
    writeFileSync(
      join(directory, 'all.jdl'),
      `Type = "collection"; Arguments = "-u"; Nodes = { [ File = "${path}"; NodeName = "n" ] }`,
    )
    return readJobs(join(directory, 'all.jdl'), {} as never)
  }

  test('a node is read from its File and inherits attributes', async () => {
    expect(await readCollection('[ Executable = "date" ]')).toMatchObject([
      { raw: { name: 'n', run: 'exec date -u' }, notes: [] },
    ])
  })

  test('errors in a File name the file at fault', async () => {
    await expect(readCollection('\nExecutable = 1;')).rejects.toThrow('member.jdl:2:1: ')
    await expect(readCollection('', 'none.jdl')).rejects.toThrow(/all\.jdl:1:.*none\.jdl/)
    await expect(readCollection('', 'all.jdl')).rejects.toThrow('cannot be nested')
    await expect(readCollection('', '../a.jdl')).rejects.toThrow('must be a relative path')
    await expect(readCollection('', '.')).rejects.toThrow('not a regular file')
    await expect(readCollection(' '.repeat(JOB_TEXT_BYTES_MAX + 1))).rejects.toThrow('at most')
  })
})
