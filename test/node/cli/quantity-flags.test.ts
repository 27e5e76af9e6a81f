// @module-tag slow
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { devNull, tmpdir } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { afterAll, expect, test } from 'vitest'
import { runCommandLine } from '../../../node/cli/index.ts'
import { builtInPlugins } from '../../../node/main.ts'
import { listCommands } from '../../../scripts/docs/cli-reference.ts'

/** The spellings of one quantity in each row. */
const SPELLINGS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  '<duration>': [
    ['90s', '1.5 MIN', '0:01:30'],
    ['14d', '2w'],
  ],
  '<size>': [['1536MiB', '1.5 gib', '1536M']],
}
const NONSENSE = 'plenty'

/** The flags that this test cannot try. */
const UNTRIED = [
  // These would start something, or contact other machines.
  ...['up', 'join', 'deploy', 'fs mount', 'vo login'],
  // These first look up what they change.
  ...['alerts create', 'alerts edit', 'fs snap schedule', 'job update', 'rerun', 'reserve modify'],
  // This is read as by sbatch.
  'submit --mem',
]
const home = mkdtempSync(join(tmpdir(), 'roost-flags-'))
afterAll(() => rmSync(home, { recursive: true, force: true }))
writeFileSync(join(home, 'job.yaml'), 'run: "true"')

const ARGUMENTS: Readonly<Record<string, string | readonly string[]>> = {
  command: ['--', 'true'],
  paths: 'home:/a',
  path: 'home:/a',
  directory: 'home:/a',
  size: '1GiB',
  value: '1',
}
/** What else a command needs before it reads its flags. */
const MORE_WORDS: Readonly<Record<string, readonly string[]>> = {
  run: ['true'],
  'run --checkpoint-within': ['--checkpoint-signal=USR1', 'true'],
  submit: [join(home, 'job.yaml')],
  'submit --checkpoint-within': ['--checkpoint-signal=USR1', join(home, 'job.yaml')],
  'app publish': ['--port=8080'],
  'space object txn': ['--put=a=1'],
  sql: ['--follow', 'SELECT 1'],
  'sql publish': ['a=1'],
}

const flags = (await listCommands()).flatMap(({ words, command }) =>
  command.options.flatMap(({ flags: usage, long }) => {
    const [path, kind] = [words.join(' '), /<(duration|size)>$/.exec(usage)?.[0]]
    const name = `${path} ${long}`
    if (kind === undefined || UNTRIED.includes(path) || UNTRIED.includes(name)) return []
    const required = command.options.filter((other) => other.mandatory && other.long !== long)
    const operands = command.registeredArguments.filter((argument) => argument.required)
    const lineWith = (value: string): string[] => [
      ...words,
      ...required.flatMap((other) => [other.long!, other.flags.endsWith('<duration>') ? '1h' : 'read']),
      `${long}=${value}`,
      ...operands.flatMap((operand) => ARGUMENTS[operand.name()] ?? 'example'),
      ...(MORE_WORDS[name] ?? MORE_WORDS[path] ?? []),
    ]
    return { name, kind, lineWith }
  }),
)

/** Runs a command without a daemon, and returns the code of its error. */
async function errorOf(words: readonly string[]): Promise<string | undefined> {
  const [stdout, stderr] = [new PassThrough(), new PassThrough()]
  const refuse = (): Promise<number> => Promise.reject(new Error('this test must not start anything'))
  const env = { HOME: home, ROOST_DATA: join(home, 'data'), ROOST_CONFIG_DIR: join(home, 'config') }
  const host = { stdout, stderr, env, entry: devNull, version: '0', builtInPlugins }
  await runCommandLine(['--json', ...words], { ...host, runDaemon: refuse, runSimulator: refuse })
  return /"code": ?"(\w+)"/.exec((await text(stdout.end())) + (await text(stderr.end())))?.[1]
}

test.each(flags)('$name reads the common spellings', async ({ kind, lineWith }) => {
  const outcomes = new Set<string | undefined>()
  for (const [plain, ...others] of SPELLINGS[kind]!) {
    // A quantity may be out of the flag's range.
    const expected = await errorOf(lineWith(plain!))
    outcomes.add(expected)
    for (const other of others) expect(await errorOf(lineWith(other)), other).toBe(expected)
  }
  expect(outcomes).toContain('DAEMON_UNREACHABLE')
  expect(['USAGE', 'JOB_MALFORMED']).toContain(await errorOf(lineWith(NONSENSE)))
})
