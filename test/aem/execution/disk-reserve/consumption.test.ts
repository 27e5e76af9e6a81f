import { expect, test } from 'vitest'
import { Consumption } from '../../../../aem/execution/disk-reserve/consumption.ts'

const reserve = 100
const SHORT = { free: 99, reserve }

function blameAfter(free: number, before: Record<string, number>, now: Record<string, number>): string | undefined {
  const consumption = new Consumption<string>()
  consumption.note({ free, reserve }, new Map(Object.entries(before)), { free, reserve })
  const suspects = new Map(['a', 'b', 'c'].map((name) => [name, [name, 'cache']]))
  return consumption.blame(SHORT, new Map(Object.entries(now)), suspects)
}

test('blames the unit that has grown, not the largest', () => {
  expect(blameAfter(200, { a: 5_000, b: 10 }, { a: 5_000, b: 111 })).toBe('b')
})

test('blames the fastest of several units that have used up the space together', () => {
  expect(blameAfter(200, { a: 0, b: 0, c: 0 }, { a: 30, b: 31, c: 40 })).toBe('c')
})

test.each([
  ['the owner has written most of it', 200, { a: 5_000 }, { a: 5_040 }],
  ['the sizes are not known to be new, as after a restart', 200, {}, { a: 5_000, cache: 5_000 }],
  ['a shared cache has grown by less than half', 200, { cache: 0 }, { cache: 40 }],
])('blames nobody if %s', (_why, free, before, now) => {
  expect(blameAfter(free, before, now)).toBeUndefined()
})

test('ignores a measurement that ends near the reserve, and growth that merely tips the balance', () => {
  const consumption = new Consumption<string>()
  const blame = (size: number) => consumption.blame(SHORT, new Map([['a', size]]), new Map([['a', ['a']]]))
  consumption.restart(101)
  consumption.add('a')
  expect(blame(2)).toBeUndefined()
  consumption.note({ free: 110, reserve }, new Map([['a', 90]]), { free: 110, reserve })
  expect(blame(91)).toBe('a')
})

test.each([10, 80])(
  "does not blame the owner's download on a unit that wrote %i more during its measurement",
  (late) => {
    const consumption = new Consumption<string>()
    consumption.restart(420)
    consumption.add('a')
    const [before, after] = [250, 250 - late].map((free) => ({ free, reserve }))
    const sizes = new Map([['a', 170 + late]])
    consumption.note(before, new Map([['a', 170]]), after)
    if (consumption.isStale(after)) consumption.note(after, sizes, after)
    expect(consumption.blame(SHORT, sizes, new Map([['a', ['a']]]))).toBeUndefined()
  },
)

test('wants a measurement whenever the room has halved or doubled, except just above the reserve', () => {
  const consumption = new Consumption()
  consumption.restart(1_100)
  const frees = [2_200, 2_000, 700, 500, 120]
  expect(frees.filter((free) => consumption.isStale({ free, reserve }))).toEqual([2_200, 500])
})
