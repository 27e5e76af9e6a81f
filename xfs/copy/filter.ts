import { encodeEscaped } from '../../lib/common/index.ts'
import { RoostError } from '../../overlay/index.ts'

/** Reports whether a path, relative to the top of a copy, is left alone on both sides. */
export type Filter = (path: string, isDirectory: boolean) => boolean

export interface FilterRule {
  readonly pattern: string
  readonly isExcluded: boolean
}

const CHARACTER_CLASSES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    alnum: '0-9A-Za-z',
    alpha: 'A-Za-z',
    blank: ' \\t',
    cntrl: '\\x00-\\x1f\\x7f',
    digit: '0-9',
    graph: '!-~',
    lower: 'a-z',
    print: ' -~',
    punct: '!-/:-@\\[-`{-~',
    space: ' \\t-\\r',
    upper: 'A-Z',
    xdigit: '0-9A-Fa-f',
  }),
)

const TOKEN = /\*+|\\.|\[[!^]?\]?(?:\[:\w+:\]|\\.|[^\]\\])*\]|./gs
const SET_MEMBER = /\[:(\w+):\]|\\?(.)(?:-\\?(.))?/gs

/**
 * Compiles include and exclude patterns with rsync's rules. The first pattern that matches decides. Matching backtracks,
 * so use `matchesGlob` for patterns from other members.
 */
export function compileFilter(rules: readonly FilterRule[]): Filter {
  // The rule "!" clears the list.
  const compiled = rules
    .slice(rules.findLastIndex(({ pattern }) => pattern === '!') + 1)
    .map(({ pattern, isExcluded }) =>
      /^[+-] /.test(pattern)
        ? { matches: compilePattern(pattern.slice(2)), isExcluded: pattern.startsWith('-') }
        : { matches: compilePattern(pattern), isExcluded },
    )
  if (compiled.length === 0) return () => false
  return (path, isDirectory) => {
    const bytes = bytesOf(path)
    return compiled.find(({ matches }) => matches(bytes, isDirectory))?.isExcluded ?? false
  }
}

function compilePattern(pattern: string): Filter {
  const needsDirectory = pattern.length > 1 && pattern.endsWith('/')
  const body = bytesOf(pattern).slice(pattern.startsWith('/') ? 1 : 0, needsDirectory ? -1 : undefined)
  // A backslash is an escape only in a pattern that has wildcards.
  const source = /[*?[]/.test(body) ? body.replace(TOKEN, (token) => translate(token, pattern)) : literal(body)
  const expression = new RegExp(`${pattern.startsWith('/') ? '^' : '(?:^|/)'}${source}$`, 's')
  // `**/name` also matches at the top, and `name/***` also matches the directory itself.
  const [before, after] = [pattern.startsWith('**') ? '/' : '', body.endsWith('***') ? '/' : '']
  return (path, isDirectory) =>
    isDirectory ? expression.test(before + path + after) : !needsDirectory && expression.test(before + path)
}

function translate(token: string, pattern: string): string {
  if (token.startsWith('*')) return token === '*' ? '[^/]*' : '.*'
  if (token === '?') return '[^/]'
  if (!token.startsWith('[')) return literal(token.slice(-1))
  const invalid = (reason: string): never => {
    throw new RoostError('USAGE', `invalid pattern ${JSON.stringify(pattern)}: ${reason}`, {
      hint: 'to match [ literally, put a backslash before it',
    })
  }
  const isNegated = /^\[[!^]/.test(token)
  const members = token.slice(isNegated ? 2 : 1, -1) || invalid('a [ is not closed')
  const set = members.replace(SET_MEMBER, (_, name: string | undefined, first: string, last = first) => {
    if (name !== undefined) return CHARACTER_CLASSES.get(name) ?? invalid(`there is no character class ${name}`)
    return first < last ? `${literal(first)}-${literal(last)}` : literal(first)
  })
  return `(?!/)[${isNegated ? '^' : ''}${set}]`
}

function literal(text: string): string {
  return text.replace(/\W/g, (char) => `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`)
}

/** Returns one character for each byte, because rsync's wildcards match bytes. */
function bytesOf(text: string): string {
  return encodeEscaped(text).toString('latin1')
}
