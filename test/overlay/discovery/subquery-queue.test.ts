import { expect, test } from 'vitest'
import { SubqueryQueue } from '../../../overlay/discovery/subquery-queue.ts'
import { seededRng } from '../../../overlay/index.ts'

/** The finer, the more they promise. */
function waiting(readiness: readonly number[] = [1, 1, 1, 1]): SubqueryQueue {
  const subqueries = new SubqueryQueue()
  const subqueryOf = (depth: number) => ({ key: 0, depth, skip: 0, contacts: [], except: [], tried: [], step: 1 })
  subqueries.add(
    readiness.map((ready, index) => ({ ...subqueryOf(5 + index), expectedYield: (1 + index) / 8, readiness: ready })),
    seededRng(1),
  )
  return subqueries
}

const depthsOf = (subqueries: readonly { readonly depth: number }[]): number[] => subqueries.map(({ depth }) => depth)

test('where some will do, those go first that promise most', () => {
  expect(depthsOf(waiting().take({ effort: 1, freeCount: 2 }))).toEqual([8, 7])
})

test('who came a moment ago is asked after those who promise less', () => {
  expect(depthsOf(waiting([1, 1, 1, 0.1]).take({ effort: 0.7, freeCount: 9 }))).toEqual([7, 6, 5])
})

test.each([
  [0.01, [8]],
  [0.5, [8]],
  [0.51, [8, 7]],
  [1, [8, 7, 6]],
])('as many go as promise an effort of %d together', (effort, depths) => {
  expect(depthsOf(waiting().take({ effort, freeCount: 9 }))).toEqual(depths)
})

test('where all are needed and some must wait, the widest go first', () => {
  const subqueries = waiting()
  expect(depthsOf(subqueries.take({ effort: 1.2, freeCount: 2 }))).toEqual([5, 6])
  expect(depthsOf(subqueries.take({ effort: Infinity, freeCount: 9 }))).toEqual([7, 8])
})

test.each([
  [0, 9],
  [-1, 9],
  [9, 0],
])('none goes where an effort of %i is needed and there is room for %i', (effort, freeCount) => {
  expect(waiting().take({ effort, freeCount })).toEqual([])
})
