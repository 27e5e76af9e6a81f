import { basename } from 'node:path'
import { simpleCommandsOf, withoutAssignments } from '../../protocol/index.ts'

const SHELL = /^(ba|da|k|z|a)?sh$/
/** Commands that only prepare for the program. */
const PREPARATION = /^(cd|set|source|\.|module|mkdir|ulimit|umask|conda\s+activate)(\s|$)/
/** Words before the program in its own command. */
const PREFIX = /^(exec|time|nice|nohup|-.*)$/
const NAME = /^\w[\w.-]{0,63}$/

/** Returns the name of the program behind a shell and its preparations, if it has a plain one. */
export function programNameOf(words: readonly string[]): string | undefined {
  const commands = (words.length === 1 ? [...simpleCommandsOf(words[0]!)] : [words]).map(withoutPrefixes)
  const [program = '', ...rest] = commands.find((own) => own.length > 0 && !PREPARATION.test(own.join(' '))) ?? []
  const name = basename(program)
  const operand = rest.find((word) => !word.startsWith('-'))
  if (SHELL.test(name) && operand !== undefined) return programNameOf([operand])
  return NAME.test(name) ? name : undefined
}

function withoutPrefixes(words: readonly string[]): readonly string[] {
  let own = withoutAssignments(words)
  while (PREFIX.test(own[0] ?? '')) own = withoutAssignments(own.slice(1))
  return own
}
