import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { parseJobText, type JobText } from '../../../aem/description/index.ts'
import { Draft } from '../../../aem/description/draft.ts'
import { Range } from '../../../aem/description/jsdl/range.ts'
import { parseDocument } from '../../../aem/description/jsdl/xml.ts'
import { readSiteMappings } from '../../../aem/protocol/index.ts'
import { asRoostError, evaluate, parseExpression, scopeOf, type RoostError } from '../../../overlay/index.ts'
import { caseFiles, readCase } from './cases.ts'
import { runText } from './run-text.ts'
import { NEEDS_CASES } from '../../support/cases.ts'

const NAMESPACES = [
  'xmlns="http://schemas.ggf.org/jsdl/2005/11/jsdl"',
  'xmlns:p="http://schemas.ggf.org/jsdl/2005/11/jsdl-posix"',
  'xmlns:m="http://schemas.ogf.org/jsdl/2007/02/jsdl-spmd"',
  'xmlns:s="http://schemas.ogf.org/jsdl/2009/03/sweep"',
  'xmlns:f="http://schemas.ogf.org/jsdl/2009/03/sweep/functions"',
].join(' ')

const document = (description: string, others = ''): string =>
  `<JobDefinition ${NAMESPACES}><JobDescription>\n${description}</JobDescription>${others}</JobDefinition>`

const application = (...elements: string[]): string =>
  `<Application><p:POSIXApplication>${elements.join('\n')}</p:POSIXApplication></Application>`

const TRUE = application('<p:Executable>/bin/true</p:Executable>')

const read = (text: string): JobText => parseJobText(text, 'job.jsdl')

function errorOf(text: string): RoostError {
  try {
    read(text)
  } catch (thrown) {
    return asRoostError(thrown)
  }
  throw new Error(`accepted: ${text}`)
}

describe('JSDL', () => {
  test('stages inputs, runs the program and keeps outputs', () => {
    const job = read(
      document(
        `<JobIdentification><JobName>count</JobName><JobProject>film</JobProject></JobIdentification>
        ${application(
          '<p:Executable> run.sh </p:Executable>',
          '<p:Argument>two  words</p:Argument><p:Argument>&lt;$HOME&gt;</p:Argument>',
          '<p:Input>in.txt</p:Input><p:Output>deep/out.txt</p:Output>',
          '<p:Environment name="PLACE" filesystemName="HOME">here</p:Environment>',
          '<p:WallTimeLimit>60</p:WallTimeLimit><p:CPUTimeLimit>30</p:CPUTimeLimit>',
        )}
        <DataStaging><FileName>run.sh</FileName><CreationFlag>overwrite</CreationFlag><Source><URI>bin/run.sh</URI></Source></DataStaging>
        <DataStaging><FileName>in.txt</FileName><CreationFlag>overwrite</CreationFlag><Source/></DataStaging>
        <DataStaging><FileName>deep/out.txt</FileName><CreationFlag>overwrite</CreationFlag><Target/></DataStaging>`,
      ),
    )
    expect(job.description).toMatchObject({
      name: 'count',
      labels: { project: 'film' },
      limits: { timeMs: 60_000 },
      stage: { in: ['bin/run.sh', 'in.txt'], out: ['deep/out.txt'] },
    })
    const script = '#!/bin/sh\necho "$1|$2|$PLACE"; ulimit -t; cat'
    const { sandbox } = runText(job, { inputs: { 'bin/run.sh': script, 'in.txt': 'read' } })
    expect(readFileSync(join(sandbox, 'deep/out.txt'), 'utf8')).toBe(`two  words|<$HOME>|${sandbox}/here\n30\nread`)
  })

  test('downloads files and runs one of them', () => {
    const staging = (name: string, uri: string): string =>
      `<DataStaging><FileName>${name}</FileName><Source><URI>${uri}</URI></Source></DataStaging>`
    const urls = { 'run.sh': 'https://lab.example/tools/run.sh?v=2', 'data/a b': 'http://lab.example:8080/a%20b' }
    const { description } = read(
      document(
        application('<p:Executable>run.sh</p:Executable>') +
          Object.entries(urls)
            .map(([name, url]) => staging(name, url))
            .join(''),
      ),
    )
    expect(description).toMatchObject({
      run: 'exec ./run.sh',
      stage: { in: [], from: Object.entries(urls).map(([name, url]) => ({ name, url })) },
    })
  })

  test('selects nodes and allocates the minimum of each range', () => {
    const { description } = read(
      document(`${TRUE}<Resources>
        <CandidateHosts><HostName>lab-1</HostName><HostName>lab-2</HostName></CandidateHosts>
        <OperatingSystem><OperatingSystemType><OperatingSystemName>LINUX</OperatingSystemName></OperatingSystemType></OperatingSystem>
        <CPUArchitecture><CPUArchitectureName>x86</CPUArchitectureName></CPUArchitecture>
        <IndividualCPUSpeed><LowerBoundedRange exclusiveBound="true">2e9</LowerBoundedRange></IndividualCPUSpeed>
        <IndividualCPUCount><LowerBoundedRange>4.0</LowerBoundedRange></IndividualCPUCount>
        <TotalPhysicalMemory><Exact>2048</Exact></TotalPhysicalMemory>
        <TotalResourceCount><Range><LowerBound exclusiveBound="true">1</LowerBound><UpperBound>8</UpperBound></Range></TotalResourceCount>
      </Resources>`),
    )
    expect(description).toMatchObject({ nodes: 2, cores: 4, memoryBytes: 1_024 })
    const isFor = (attributes: object): unknown => {
      const node = { Name: 'lab-2', Os: 'LINUX', Arch: 'x86_64', CpuSpeed: 2_400, ...attributes }
      return evaluate(parseExpression(description.where), { my: scopeOf(node), target: scopeOf(node) })
    }
    const nodes = [{}, { Name: 'lab-3' }, { Arch: 'arm' }, { CpuSpeed: 2_000 }, { Os: 'MACOS' }]
    expect(nodes.map(isFor)).toEqual([true, false, false, false, false])
  })

  test.each([
    ['', '<Resources><TotalResourceCount><Exact>3</Exact></TotalResourceCount></Resources>'],
    ['<m:ProcessesPerHost>2</m:ProcessesPerHost>', ''],
  ])('runs MPI processes on several hosts as one world (%#)', (perHost, resources) => {
    const elements = `<p:Executable>/opt/a</p:Executable><m:NumberOfProcesses>6</m:NumberOfProcesses>${perHost}`
    const { description } = read(
      document(`<Application><m:SPMDApplication>${elements}</m:SPMDApplication></Application>${resources}`),
    )
    expect(description).toMatchObject({ nodes: 3, cores: 2, tasks: { count: 6 }, run: 'exec mpirun -np 6 /opt/a' })
  })

  test('moves a password out of the description', () => {
    const job = read(
      document(
        `${TRUE}<DataStaging><FileName>a</FileName><Target><URI>sftp://ada:p%40ss@lab.example/b</URI></Target></DataStaging>`,
      ),
    )
    expect(job.description.stage).toMatchObject({
      upload: [{ name: 'a', url: 'sftp://lab.example/b' }],
      logins: { 'lab.example': { user: 'ada' } },
    })
    expect(Object.values(job.secrets ?? {})).toEqual(['p@ss'])
    expect(JSON.stringify(job.raw)).not.toMatch(/p(@|%40)ss/)
  })

  test.each([
    ['2', 'version two', []],
    ['3', 'any', [expect.stringContaining('has Echo, but not Echo/3')]],
  ])('runs version %s of a mapped application', (version, words, notes) => {
    const site = readSiteMappings({ applications: { echo: 'echo any', 'Echo/2': ['echo', 'version two'] } })
    const name = `<ApplicationName>Echo</ApplicationName><ApplicationVersion>${version}</ApplicationVersion>`
    const text = document(application('<p:Argument>$a</p:Argument>').replace('>', `>${name}`))
    const job = parseJobText(text, 'job.jsdl', undefined, { site: () => site })
    expect([runText(job).stdout, job.notes]).toEqual([`${words} $a\n`, notes])
  })

  test('creates a file from inline data', () => {
    const data = `<InlineData xmlns="http://www.unicore.eu/unicore/jsdl-extensions">#!/bin/sh\necho '%s $a'</InlineData>`
    const staging = `<DataStaging><FileName>a b</FileName><Source><URI>inline://x</URI></Source>${data}</DataStaging>`
    expect(runText(read(document(application('<p:Executable>a b</p:Executable>') + staging))).stdout).toBe('%s $a\n')
  })

  test('selects a queue that the grid defines', () => {
    const text = document(`${TRUE}<Resources><QueueName>short</QueueName></Resources>`)
    expect(parseJobText(text, 'job.jsdl', undefined, { queues: () => [{ name: 'short' }] }).raw).toMatchObject({
      queue: 'short',
    })
  })

  test('warns about requirements that it cannot check', () => {
    const elements = '<p:Executable>a</p:Executable><m:SPMDVariation>urn:PVM</m:SPMDVariation>'
    const { notes } = read(
      document(`<Application><m:SPMDApplication>${elements}</m:SPMDApplication></Application>
      <Resources><FileSystem name="HOME"><MountSource>nfs:/home</MountSource></FileSystem></Resources>`),
    )
    expect(notes.join()).toMatch(/MountSource: ignored.*SPMDVariation: ignored/)
  })

  test('can ask for whole nodes', () => {
    expect(
      read(document(`${TRUE}<Resources><ExclusiveExecution>true</ExclusiveExecution></Resources>`)).description
        .exclusive,
    ).toBe(true)
  })

  test('runs MPI processes on one host', () => {
    const elements =
      '<p:Executable>/opt/a</p:Executable><m:NumberOfProcesses>4</m:NumberOfProcesses><m:ThreadsPerProcess>2</m:ThreadsPerProcess>'
    const { description } = read(
      document(`<Application><m:SPMDApplication>${elements}</m:SPMDApplication></Application>`),
    )
    expect(description).toMatchObject({ cores: 8, run: 'exec mpirun -np 4 /opt/a', where: 'member("mpi", Software)' })
  })
})

describe('a range', () => {
  const draft = new Draft({ file: 'range', text: '' })
  const rangeOf = (parts: string): Range => new Range(parseDocument(`<r>${parts}</r>`, 'range'), draft)
  const bound = fc.record({ value: fc.integer({ min: 0, max: 12 }), isExclusive: fc.boolean() })
  const part = fc.oneof(
    bound.map(({ value }) => ({ xml: `<Exact>${value}</Exact>`, has: (number: number) => number === value })),
    fc.constantFrom('Lower', 'Upper').chain((side) =>
      bound.map(({ value, isExclusive }) => ({
        xml: `<${side}BoundedRange exclusiveBound="${isExclusive}">${value}</${side}BoundedRange>`,
        has: (number: number) => (number === value ? !isExclusive : side === 'Lower' ? number > value : number < value),
      })),
    ),
    fc.tuple(bound, bound).map(([lower, { value, isExclusive }]) => {
      const upper = lower.value + value + 1
      return {
        xml: `<Range><LowerBound exclusiveBound="${lower.isExclusive}">${lower.value}</LowerBound><UpperBound exclusiveBound="${isExclusive}">${upper}</UpperBound></Range>`,
        has: (number: number) =>
          (lower.isExclusive ? number > lower.value : number >= lower.value) &&
          (isExclusive ? number < upper : number <= upper),
      }
    }),
  )

  test('contains exactly the numbers in its intervals', () => {
    fc.assert(
      fc.property(fc.array(part, { minLength: 1, maxLength: 4 }), (parts) => {
        const range = rangeOf(parts.map(({ xml }) => xml).join(''))
        const condition = parseExpression(range.condition('Cores'))
        const numbers = Array.from({ length: 40 }, (_, index) => index)
        const expected = numbers.filter((number) => parts.some(({ has }) => has(number)))
        expect(numbers.filter((Cores) => evaluate(condition, { my: scopeOf({ Cores }) }) === true)).toEqual(expected)
        expect(range.smallestInteger(0)).toBe(expected[0])
      }),
    )
  })

  test('supports an epsilon', () => {
    expect(rangeOf('<Exact epsilon="0.5">2</Exact>').condition('Load')).toBe('Load >= 1.5 && Load <= 2.5')
  })
})

describe('a sweep', () => {
  const bindings = '<s:NamespaceBinding prefix="q" ns="http://schemas.ggf.org/jsdl/2005/11/jsdl-posix"/>'
  const assign = (match: string, values: string): string =>
    `<s:Assignment><s:DocumentNode>${bindings}<s:Match> ${match} </s:Match></s:DocumentNode>${values}</s:Assignment>`
  const echo = application(
    '<p:Executable>/bin/echo</p:Executable>',
    '<p:Argument>a-x-b</p:Argument>',
    '<p:Argument>?</p:Argument>',
  )

  test('can nest one loop in another', () => {
    const job = read(
      document(
        echo,
        `<s:Sweep>${assign('substring(//q:Argument[1], 3, 1)', "<f:Values><f:Value>red</f:Value><f:Value>-n $it's</f:Value></f:Values>")}
        <s:Sweep>${assign('//q:Argument[2]', '<f:LoopInteger start="10" end="14" step="2"/>')}</s:Sweep></s:Sweep>`,
      ),
    )
    expect(job.description.array).toEqual({ indexes: '0-5' })
    const texts = Array.from(
      { length: 6 },
      (_, index) => runText(job, { env: { ROOST_ARRAY_INDEX: String(index) } }).stdout,
    )
    expect(texts).toEqual(
      ['red', "-n $it's"].flatMap((word) => [10, 12, 14].map((number) => `a-${word}-b ${number}\n`)),
    )
  })

  test('can change the URIs of staged files', () => {
    const staging = '<DataStaging><FileName>a</FileName><Source><URI>lfn:/home/N.in</URI></Source></DataStaging>'
    const sweep = assign('substring(//q:URI, 11, 1)', '<f:LoopInteger start="10" end="11"/>').replace(
      'jsdl-posix',
      'jsdl',
    )
    expect(read(document(echo + staging, `<s:Sweep>${sweep}</s:Sweep>`)).description.stage).toMatchObject({
      from: [{ name: 'a', url: 'home:/{p1}.in' }],
      parameters: { p1: ['10', '11'] },
    })
  })

  test('can loop over fractions with exceptions', () => {
    const values = '<f:LoopDouble start="0.1" end="0.4" step="0.1"><f:Exception value="0.2"/></f:LoopDouble>'
    const job = read(document(echo, `<s:Sweep>${assign('//q:Argument[2]', values)}</s:Sweep>`))
    expect(runText(job, { env: { ROOST_ARRAY_INDEX: '1' } }).stdout).toBe('a-x-b 0.3\n')
    expect(job.description.array).toEqual({ indexes: '0-2' })
  })

  test.each([
    ['nothing', '//q:Argument[3]', 'matches nothing in this document'],
    ['characters that are not there', 'substring(//q:Argument[2], 2, 1)', 'out of range'],
    ['an unknown prefix', '//x:Argument', 'no `NamespaceBinding`'],
    ['unsupported XPath', '//q:Argument[last()]', 'only paths such as'],
    ['a fixed element', '//q:WallTimeLimit', 'a sweep cannot change'],
  ])('that matches %s is refused', (_what, match, words) => {
    const sweep = `<s:Sweep>${assign(match, '<f:LoopInteger start="1" end="2"/>')}</s:Sweep>`
    const limited = echo.replace('</p:POSIX', '<p:WallTimeLimit>9</p:WallTimeLimit></p:POSIX')
    expect(errorOf(document(limited, sweep)).message).toContain(words)
  })
})

describe('reports errors with their position', () => {
  test.each([
    ['a duplicate element', `${TRUE}\n${TRUE}`, 'JOB_MALFORMED', 3, 1, 'once'],
    [
      'an unknown element',
      `${TRUE}\n<Resorces/>`,
      'JOB_MALFORMED',
      3,
      1,
      'Resorces: unknown element in `JobDescription`',
    ],
    [
      'no number',
      `${TRUE}\n<Resources><IndividualCPUCount><Exact>x</Exact></IndividualCPUCount></Resources>`,
      'JOB_MALFORMED',
      3,
      32,
      'a number',
    ],
    ['an empty range', `${TRUE}\n<Resources><TotalCPUCount/></Resources>`, 'JOB_MALFORMED', 3, 12, 'a range'],
    [
      'too many hosts',
      `${TRUE}\n<Resources><TotalResourceCount><Exact>1e6</Exact></TotalResourceCount></Resources>`,
      'JOB_MALFORMED',
      3,
      12,
      'a whole number from 1 to 1000',
    ],
    ['no program', application(), 'JOB_FIELD_UNSUPPORTED', 2, 14, 'nothing to run'],
    [
      'an unsupported source',
      `${TRUE}\n<DataStaging><FileName>a</FileName><Source><URI>gsiftp://a/b</URI></Source></DataStaging>`,
      'JOB_FIELD_UNSUPPORTED',
      3,
      44,
      'cannot stage',
    ],
    [
      'one name for two files',
      `${TRUE}${'\n<DataStaging><FileName>a</FileName><Source><URI>http://a/b</URI></Source></DataStaging>'.repeat(2)}`,
      'JOB_MALFORMED',
      4,
      44,
      'two input files are named `a`',
    ],
    [
      'an unsupported target',
      `${TRUE}\n<DataStaging><FileName>a</FileName><Target><URI>srm://a/b</URI></Target></DataStaging>`,
      'JOB_FIELD_UNSUPPORTED',
      3,
      44,
      'cannot stage',
    ],
    [
      'a path outside the sandbox',
      `${TRUE}\n<DataStaging><FileName>a</FileName><Source><URI>../b</URI></Source></DataStaging>`,
      'JOB_MALFORMED',
      3,
      44,
      'a relative path',
    ],
  ])('%s', (_what, text, code, line, column, words) => {
    const error = errorOf(document(text))
    expect({ code: error.code, line: error.line, column: error.column }).toEqual({ code, line, column })
    expect(error.message).toContain(words)
  })

  test.each([
    ['a custom entity', '<!DOCTYPE a [<!ENTITY b "/bin/true">]>', '&b;'],
    ['an external entity', '<!DOCTYPE a [<!ENTITY b SYSTEM "file:///etc/passwd">]>', '&b;'],
    ['deep nesting', '', '<a>'.repeat(200) + '</a>'.repeat(200)],
    ['nesting that overflows the stack', '', '<a>'.repeat(13_000) + '</a>'.repeat(13_000)],
    ['a prefix without a namespace', '', '<constructor:a/>'],
  ])('%s is refused', (_what, prolog, text) => {
    const error = errorOf(prolog + document(application(`<p:Executable>${text}</p:Executable>`)))
    expect(error.code).toBe('JOB_MALFORMED')
  })
})

type Reasons = readonly (readonly [pattern: RegExp, code: string, words: string])[]

/** The case files that are rejected even with mappings, and why. */
const REFUSED: Reasons = [
  // The schema rejects these too.
  [/ls-malformed/, 'JOB_MALFORMED', 'end tag'],
  [/date-stage-out/, 'JOB_MALFORMED', 'a job description'],
  [/ems_big/, 'JOB_MALFORMED', 'at most'],
  [/range2/, 'JOB_MALFORMED', 'a `JobDefinition`'],
  [/staging_3/, 'JOB_MALFORMED', 'a `FileName`'],
  [/DryRun/, 'JOB_FIELD_UNSUPPORTED', 'nothing to run'],
  // Templates, in which a script must replace PLENGTH with a number.
  [/mv-files|sweep-mpi/, 'JOB_FIELD_UNSUPPORTED', 'must be numbers'],
  // Their authors made up a scheme to test a failure.
  [/invalid-input|stagein_problem/, 'JOB_FIELD_UNSUPPORTED', 'cannot stage'],
]

/** The case files that need the mappings in `SITE`. */
const UNMAPPED: Reasons = [
  [/core-fault|singularity|Tests_stage-|queueF.*hostname|code-hess/, 'JOB_FIELD_UNSUPPORTED', 'cannot stage `rns:'],
  [/gridftp/, 'JOB_FIELD_UNSUPPORTED', 'cannot stage `gsiftp:'],
  [/with-stage-ins/, 'JOB_FIELD_UNSUPPORTED', 'cannot stage `test:'],
  [/with_resources|inline|testConditional/, 'JOB_FIELD_UNSUPPORTED', '`plugins.aem.applications`'],
]

const SITE = readSiteMappings({
  uris: { gsiftp: 'sftp', rns: 'home:/', test: 'home:/' },
  applications: { Date: '/bin/date', 'TestConditionalArgs/1.0': '/usr/bin/env' },
})
const files = caseFiles('jsdl')
describe('real documents from four grids (../shared/cases/jsdl, or ROOST_CASES)', NEEDS_CASES, () => {
  test.each([
    ['as they are', undefined, [...REFUSED, ...UNMAPPED], { all: 20, valid: 16 }],
    ['with mappings', SITE, REFUSED, { all: 32, valid: 27 }],
  ])('are accepted %s, or refused for a known reason', (_how, site, reasons, counts) => {
    const results = files.map((one) => ({ ...one, ...readCase('jsdl', one.file, { site: () => site }) }))
    for (const { file, error } of results) {
      const [, code, words = ''] = reasons.find(([pattern]) => pattern.test(file)) ?? []
      if (code === undefined) expect(error, file).toBeUndefined()
      else expect(error, file).toMatchObject({ code, message: expect.stringContaining(words) })
    }
    const accepted = results.filter(({ jobs }) => jobs.length === 1)
    const valid = accepted.filter(({ expected }) => expected.includes('XSD: valid'))
    expect({ all: accepted.length, valid: valid.length }).toEqual(counts)
  })

  test('have the expected limits, variables and sweeps', () => {
    const limits = readCase('jsdl', 'arc-test__TestPOSIXCompliance_1.xml').jobs[0]!.description
    expect(limits).toMatchObject({
      limits: { timeMs: 50_000, memoryBytes: 104_857_600 },
      env: { var1: 'value1', var3: 'value3' },
    })
    const sweep = readCase('jsdl', 'genesis__EMS_Tests_queueFunctionalityTests_ls-parameter-sweep-1000.jsdl').jobs[0]!
    expect(sweep.description).toMatchObject({
      array: { indexes: '0-999' },
      run: expect.stringContaining('SWEEP_1=$((1 + ROOST_ARRAY_INDEX))'),
    })
  })
})
