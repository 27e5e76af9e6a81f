import { RoostError } from '../../../overlay/index.ts'
import type { HiddenSecrets } from './hidden-secrets.ts'

/** The limit on a call's arguments and environment. Linux allows a program 2 MiB by default. */
export const CALL_BYTES_MAX = 2 * 1024 ** 2

export type Environment = ReadonlyMap<string, string>

/** A call of a tool inside a unit (`ask` in scripts/tasks/spool.sh). Strings have one character per byte. */
export interface ToolCall {
  readonly tool: string
  readonly words: readonly string[]
  readonly cwd: string
  readonly umask: string
  /** False if stdin is /dev/null. */
  readonly hasInput: boolean
  readonly env: Environment
}

export function parseToolCall(bytes: Buffer, secrets: HiddenSecrets): ToolCall {
  if (bytes.length >= CALL_BYTES_MAX)
    throw new RoostError('USAGE', `the arguments and the environment exceed ${CALL_BYTES_MAX} bytes`)
  const [cwd = '', umask = '', input, count, ...rest] = secrets.reveal(bytes.toString('latin1')).split('\0')
  const [tool = '', ...words] = rest.splice(0, Number(count))
  return { tool, words, cwd, umask, hasInput: input !== 'none', env: parseEnvironment(rest) }
}

export function parseEnvironment(entries: readonly string[]): Environment {
  const assignments = entries.filter((entry) => entry.indexOf('=') > 0)
  return new Map(assignments.map((entry) => [entry.slice(0, entry.indexOf('=')), entry.slice(entry.indexOf('=') + 1)]))
}
