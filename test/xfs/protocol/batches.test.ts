import { expect, test } from 'vitest'
import { Batches } from '../../../xfs/protocol/index.ts'

/** Of numbers, which weigh what they are; it doubles them, and fails for a batch that has 0. */
function doubling() {
  const ran: (readonly number[])[] = []
  const batches = new Batches<number, number>({
    async run(numbers) {
      ran.push(numbers)
      if (numbers.includes(0)) throw new Error('nothing')
      return numbers.map((number) => 2 * number)
    },
    atOnceCount: 1,
    countMax: 3,
    weight: { of: (number) => number, max: 10 },
  })
  return { ran, addAll: (...numbers: number[]) => Promise.all(numbers.map((one) => batches.add(one).catch(String))) }
}

test('things go together in their order, as far as count and weight allow, and each gets its own result', async () => {
  const { ran, addAll } = doubling()
  expect(await addAll(1, 2, 3, 4, 6, 1, 11, 2)).toEqual([2, 4, 6, 8, 12, 2, 22, 4])
  expect(ran).toEqual([[1, 2, 3], [4, 6], [1], [11], [2]])
})

test('a batch that fails does so for all of it, and for no other', async () => {
  expect(await doubling().addAll(0, 9, 2)).toEqual(['Error: nothing', 'Error: nothing', 4])
})
