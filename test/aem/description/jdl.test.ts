import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { orderJobs, parseJobText, parseJobTexts, type JobText } from '../../../aem/description/index.ts'
import { asRoostError, evaluate, parseExpression, scopeOf, type RoostError } from '../../../overlay/index.ts'
import { caseFiles, readCase } from './cases.ts'
import { runText } from './run-text.ts'
import { NEEDS_CASES } from '../../support/cases.ts'

const read = (...lines: string[]): JobText => parseJobText(lines.join('\n'), 'job.jdl')

function errorOf(...lines: string[]): RoostError {
  try {
    parseJobTexts(lines.join('\n'), 'job.jdl')
  } catch (thrown) {
    return asRoostError(thrown)
  }
  throw new Error(`accepted: ${lines.join('\n')}`)
}

/** Evaluates the job's `where` against a node's attributes. */
function isFor({ description }: JobText, attributes: Parameters<typeof scopeOf>[0]): unknown {
  const scope = scopeOf(attributes)
  return evaluate(parseExpression(description.where), { my: scope, target: scope })
}

describe('JDL', () => {
  test.each([
    ['with brackets', '[ Executable = "/bin/echo"; Arguments = "a b"; ]'],
    ['without', '# comment\nExecutable = "/bin/echo";\n// another\nArguments = "a b";'],
    ['in the old syntax', '# comment\nExecutable = "/bin/echo"\nArguments = "a b"'],
  ])('is parsed %s', (_how, text) => {
    const job = read(text)
    expect(job.description.name).toBe('echo')
    expect(runText(job).stdout).toBe('a b\n')
  })

  test('stages inputs into one directory and keeps outputs', () => {
    const job = read(
      'Executable = "run.sh";',
      'Arguments = "\\"two words\\" $WHO";',
      'StdInput = "in.txt"; StdOutput = "out.txt"; StdError = "out.txt";',
      'Environment = { "WHO=$HOME", "PLAIN=a b" };',
      'InputSandbox = { "data/run.sh", "in.txt" };',
      'OutputSandbox = { "out.txt" };',
    )
    expect(job.description.stage).toEqual({ in: ['data/run.sh', 'in.txt'], out: ['out.txt'] })
    const script = '#!/bin/sh\necho "$1" "$2" "$PLAIN"; cat; echo oh >&2'
    const { sandbox } = runText(job, { inputs: { 'data/run.sh': script, 'in.txt': 'read\n' } })
    expect(readFileSync(join(sandbox, 'out.txt'), 'utf8')).toBe(`two words ${sandbox} a b\nread\noh\n`)
  })

  test('reads from and writes to volumes by logical file name', () => {
    const { description } = read(
      'Executable = "a"; OutputSandbox = "out.txt";',
      'InputSandbox = "lfn:/home/bin/tool";',
      'InputData = { "lfn:/home/data/one.dat", "lfn:///home/two.dat" };',
      'DataRequirements = { [ DataCatalogType = "DLI"; InputData = { "LFN:/work/three.dat" } ] };',
      'OutputSandboxBaseDestURI = "lfn:/home/results/a";',
    )
    expect(description.stage).toEqual({
      in: [],
      from: [
        { name: 'tool', url: 'home:/bin/tool' },
        { name: 'one.dat', url: 'home:/data/one.dat' },
        { name: 'two.dat', url: 'home:/two.dat' },
        { name: 'three.dat', url: 'work:/three.dat' },
      ],
      out: ['out.txt'],
      to: 'home:/results/a',
    })
  })

  test('selects nodes by GLUE names and job attributes', () => {
    const job = read(
      'Executable = "/bin/true";',
      'Least = 2 * Half; Half = 2;',
      'Requirements = other.GlueHostArchitectureSMPSize >= Least && !RegExp("^cream", other.GlueCEUniqueID);',
      'Rank = other.GlueHostMainMemoryRAMSize;',
    )
    expect(isFor(job, { Cores: 4, Name: 'lab-7' })).toBe(true)
    expect(isFor(job, { Cores: 3, Name: 'lab-7' })).toBe(false)
    expect(isFor(job, { Cores: 4, Name: 'cream-1' })).toBe(false)
    expect(job.notes).toEqual([])
  })

  test('drops the condition that a node is in production', () => {
    const production = 'other.GlueCEStateStatus == "Production"'
    const where = (requirements: string): string =>
      read(`Executable = "a"; Requirements = ${requirements};`).description.where
    expect(where(production)).toBe('true')
    expect(where(`( ${production} ) && (Cores > 2 || Cores < 1)`)).toBe('(Cores > 2 || Cores < 1)')
  })

  test('warns about unknown attributes', () => {
    const { notes } = read(
      'Executable = "/bin/true";',
      'Arguemnts = "a";',
      'Rank = -other.GlueCEStateWorstResponseTime;',
    )
    expect(notes).toEqual([
      'job.jdl:3:1: Rank: `GlueCEStateWorstResponseTime` is undefined unless a node has a label with this name',
      'job.jdl:2:1: Arguemnts: unknown attribute, ignored; did you mean `Arguments`?',
    ])
  })

  test('runs MPI processes on one node', () => {
    const { description } = read('JobType = "mpich"; NodeNumber = 4; Executable = "/opt/a"; Arguments = "1";')
    expect(description).toMatchObject({ cores: 4, run: 'exec mpirun -np 4 /opt/a 1', where: 'member("mpi", Software)' })
  })

  test('runs the prologue and epilogue around the job', () => {
    const job = read(
      'Executable = "/bin/echo"; Prologue = "/bin/echo"; PrologueArguments = "1"; Epilogue = "/bin/date";',
    )
    expect(runText(job).stdout).toMatch(/^1\n\n.+\n$/)
  })
})

describe('a parametric job becomes an array', () => {
  test('for a numeric range', () => {
    const job = read(
      '[ JobType = "parametric"; Parameters = 10; ParameterStart = 4; ParameterStep = 3; Executable = "/bin/cat";',
      `Arguments = "in_PARAM_ '_PARAM_'"; InputSandbox = "d/in_PARAM_"; StdOutput = "out_PARAM_.txt"; OutputSandbox = "out_PARAM_.txt" ]`,
    )
    expect(job.description).toMatchObject({
      array: { indexes: '4-9:3' },
      stage: { in: ['d/in4', 'd/in7'], out: ['out*.txt'] },
    })
    const inputs = { 'd/in4': 'four', 'd/in7': 'seven', '7': '!' }
    const { sandbox } = runText(job, { env: { ROOST_ARRAY_INDEX: '7' }, inputs })
    expect(readFileSync(join(sandbox, 'out7.txt'), 'utf8')).toBe('seven!')
  })

  test('for a list of values', () => {
    const job = read(
      'JobType = "parametric"; Parameters = { red, "dark blue", 3 }; Executable = "/bin/echo"; Arguments = "<_PARAM_>";'.replace(
        '<_PARAM_>',
        '\\"_PARAM_\\"',
      ),
    )
    expect(['0', '1', '2'].map((index) => runText(job, { env: { ROOST_ARRAY_INDEX: index } }).stdout)).toEqual([
      'red\n',
      'dark blue\n',
      '3\n',
    ])
  })
})

describe('an input sandbox on the web', () => {
  const stageOf = (...lines: string[]): unknown =>
    parseJobText(['Executable = "run.sh";', ...lines].join('\n'), 'job.jdl').description.stage

  test('is fetched by the nodes, each file under its own name', () => {
    const stage = stageOf('InputSandbox = { "https://lab.example/bin/run.sh?v=2", "near.txt" };')
    expect(stage).toMatchObject({
      in: ['near.txt'],
      from: [{ name: 'run.sh', url: 'https://lab.example/bin/run.sh?v=2' }],
    })
  })

  test('resolves relative names against InputSandboxBaseURI', () => {
    const stage = stageOf(
      'InputSandboxBaseURI = "https://lab.example/jobs/";',
      'InputSandbox = { "run.sh", "a/b.txt" };',
    )
    expect(stage).toMatchObject({
      in: [],
      from: [
        { name: 'run.sh', url: 'https://lab.example/jobs/run.sh' },
        { name: 'b.txt', url: 'https://lab.example/jobs/a/b.txt' },
      ],
    })
  })
})

describe('reports errors with their position', () => {
  test.each([
    ['a syntax error', ['[ Executable = "/bin/true";', '  Rank = ; ]'], 'JOB_MALFORMED', 2, 10, 'expected'],
    ['no program', ['[', '  Arguments = "a"; ]'], 'JOB_MALFORMED', 2, 3, 'Executable: this attribute is required'],
    ['a number instead of a string', ['Executable = 3;'], 'JOB_MALFORMED', 1, 1, 'a quoted string'],
    [
      'a second command in the arguments',
      ['Executable = "a";', 'arguments = "b; rm c";'],
      'JOB_MALFORMED',
      2,
      1,
      '`;` must be quoted',
    ],
    ['an open quote', ['Executable = "a";', 'Arguments = "it\'s";'], 'JOB_MALFORMED', 2, 1, 'unterminated quote'],
    [
      'a path outside the sandbox',
      ['Executable = "a";', 'OutputSandbox = "/etc/x";'],
      'JOB_MALFORMED',
      2,
      1,
      'OutputSandbox: expected a relative',
    ],
    [
      'an unsupported URL scheme',
      ['Executable = "a";', 'InputSandbox = "gsiftp://a/b";'],
      'JOB_FIELD_UNSUPPORTED',
      2,
      1,
      'cannot stage',
    ],
    [
      'a file named by GUID',
      ['Executable = "a";', 'InputData = "guid:135b7b23";'],
      'JOB_FIELD_UNSUPPORTED',
      2,
      1,
      'InputData',
    ],
    [
      'an unknown type',
      ['Executable = "a";', 'JobType = "partitionable";'],
      'JOB_FIELD_UNSUPPORTED',
      2,
      1,
      'partitionable',
    ],
    [
      'a name that no job has',
      ['[ Type = "dag"; Nodes = [ a = [ Description = [ Executable = "a" ] ] ];', 'Dependencies = { { a, b } } ]'],
      'JOB_MALFORMED',
      2,
      1,
      '`b`',
    ],
  ])('%s', (_what, lines, code, line, column, words) => {
    const error = errorOf(...lines)
    expect({ code: error.code, line: error.line, column: error.column }).toEqual({ code, line, column })
    expect(error.message).toContain(words)
  })
})

/** Valid files that use unsupported features, with the expected message. See also docs/reference/formats.md. */
const REFUSED: Readonly<Record<string, string>> = {
  'glite__WMS_regression_35250.jdl': 'including other files is not supported',
}

const files = caseFiles('jdl')
describe('real gLite files (../shared/cases/jdl, or ROOST_CASES)', NEEDS_CASES, () => {
  test.each(files)('$file: $expected', ({ file }) => {
    const { jobs, error } = readCase('jdl', file, {
      uriMap: [
        ['gsiftp:', 'sftp:'],
        ['lfn:', 'home:/'],
      ],
    })
    if (REFUSED[file] === undefined) {
      expect(error).toBeUndefined()
      expect(jobs.length).toBeGreaterThan(0)
    } else
      expect(error).toMatchObject({ code: 'JOB_FIELD_UNSUPPORTED', message: expect.stringContaining(REFUSED[file]) })
  })

  test('contain the expected jobs', () => {
    const elements = (file: string): unknown => readCase('jdl', file).jobs[0]!.description.array
    expect(elements('glite__WMS_regression_27797.jdl')).toEqual({ indexes: '0-1' })
    expect(elements('wmsts__regression_tests_data_79141.jdl')).toEqual({ indexes: '0-0:1' })
    const names = readCase('jdl', 'glite__WMS_regression_31669.jdl').jobs.map((job) => job.description.name)
    expect(names).toEqual(['first', 'second', 'third'])
    const twenty = readCase('jdl', 'wmsts__regression_tests_data_34510.jdl').jobs
    expect(twenty.map((job) => isFor(job, { Cores: 64 }))).toEqual(Array.from({ length: 20 }, () => false))
    const dag = orderJobs(readCase('jdl', 'wmsts__WMS-cli_dag.jdl').jobs)
    expect(
      dag.map(({ text, after }) => [text.description.name, after.map(({ job }) => (job as JobText).description.name)]),
    ).toEqual([
      ['nodeA', []],
      ['nodeB', ['nodeA']],
      ['nodeC', ['nodeB']],
    ])
  })
})
