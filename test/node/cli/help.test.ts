import { PassThrough } from 'node:stream'
import type { Command } from 'commander'
import { expect, test } from 'vitest'
import { descendants, NOUNS } from '../../../node/cli/command-tree.ts'
import { runCommandLine, type CommandLineHost } from '../../../node/cli/index.ts'
import { addAllPluginCommands } from '../../../node/cli/plugin-commands.ts'
import { createProgram } from '../../../node/cli/program.ts'
import { createSession } from '../../../node/cli/session.ts'
import { builtInPlugins } from '../../../node/main.ts'
import { SLOW } from '../../support/long-test.ts'

const stdout = new PassThrough({ encoding: 'utf8' })
const unused = (): Promise<number> => Promise.reject(new Error('help must not run anything'))
const host: CommandLineHost = {
  stdout,
  stderr: stdout,
  entry: '',
  version: '0',
  env: {},
  builtInPlugins,
  runDaemon: unused,
  runSimulator: unused,
}

async function help(...args: string[]): Promise<string> {
  expect(await runCommandLine([...args, '--help', '--config', '/dev/null'], host)).toBe(0)
  return stdout.read() as string
}

async function loadProgram(): Promise<Command> {
  const session = createSession(host, { json: false, verbose: false, config: '/dev/null' })
  const program = createProgram(session)
  await addAllPluginCommands(program, session)
  return program
}

function subcommands(program: Command): [string, Command][] {
  return descendants(program)
    .slice(1)
    .map(({ words, command }) => [words.join(' '), command])
}

/** Parses an example without running it, and returns the path of the command that it invokes. */
async function parse(example: string): Promise<string | undefined> {
  const program = await loadProgram()
  let invoked: string | undefined
  for (const [path, command] of subcommands(program)) command.action(() => void (invoked = path))
  const words = example.match(/'[^']*'|"[^"]*"|\S+/g)!
  const end = words.findIndex((word) => /^[|<>#]/.test(word))
  const args = words.slice(0, end === -1 ? undefined : end).map((word) => word.replace(/^['"]|['"]$/g, ''))
  await program.parseAsync(args, { from: 'user' })
  return invoked
}

test('shows the daily commands on one screen', async () => {
  const text = await help()
  expect(text.split('\n').length).toBeLessThanOrEqual(45)
  expect(text.match(/^ {2}\w+/gm)).toHaveLength(21)
  expect(text).toMatch(/^Jobs:\n {2}run .*\n {2}submit /m)
  expect(text).toContain('roost help --all')
})

test('`help --all` shows every command once, with its subcommands', async () => {
  const text = await help('help', '--all')
  const names = (await loadProgram()).commands.map((command) => command.name())
  expect(text.match(/(?<=^ {2})\w+/gm)!.sort()).toEqual(names.sort())
  expect(text).toMatch(/^ {2}serve .*\n +api, tes, prometheus$/m)
})

test.each(Object.entries(NOUNS))('the commands under `%s` also work without it', SLOW, async (noun, names) => {
  const listing = await help(noun)
  for (const name of names) {
    const text = await help(noun, name)
    expect(listing).toContain(`\n  ${name} `)
    expect(text).toContain(`Usage: roost ${noun} ${name} `)
    expect(await help(name)).toBe(text)
  }
})

test('distinguishes optional from required arguments', async () => {
  const text = await help('fs')
  expect(text).toContain('  ls [paths...] ')
  expect(text).toContain('  find <words...> ')
})

test.each([
  ['jobs', 'did you mean `roost ps`?'],
  ['pause', 'did you mean `roost node pause`?'],
  ['members', 'did you mean `roost vo members`?'],
  ['version', 'did you mean `roost --version`?'],
  ['node list', 'did you mean `roost nodes`?'],
  ['fleet drain', 'did you mean `roost node cordon`?'],
  ['job logs', 'did you mean `roost logs`?'],
  ['suspnd', 'did you mean `roost job suspend`?'],
  ['node forgiv', 'did you mean forgive?'],
  ['hold', 'see `roost help job hold`'],
  ['fleet rollout status -w --nope', "unknown option '--nope'"],
  ['sql --interval 1s x', '--every needs --follow'],
  ['nodes --csv --format glue2', 'cannot print as glue2 and csv'],
  ['ps --every 1ms', '--every must be a duration'],
  ['xyzzy', 'see `roost help --all`'],
  ['tes', 'Usage: roost serve tes'],
  ['serve tes --port x', '--port'],
  ['tes serve --port x', '--port'],
  ['vo quota sett bob', 'did you mean set?'],
  ['vo group create ml', "unknown command 'create'"],
  ['vo tickets ls extra', 'see `roost help vo tickets ls`'],
  ['vo revoke bob --undo', "unknown option '--undo'"],
  ['join /dev/null', '--ticket-file /dev/null'],
])('explains the mistake in `roost %s`', async (line, advice) => {
  expect(await runCommandLine([...line.split(' '), '--config', '/dev/null', '--data', '/dev/null'], host)).toBe(2)
  expect(stdout.read()).toContain(advice)
})

// The simulator has its own parser and help.
const paths = subcommands(await loadProgram()).flatMap(([path]) => (path === 'sim' ? [] : [path]))

test.each(paths)('the help of %s has examples that parse', SLOW, async (path) => {
  const [, section = ''] = (await help(...path.split(' '))).split('\nExamples:\n')
  const invoked = await Promise.all((section.match(/(?<= roost ).*/g) ?? []).map(parse))
  expect(invoked).toContainEqual(expect.stringMatching(`^${path}( |$)`))
})
