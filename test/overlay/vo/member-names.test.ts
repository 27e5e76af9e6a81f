import { expect, test } from 'vitest'
import { memberNames } from '../../../overlay/vo/member-names.ts'

const idOf = (digit: number): string => `12D3KooW${String(digit).repeat(44)}`

test('shows an id where a name is shared or unknown', () => {
  const names = memberNames(['admin', 'root', 'root'].map((name, at) => ({ id: idOf(at + 1), name })))
  expect([1, 2, 4].map(idOf).map(names.short)).toEqual(['admin', 'root (12D3KooW222222)', '12D3KooW444444'])
  expect([1, 4].map(idOf).map(names.full)).toEqual([`${idOf(1)} (admin)`, idOf(4)])
})

test('names an id in a message only once', () => {
  const names = memberNames(['admin', 'root', 'root'].map((name, at) => ({ id: idOf(at + 1), name })))
  expect(names.inText(`${idOf(2)} may not`)).toBe('root (12D3KooW222222) may not')
  for (const text of [names.short(idOf(2)), names.full(idOf(2)), `admin (${idOf(1)})`])
    expect(names.inText(text)).toBe(text)
})
