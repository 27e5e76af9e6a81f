import type { Writable } from 'node:stream'
import { asRoostError, EXIT, RoostError } from '../../overlay/index.ts'
import { inLocalTime, printable, printableJson } from '../../lib/terminal/index.ts'

/** Errors that name a time in UTC. In others, such a time is the user's own text. */
const ABOUT_TIMES: ReadonlySet<string> = new Set(['CONFLICT', 'CREDENTIAL_EXPIRED', 'QUOTA_EXCEEDED', 'TICKET_EXPIRED'])

export interface FailureOptions {
  readonly json: boolean
  /** Also prints the stack trace and the causes. */
  readonly verbose: boolean
  /** Warnings to include in the JSON record. */
  readonly warnings?: readonly string[]
}

/**
 * Prints an error on stderr: one line for what failed and one for what to do, or a JSON record with `--json`. Returns
 * the exit status.
 */
export function reportFailure(
  thrown: unknown,
  stderr: Writable,
  { json, verbose, warnings = [] }: FailureOptions,
): number {
  if (thrown instanceof QuietExit) return thrown.status
  const error = isAbort(thrown) ? new RoostError('CANCELLED', 'interrupted', { cause: thrown }) : asRoostError(thrown)
  if (json) stderr.write(`${printableJson({ ...error.toJSON(), ...(warnings.length > 0 && { warnings }) })}\n`)
  else stderr.write(`${printable(describeFailure(error))}\n`)
  if (verbose && !json) stderr.write(`${printable(stackOf(error))}\n`)
  return error.exitCode
}

/** Recognises the error that Node.js functions throw when Ctrl-C aborts their signal. */
function isAbort(thrown: unknown): boolean {
  return thrown instanceof Error && thrown.name === 'AbortError'
}

function describeFailure(error: RoostError): string {
  const uncertainty = error.certain || error.code === 'INTERNAL' ? '' : '; the operation may still have taken effect'
  const caret = caretUnder(error)
  const message = ABOUT_TIMES.has(error.code) ? inLocalTime(error.message) : error.message
  return [`roost: ${message} (${error.code}${uncertainty})`, ...(caret ? [caret] : []), error.hint].join('\n')
}

/** Returns the offending source line with a caret under the column, if the error includes its source. */
function caretUnder(error: RoostError): string | undefined {
  const source = error.data?.['source']
  if (typeof source !== 'string' || error.column === undefined) return undefined
  const line = source.split('\n')[(error.line ?? 1) - 1]
  // A caret under an empty line would not help.
  if (line === undefined || line.trim() === '') return undefined
  const start = Math.max(0, error.column - 1 - CARET_CONTEXT_CHARS)
  const shown = line.slice(start, start + 2 * CARET_CONTEXT_CHARS).replace(/\t/g, ' ')
  return `  ${shown}\n  ${' '.repeat(error.column - 1 - start)}^`
}

/** How many characters of a long line are shown on each side of the caret. */
const CARET_CONTEXT_CHARS = 60

function stackOf(error: Error): string {
  const stack = error.stack ?? error.message
  return error.cause instanceof Error ? `${stack}\ncaused by ${stackOf(error.cause)}` : stack
}

/** Exits with a status and no further message, for example after a failed job or check. */
export class QuietExit extends Error {
  readonly status: number

  constructor(status: number) {
    super(`exit status ${status}`)
    this.status = status
  }
}

/** Converts a Commander error. Its message starts with `error: ` and may end with a suggestion in parentheses. */
export function fromCommander(
  error: { readonly code: string; readonly message: string; readonly exitCode: number },
  command: string,
): Error {
  if (error.exitCode === EXIT.ok) return new QuietExit(EXIT.ok)
  if (error.code === 'commander.help') return new QuietExit(EXIT.usage)
  const [first = '', ...rest] = error.message.replace(/^error: /, '').split('\n')
  const suggestion = /\((Did you mean .*)\)/.exec(rest.join(' '))?.[1]
  return new RoostError('USAGE', first, {
    hint: suggestion ? `d${suggestion.slice(1)}` : `see \`roost help${command && ` ${command}`}\``,
  })
}
