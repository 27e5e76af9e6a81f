import type { EventEmitter } from 'node:events'
import { existsSync, statSync } from 'node:fs'
import { dirname, extname, isAbsolute, normalize } from 'node:path'
import type { Command } from 'commander'
import { nearest, RoostError } from '../../../overlay/index.ts'
import type { Output } from '../../../overlay/contract/index.ts'
import type { JobText } from '../../description/index.ts'
import type { JobOptions } from '../job-options.ts'
import { checkLateOptions } from './late-options.ts'

/** Options of `run` that many programs have too. After the program's name, they were probably meant for it. */
const AMBIGUOUS = /^(?:-[dit]+|-[dit]*p.*|--(?:detach|commands|port|tty|interactive)(?:=.*)?)$/
/** sbatch's options that many scripts have too. After the file, they go to the script. */
const SCRIPT_FLAGS: ReadonlySet<string> = new Set(['--output', '-o', '-b', '-d', '-H'])
const SHELL_LINE = /^(?!#!)|^#!.*\b(?:ba|da|k|z|t?c)?sh\b/
/** A use of a shell script's arguments. The fields of a quoted awk program do not count. */
const ARGUMENT_USE = /^(?![ \t]*#)(?:(?!awk\b).)*(?:\$\{?(?:[1-9@*]|argv)|\$#|\bgetopts\b)/m
const HELP_FLAGS: ReadonlySet<string> = new Set(['-h', '--help'])

/** Makes `run` accept unquoted patterns, and refuse a command line that it could misread. */
export function guardCommandWords(command: Command): void {
  const parse = command.parseOptions.bind(command)
  // The parent has removed the global options from the words that the command parses.
  const checkWholeLine = (): void => {
    const { rawArgs } = command.parent as Command & { readonly rawArgs: readonly string[] }
    checkLateOptions(command, withExpandedInputs(withExpandedInputs(rawArgs, '--in'), '--each'))
  }
  // `--version` ends the parent's parsing.
  ;(command.parent as unknown as EventEmitter).prependListener('option:version', checkWholeLine)
  command.parseOptions = (words) => {
    const parsed = parse(withExpandedInputs(withExpandedInputs(words, '--in'), '--each'))
    const earlier = earlierOperands(command, words)
    const [program = '', ...args] = [...earlier, ...parsed.operands]
    const before = words.includes('--') ? words.slice(0, words.indexOf('--')) : words
    if (args.length + 2 === words.length - before.length || program === '') return parsed
    requireQuotedPattern(program, command.opts())
    const late = before.slice(earlier.length > 0 ? 0 : before.lastIndexOf(program)).find((word) => AMBIGUOUS.test(word))
    if (late !== undefined)
      throw new RoostError('USAGE', `${late} could be an option of roost or of ${program}`, {
        hint: "put roost's options first, then `--`, then the command",
      })
    checkWholeLine()
    return parsed
  }
}

/** Returns the operands before a command's first option, which its parent has already set aside. */
function earlierOperands({ parent }: Command, words: readonly string[]): string[] {
  return parent?.args.slice(1, -words.length || undefined) ?? []
}

/**
 * Makes `submit` hand the options after its file to the job, as sbatch does. The exceptions are the options in its
 * help, which it reads anywhere before `--`, and misspellings of them, which it refuses. Without `--`, the first job
 * option after the file becomes `lateOption`, for `checkLateOption`.
 */
export function passArgumentsThrough(command: Command, output: Output): void {
  const parse = command.parseOptions.bind(command)
  command.parseOptions = (words) => {
    const operands = earlierOperands(command, words)
    const earlierCount = operands.length
    const own: string[] = []
    const rest = [...words]
    let hasJobFlags = false
    for (let word; (word = rest.shift()) !== undefined && word !== '--';) {
      const flag = word.replace(/=.*/s, '')
      const option = command.options.find(({ short, long }) => flag === short || flag === long)
      const isAfterFile = operands.length > 0
      const isFlag = /^--?[a-z]/i.test(word)
      const isOwn =
        isFlag && (!isAfterFile || HELP_FLAGS.has(flag) || (option?.hidden === false && !SCRIPT_FLAGS.has(flag)))
      if (isFlag && !isOwn && !option) refuseTypo(flag, command)
      hasJobFlags ||= isFlag && !isOwn
      if (isOwn && isAfterFile && option?.helpGroupHeading !== undefined && !words.includes('--'))
        command.setOptionValue('lateOption', command.getOptionValue('lateOption') ?? flag)
      if (isOwn) own.push(word, ...rest.splice(0, option?.required && flag === word ? 1 : 0))
      else operands.push(word)
    }
    if (hasJobFlags)
      output.progress(
        `arguments for the job: ${[...operands.slice(1), ...rest].join(' ')} (roost reads its own options anywhere before \`--\`)`,
        'warning',
      )
    return { ...parse(own), operands: [...operands.slice(earlierCount), ...rest] }
  }
}

/** Throws `USAGE` if an option after the job's file may be meant for the job, because that takes arguments. */
export function checkLateOption(flag: string, file: string, job: JobText, args: readonly string[]): void {
  const text = job.script?.text
  const readsArguments = text !== undefined && (!SHELL_LINE.test(text) || ARGUMENT_USE.test(text))
  if (readsArguments || (args.length > 0 && !job.hasUsedArguments))
    throw new RoostError('USAGE', `${flag} could be an option of roost or of ${file}`, {
      hint: "put roost's options before the file, and the job's after `--`",
    })
}

/** Throws for `--dryrun`, but not for `--model`: a typo rarely changes the first two letters, or the length by much. */
function refuseTypo(flag: string, { options, parent }: Command): void {
  const name = flag.replace(/^-+/, '')
  const similar = [...options, ...(parent?.options ?? [])]
    .filter(({ hidden, long = '' }) => !hidden && !SCRIPT_FLAGS.has(long))
    .map((option) => option.name())
    .filter((known) => known.startsWith(name.slice(0, 2)) && Math.abs(known.length - name.length) <= 1)
  const guess = name.length > 3 ? nearest(name, similar) : undefined
  if (guess !== undefined)
    throw new RoostError('USAGE', `unknown option '${flag}'`, {
      hint: `did you mean --${guess}? If it is for the job, put it after \`--\``,
    })
}

/** Throws if the first operand looks like the second match of an unquoted `--each` pattern. */
export function requireQuotedPattern(operand: string, { each = [] }: JobOptions): void {
  if (existsSync(operand) && each.some((file) => existsSync(file) && extname(file) === extname(operand)))
    throw new RoostError(
      'USAGE',
      `the shell seems to have expanded the pattern of --each, so ${operand} would be run`,
      {
        hint: "put the pattern in quotes, as in --each 'data/*.csv'",
      },
    )
}

/**
 * Rewrites `--in a b c -- CMD`, which the shell makes of an unquoted pattern, into one `--in` per file. The extra words
 * are left alone if they could be the start of the command, as in `--in a.txt grep -- -x a.txt`.
 */
export function withExpandedInputs(args: readonly string[], flag: '--in' | '--each'): string[] {
  const end = args.indexOf('--')
  if (end === -1 || (args[end + 1] ?? '-').startsWith('-')) return [...args]
  const named = new Set(args.filter((_, at) => at < end && args[at - 1] === flag).map(normalize))
  let isInList = false
  return args.flatMap((word, at) => {
    const isExtra =
      isInList &&
      !word.startsWith('-') &&
      !named.has(normalize(word)) &&
      existsSync(word) &&
      !isProgram(word, args[at - 1] ?? '')
    isInList = isExtra || (at < end && args[at - 1] === flag)
    return isExtra ? [flag, word] : word
  })
}

/** Detects a program such as `/bin/cat`, unless it is next to the previous word and so may match the same pattern. */
function isProgram(word: string, previous: string): boolean {
  if (!isAbsolute(word) || dirname(word) === dirname(previous)) return false
  const stats = statSync(word)
  return stats.isFile() && (stats.mode & 0o111) !== 0
}
