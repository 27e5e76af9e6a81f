import { RoostError } from '../../overlay/index.ts'

/** The flags that every command accepts, in any position. */
export interface Globals {
  readonly json: boolean
  readonly verbose: boolean
  readonly data?: string
  readonly config?: string
  readonly context?: string
}

export interface Scan {
  readonly globals: Globals
  /** The top-level command name, if any. For `help COMMAND`, this is COMMAND. */
  readonly word?: string
  /** The arguments before `--` that are not flags: command names, positional arguments and flag values. */
  readonly words: readonly string[]
  /** All arguments except the global flags. */
  readonly rest: readonly string[]
}

const WITH_VALUE = ['--data', '--config', '--context'] as const

/**
 * Extracts the global flags and the command name before full parsing, because they decide which plugin to load and how
 * to print errors. Stops at `--`. Throws `USAGE` if a flag has no value.
 */
export function scanGlobals(args: readonly string[]): Scan {
  const values: { data?: string; config?: string; context?: string } = {}
  let json = false
  let verbose = false
  const words: string[] = []
  const rest: string[] = []
  for (let index = 0; index < args.length; index++) {
    const arg = args[index]!
    if (arg === '--') {
      for (const later of args.slice(index)) rest.push(later)
      break
    }
    const flag = WITH_VALUE.find((name) => arg === name || arg.startsWith(`${name}=`))
    if (flag) {
      const value = arg === flag ? args[++index] : arg.slice(flag.length + 1)
      if (!value) throw new RoostError('USAGE', `${flag} needs a ${flag === '--context' ? 'name' : 'path'}`)
      values[flag.slice(2) as keyof typeof values] = value
    } else if (arg === '--json') json = true
    else if (arg === '--verbose') verbose = true
    else {
      rest.push(arg)
      if (!arg.startsWith('-')) words.push(arg)
    }
  }
  if (values.data && values.context) throw new RoostError('USAGE', 'give either --data or --context, not both')
  const word = words[0] === 'help' && words.length > 1 ? words[1] : words[0]
  return { globals: { json, verbose, ...values }, words, rest, ...(word !== undefined && { word }) }
}
