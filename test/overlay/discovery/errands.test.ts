import { expect, test } from 'vitest'
import { Errands } from '../../../overlay/discovery/errands.ts'
import { seededRng } from '../../../overlay/index.ts'

/** The finer, the more they promise. */
function waiting(): Errands {
  const errands = new Errands()
  const errandOf = (depth: number) => ({ key: 0, depth, skip: 0, contacts: [], except: [], tried: [], step: 1 })
  errands.add(
    [0, 1, 2, 3].map((promise) => ({ ...errandOf(5 + promise), promise })),
    seededRng(1),
  )
  return errands
}

const depthsOf = (errands: readonly { readonly depth: number }[]): number[] => errands.map(({ depth }) => depth)

test('where some will do, those go first that promise most', () => {
  expect(depthsOf(waiting().take({ neededCount: 3, roomCount: 2 }))).toEqual([8, 7])
})

test('where all are needed and some must wait, the widest go first', () => {
  const errands = waiting()
  expect(depthsOf(errands.take({ neededCount: 4, roomCount: 2 }))).toEqual([5, 6])
  expect(depthsOf(errands.take({ neededCount: 9, roomCount: 9 }))).toEqual([7, 8])
})

test.each([
  [0, 9],
  [-1, 9],
  [9, 0],
])('none goes where %i are needed and there is room for %i', (neededCount, roomCount) => {
  expect(waiting().take({ neededCount, roomCount })).toEqual([])
})
