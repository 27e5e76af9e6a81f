import { basename } from 'node:path'

const SHELL = /^(ba|da|k|z|a)?sh$/
/** Commands that only prepare for the program. */
const PREPARATION = /^(cd|export|set|source|\.|module|mkdir|ulimit|umask|conda\s+activate)(\s|$)/
/** Words before the program in its own command. */
const PREFIX = /^(\w+=.*|exec|env|time|nice|nohup|-.*)$/
const NAME = /^\w[\w.-]{0,63}$/

/** Returns the name of the program behind a shell and its preparations, if it has a plain one. */
export function programNameOf(words: readonly string[]): string | undefined {
  const commands = words.length === 1 ? words.join('').split(/&&|[;\n]/) : undefined
  const main = commands?.map((command) => command.trim()).find((command) => command && !PREPARATION.test(command))
  const own = commands ? (main?.split(/\s+/) ?? []) : words
  const [program = '', ...rest] = own.slice(own.findIndex((word) => !PREFIX.test(word)))
  const name = basename(program.replaceAll(/["']/g, ''))
  const operandAt = rest.findIndex((word) => !word.startsWith('-'))
  if (SHELL.test(name) && operandAt !== -1)
    return programNameOf(commands ? [rest.slice(operandAt).join(' ').replace(/^["']/, '')] : [rest[operandAt]!])
  return NAME.test(name) ? name : undefined
}
