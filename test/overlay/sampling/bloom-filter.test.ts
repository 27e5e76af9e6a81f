import { expect, test } from 'vitest'
import { seededRng } from '../../../overlay/index.ts'
import { BloomFilter } from '../../../overlay/sampling/bloom-filter.ts'
import { entryOf } from '../../../overlay/sampling/words.ts'

test('the filter has no false negatives for any version or age, and few false positives after many resets', () => {
  const rng = seededRng(1)
  const bloomFilter = new BloomFilter()
  const randomPeer = (): number => 2 * rng.below(1_000_000)
  const roundsCount = 3_000
  let alarmsCount = 0
  for (let round = 0; round < roundsCount; round++) {
    bloomFilter.clear()
    const numbers = Array.from({ length: 20 }, randomPeer)
    for (const number of numbers) bloomFilter.add(entryOf(number, 3))
    expect(numbers.filter((number) => !bloomFilter.mayHave(entryOf(number + 1, 500)))).toEqual([])
    if (bloomFilter.mayHave(randomPeer())) alarmsCount++
  }
  expect(alarmsCount / roundsCount).toBeLessThan(0.03)
})
