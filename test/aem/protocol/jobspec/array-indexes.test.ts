import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  elementCountOf,
  hasElement,
  indexesOf,
  indexesText,
  readArray,
} from '../../../../aem/protocol/jobspec/arrays/array-indexes.ts'

describe('array indexes', () => {
  test.each([
    ['1-5', [1, 2, 3, 4, 5], undefined],
    ['0-9:3', [0, 3, 6, 9], undefined],
    ['1, 5, 9-11', [1, 5, 9, 10, 11], undefined],
    ['1-4%2', [1, 2, 3, 4], 2],
    [[1, 5, '9-10'], [1, 5, 9, 10], undefined],
  ])('%j expands to %j with concurrency %j', (value, indexes, atOnce) => {
    const array = readArray(value)
    if (typeof array === 'string') throw new Error(array)
    expect([...indexesOf(array)]).toEqual(indexes)
    expect(array.atOnce).toBe(atOnce)
  })

  test.each([
    [100, 'write `1-100`'],
    ['', 'expected indexes'],
    ['a-b', 'expected indexes'],
    ['5-1', 'is an empty range'],
    ['1-9:0', 'is an empty range'],
    ['1-9,5', 'ascending'],
    ['1-9%0', 'at least 1'],
    ['0-10000', 'at most 10000'],
    ['10000000', 'expected indexes'],
    [{ from: 1 }, 'expected indexes'],
  ])('%j is rejected with an explanation', (value, words) => {
    expect(readArray(value)).toContain(words)
  })

  test('round-trip through their text form', () => {
    const sorted = fc.uniqueArray(fc.nat(200), { minLength: 1 }).map((indexes) => indexes.toSorted((a, b) => a - b))
    fc.assert(
      fc.property(sorted, (indexes) => {
        const array = { indexes: indexesText(indexes) }
        expect([...indexesOf(array)]).toEqual(indexes)
        expect(elementCountOf(array)).toBe(indexes.length)
        for (let index = 0; index <= 200; index++) expect(hasElement(array, index)).toBe(indexes.includes(index))
      }),
    )
  })
})
