import { matchesGlob } from '../../../overlay/index.ts'
import { containerPath, invalidTask, type Output } from './task.ts'

const WILDCARD = /[*?]|\[.+\]/s

/** The character classes of POSIX patterns, in the C locale. */
const CLASSES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    alnum: 'A-Za-z0-9',
    alpha: 'A-Za-z',
    blank: ' \t',
    digit: '0-9',
    lower: 'a-z',
    space: ' \t-\r',
    upper: 'A-Z',
    xdigit: '0-9A-Fa-f',
  }),
)

export interface Wildcard {
  /** The longest directory without a wildcard. */
  readonly directory: string
  /** A test for each further component. */
  readonly steps: readonly ((name: string) => boolean)[]
  /** What to remove from a match before it is appended to the output's URL. */
  readonly prefix: string
}

/** Parses an output's path if it has wildcards. Throws `USAGE` for a pattern that cannot work. */
export function wildcardOf({ path: given, path_prefix: prefix }: Output): Wildcard | undefined {
  const path = containerPath(given)
  const parts = path.split('/')
  const first = parts.findIndex((part) => WILDCARD.test(part))
  if (first < 0) return undefined
  if (first === 1) throw invalidTask(given, 'the first component of a path cannot have a wildcard')
  if (prefix && !path.slice(0, path.search(WILDCARD)).startsWith(prefix))
    throw invalidTask(given, `the part before its first wildcard does not start with path_prefix ${prefix}`)
  const steps = parts.slice(first).map((part) => {
    const pattern = part.replaceAll(/\[:(\w+):\]/g, (all, name: string) => {
      const ranges = CLASSES.get(name)
      if (ranges === undefined) throw invalidTask(given, `the character class ${all} is not supported`)
      return ranges
    })
    return (name: string) => matchesGlob(name, pattern)
  })
  const directory = parts.slice(0, first).join('/')
  return { directory, steps, prefix: prefix || directory }
}
