import { posix } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { asRoostError, parseUserExpression, RoostError, type ErrorCode, type Plain } from '../../overlay/index.ts'
import { readDescription, type FieldPath } from '../protocol/index.ts'
import { where, type JobInput, type JobText } from './job-text.ts'
import type { Position } from './position.ts'

/** The name and position of a setting in a foreign job file, such as `--nodes` or `StdOutput`. */
export interface Origin extends Position {
  readonly name: string
  /** The file that contains the setting, for jobs that span several files. */
  readonly source?: { readonly file: string; readonly text: string }
}

/** The longest list in the native format, apart from program arguments, which drafts do not build. */
const LIST_COUNT_MAX = 1_000
const PROBLEMS_SHOWN_MAX = 20

/** Native job fields by name. */
export type Fields = Readonly<Record<string, Plain>>

/**
 * Builds a native job from a foreign format. Records the origin of each field, so that validation errors use the names
 * and positions in the user's file.
 */
export class Draft {
  readonly #file: string
  readonly #text: string
  readonly #origins = new Map<string, Origin>()
  readonly #conditions: string[] = []
  readonly #notes = new Set<string>()
  readonly #problems: RoostError[] = []
  readonly #remarks: string[] = []
  readonly #inputs: JobInput[] = []
  readonly #secrets = new Map<string, string>()
  readonly #notesOverrides: boolean
  #fields: Fields = {}

  /** With `notesOverrides`, a directive that replaces the value of another one adds a note. */
  constructor(source: { readonly file: string; readonly text: string }, { notesOverrides = false } = {}) {
    this.#notesOverrides = notesOverrides
    this.#file = source.file
    this.#text = source.text
  }

  has(name: string): boolean {
    return Object.hasOwn(this.#fields, name)
  }

  get(path: DraftPath): Plain | undefined {
    return fieldAt(this.#fields, path)
  }

  remove(name: string): void {
    const { [name]: _removed, ...others } = this.#fields
    this.#fields = others
  }

  /** Sets a value that directives may replace without a note. */
  setDefault(path: DraftPath, value: Plain): void {
    this.#fields = withField(this.#fields, path, value)
  }

  /** Sets a field such as `['limits', 'time']`, replacing any earlier value. */
  set(path: DraftPath, value: Plain, origin: Origin): void {
    const earlier = this.#origins.get(keyOf(path))
    if (this.#notesOverrides && earlier && earlier !== origin && !isDeepStrictEqual(this.get(path), value))
      this.note(origin, `overrides ${earlier.name}${earlier.line ? ` on line ${earlier.line}` : ''}`)
    this.#fields = withField(this.#fields, path, value)
    this.#origins.set(keyOf(path), origin)
  }

  /** Sets a field that can be validated on its own, and throws if it is invalid. */
  setChecked(path: DraftPath, value: Plain, origin: Origin): void {
    const alone = new Draft({ file: this.#file, text: this.#text })
    alone.setDefault(['run'], 'true')
    alone.setDefault(path, value)
    alone.finish(origin)
    this.set(path, value, origin)
  }

  addInput(input: JobInput, origin: Origin): void {
    this.append(['stage', 'in'], input.name, origin)
    this.#inputs.push(input)
  }

  /** The values that `addSecret` was given. */
  get secrets(): ReadonlyMap<string, string> {
    return this.#secrets
  }

  /** Adds a variable whose value stays out of the description. */
  addSecret(name: string, value: string, origin: Origin): void {
    this.append(['secrets'], name, origin)
    this.#secrets.set(name, value)
  }

  /** Appends an item to a list unless it is already there. */
  append(path: DraftPath, item: Plain, origin: Origin): void {
    const list = (fieldAt(this.#fields, path) ?? []) as readonly Plain[]
    if (list.some((other) => identityOf(other) === identityOf(item))) return
    if (list.length === LIST_COUNT_MAX) throw this.fault(origin, `too many entries; the limit is ${LIST_COUNT_MAX}`)
    this.set(path, [...list, item], this.#origins.get(keyOf(path)) ?? origin)
    this.#origins.set(keyOf([...path, list.length]), origin)
  }

  /** Adds a `stage.from` entry: each node downloads `url` to `name` in the sandbox. */
  fetch(name: string, url: string, origin: Origin): void {
    const path = ['stage', 'from', name] as const
    if (fieldAt(this.#fields, path) !== undefined) throw this.fault(origin, `two input files are named \`${name}\``)
    this.set(path, url, origin)
  }

  /** Adds a condition to the job's `where` expression. */
  require(expression: string, origin: Origin): void {
    try {
      parseUserExpression(expression)
    } catch (thrown) {
      const { code, message, hint } = asRoostError(thrown)
      throw this.fault(origin, message, { code, hint })
    }
    this.#conditions.push(expression)
    if (!this.#origins.has('where')) this.#origins.set('where', origin)
  }

  /**
   * Merges native fields into the job. `where`, `after` and staged files add to what is there, tables are merged field
   * by field, and other values replace earlier ones. A null value counts as absent.
   */
  merge(fields: Fields, originOf: (path: readonly string[]) => Origin): void {
    for (const [name, value] of Object.entries(fields)) {
      if (value === null) continue
      if (name === 'where') this.require(String(value), originOf([name]))
      else if (isTable(value) && name !== 'isolate' && name !== 'after' && Object.keys(value).length > 0)
        for (const [inner, item] of Object.entries(value))
          this.#mergeField([name, inner], item, originOf([name, inner]))
      else if (!isTable(value) || name === 'after' || !this.has(name)) this.#mergeField([name], value, originOf([name]))
    }
  }

  #mergeField(path: DraftPath, value: Plain, origin: Origin): void {
    const earlier = this.get(path)
    if (earlier === undefined || !CUMULATIVE_FIELDS.includes(path.join('.'))) return this.set(path, value, origin)
    if (value === null) return
    this.#origins.set(keyOf(path), origin)
    if (Array.isArray(earlier)) {
      const added: readonly Plain[] = Array.isArray(value) ? value : [value]
      const known = new Set(added.map(identityOf))
      this.set(path, [...added, ...earlier.filter((item: Plain) => !known.has(identityOf(item)))], origin)
    } else if (isTable(value)) {
      const known = new Set(Object.keys(value).map(identityOf))
      const kept = Object.entries(earlier as Fields).filter(([name]) => !known.has(identityOf(name)))
      this.set(path, { ...value, ...Object.fromEntries(kept) }, origin)
    } else this.set(path, value, origin)
  }

  /** Warns that a setting is ignored or handled differently. */
  note(origin: Origin, text: string): void {
    this.#notes.add(where(origin.source?.file ?? this.#file, origin, `${origin.name}: ${text}`))
  }

  /** Tells the submitter something that is not a warning. */
  inform(text: string): void {
    this.#remarks.push(text)
  }

  fault(
    origin: Origin,
    message: string,
    { code = 'JOB_MALFORMED', hint }: { readonly code?: ErrorCode; readonly hint?: string } = {},
  ): RoostError {
    const { file, text } = origin.source ?? { file: this.#file, text: this.#text }
    return new RoostError(code, where(file, origin, `${origin.name}: ${message}`), {
      line: origin.line,
      column: origin.column,
      file,
      data: { source: text },
      ...(hint !== undefined && { hint }),
    })
  }

  unsupported(origin: Origin, message: string, hint?: string): RoostError {
    return this.fault(origin, message, { code: 'JOB_FIELD_UNSUPPORTED', ...(hint !== undefined && { hint }) })
  }

  get hasProblems(): boolean {
    return this.#problems.length > 0
  }

  /** Records a problem, so that reading can continue and all problems are reported at once. */
  report(problem: RoostError): void {
    this.#problems.push(problem)
  }

  /** Returns the result of `read`, or records its error and returns undefined. */
  attempt<Result>(read: () => Result): Result | undefined {
    try {
      return read()
    } catch (thrown) {
      if (!(thrown instanceof RoostError)) throw thrown
      this.report(thrown)
      return undefined
    }
  }

  /** Throws one error with a line for each recorded problem, if there are any. */
  requireValid(subject = 'file', guide = 'docs/reference/formats.md'): void {
    const problems = this.#problems.toSorted((one, other) => (one.line ?? 0) - (other.line ?? 0))
    const [first] = problems
    if (!first) return
    if (problems.length === 1) throw first
    const lines = problems.slice(0, PROBLEMS_SHOWN_MAX).map(({ message }) => message)
    throw new RoostError(first.code, [`the ${subject} has ${problems.length} problems:`, ...lines].join('\n  '), {
      ...first,
      cause: undefined,
      data: { problems: lines },
      hint: `correct or remove these options; see ${guide}`,
    })
  }

  /** Validates and returns the job. Errors in fields without an origin are reported at `whole`. */
  finish(whole: Origin): JobText {
    this.requireValid()
    const [first, ...others] = this.#conditions
    const all = others.length === 0 ? first : this.#conditions.map((condition) => `(${condition})`).join(' && ')
    const raw = { ...this.#fields, ...(all !== undefined && { where: all }) }
    const placed = (error: RoostError): RoostError => this.#placed(error, whole)
    try {
      return {
        raw,
        description: readDescription(raw),
        notes: [...this.#notes],
        placed,
        remarks: this.#remarks,
        inputs: this.#inputs,
        ...(this.#secrets.size > 0 && { secrets: Object.fromEntries(this.#secrets) }),
      }
    } catch (thrown) {
      throw placed(asRoostError(thrown))
    }
  }

  #placed(error: RoostError, whole: Origin): RoostError {
    const path = (error.data?.['path'] ?? []) as FieldPath
    let origin = whole
    for (let length = path.length; length > 0 && origin === whole; length--)
      origin = this.#origins.get(keyOf(path.slice(0, length))) ?? whole
    // Drop the native field name, which does not appear in the user's file.
    const native = `${path.join('.')}: `
    const message = error.message.startsWith(native) ? error.message.slice(native.length) : error.message
    return this.fault(origin, message, { code: error.code, hint: error.hint })
  }
}

type DraftPath = readonly [string, ...string[]]

const CUMULATIVE_FIELDS: readonly string[] = ['after', 'stage.in', 'stage.out', 'stage.from']

function isTable(value: Plain): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/** Returns a key that is equal for two spellings of the same path or the same dependency. */
function identityOf(item: Plain): string {
  if (typeof item === 'string') return posix.normalize(item)
  return isTable(item) && (item['on'] ?? 'done') === 'done' ? identityOf(item['job'] ?? null) : JSON.stringify(item)
}

function fieldAt(fields: Fields, [name, ...inner]: DraftPath): Plain | undefined {
  const value = Object.hasOwn(fields, name) ? (fields[name] ?? undefined) : undefined
  return value === undefined || !isLonger(inner) ? value : fieldAt(value as Fields, inner)
}

function withField(fields: Fields, [name, ...inner]: DraftPath, value: Plain): Fields {
  return { ...fields, [name]: isLonger(inner) ? withField((fields[name] ?? {}) as Fields, inner, value) : value }
}

function isLonger(path: readonly string[]): path is DraftPath {
  return path.length > 0
}

function keyOf(path: FieldPath): string {
  return path.join('\n')
}
