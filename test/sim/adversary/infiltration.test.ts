import { expect, test } from 'vitest'
import { Infiltration } from '../../../sim/adversary/index.ts'

test('a node is cut off until a chain of honest seeds links it to the rest', () => {
  // Every odd node is an attacker.
  const infiltration = new Infiltration({ share: 0.5, attack: 'push' })
  const cutOff = (): number[] => [0, 1, 2, 3, 4, 5, 6].filter((index) => infiltration.isCutOff(index))
  infiltration.noteSeeds(2, [0, 1])
  infiltration.noteSeeds(4, [1, 3])
  infiltration.noteSeeds(5, [0, 4])
  infiltration.noteSeeds(6, [4, 5])
  expect(cutOff()).toEqual([4, 6])
  infiltration.noteSeeds(8, [6, 2])
  expect(cutOff()).toEqual([])
})
