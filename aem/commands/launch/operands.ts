import { existsSync } from 'node:fs'
import { extname } from 'node:path'
import type { Command } from 'commander'
import { nearest, RoostError } from '../../../overlay/index.ts'
import type { Output } from '../../../overlay/contract/index.ts'
import type { JobOptions } from '../job-options.ts'

/** Options of `run` that many programs have too. After the program's name, they were probably meant for it. */
const AMBIGUOUS = /^(?:-[it]+|--(?:port|tty|interactive)(?:=.*)?)$/
/** Splits the command line at `--`, which Commander does not report. */
function splitLine(command: Command): { readonly before: readonly string[]; readonly after?: readonly string[] } {
  const { rawArgs } = command.parent as Command & { readonly rawArgs: readonly string[] }
  const words = rawArgs.slice(rawArgs.indexOf(command.name()) + 1)
  const at = words.indexOf('--')
  return at === -1 ? { before: words } : { before: words.slice(0, at), after: words.slice(at + 1) }
}

/** Returns the command and options of `run`. The names that a shell made of an unquoted pattern go to its option. */
export function runOperands<Options extends JobOptions>(command: Command, options: Options): [readonly string[], Options] {
  const { before, after = [] } = splitLine(command)
  const each = after.length > 0 ? extraValues(before, '--each') : []
  const inputs = after.length > 0 ? extraValues(before, '--in').filter((file) => existsSync(file)) : []
  if (each.length + inputs.length + after.length === command.args.length)
    return [after, { ...options, ...(options.each && { each: [...options.each, ...each] }), ...(options.in && { in: [...options.in, ...inputs] }) }]
  const [program = ''] = command.args
  requireQuotedPattern(program, options)
  const late = before.slice(before.lastIndexOf(program)).find((word) => AMBIGUOUS.test(word))
  if (late !== undefined)
    throw new RoostError('USAGE', `${late} could be an option of roost or of ${program}`, {
      hint: `put roost's options first, then \`--\`, then the command`,
    })
  return [command.args, options]
}

/**
 * Returns the file and the job's arguments for `submit`. An option that roost does not have goes to the job, unless it
 * looks like a misspelling of one that it has.
 */
export function submitOperands(command: Command, output: Output): { readonly file: string; readonly args: readonly string[] } {
  const { after = [] } = splitLine(command)
  const loose = command.args.slice(0, command.args.length - after.length).filter((word) => word !== '--')
  const [file = '', ...args] = [...loose, ...after]
  const known = [...command.options, ...(command.parent?.options ?? [])].flatMap(({ long }) => long?.slice(2) ?? [])
  const unknown = loose.filter((word) => /^--?[a-z]/i.test(word))
  for (const word of unknown) {
    const name = word.replaceAll(/^-+|=.*/gs, '')
    const guess = name.length > 3 ? nearest(name, known) : undefined
    if (word === file || (guess !== undefined && isTypo(name, guess)))
      throw new RoostError('USAGE', `unknown option '${word}'`, {
        hint: `${guess === undefined ? '' : `did you mean --${guess}? `}arguments for the job go after FILE and \`--\``,
      })
  }
  requireQuotedPattern(file, command.opts())
  if (unknown.length > 0)
    output.progress(`arguments for the job: ${args.join(' ')} (roost reads its own options anywhere before \`--\`)`, 'warning')
  return { file, args }
}

/** Tells `--dryrun` from `--model`: a typo rarely changes the first two letters, or the length by more than one. */
function isTypo(name: string, guess: string): boolean {
  return name.slice(0, 2) === guess.slice(0, 2) && Math.abs(name.length - guess.length) <= 1
}

/** Returns the words that follow the value of each use of an option, up to the next option. */
function extraValues(words: readonly string[], flag: string): readonly string[] {
  return words.flatMap((word, at) => {
    const rest = word === flag ? words.slice(at + 2) : []
    const end = rest.findIndex((next) => next.startsWith('-'))
    return end === -1 ? rest : rest.slice(0, end)
  })
}

/** Throws if the first operand looks like the second match of an unquoted `--each` pattern. */
function requireQuotedPattern(operand: string, { each = [] }: JobOptions): void {
  if (existsSync(operand) && each.some((file) => existsSync(file) && extname(file) === extname(operand)))
    throw new RoostError('USAGE', `the shell seems to have expanded the pattern of --each, so ${operand} would be run`, {
      hint: "put the pattern in quotes, as in --each 'data/*.csv'",
    })
}
