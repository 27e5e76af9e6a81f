import { ELEMENTS_COUNT_MAX } from '../../protocol/index.ts'
import type { Draft } from '../draft.ts'
import { quote, type Template } from '../shell.ts'
import type { JobAd } from './job-ad.ts'

/** What stands for the parameter in the texts of a parametric job. */
const PLACEHOLDER = '_PARAM_'

/** A parametric job is an array: its elements have one value each, in a variable of the shell. */
export class Parameters {
  readonly #values: readonly string[]
  readonly #variable: string
  /** Shell commands that find the value of the element that runs. */
  readonly before: readonly string[]

  private constructor(values: readonly string[], variable: string, before: readonly string[]) {
    this.#values = values
    this.#variable = variable
    this.before = before
  }

  static readonly NONE = new Parameters([], '', [])

  /** Whole numbers are the indexes of the array; other values have theirs from 0. */
  static read(ad: JobAd, draft: Draft): Parameters {
    const origin = ad.origin('Parameters')
    const [start, step] = [ad.integer('ParameterStart') ?? 0, ad.integer('ParameterStep') ?? 1]
    const items = ad.items('Parameters')
    const [only] = items
    if (only === undefined) throw draft.fault(origin, 'a parametric job needs them: a number, or a list of values')
    if (items.length === 1 && only.kind === 'literal' && typeof only.value === 'bigint') {
      const end = Number(only.value)
      if (start < 0 || step < 1) throw draft.unsupported(origin, 'parameters begin at 0 or later, and count up')
      if (end <= start) throw draft.fault(origin, `no parameter is from ${start} to below ${end}`)
      draft.set(['array'], `${start}-${end - 1}:${step}`, origin)
      // That there are too many is told where the description is read.
      const count = Math.min(Math.ceil((end - start) / step), ELEMENTS_COUNT_MAX)
      const values = Array.from({ length: count }, (_, index) => String(start + index * step))
      return new Parameters(values, 'ROOST_ARRAY_INDEX', [])
    }
    const spellings = ad.spellings('Parameters')
    const values = items.map((item, index) => {
      if (item.kind === 'attribute') return item.name
      if (item.kind === 'literal' && ['string', 'bigint', 'number'].includes(typeof item.value))
        return typeof item.value === 'string' ? item.value : (spellings[index] ?? String(item.value))
      throw draft.fault(origin, 'texts, names and numbers are expected in this list')
    })
    draft.set(['array'], `0-${values.length - 1}`, origin)
    const cases = values.map((value, index) => `${index}) PARAM=${quote(value)};;`)
    return new Parameters(values, 'PARAM', [`case $ROOST_ARRAY_INDEX in ${cases.join(' ')} esac`])
  }

  /** A text with the parameter of the element that runs in it. */
  template(text: string): Template {
    if (this.#values.length === 0) return [text]
    return text
      .split(PLACEHOLDER)
      .flatMap((part, index) => [...(index > 0 ? [{ variable: this.#variable }] : []), ...(part === '' ? [] : [part])])
  }

  /** The same for a text that the shell takes apart itself, where it stands between single quotes or not. */
  inShell(isSingleQuoted: boolean): string {
    return isSingleQuoted ? `'"\${${this.#variable}}"'` : `\${${this.#variable}}`
  }

  /** Whether the parameter stands at this place. */
  isAt(text: string, offset: number): boolean {
    return this.#values.length > 0 && text.startsWith(PLACEHOLDER, offset)
  }

  /** The text for every element. */
  all(text: string): readonly string[] {
    if (this.#values.length === 0 || !text.includes(PLACEHOLDER)) return [text]
    return this.#values.map((value) => text.replaceAll(PLACEHOLDER, value))
  }

  isIn(text: string): boolean {
    return this.#values.length > 0 && text.includes(PLACEHOLDER)
  }
}
