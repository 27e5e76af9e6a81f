import { execFileSync } from 'node:child_process'
import { devNull } from 'node:os'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { descendants, type ListedCommand } from '../../node/cli/command-tree.ts'
import { runCommandLine, type CommandLineHost } from '../../node/cli/index.ts'
import { addAllPluginCommands } from '../../node/cli/plugin-commands.ts'
import { createProgram } from '../../node/cli/program.ts'
import { createSession } from '../../node/cli/session.ts'
import { builtInPlugins } from '../../node/main.ts'
import { ROOT, withGeneratedPart } from './pages.ts'

const ENTRY = join(ROOT, 'roost.ts')

export interface CommandHelp {
  readonly words: readonly string[]
  readonly help: string
}

/** Returns the text of docs/reference/cli.md, with the `--help` output of every command. */
export async function cliReference(): Promise<string> {
  return withGeneratedPart('reference/cli.md', (await allHelp()).map(section).join('\n\n'))
}

/** Returns the `--help` output of every command. */
export async function allHelp(): Promise<CommandHelp[]> {
  const all: CommandHelp[] = []
  for (const { words } of await listCommands()) {
    if (words[0] === 'sim') all.push(...simulatorSections(words))
    else all.push({ words, help: await helpOf(words.length > 0 ? words : ['--all']) })
  }
  return all
}

/** Lists the root command and all its descendants alphabetically, including those of the built-in plugins. */
export async function listCommands(): Promise<ListedCommand[]> {
  const session = createSession(helpHost(new PassThrough()), { json: false, verbose: false, config: devNull })
  const program = createProgram(session)
  await addAllPluginCommands(program, session)
  return descendants(program).toSorted((a, b) => (a.words.join(' ') < b.words.join(' ') ? -1 : 1))
}

/** Runs `--help` in this process, ignoring the machine's configuration. A process per command would be too slow. */
async function helpOf(words: readonly string[]): Promise<string> {
  const stdout = new PassThrough()
  const status = await runCommandLine(['--config', devNull, ...words, '--help'], helpHost(stdout))
  if (status !== 0) throw new Error(`roost ${words.join(' ')} --help exited with ${status}`)
  return text(stdout.end())
}

/** Collects the simulator's help from child processes, because it has its own parser that writes to the real stdout. */
function simulatorSections(words: readonly string[]): CommandHelp[] {
  const help = execFileSync(process.execPath, [ENTRY, ...words, '--help'], { encoding: 'utf8' })
  const commandList = /^Commands:\n(?:.+\n)+/m.exec(help)?.[0] ?? ''
  const children = commandList.match(/(?<=^ {2})(?!help )[a-z-]+/gm) ?? []
  return [{ words, help }, ...children.toSorted().flatMap((child) => simulatorSections([...words, child]))]
}

function section({ words, help }: CommandHelp): string {
  return `${words.length > 1 ? '###' : '##'} ${['roost', ...words].join(' ')}\n\n\`\`\`text\n${help.trim()}\n\`\`\``
}

function helpHost(stdout: PassThrough): CommandLineHost {
  return {
    stdout,
    stderr: process.stderr,
    env: {},
    entry: ENTRY,
    version: '0',
    builtInPlugins,
    runDaemon: () => Promise.reject(new Error('printing help must not start a daemon')),
    runSimulator: () => Promise.reject(new Error('printing help must not start the simulator')),
  }
}
