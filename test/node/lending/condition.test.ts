import { availableParallelism } from 'node:os'
import { expect, test } from 'vitest'
import { readOfferFlags, readUntilMs } from '../../../node/cli/commands/offer-flags.ts'
import { expandHours, parseCondition, readClock } from '../../../node/lending/condition.ts'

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
  ['Hour > "12"', '"12" is text'],
  ['Weekend == "true"', '"true" is text'],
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

test.each([
  ['18:00-08:00', [0, 759, 1800, 2359], [800, 1759]],
  ['9:30 - 17:05', [930, 1000, 1704], [929, 1705]],
  ['22:00-00:00', [2200, 2359], [0, 2159]],
  ['00:00-24:00', [0, 2359], []],
  ['!08:00-18:00 || 12:00-13:00', [759, 1200, 1800], [800, 1300]],
  ['Hour > 20 ? true : (Hour > 5 ? 1:0) == 0', [500, 2100], [600]],
])('%s holds at %j but not at %j', (text, inside, outside) => {
  const { holds, warnings } = parseCondition(expandHours(text))
  const times = [...inside, ...outside]
  expect(times.filter((time) => holds({ Hour: Math.floor(time / 100), Minute: time % 100 }))).toEqual(inside)
  expect(warnings).toEqual([])
})

test.each([
  [{ when: '18:00-25:00' }, '"25:00" is not a time of day'],
  [{ when: '6:00pm-8:00am' }, '"6:00pm" is not a time of day'],
  [{ when: '8:00-08:00' }, 'the same time'],
  [{ when: '18:00 to 08:00' }, 'cannot read the hours'],
  [{ when: '18-8' }, 'cannot read the hours'],
  [{ cores: '150%' }, '--cores: "150%" is not a percentage'],
  [{ memory: '%50' }, '--memory: "%50" is not a percentage'],
])('refuses the flags %j', (flags, message) => expect(readOfferFlags(flags)).rejects.toThrow(message))

test("a percentage refers to the daemon's total, or else to the hardware", async () => {
  const report = async () => ({ resources: { cores: { lent: 1, total: 7 }, memory: { lent: 1, total: 8e9 } } })
  expect(await readOfferFlags({ cores: '50%', memory: '12.5%' }, report)).toEqual({ cores: 3, memoryBytes: 1e9 })
  expect(await readOfferFlags({ cores: '1%', memory: '0%' }, report)).toEqual({ cores: 1, memoryBytes: 0 })
  expect(await readOfferFlags({ cores: '100%' })).toEqual({ cores: availableParallelism() })
})

test('--until is the next such local time', () => {
  const until = (text: string): Date => new Date(readUntilMs(text, new Date(2026, 10, 22, 19, 5).getTime()))
  expect(until('19:30')).toEqual(new Date(2026, 10, 22, 19, 30))
  expect(until('8:00')).toEqual(new Date(2026, 10, 23, 8))
  expect(until('2026-11-25')).toEqual(new Date(2026, 10, 25))
  expect(until('2026-11-25 08:00')).toEqual(new Date(2026, 10, 25, 8))
  expect(() => until('2026-11-22T08:00')).toThrow('in the past')
  for (const text of ['', '8', '8am', '08:60', '2027-02-30T08:00']) expect(() => until(text)).toThrow('--until')
})
