import { nearest, RoostError } from '../../overlay/index.ts'

export interface Option {
  readonly name: string
  readonly letter: string | undefined
  readonly value: 'required' | 'optional' | 'none'
}

/** The command line of one of Slurm's programs. */
export interface Syntax {
  readonly program: string
  readonly options: readonly Option[]
  /** Set if the first operand ends the options, because it starts a command. */
  readonly takesCommand?: true
  /** Returns the options that a long name can mean. Default: those that start with it. */
  readonly optionsNamed?: (written: string) => readonly Option[]
}

export interface Arguments {
  /** The long name and value of each option, in order. A flag has an empty value. */
  readonly given: readonly (readonly [name: string, value: string])[]
  /** The last value of each option. */
  readonly options: Map<string, string>
  readonly operands: string[]
}

/** Splits arguments as getopt_long(3) does. Throws `USAGE`. */
export function parseArguments(words: readonly string[], syntax: Syntax): Arguments {
  const given: [string, string][] = []
  const operands: string[] = []
  const rest = [...words]
  const set = (option: Option, attached: string | undefined): void => {
    const value = attached ?? (option.value === 'required' ? rest.shift() : '')
    if (value === undefined) throw usageError(`--${option.name} needs a value`)
    if (value && option.value === 'none') throw usageError(`--${option.name} takes no value`)
    given.push([option.name, value])
  }
  for (let word; (word = rest.shift()) !== undefined && word !== '--';) {
    if (!/^-./s.test(word)) {
      operands.push(word)
      if (syntax.takesCommand) break
      continue
    }
    const [, name, attached] = /^--([^=]*)(?:=(.*))?$/s.exec(word) ?? []
    if (name !== undefined) set(longOption(name, syntax), attached)
    for (let at = 1; name === undefined && at < word.length; at++) {
      const letter = word[at]
      const option = syntax.options.find((known) => known.letter === letter)
      if (!option) throw usageError(`unknown option -${letter}; see ${syntax.program} --help`)
      set(option, (option.value !== 'none' && word.slice(at + 1)) || undefined)
      if (option.value !== 'none') break
    }
  }
  return { given, options: new Map(given), operands: [...operands, ...rest] }
}

function longOption(written: string, { program, options, optionsNamed }: Syntax): Option {
  const name = written.replace('_', '-').replace(/^tasks/, 'ntasks')
  const matches = optionsNamed?.(written) ?? options.filter((option) => option.name.startsWith(name))
  const option = matches.length === 1 ? matches[0] : matches.find((match) => match.name === name)
  if (option) return option
  const guess =
    matches[0]?.name ??
    nearest(
      name,
      options.map((known) => known.name),
    )
  const hint = guess === undefined ? `see ${program} --help` : `did you mean --${guess}?`
  throw usageError(`${matches.length > 1 ? 'ambiguous' : 'unknown'} option --${written}; ${hint}`)
}

/** Reads options written as `name/letter`, followed by `=` if a value is required or `?` if one may be attached. */
export function optionsIn(table: string): Option[] {
  return Array.from(table.matchAll(/([\w-]+)(?:\/(\w))?([=?])?/g), ([, name = '', letter, mark]) => ({
    name,
    letter,
    value: mark === '=' ? 'required' : mark === '?' ? 'optional' : 'none',
  }))
}

/** Returns one line of help for each option. */
export function optionLines(options: readonly Option[]): string[] {
  return options.map(({ name, letter }) => `  ${letter ? `-${letter},` : '   '} --${name}`)
}

export function usageError(message: string): RoostError {
  return new RoostError('USAGE', message)
}
