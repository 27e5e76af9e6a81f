import type { Command } from 'commander'
import { RoostError } from '../../../overlay/index.ts'

/** A word of the user's command, or one of roost's options with its value. */
interface Token {
  readonly text: string
  readonly isOption: boolean
}

/**
 * Throws `USAGE` if one of roost's options follows the program's name in `run`, where it may be meant for the program.
 * `args` is the whole command line.
 */
export function checkLateOptions(command: Command, args: readonly string[]): void {
  const tokens = tokensOf(command, args) ?? []
  const [name, program, ...rest] = tokens.filter(({ isOption }) => !isOption)
  if (name?.text !== command.name() || !program) return
  const late = tokens.slice(tokens.indexOf(program)).filter(({ isOption }) => isOption)
  const [first] = late
  if (!first) return
  // A quoted command line has its own arguments in it, and scripts append --json to any command.
  if (rest.length === 0 && (/\s/.test(program.text) || late.every(({ text }) => text === '--json'))) return
  throw new RoostError('USAGE', `${first.text} could be an option of roost or of ${program.text}`, {
    hint: "put roost's options first, then `--`, then the command",
  })
}

/** Splits a command line as the parser will. Returns undefined if the parser will report an unknown option. */
function tokensOf({ options, parent }: Command, args: readonly string[]): Token[] | undefined {
  const known = [...options, ...(parent?.options ?? []), { short: '-h', long: '--help', required: false }]
  const tokens: Token[] = []
  const rest = [...args]
  while (rest.length > 0) {
    const text = rest.shift()!
    if (text === '--') return [...tokens, ...rest.map((word) => ({ text: word, isOption: false }))]
    if (!/^-[^\d.]/.test(text)) {
      tokens.push({ text, isOption: false })
      continue
    }
    const flags = text.startsWith('--')
      ? [text.replace(/=.*/s, '')]
      : text
          .slice(1)
          .split('')
          .map((letter) => `-${letter}`)
    const found = flags.map((flag) => known.find(({ short, long }) => flag === short || flag === long))
    // In a group of letters, everything after the first one with a value is that value.
    const at = found.findIndex((option) => !option || option.required)
    if (at !== -1 && !found[at]) return undefined
    const takesNext = at === flags.length - 1 && !text.includes('=')
    tokens.push({ text: [text, ...rest.splice(0, Number(takesNext))].join(' '), isOption: true })
  }
  return tokens
}
