import { OUT_OF_STEPS } from '../frame.ts'
import { ErrorValue, type Value } from '../value.ts'
import { ANY_COUNT, strict, takes, argumentError, type FunctionTable } from './function.ts'
import { chargeString } from './text.ts'

/**
 * Functions on job environments stored as one string: `A=1;B=2` (V1) or `A=1 B='two words'` (V2). In V2, values with
 * spaces are single-quoted and a single quote is doubled.
 */
export const ENVIRONMENT_FUNCTIONS: FunctionTable = {
  envV1ToV2: strict(1, 1, ([text], run) => {
    if (typeof text !== 'string') return argumentError('envV1ToV2', 'a string')
    if (!run.charge(text.length)) return OUT_OF_STEPS
    const variables = text.split(/[;|\n]/).filter((variable) => variable !== '')
    return chargeString(formatEnvironment(asTable(variables)), run)
  }),
  mergeEnvironment: takes(0, ANY_COUNT, (values, run) => {
    const variables: string[] = []
    for (const value of values) {
      if (value === undefined) continue
      if (value instanceof ErrorValue) return value
      if (typeof value !== 'string') return argumentError('mergeEnvironment', 'strings')
      if (!run.charge(value.length)) return OUT_OF_STEPS
      const parsed = wordsOf(value)
      if (parsed === undefined) return argumentError('mergeEnvironment', 'environments with balanced quotes')
      variables.push(...parsed)
    }
    return chargeString(formatEnvironment(asTable(variables)), run)
  }),
  listToArgs: strict(1, 1, ([list], run) => {
    if (!Array.isArray(list) || !list.every((item) => typeof item === 'string'))
      return argumentError('listToArgs', 'a list of strings')
    return run.charge(list.length) ? chargeString(list.map(quoteWord).join(' '), run) : OUT_OF_STEPS
  }),
  argsToList: strict(1, 1, ([text], run): Value => {
    if (typeof text !== 'string') return argumentError('argsToList', 'a string')
    if (!run.charge(text.length)) return OUT_OF_STEPS
    return wordsOf(text) ?? argumentError('argsToList', 'arguments with balanced quotes')
  }),
}

function asTable(variables: readonly string[]): Map<string, string> {
  return new Map(
    variables.map((variable) => {
      const at = variable.indexOf('=')
      return at === -1 ? [variable, ''] : [variable.slice(0, at), variable.slice(at + 1)]
    }),
  )
}

function formatEnvironment(variables: ReadonlyMap<string, string>): string {
  return [...variables].map(([name, value]) => quoteWord(`${name}=${value}`)).join(' ')
}

function quoteWord(word: string): string {
  return word !== '' && !/[\s']/.test(word) ? word : `'${word.replaceAll("'", "''")}'`
}

/** Splits text at unquoted white space. Returns undefined for an unterminated quote. */
function wordsOf(text: string): string[] | undefined {
  const words: string[] = []
  let word: string | undefined
  let quoted = false
  for (let at = 0; at < text.length; at++) {
    const character = text[at]!
    if (quoted && character === "'" && text[at + 1] === "'") {
      word += "'"
      at++
    } else if (character === "'") {
      quoted = !quoted
      word ??= ''
    } else if (quoted || !/\s/.test(character)) word = (word ?? '') + character
    else if (word !== undefined) {
      words.push(word)
      word = undefined
    }
  }
  if (word !== undefined) words.push(word)
  return quoted ? undefined : words
}
