import { LISTED_COUNT_MAX } from '../../protocol/index.ts'
import type { Draft } from '../draft.ts'
import { quote, type Template } from '../shell.ts'
import type { JobAd } from './job-ad.ts'

/** Replaced by the parameter value in the strings of a parametric job. */
const PLACEHOLDER = '_PARAM_'

/** Translates a parametric job into an array. Each element gets its value in a shell variable. */
export class Parameters {
  readonly #values: readonly string[]
  readonly #variable: string
  /** Shell commands that set the variable for the running element. */
  readonly before: readonly string[]

  private constructor(values: readonly string[], variable: string, before: readonly string[]) {
    this.#values = values
    this.#variable = variable
    this.before = before
  }

  static readonly NONE = new Parameters([], '', [])

  /** Reads the parameters. An integer range becomes the array's indexes; listed values are indexed from 0. */
  static read(ad: JobAd, draft: Draft): Parameters {
    const origin = ad.origin('Parameters')
    const [start, step] = [ad.integer('ParameterStart') ?? 0, ad.integer('ParameterStep') ?? 1]
    const items = ad.items('Parameters')
    const [only] = items
    if (only === undefined) throw draft.fault(origin, 'a parametric job requires a number or a list of values here')
    if (items.length === 1 && only.kind === 'literal' && typeof only.value === 'bigint') {
      const end = Number(only.value)
      if (start < 0 || step < 1)
        throw draft.unsupported(origin, '`ParameterStart` must be at least 0 and `ParameterStep` at least 1')
      if (end <= start)
        throw draft.fault(origin, `the parameter range is empty: ${end} is not greater than the start, ${start}`)
      draft.set(['array'], `${start}-${end - 1}:${step}`, origin)
      const count = Math.ceil((end - start) / step)
      if (count > LISTED_COUNT_MAX)
        throw draft.fault(origin, `a parametric job can have at most ${LISTED_COUNT_MAX} elements`)
      const values = Array.from({ length: count }, (_, index) => String(start + index * step))
      return new Parameters(values, 'ROOST_ARRAY_INDEX', [])
    }
    const spellings = ad.spellings('Parameters')
    const values = items.map((item, index) => {
      if (item.kind === 'attribute') return item.name
      if (item.kind === 'literal' && ['string', 'bigint', 'number'].includes(typeof item.value))
        return typeof item.value === 'string' ? item.value : (spellings[index] ?? String(item.value))
      throw draft.fault(origin, 'expected a list of strings, names or numbers')
    })
    draft.set(['array'], `0-${values.length - 1}`, origin)
    const cases = values.map((value, index) => `${index}) PARAM=${quote(value)};;`)
    return new Parameters(values, 'PARAM', [`case $ROOST_ARRAY_INDEX in ${cases.join(' ')} esac`])
  }

  /** Turns `text` into a template that expands the parameter. */
  template(text: string): Template {
    if (this.#values.length === 0) return [text]
    return text
      .split(PLACEHOLDER)
      .flatMap((part, index) => [...(index > 0 ? [{ variable: this.#variable }] : []), ...(part === '' ? [] : [part])])
  }

  /** Returns a reference to the parameter for raw shell text, inside or outside single quotes. */
  inShell(isSingleQuoted: boolean): string {
    return isSingleQuoted ? `'"\${${this.#variable}}"'` : `\${${this.#variable}}`
  }

  /** Checks whether the placeholder starts at `offset`. */
  isAt(text: string, offset: number): boolean {
    return this.#values.length > 0 && text.startsWith(PLACEHOLDER, offset)
  }

  /** Expands `text` for every element. */
  all(text: string): readonly string[] {
    if (this.#values.length === 0 || !text.includes(PLACEHOLDER)) return [text]
    return this.#values.map((value) => text.replaceAll(PLACEHOLDER, value))
  }

  isIn(text: string): boolean {
    return this.#values.length > 0 && text.includes(PLACEHOLDER)
  }
}
