import type { Draft } from '../draft.ts'
import { hasFlag } from './names.ts'
import type { Element } from './xml.ts'

/** An interval whose bounds may be inclusive or exclusive. */
interface Interval {
  readonly least: number
  readonly most: number
  readonly hasLeast: boolean
  readonly hasMost: boolean
}

/** A JSDL range value (GFD.136, section 5.2): a union of intervals. */
export class Range {
  readonly #intervals: readonly Interval[]

  constructor(element: Element, draft: Draft) {
    this.#intervals = element.children.map((part) => intervalOf(part, draft))
    if (this.#intervals.length === 0) throw draft.fault(element.origin, 'expected a range, such as `<Exact>2</Exact>`')
    const upper = this.#intervals.find(({ least }) => least === -Infinity)
    const lower = this.#intervals.find(({ most }) => most === Infinity)
    if (lower && upper && lower.least <= upper.most)
      draft.note(
        element.origin,
        'a value only has to meet one of these bounds; to require both, use `Range` with `LowerBound` and `UpperBound`',
      )
  }

  /** Returns an expression that is true if `attribute` is in the range. */
  condition(attribute: string): string {
    return this.#intervals
      .map(({ least, most, hasLeast, hasMost }) => {
        if (least === most) return `${attribute} == ${least}`
        const lower = least === -Infinity ? [] : [`${attribute} ${hasLeast ? '>=' : '>'} ${least}`]
        const upper = most === Infinity ? [] : [`${attribute} ${hasMost ? '<=' : '<'} ${most}`]
        return [...lower, ...upper].join(' && ')
      })
      .join(' || ')
  }

  /** Returns the smallest integer in the range that is at least `from`. */
  smallestInteger(from: number): number | undefined {
    const found = this.#intervals.flatMap(({ least, most, hasLeast, hasMost }) => {
      const number = Math.max(from, Math.ceil(least) === least && !hasLeast ? least + 1 : Math.ceil(least))
      return number < most || (number === most && hasMost) ? [number] : []
    })
    return found.length === 0 ? undefined : Math.min(...found)
  }

  /** The range's upper bound, or `Infinity`. */
  get most(): number {
    return Math.max(...this.#intervals.map(({ most }) => most))
  }
}

function intervalOf(part: Element, draft: Draft): Interval {
  const open = { least: -Infinity, most: Infinity, hasLeast: false, hasMost: false }
  switch (part.name) {
    case 'Exact': {
      const [value, epsilon] = [
        numberIn(part, part.text, draft),
        Math.abs(numberIn(part, part.attributes['epsilon'] ?? '0', draft)),
      ]
      return { least: value - epsilon, most: value + epsilon, hasLeast: true, hasMost: true }
    }
    case 'LowerBoundedRange':
    case 'LowerBound':
      return { ...open, least: numberIn(part, part.text, draft), hasLeast: !hasFlag(part, 'exclusiveBound', draft) }
    case 'UpperBoundedRange':
    case 'UpperBound':
      return { ...open, most: numberIn(part, part.text, draft), hasMost: !hasFlag(part, 'exclusiveBound', draft) }
    case 'Range': {
      const [lower, upper] = ['LowerBound', 'UpperBound'].map((name) =>
        part.children.find((child) => child.name === name),
      )
      if (!lower || !upper) throw draft.fault(part.origin, 'expected a `LowerBound` and an `UpperBound`')
      const [{ least, hasLeast }, { most, hasMost }] = [intervalOf(lower, draft), intervalOf(upper, draft)]
      if (least > most || (least === most && !(hasLeast && hasMost)))
        throw draft.fault(part.origin, 'the range is empty')
      return { least, most, hasLeast, hasMost }
    }
  }
  throw draft.fault(part.origin, 'expected `Exact`, `Range`, `LowerBoundedRange` or `UpperBoundedRange`')
}

function numberIn(part: Element, text: string, draft: Draft): number {
  const number = /^\s*[-+]?(\d+(\.\d*)?|\.\d+)([eE][-+]?\d{1,3})?\s*$/.test(text) ? Number(text) : NaN
  if (!Number.isFinite(number)) throw draft.fault(part.origin, 'expected a number')
  return number
}
