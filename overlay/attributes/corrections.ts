/**
 * Suggests corrections for expressions written with the habits of SQL, Python or the shell. The rules rewrite text, so
 * that the user's spelling and units survive. A suggestion is offered only if it parses, and is never applied.
 */
import { functionNames, parseExpression, type Expression, type ParseOptions } from '../classad/index.ts'
import { nearest, RoostError } from '../error/index.ts'
import type { Attributes } from './attributes.ts'
import { attributeOf } from './lookup.ts'
import { knownAttribute, resolvedName, type AttributeKind } from './table.ts'
import { unknownNames } from './unknown-names.ts'

/** Longer text gets no suggestion, which bounds the work of the patterns below. */
const TEXT_CHARS_MAX = 500

/** Parses an expression that a person typed. If a syntax error has a likely correction, that becomes its hint. */
export function parseUserExpression(text: string, options?: ParseOptions): Expression {
  try {
    return parseExpression(text, options)
  } catch (error) {
    if (!(error instanceof RoostError) || error.code !== 'EXPRESSION_MALFORMED') throw error
    const suggestion = suggestExpression(text)
    if (suggestion === undefined) throw error
    throw new RoostError(error.code, error.message, {
      ...error.toJSON(),
      hint: `did you mean \`${suggestion}\`?`,
      data: { ...error.data, suggestion },
    })
  }
}

/** Returns what a faulty expression probably means. With `machines`, it also corrects names and comparisons of labels. */
export function suggestExpression(text: string, machines: readonly Attributes[] = []): string | undefined {
  if (text.length > TEXT_CHARS_MAX) return undefined
  const byName = selectByName(text, machines)
  if (byName) return byName
  const isValid = tryParse(text) !== undefined
  const strings = new Strings()
  let masked = strings.mask(isValid ? text : text.replace(/[“”„]/g, '"').replace(/[‘’`]/g, "'"))
  if (!isValid) masked = fixSyntax(masked, strings)
  masked = fixComparisons(fixFunctions(masked), strings, machines)
  const draft = machines.length > 0 && tryParse(strings.unmask(masked))
  if (draft) {
    const guesses = new Map(unknownNames(draft, machines).map(({ name, guess }) => [name, SYNONYMS.get(name) ?? guess]))
    masked = masked.replace(/\b[a-z_]\w*\b(?!\()/gi, (word) => guesses.get(word.toLowerCase()) ?? word)
    masked = fixComparisons(masked, strings, machines)
  }
  const suggestion = strings.unmask(masked).trim()
  return suggestion !== text.trim() && tryParse(suggestion, { functions: functionNames() }) ? suggestion : undefined
}

/**
 * Returns the condition for text that only lists machines, such as `lab-1,lab-2`. It tolerates typos, and the spaces
 * that a name gets when it is parsed and printed as a subtraction.
 */
export function selectByName(text: string, machines: readonly Attributes[]): string | undefined {
  if (!/^[\w.,\s-]+$/.test(text) || kindOf(text.trim(), machines)) return undefined
  const known = machines.flatMap(({ Name }) => (typeof Name === 'string' ? [Name] : []))
  const names = text
    .split(',')
    .map((word) => word.trim().replaceAll(' - ', '-'))
    .map((word) => (known.includes(word) || word.includes('-') ? nearest(word, known) : undefined))
  return names.includes(undefined) ? undefined : names.map((name) => `Name == ${JSON.stringify(name)}`).join(' || ')
}

const SYNONYMS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    cpu: 'Cores',
    cpus: 'Cores',
    ncpus: 'Cores',
    mem: 'Memory',
    ram: 'Memory',
    host: 'Name',
    hostname: 'Name',
    machine: 'Name',
    opsys: 'Os',
  }),
)

function tryParse(text: string, options?: ParseOptions): Expression | undefined {
  try {
    return parseExpression(text, options)
  } catch {
    return undefined
  }
}

/** Replaces the contents of quotes with numbers, so that no rule changes them. */
class Strings {
  readonly #contents: string[] = []

  mask(text: string): string {
    return text.replace(/(["'])((?:\\.|(?!\1)[^\\])*)(?:\1|$)/g, (_, quote: string, content: string) =>
      this.add(content, quote),
    )
  }

  add(content: string, quote = '"'): string {
    return `${quote}${this.#contents.push(content) - 1}${quote}`
  }

  /** Returns the contents of a masked string, or any other token unchanged. */
  read(token: string): string {
    return /^["']/.test(token) ? (this.#contents[Number(token.slice(1, -1))] ?? '') : token
  }

  unmask(text: string): string {
    return text.replace(/(["'])\d+\1/g, (token, quote: string) => quote + this.read(token) + quote)
  }
}

/** Compiles a pattern in which NAME stands for an attribute, VALUE for one operand, and START and END for a condition's. */
function rule(pattern: RegExp): RegExp {
  const source = pattern.source
    .replaceAll('NAME', String.raw`\b[a-z_][\w.]*`)
    .replaceAll('VALUE', String.raw`(?:["']\d+["']|\b\w[\w.*/-]*)`)
    .replaceAll('START', String.raw`(?<=(?:^|[(&|])\s*)`)
    .replaceAll('END', String.raw`(?=\s*(?:$|[)&|]))`)
  return new RegExp(source, 'gi')
}

const SPELLINGS: readonly (readonly [RegExp, string])[] = [
  [/^\s*(?:where\s|requirements\s*=(?!=))|;\s*$/gi, ''],
  [/≥|=>|> =|(?<=\s)-?ge(?=\s)/g, '>='],
  [/≤|=<|< =|(?<=\s)-?le(?=\s)/g, '<='],
  [/≠|<>|!==|(?<=\s)-?ne(?=\s)/g, '!='],
  [/(?<=\s)-?gt(?=\s)/g, '>'],
  [/(?<=\s)-?lt(?=\s)/g, '<'],
  [/===|(?<![=!<>?])=(?![=~]|[?!]=)|(?<=\s)-?eq(?=\s)/g, '=='],
  [/(?<=\d)\s+([kmgtp](?:i?b?|hz))\b/gi, '$1'],
  [/\b([\d.]+[kmgtp]i)\b/gi, '$1B'],
  [/\bis\s+not\b/gi, 'isnt'],
]

function fixSyntax(masked: string, strings: Strings): string {
  const negation = (not: string | undefined): string => (not ? '!' : '')
  const item = (token: string): string => (/^[\d.]+[a-z]*$/i.test(token) ? token : strings.add(strings.read(token)))
  let depth = 0
  const text = SPELLINGS.reduce((before, [pattern, replacement]) => before.replace(pattern, replacement), masked)
    .replace(rule(/(NAME)\s+between\s+(VALUE)\s+and\s+(VALUE)/), '($1 >= $2 && $1 <= $3)')
    .replace(/\band\b/gi, '&&')
    .replace(/\bor\b/gi, '||')
    .replace(
      rule(/(NAME)\s+(not\s+)?in\s*[([{]([^)\]}]*)[)\]}]/),
      (_, name: string, not: string, items: string) =>
        `${negation(not)}member(${name}, {${items.replace(rule(/VALUE/), item)}})`,
    )
    .replace(
      rule(/(VALUE)\s+(not\s+)?in\s+(NAME)/),
      (_, value: string, not: string, name: string) => `${negation(not)}member(${item(value)}, ${name})`,
    )
    .replace(rule(/(NAME)\s+(?:contains|has)\s+(VALUE)/), (_, name: string, value: string) =>
      kindOf(name, []) === 'text'
        ? globTest(name, `*${strings.read(value)}*`, strings)
        : `member(${item(value)}, ${name})`,
    )
    .replace(
      rule(/(NAME)\s+(not\s+)?like\s+(VALUE)/),
      (_, name: string, not: string, value: string) =>
        negation(not) + globTest(name, strings.read(value).replaceAll('%', '*'), strings),
    )
    .replace(
      rule(/(NAME)\s*(?:=|(!))?~\s*(VALUE)/),
      (_, name: string, not: string, value: string) =>
        `${negation(not)}regexp(${strings.add(strings.read(value))}, ${name})`,
    )
    // `!` binds more tightly than a comparison, unlike `not`.
    .replace(rule(/\bnot\s+((?:[^&|()<>=!]|\([^()]*\))+[<>=!](?:[^&|()]|\([^()]*\))+?)END/), '!($1)')
    .replace(/\bnot\b\s*/gi, '!')
    .replace(rule(/([<>=]\s*VALUE)\s+(?=NAME\s*[<>=!])/), '$1 && ')
    .replace(/[([{]|[)\]}]|\s*[,;]\s*(?=[a-z!(])/gi, (token) => {
      if ('([{'.includes(token)) depth++
      else if (')]}'.includes(token)) depth--
      else if (depth === 0) return ' && '
      return token
    })
  return text + ')'.repeat(Math.max(0, depth))
}

function fixFunctions(masked: string): string {
  const functions = functionNames()
  return masked
    .replace(/\bnot\s*\(/gi, '!(')
    .replace(/\b(?!is(?:nt)?\()[a-z_]\w*(?=\()/gi, (name) =>
      functions.has(name.toLowerCase()) ? name : (nearest(name, [...functions]) ?? name),
    )
}

const VERSION_TESTS: Readonly<Record<string, string>> = { '<': 'LT', '<=': 'LE', '>': 'GT', '>=': 'GE' }
/** A size below this, without a unit, was probably meant in GiB. Above it, MiB is likelier, as in Slurm and HTCondor. */
const BARE_GIB_MAX = 1_000

/** Corrects comparisons that parse, but do not fit their attribute's type. */
function fixComparisons(masked: string, strings: Strings, machines: readonly Attributes[]): string {
  const isReference = (token: string): boolean =>
    !token.startsWith('"') &&
    (/^(?:true|false|undefined|error|(?:my|target|other)\..*)$/i.test(token) ||
      kindOf(strings.read(token), machines) !== undefined)
  const fix = (name: string, operator: string, token: string): string | undefined => {
    const kind = kindOf(name, machines)
    const value = strings.read(token)
    const isEquality = operator === '==' || operator === '!='
    const not = operator === '!=' ? '!' : ''
    if (isReference(token)) return undefined
    if (kind === 'set') return isEquality ? `${not}member(${strings.add(value)}, ${name})` : undefined
    if (kind === 'version' && !isEquality) return `version${VERSION_TESTS[operator]}(${name}, ${strings.add(value)})`
    if (kind === 'text' && isEquality && value.includes('*')) return not + globTest(name, value, strings)
    if (kind === 'text' || kind === 'version' || (kind === undefined && token.startsWith("'")))
      return token.startsWith('"') ? undefined : `${name} ${operator} ${strings.add(value)}`
    if (knownAttribute(name)?.unit === 'bytes' && /^[1-9]\d{0,5}$/.test(value))
      return `${name} ${operator} ${value}${Number(value) < BARE_GIB_MAX ? 'GiB' : 'MiB'}`
    const isQuotedLiteral = kind !== undefined && token !== value && /^(?:[\d.]+[a-z]*|true|false)$/i.test(value)
    return isQuotedLiteral ? `${name} ${operator} ${value}` : undefined
  }
  return masked
    .replace(rule(/START(VALUE\s*[<>]=?\s*)(NAME)(\s*[<>]=?\s*VALUE)END/), '$1$2 && $2$3')
    .replace(rule(/([<>=]\s*VALUE\)?\s*)([&|])(?=\s*\(?NAME\s*[<>=!])/), '$1$2$2')
    .replace(/\b(is|isnt)\s+(?:null|none)\b/gi, '$1 undefined')
    .replace(rule(/\bmember\((NAME),\s*(["']\d+["'])\)/), 'member($2, $1)')
    .replace(rule(/\bmember\((VALUE)(?=,\s*(NAME)\))/), (all, token: string, name: string) =>
      kindOf(name, machines) !== 'set' || token.startsWith('"') || isReference(token)
        ? all
        : `member(${strings.add(strings.read(token))}`,
    )
    .replace(
      rule(/START(NAME)\s*([=!]=|[<>]=?)\s*(VALUE)END/),
      (all, name: string, operator: string, token: string) => fix(name, operator, token) ?? all,
    )
}

function globTest(name: string, glob: string, strings: Strings): string {
  const pattern = `^${glob.replace(/[.+?()|{}$]/g, '[$&]').replaceAll('*', '.*')}$`.replace(/^\^\.\*|\.\*\$$/g, '')
  return `regexp(${strings.add(pattern)}, ${name}, ${strings.add('i')})`
}

function kindOf(name: string, machines: readonly Attributes[]): AttributeKind | undefined {
  const known = knownAttribute(resolvedName(name))
  // The alias of a boolean attribute is text.
  if (known) return known.kind === 'boolean' && !knownAttribute(name) ? 'text' : known.kind
  for (const attributes of machines) {
    const value = attributeOf(attributes, name)
    if (typeof value === 'object') return 'set'
    if (typeof value === 'string') return 'text'
    if (value !== undefined) return typeof value === 'number' ? 'real' : 'boolean'
  }
  return undefined
}
