import {
  Ad,
  asRoostError,
  evaluateAttribute,
  formatExpression,
  isError,
  isList,
  parseAd,
  parseOldAd,
  referencedNames,
  RoostError,
  type Expression,
  type Value,
} from '../../../overlay/index.ts'
import type { Draft, Origin } from '../draft.ts'
import { where } from '../job-text.ts'
import { positionAt } from '../position.ts'

/** The text of a JDL file and the offset of each attribute in it. */
export interface JdlSource {
  readonly file: string
  readonly text: string
  readonly offsets: WeakMap<Expression, number>
}

/** Parses a JDL file. Throws `JOB_MALFORMED` with the position of a syntax error. */
export function readAd({ file, text, offsets }: JdlSource): Ad {
  try {
    return parseJdl(text, offsets)
  } catch (thrown) {
    const error = asRoostError(thrown)
    const position = error.line === undefined ? undefined : { line: error.line, column: error.column ?? 1 }
    throw new RoostError('JOB_MALFORMED', where(file, position, error.message.replace(/^line \d+, column \d+: /, '')), {
      ...position,
      file,
      data: { source: text },
      cause: error,
    })
  }
}

/**
 * Parses a ClassAd with or without brackets, or in the old syntax with one attribute per line. Unlike ClassAds, JDL
 * allows `#` comment lines.
 */
function parseJdl(text: string, offsets: WeakMap<Expression, number>): Ad {
  const uncommented = text.replaceAll(/^[ \t]*#.*$/gm, (line) => ' '.repeat(line.length))
  const isOld = !skipComments(uncommented).startsWith('[') && !uncommented.includes(';')
  return isOld ? parseOldAd(uncommented, { offsets }) : parseAd(uncommented, { brackets: 'optional', offsets })
}

/**
 * Reads the attributes of one JDL job, inheriting missing ones from the enclosing ad. Tracks which were read, so that
 * the rest can be reported as ignored.
 */
export class JobAd {
  readonly #ad: Ad
  readonly #parent: JobAd | undefined
  readonly #draft: Draft
  readonly #source: JdlSource
  readonly #known = new Set<string>()

  constructor(ad: Ad, { draft, source, parent }: { draft: Draft; source: JdlSource; parent?: JobAd | undefined }) {
    this.#ad = ad
    this.#parent = parent
    this.#draft = draft
    this.#source = source
  }

  has(name: string): boolean {
    return this.#expression(name) !== undefined
  }

  /** Returns an attribute's position and spelling. A missing attribute gets the position of the ad's first one. */
  origin(name: string): Origin {
    const key = name.toLowerCase()
    const entries = [...this.#ad.entries]
    const found = entries.find((one) => one.name.toLowerCase() === key)
    if (!found && this.#parent?.has(name)) return this.#parent.origin(name)
    const entry = found ?? entries[0]
    const offset = entry ? this.#source.offsets.get(entry.expression) : undefined
    return { ...positionAt(this.#source.text, offset ?? 0), name: found?.name ?? name, source: this.#source }
  }

  value(name: string): Value {
    this.#known.add(name.toLowerCase())
    if (this.#ad.lookup(name.toLowerCase()) === undefined) return this.#parent?.value(name)
    const value = evaluateAttribute(this.#ad, name)
    if (isError(value))
      throw this.#draft.fault(this.origin(name), `cannot evaluate this attribute: ${value.reason ?? 'error'}`)
    return value
  }

  text(name: string): string | undefined {
    const value = this.value(name)
    if (value === undefined) return undefined
    if (typeof value !== 'string') throw this.#draft.fault(this.origin(name), 'expected a quoted string')
    return value
  }

  /** Reads a list of strings or a single string. */
  texts(name: string): readonly string[] {
    const value = this.value(name)
    const items = value === undefined ? [] : isList(value) ? value : [value]
    if (!items.every((item) => typeof item === 'string'))
      throw this.#draft.fault(this.origin(name), 'expected a list of quoted strings, such as `{ "a", "b" }`')
    return items
  }

  integer(name: string): number | undefined {
    const value = this.value(name)
    if (value === undefined) return undefined
    const number = typeof value === 'bigint' ? Number(value) : NaN
    if (!Number.isSafeInteger(number)) throw this.#draft.fault(this.origin(name), 'expected a whole number')
    return number
  }

  /** Returns an attribute's unevaluated expression. */
  #expression(name: string): Expression | undefined {
    const own = this.#ad.lookup(name.toLowerCase())
    return own === undefined && this.#parent ? this.#parent.#expression(name) : own
  }

  #take(name: string): Expression | undefined {
    this.#known.add(name.toLowerCase())
    const own = this.#ad.lookup(name.toLowerCase())
    return own === undefined && this.#parent ? this.#parent.#take(name) : own
  }

  /** Returns a list's unevaluated items, which may be unquoted node names. A single value counts as a list of one. */
  items(name: string): readonly Expression[] {
    const expression = this.#take(name)
    return expression === undefined ? [] : expression.kind === 'list' ? expression.items : [expression]
  }

  /** Returns the source text of each item in a list of literals and names. */
  spellings(name: string): readonly string[] {
    if (this.#parent && this.#ad.lookup(name.toLowerCase()) === undefined) return this.#parent.spellings(name)
    const expression = this.#take(name)
    const text = this.#source.text.slice(expression && this.#source.offsets.get(expression))
    const tokens = text.match(/"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\/\*[^]*?\*\/|(?:\/\/|#).*|[\w.+-]+/g) ?? []
    // The first token is the attribute's name.
    return tokens.filter((token) => !/^[/#]/.test(token)).slice(1, 1 + this.items(name).length)
  }

  /**
   * Returns a requirement or rank expression as self-contained text, embedding the job attributes that it refers to.
   */
  condition(name: string): string | undefined {
    const expression = this.#take(name)
    if (expression === undefined) return undefined
    const named = new Map<string, Expression>()
    const left = [expression]
    for (let next = left.pop(); next !== undefined; next = left.pop())
      for (const key of referencedNames(next)) {
        const own = named.has(key) ? undefined : this.#take(key)
        if (own === undefined) continue
        named.set(key, own)
        left.push(own)
      }
    if (named.size === 0) return formatExpression(expression)
    const ad = Ad.of([...named, [name, expression]]).node
    return formatExpression({ kind: 'select', from: ad, name })
  }

  /** Returns the names of the attributes that have not been read. */
  others(): readonly string[] {
    return [...this.#ad.entries].map((entry) => entry.name).filter((name) => !this.#known.has(name.toLowerCase()))
  }
}

/** Removes leading whitespace and comments. */
export function skipComments(text: string): string {
  return text.replace(/^(?:\s|\/\/.*|#.*|\/\*[^]*?\*\/)*/, '')
}
