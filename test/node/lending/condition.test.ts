import { expect, test } from 'vitest'
import { readOfferFlags } from '../../../node/cli/commands/offer-flags.ts'
import { parseCondition, readClock } from '../../../node/lending/condition.ts'

const SUNDAY_EVENING = readClock(new Date(2026, 10, 22, 19, 5).getTime())

test.each([
  ['Hour >= 18 || Hour < 8', true],
  ['hour == 19 && MINUTE == 5', true],
  ['Weekend && Weekday == 7', true],
  ['Weekday <= Fri', false],
  ['member(Weekday, {"sat", "Sunday"})', true],
  ['false', false],
  ['OwnerCpuLoad < 1', false],
])('on a Sunday evening with an unknown load, %s is %s', (text, expected) => {
  const condition = parseCondition(text)
  expect(condition.holds(SUNDAY_EVENING)).toBe(expected)
  expect(condition.warnings).toEqual([])
})

test.each([
  ['Hours > 3', 'unknown name Hours; did you mean Hour?'],
  ['true || Batery > 3', 'did you mean Battery?'],
  ['Load < 1', 'did you mean OwnerCpuLoad?'],
  ['GpuLoad < 1', 'did you mean OwnerGpuLoad?'],
  ['Weekday == "Satruday"', 'did you mean Saturday?'],
  ['membr(Hour, {1})', 'did you mean member?'],
  ['true || Hour / 0 > 1', '`Hour / 0` cannot be evaluated'],
  ['8 <= Hour < 18', 'chains two comparisons'],
  ['Hour', 'neither true nor false'],
])('refuses %s', (text, message) => {
  expect(() => parseCondition(text)).toThrow(message)
})

test.each([
  ['Hour >= 18 && Hour < 8', 'never true'],
  ['Weekday == 0 || Weekday == 6', 'from 1 to 7'],
])('warns about %s', (text, message) => {
  expect(parseCondition(text).warnings).toEqual([expect.stringContaining(message)])
})

test('reads the flags of an offer', async () => {
  expect(await readOfferFlags({ name: 'x' })).toBeUndefined()
  const flags = { cores: '0', memory: '4GiB', gpus: 'all', when: 'always', moveAfter: '0' }
  expect(await readOfferFlags(flags)).toEqual({
    cores: 0,
    memoryBytes: 2 ** 32,
    gpus: null,
    when: null,
    moveAfterMs: 0,
  })
  await expect(readOfferFlags({ memory: '4096' })).rejects.toThrow('--memory: "4096" is only 4096 bytes')
  await expect(readOfferFlags({ cores: '1.5' })).rejects.toThrow('--cores')
})
