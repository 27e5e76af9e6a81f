import { expect, test } from 'vitest'
import { AppendHistory } from './append-history.ts'

test.each([
  ['a b', true],
  ['a late b', true],
  ['a b late', true],
  ['late a b', false],
  ['a late b late', false],
  ['a late', false],
  ['b a', false],
  ['a b b', false],
  ['a refused b', false],
])('with a timed-out write between a and b, reading "%s" is allowed: %s', (text, isAllowed) => {
  const history = new AppendHistory()
  history.acknowledged.push('a')
  history.addUncertain('late')
  history.acknowledged.push('b')
  expect(history.allows(text.split(' '))).toBe(isAllowed)
})
