import { expect, test } from 'vitest'
import { Cooldown } from '../../../overlay/selection/cooldown.ts'

test('the backoff doubles once for each undone change and resets after a lasting one', () => {
  const rest = new Cooldown(4)
  expect(rest.isOn(0)).toBe(false)
  rest.begin(10)
  expect([rest.isOn(13), rest.isOn(14)]).toEqual([true, false])
  rest.begin(20)
  rest.undo(21)
  rest.undo(22)
  expect([rest.isOn(28), rest.isOn(29)]).toEqual([true, false])
  rest.begin(30)
  expect([rest.isOn(37), rest.isOn(38)]).toEqual([true, false])
  rest.undo(38)
  rest.begin(40)
  expect([rest.isOn(43), rest.isOn(44)]).toEqual([true, false])
})

test('undoing has no effect before the first change', () => {
  const rest = new Cooldown(4)
  rest.undo(-1)
  expect(rest.isOn(0)).toBe(false)
})
