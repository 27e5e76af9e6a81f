import fc from 'fast-check'
import { expect, test } from 'vitest'
import { nearest } from '../../../overlay/index.ts'

test.each([
  ['prot', 'port'],
  ['lables', 'labels'],
  ['Name', 'name'],
  ['dataa', 'data'],
])('corrects %s to %s', (word, meant) => {
  expect(nearest(word, ['port', 'labels', 'name', 'data', 'software'])).toBe(meant)
})

test('suggests nothing if no word is similar', () => {
  expect(nearest('xyzzy', ['port', 'labels'])).toBeUndefined()
})

test('returns an exact match unchanged', () => {
  fc.assert(
    fc.property(fc.uniqueArray(fc.stringMatching(/^[a-z]{1,9}$/), { minLength: 1 }), fc.nat(), (words, seed) => {
      const word = words[seed % words.length]!
      expect(nearest(word, words)).toBe(word)
    }),
  )
})
