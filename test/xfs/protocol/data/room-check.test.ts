import { expect, test } from 'vitest'
import { fits } from '../../../../xfs/protocol/data/room-check.ts'

test.each([
  [[60, 60, 60], 60],
  [[60, 60, 5], 60],
  [[60, 20, 5], 20],
  [[60, 60, 60, 60], 80],
  [[60, 60, 60, 60, 60, 60], 120],
  [[60, 40], 40],
  [[60], 60],
])('stores with room for %j take %i with three copies and a quorum of two', (rooms, mostBytes) => {
  const policy = { copiesCount: 3, quorumCount: 2 }
  expect([fits(mostBytes, rooms, policy), fits(mostBytes + 1, rooms, policy)]).toEqual([true, false])
})
