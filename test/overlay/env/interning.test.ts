import { expect, test } from 'vitest'
import { Interning, type Interned } from '../../../overlay/index.ts'

class Word implements Interned {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  /** A deliberately weak hash, to force collisions. */
  get digest(): number {
    return this.text.length
  }

  equals(other: Word): boolean {
    return this.text === other.text
  }
}

test('deduplicates equal values and keeps different ones apart despite hash collisions', () => {
  const words = new Interning<Word>()
  const [hut, hat] = [new Word('hut'), new Word('hat')]
  expect(words.intern(hut)).toBe(hut)
  expect(words.intern(new Word('hut'))).toBe(hut)
  expect(words.intern(hat)).toBe(hat)
  expect(words.intern(new Word('hat'))).toBe(hat)
})

test('asks a holder to intern its changes only once, when another holder starts changing', () => {
  const words = new Interning<Word>()
  const asked: string[] = []
  const [one, other] = ['one', 'other'].map((name) => ({ share: () => void asked.push(name) }))
  for (const holder of [one!, one!, one!]) words.noteChange(holder)
  expect(asked).toEqual([])
  for (const holder of [other!, other!, one!]) words.noteChange(holder)
  expect(asked).toEqual(['one', 'other'])
})
