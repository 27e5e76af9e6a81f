import { expect, test } from 'vitest'
import { Interning, type Interned } from '../../../overlay/index.ts'

class Word implements Interned {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  /** So poor that many have the same. */
  get digest(): number {
    return this.text.length
  }

  equals(other: Word): boolean {
    return this.text === other.text
  }
}

test('equal values become one, and others stay what they are, whatever their digests', () => {
  const words = new Interning<Word>()
  const [hut, hat] = [new Word('hut'), new Word('hat')]
  expect(words.intern(hut)).toBe(hut)
  expect(words.intern(new Word('hut'))).toBe(hut)
  expect(words.intern(hat)).toBe(hat)
  expect(words.intern(new Word('hat'))).toBe(hat)
})

test('who changes what it holds again and again is asked to share it once, when another one begins to', () => {
  const words = new Interning<Word>()
  const asked: string[] = []
  const [one, other] = ['one', 'other'].map((name) => ({ share: () => void asked.push(name) }))
  for (const holder of [one!, one!, one!]) words.noteChange(holder)
  expect(asked).toEqual([])
  for (const holder of [other!, other!, one!]) words.noteChange(holder)
  expect(asked).toEqual(['one', 'other'])
})
