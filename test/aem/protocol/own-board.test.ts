import { expect, test } from 'vitest'
import { likelyToStay, nextChange } from '../../../aem/protocol/boards/own-board.ts'
import { seededRng } from '../../../overlay/index.ts'

const awayFor = (minutes: number) => (peer: string) => (peer === 'a' ? minutes * 60_000 : 0)

test.each([
  ['as many as can be there stay', ['a', 'b'], { spares: ['c'], reachableCount: 3 }, { fresh: [] }],
  [
    'another comes for one that is gone',
    ['a', 'b'],
    { awayMs: awayFor(1.1), spares: ['c', 'd'], reachableCount: 3 },
    { fresh: ['c'] },
  ],
  [
    'which leaves then',
    ['b', 'a', 'c'],
    { awayMs: awayFor(1.1), spares: ['d'], reachableCount: 3 },
    { fresh: [], leaving: 'a' },
  ],
  ['of two that are gone neither leaves', ['a', 'b'], { awayMs: () => 3_600_000, reachableCount: 1 }, { fresh: [] }],
  [
    'one that is gone leaves without another',
    ['a', 'b'],
    { awayMs: awayFor(11), reachableCount: 1 },
    { fresh: [], leaving: 'a' },
  ],
  ['one that restarts stays', ['a', 'b'], { awayMs: awayFor(0.9), spares: ['c'], reachableCount: 3 }, { fresh: [] }],
  ['without another it is waited for longer', ['a', 'b'], { awayMs: awayFor(9), reachableCount: 1 }, { fresh: [] }],
  ['of two neither can stop the other', ['b'], { reachableCount: 1 }, { fresh: [], leaving: 'b' }],
  ['a home that is alone stays so on a grid of two', [], { spares: ['a'], reachableCount: 1 }, { fresh: [] }],
  ['it grows by two when there are three', [], { spares: ['a', 'b', 'c'], reachableCount: 3 }, { fresh: ['a', 'b'] }],
  ['and from two to three', ['a'], { spares: ['b', 'c'], reachableCount: 3 }, { fresh: ['b'] }],
  [
    'there are no more than are wanted',
    ['a', 'b', 'c'],
    { spares: ['d'], reachableCount: 3 },
    { fresh: [], leaving: 'a' },
  ],
])('the members of a board: %s', (_what, others, situation, change) => {
  expect(nextChange(others, situation)).toEqual(change)
})

test('members are any of the elder half of the nodes, and younger ones only where these are too few', () => {
  const nodes = [5, 1, 4, 2, 6, 3].map((sinceMs) => ({ id: `n${sinceMs}`, sinceMs }))
  const rng = seededRng(1)
  const chosen = Array.from({ length: 50 }, () => likelyToStay(nodes, 2, rng))
  expect(new Set(chosen.flat())).toEqual(new Set(['n1', 'n2', 'n3']))
  const four = likelyToStay(nodes, 4, rng)
  expect(four.slice(0, 3).toSorted()).toEqual(['n1', 'n2', 'n3'])
  expect(new Set(four).size).toBe(4)
})
