import type { Command, CommanderError } from 'commander'
import { ERROR_CODES, EXIT, RoostError } from '../../overlay/index.ts'
import { printableJson } from '../../lib/terminal/index.ts'
import { childOf, moveUnderNouns, nounOf, NOUNS, wordsOf } from './command-tree.ts'
import { fromCommander, QuietExit, reportFailure } from './failure.ts'
import { scanGlobals, type Globals, type Scan } from './globals.ts'
import { groupByTask } from './help-groups.ts'
import { withNames } from './named-keys.ts'
import { addAllPluginCommands, addPluginCommands, addPluginSummaries } from './plugin-commands.ts'
import { createProgram } from './program.ts'
import { createSession, type CommandLineHost, type Session } from './session.ts'
import { Warnings } from './warnings.ts'

export type { CommandLineHost } from './session.ts'

/** Errors that quote the id that the user typed, or list ids to choose from. */
const ABOUT_IDS: ReadonlySet<string> = new Set(['USAGE', 'ID_AMBIGUOUS', 'NODE_NOT_FOUND'])

/** Runs one command line and returns its exit status. Never rejects: errors are printed on stderr. */
export async function runCommandLine(args: readonly string[], host: CommandLineHost): Promise<number> {
  let globals: Globals = { json: args.includes('--json'), verbose: args.includes('--verbose') }
  const warnings = new Warnings()
  let status: number = EXIT.ok
  let session: Session | undefined
  try {
    const scan = scanGlobals(args)
    globals = scan.globals
    if (scan.word === 'sim') return await host.runSimulator(args.toSpliced(args.indexOf('sim'), 1))
    session = createSession(host, globals, warnings, scan.rest)
    await run(args, scan, session)
  } catch (error) {
    if (!(error instanceof QuietExit && error.status === EXIT.ok)) session?.output.setQuiet?.(false)
    if (session && !globals.json && error instanceof RoostError && !ABOUT_IDS.has(error.code))
      error.message = await withNames(error.message, session)
    if (!(error instanceof QuietExit))
      return reportFailure(error, host.stderr, { ...globals, warnings: warnings.list() })
    status = error.status
  }
  if (globals.json && warnings.list().length > 0) host.stderr.write(`${printableJson({ warnings: warnings.list() })}\n`)
  return status
}

async function run(args: readonly string[], scan: Scan, session: Session): Promise<void> {
  const { word, rest } = scan
  const isHelp = scan.words[0] === 'help'
  const words = scan.words.slice(isHelp ? 1 : 0)
  const program = createProgram(session)
  moveUnderNouns(program, word)
  if (word === undefined || word === 'help') {
    const showsAll = rest.includes('--all') || rest.includes('-a')
    await (showsAll ? addAllPluginCommands : addPluginSummaries)(program, session)
    groupByTask(program, { showsAll })
    if (isHelp || showsAll || args.length === 0) return program.outputHelp()
  } else await addCommandsFor(words, program, session)

  const { command, next } = invokedCommand(program, words)
  if (isHelp && next !== undefined) throw await explainUnknown(session, command, next)
  if (isHelp) return command.outputHelp()
  try {
    await program.parseAsync(args, { from: 'user' })
  } catch (error) {
    const path = wordsOf(command).join(' ')
    if (!isCommanderError(error)) throw withHelpOf(path, withFlagName(command, error))
    // A command with both an action and subcommands takes a mistyped subcommand for an argument.
    const isExcess = error.code === 'commander.excessArguments' && command.commands.length > 0
    if (isExcess || error.code === 'commander.unknownCommand')
      throw await explainUnknown(session, command, command.args[0] ?? '')
    throw fromCommander(error, path)
  }
}

/** Adds the plugin commands that a command line needs. A built-in command loads no plugin. */
async function addCommandsFor(
  [word = '', next = '']: readonly string[],
  program: Command,
  session: Session,
): Promise<void> {
  const builtIn = childOf(program, word)
  if (!builtIn) return addPluginCommands(program, session, word)
  if (!Object.hasOwn(NOUNS, word) || childOf(builtIn, next)) return
  if (nounOf(next) === word) await addPluginCommands(program, session, next)
  // The noun's own help is still useful if the settings are invalid.
  else await addAllPluginCommands(program, session).catch(() => {})
}

/** Returns the error for an unknown command, with suggestions from all the commands that can be loaded. */
async function explainUnknown(session: Session, parent: Command, word: string): Promise<RoostError> {
  const { unknownCommand } = await import('./unknown-command.ts')
  const program = createProgram(session)
  await addAllPluginCommands(program, session).catch(() => {})
  return unknownCommand(program, parent.parent ? parent : program, word)
}

/** Returns the command that the leading words name, and the word after them. */
function invokedCommand(
  command: Command,
  [next, ...rest]: readonly string[],
): { command: Command; next: string | undefined } {
  const child = childOf(command, next ?? '')
  return child ? invokedCommand(child, rest) : { command, next }
}

/** Rewrites the daemon's complaint about a field of a request as one about the flag that set it. */
function withFlagName(command: Command, error: unknown): unknown {
  const { requestField, problem } = (error instanceof RoostError && error.data) || {}
  if (typeof requestField !== 'string') return error
  const flag = command.options.find((option) => option.attributeName() === requestField.replace(/(Ms|Bytes)$/, ''))
  return new RoostError('USAGE', `${flag?.long ?? requestField}: ${String(problem)}`, { cause: error })
}

/** Replaces the generic hint of a usage error with a pointer to the command's own help. */
function withHelpOf(path: string, error: unknown): unknown {
  const isGeneral = error instanceof RoostError && error.code === 'USAGE' && error.hint === ERROR_CODES.USAGE.hint
  if (!isGeneral || path === '') return error
  return new RoostError('USAGE', error.message, { cause: error, hint: `see \`roost help ${path}\`` })
}

function isCommanderError(error: unknown): error is CommanderError {
  return error instanceof Error && String((error as Partial<CommanderError>).code).startsWith('commander.')
}
