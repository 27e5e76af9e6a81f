import { indexesOf, indexesText, readArray, type ArrayDescription } from './array-indexes.ts'
import { malformedJob, type FieldReader } from '../fields/index.ts'

/** A longer list of indexes is written as a mask, which takes at most 2,500 characters. */
const LIST_CHARS_MAX = 1_000
const MASK = /^0x[\da-f]{1,2500}$/

/**
 * Parses `only`, which runs some elements of an array while they still see the size of the whole. Its value is an index
 * expression, or a hexadecimal mask whose lowest bit stands for the first element.
 */
export function readArraySubset(
  job: FieldReader,
  wholeArray: ArrayDescription | undefined,
): { readonly array?: ArrayDescription; readonly wholeArray?: ArrayDescription } {
  const value = job.take('only')
  if (value === undefined) return {}
  if (!wholeArray) throw malformedJob(['only'], 'this field requires `array`')
  const all = indexesOf(wholeArray)
  const chosen = chosenBy(value, all)
  const known = new Set(all)
  if (chosen.length === 0 || !chosen.every((index) => known.has(index)))
    throw malformedJob(['only'], `expected indexes of the array ${wholeArray.indexes}`)
  return { array: { ...wholeArray, indexes: indexesText(chosen) }, wholeArray }
}

/** Returns the value of `only` that selects these elements. */
export function subsetText(wholeArray: ArrayDescription, chosen: readonly number[]): string {
  const list = indexesText(chosen.toSorted((one, other) => one - other))
  if (list.length <= LIST_CHARS_MAX) return list
  const members = new Set(chosen)
  const bits = indexesOf(wholeArray).map((index) => Number(members.has(index)))
  return `0x${BigInt(`0b${bits.toReversed().join('')}`).toString(16)}`
}

function chosenBy(value: unknown, all: Uint32Array): Uint32Array {
  if (typeof value === 'string' && MASK.test(value)) {
    const bits = BigInt(value).toString(2)
    return all.filter((_, position) => bits.at(-1 - position) === '1')
  }
  const subset = readArray(typeof value === 'number' ? [value] : value)
  if (typeof subset === 'string') throw malformedJob(['only'], subset)
  return indexesOf(subset)
}
