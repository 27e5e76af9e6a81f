import { appendFileSync, mkdirSync, readFileSync, renameSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { asciiJson, AUDIT_ARGS_CHARS_MAX, redactTickets } from '../../overlay/index.ts'

const FILE = 'commands.jsonl'
/** The size at which the file replaces the older one. */
const FILE_BYTES_MAX = 1024 * 1024

/** Commands whose arguments can be a ticket. They are not stored anywhere. */
const SECRET = /^(join|up|vo login)( |$)/
/** Matches a ticket, or a URL with a password, in any other command. */
const CREDENTIAL = /roost\d-[\w-]{60}|:\/\/[^/\s:]*:[^/\s]*@/
/** Commands that take no program, variable, path or credential. Only their arguments go into the grid's audit log. */
const PUBLIC = new RegExp(
  `^(${[
    '(job )?(hold|release|suspend|resume|requeue|signal|resize|checkpoint|migrate)',
    'cancel|reserve|forgive|invite|down|app',
    'node (label|drain|undrain|offer|pause|resume|share|unshare|isolation|guests|account|forgive)',
    'vo (revoke|role|group|tickets|policy|quota|queue|handover|rename|logout|rotate)',
  ].join('|')})( |$)`,
)

/** A command line as it was typed on this machine, without global flags. */
export interface Invocation {
  readonly id: string
  readonly args: readonly string[]
  readonly directory: string
}

/** Returns whether other machines may see a command line. A URL can contain a password or token. */
export function isPublic(args: readonly string[]): boolean {
  const line = args.join(' ')
  return (
    PUBLIC.test(line) &&
    redactTickets(line) === line &&
    !/:\/\/|:\S*@/.test(line) &&
    asciiJson(args).length <= AUDIT_ARGS_CHARS_MAX
  )
}

/** Keeps a command line in the user's private state for `roost history`, and returns its `COMMAND_HEADER`. */
export function noteInvocation(stateDir: string, args: readonly string[]): string {
  const id = Math.floor((1 + Math.random()) * 2 ** 32)
    .toString(16)
    .slice(1)
  const line = args.join(' ')
  if (SECRET.test(line) || CREDENTIAL.test(line)) return id
  const file = join(stateDir, FILE)
  try {
    const size = statSync(file, { throwIfNoEntry: false })?.size
    if (size === undefined) mkdirSync(stateDir, { recursive: true, mode: 0o700 })
    else if (size > FILE_BYTES_MAX) renameSync(file, `${file}.old`)
    appendFileSync(file, `\n${JSON.stringify({ id, args, directory: process.cwd() })}`, { mode: 0o600 })
  } catch {
    // Without the note, the history shows what the grid has recorded.
  }
  return isPublic(args) ? `${id} ${asciiJson(args)}` : id
}

/** Returns this machine's recent command lines by id. Skips missing files and damaged lines. */
export function readInvocations(stateDir: string): Map<string, Invocation> {
  const invocations = new Map<string, Invocation>()
  for (const name of [`${FILE}.old`, FILE])
    for (const line of attempt(() => readFileSync(join(stateDir, name), 'utf8'))?.split('\n') ?? []) {
      const invocation = attempt(() => JSON.parse(line) as Invocation)
      if (Array.isArray(invocation?.args)) invocations.set(invocation.id, invocation)
    }
  return invocations
}

function attempt<Value>(read: () => Value): Value | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}
