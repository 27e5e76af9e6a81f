import { randomInt } from 'node:crypto'
import { posix } from 'node:path'
import { evaluate, parseExpression, scopeOf, type Value } from '../../../overlay/index.ts'
import type { Draft, Origin } from '../draft.ts'

/** Private-use characters that stand for values known only at run time, and for a literal `$`. */
export const CLUSTER = '\uE000'
export const NODE = '\uE001'
const DOLLAR = '\uE002'

/** These limits stop macros that refer to each other or double in size. */
const EXPANSIONS_MAX = 500
const VALUE_CHARS_MAX = 64 * 1024

/** Matches an innermost reference: `$(name)`, `$FUNCTION(arguments)` or `$$([expression])`. */
const REFERENCE =
  /\$(\$)\((\[[^$\]]*\]|[^$()]*)\)|(?<!\$)\$(ENV|INT|REAL|STRING|EVAL|CHOICE|SUBSTR|RANDOM_\w+|BASENAME|DIRNAME|F[a-z]*|(?=\([\w.+]+[:)]))\(((?:[^$()]|\([^$()]*\))*)\)/

export interface Setting {
  readonly value: string
  readonly origin: Origin
}

interface Surroundings {
  readonly directory: string
  readonly env: Readonly<Record<string, string | undefined>>
}

/** The commands and variables of a submit file. HTCondor treats both as macros, and expands them for each job. */
export class Macros {
  readonly #draft: Draft
  readonly #surroundings: Surroundings
  readonly #defined = new Map<string, Setting>()
  readonly #used = new Set<string>()
  /** The variables of the current job, by lower-case name. They hide the file's own. */
  live: ReadonlyMap<string, string> = new Map()

  constructor(draft: Draft, surroundings: Surroundings) {
    this.#draft = draft
    this.#surroundings = surroundings
  }

  /** Defines a macro. A reference to itself stands for its previous value. */
  define(name: string, value: string, origin: Origin): void {
    const key = keyOf(name)
    const previous = this.#defined.get(key)?.value
    let length = value.length
    const replaced = value.replaceAll(/\$\(([\w.]+)(?::([^$()]*))?\)/g, (all, other: string, fallback = '') => {
      if (keyOf(other) !== key) return all
      length += previous?.length ?? 0
      if (length > VALUE_CHARS_MAX) throw this.#draft.fault(origin, 'the value is too long')
      return previous ?? fallback
    })
    this.#defined.set(key, { value: replaced, origin })
  }

  /** Returns the expanded value of the first of these commands that is set. `request_cpus` may be `RequestCpus`. */
  get(...names: string[]): Setting | undefined {
    for (const name of names.flatMap((one) => [one, one.replaceAll('_', '')])) {
      const written = this.#lookup(name)
      if (written === undefined) continue
      const origin = this.#defined.get(keyOf(name))?.origin ?? { line: 1, column: 1, name }
      const value = this.expand(written, origin).trim()
      if (value !== '') return { value, origin }
    }
    return undefined
  }

  isTrue(name: string, fallback = false): boolean {
    const setting = this.get(name)
    return setting ? this.truthOf(setting) : fallback
  }

  truthOf({ value, origin }: Setting): boolean {
    const result = /^(yes|no|t|f)$/i.test(value) ? /^[yt]/i.test(value) : this.evaluate(value)
    if (typeof result === 'boolean' || typeof result === 'bigint') return Boolean(result)
    throw this.#draft.fault(origin, `expected true or false, got \`${value}\``)
  }

  numberOf({ value, origin }: Setting): number {
    const result = /^\d+$/.test(value) ? Number(value) : this.evaluate(value)
    if (typeof result === 'number' || typeof result === 'bigint') return Number(result)
    throw this.#draft.fault(
      origin,
      `expected a number that is known at submission, got \`${value.replaceAll(CLUSTER, '$(Cluster)')}\``,
    )
  }

  /** Evaluates an expression for a job that has not started yet. Returns undefined if it is not valid. */
  evaluate(text: string): Value {
    try {
      const my = scopeOf({ ProcId: Number(this.live.get('process') ?? 0), NumJobStarts: 0 })
      return evaluate(parseExpression(text), { my })
    } catch {
      return undefined
    }
  }

  expand(written: string, origin: Origin): string {
    return this.#expand(written, origin, { left: EXPANSIONS_MAX }).replaceAll(DOLLAR, '$')
  }

  /** Returns the definitions that were never read. */
  unused(): Origin[] {
    return [...this.#defined].flatMap(([key, { origin }]) => (this.#used.has(key) ? [] : [origin]))
  }

  #lookup(name: string): string | undefined {
    const key = keyOf(name)
    this.#used.add(key)
    return key === 'dollar' ? DOLLAR : (this.live.get(key) ?? this.#defined.get(key)?.value)
  }

  #expand(written: string, origin: Origin, budget: { left: number }): string {
    let text = written
    for (let found = REFERENCE.exec(text); found; found = REFERENCE.exec(text)) {
      if (--budget.left < 0 || text.length > VALUE_CHARS_MAX)
        throw this.#draft.fault(origin, 'the macros refer to each other or expand to too much text')
      const valueOf = (name: string, fallback = name): string =>
        this.#expand(this.#lookup(name) ?? fallback, origin, budget)
      const value = this.#call(found[1] ?? found[3] ?? '', found[2] ?? found[4] ?? '', origin, valueOf)
      if (value === undefined) throw this.#draft.unsupported(origin, `cannot evaluate \`${found[0]}\` at submission`)
      text = text.slice(0, found.index) + value + text.slice(found.index + found[0].length)
    }
    return text
  }

  #call(
    kind: string,
    inner: string,
    origin: Origin,
    valueOf: (name: string, fallback?: string) => string,
  ): string | undefined {
    const [, name = '', fallback] = /^([^:]*)(?::(.*))?$/s.exec(inner) ?? []
    const [first = '', ...others] = inner.split(',').map((part) => part.trim())
    const numberIn = (text: string): number => this.numberOf({ value: valueOf(text), origin })
    switch (kind) {
      case '':
      case 'ENV': {
        const value = (kind === '' ? this.#lookup(name) : this.#surroundings.env[name]) ?? fallback
        if (typeof value === 'string') return value
        this.#draft.note(origin, `\`$${kind}(${name})\` is not defined, so it is empty`)
        return ''
      }
      case '$':
        return inner.startsWith('[') ? textOf(this.evaluate(inner.slice(1, -1))) : fallback
      case 'INT':
        return printf(others[0] ?? '%d', Math.trunc(numberIn(first)))
      case 'REAL':
        return others[0] === undefined ? String(numberIn(first)) : printf(others[0], numberIn(first))
      case 'STRING':
      case 'EVAL':
        return textOf(this.evaluate(valueOf(inner)))
      case 'CHOICE':
        return valueOf(others.join(',')).split(',')[numberIn(first)]?.trim()
      case 'SUBSTR': {
        const [start, length] = others.map(numberIn)
        return valueOf(first, '').slice(start).slice(0, length)
      }
      case 'RANDOM_CHOICE':
        return [first, ...others][randomInt(others.length + 1)]
      case 'RANDOM_INTEGER': {
        const [least = 0, most = NaN, step = 1] = [first, ...others].map(numberIn)
        const count = Math.floor((most - least) / step) + 1
        return count >= 1 && count < 2 ** 48 ? String(least + step * randomInt(count)) : undefined
      }
      case 'BASENAME':
        return posix.basename(valueOf(first, ''), others[0])
      default:
        return pathParts(valueOf(first, ''), kind === 'DIRNAME' ? 'p' : kind.slice(1), this.#surroundings.directory)
    }
  }
}

function keyOf(name: string): string {
  return name.toLowerCase().replace(/^\+/, 'my.')
}

function textOf(value: Value): string | undefined {
  return value === undefined || typeof value === 'object' ? undefined : String(value)
}

function printf(format: string, number: number): string | undefined {
  const [, before, zero, width, digits, type, after] =
    /^([^%]*)%(0?)(\d{0,2})(?:\.(\d\d?))?l*([difx])([^%]*)$/.exec(format) ?? []
  if (type === undefined) return undefined
  const [sign, size] = [number < 0 ? '-' : '', Math.abs(number)]
  const text =
    type === 'f'
      ? size.toFixed(Number(digits ?? 6))
      : Math.trunc(size)
          .toString(type === 'x' ? 16 : 10)
          .padStart(Number(digits ?? 0), '0')
  return `${before}${(sign + text.padStart(zero ? Number(width) - sign.length : 0, '0')).padStart(Number(width))}${after}`
}

/** Implements `$F`, whose letters select the parts of a path and how they are quoted. */
function pathParts(written: string, letters: string, directory: string): string | undefined {
  if (!/^[fpdnxbqau]*$/.test(letters) || letters.includes('dd')) return undefined
  const has = (letter: string): boolean => letters.includes(letter)
  const unquoted = written.replace(/^"(.*)"$/, '$1')
  const path = has('f') ? posix.resolve(directory, unquoted) : unquoted
  const parent = path.slice(0, path.lastIndexOf('/') + 1)
  const { name, ext } = posix.parse(path.slice(parent.length))
  const folder = has('p') ? parent : has('d') && parent !== '' ? `${posix.basename(parent)}/` : ''
  let text = /[pdnx]/.test(letters) ? folder + (has('n') ? name : '') + (has('x') ? ext : '') : path
  if (has('b') && !has('n')) text = text.replace(has('x') ? /^\./ : /\/$/, '')
  const mark = has('q') ? (has('a') ? "'" : '"') : ''
  return mark + text + mark
}
