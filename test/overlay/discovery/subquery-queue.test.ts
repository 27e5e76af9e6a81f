import { expect, test } from 'vitest'
import { SubqueryQueue } from '../../../overlay/discovery/subquery-queue.ts'
import { seededRng } from '../../../overlay/index.ts'

/** Builds a queue of subqueries in which deeper regions have a higher expected yield. */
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

test('takes the highest yields first if only some subqueries are needed', () => {
  expect(depthsOf(waiting().take({ effort: 1, freeCount: 2 }))).toEqual([8, 7])
})

test('ranks a newly joined contact below contacts with a lower yield', () => {
  expect(depthsOf(waiting([1, 1, 1, 0.1]).take({ effort: 0.7, freeCount: 9 }))).toEqual([7, 6, 5])
})

test.each([
  [0.01, [8]],
  [0.5, [8]],
  [0.51, [8, 7]],
  [1, [8, 7, 6]],
])('takes just enough subqueries to reach an effort of %d', (effort, depths) => {
  expect(depthsOf(waiting().take({ effort, freeCount: 9 }))).toEqual(depths)
})

test('takes the widest regions first if all are needed but concurrency is limited', () => {
  const subqueries = waiting()
  expect(depthsOf(subqueries.take({ effort: 1.2, freeCount: 2 }))).toEqual([5, 6])
  expect(depthsOf(subqueries.take({ effort: Infinity, freeCount: 9 }))).toEqual([7, 8])
})

test.each([
  [0, 9],
  [-1, 9],
  [9, 0],
])('takes nothing for an effort of %i with %i free slots', (effort, freeCount) => {
  expect(waiting().take({ effort, freeCount })).toEqual([])
})
