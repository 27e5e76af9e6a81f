import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { planStarts, type NodeState, type Plan } from '../../../../aem/protocol/scheduling/backfill.ts'
import { listed } from '../../../../aem/protocol/scheduling/queue-order.ts'
import type { Occupied, UnitRequest } from '../../../../aem/protocol/scheduling/request.ts'
import { arrivals, play, stateOf } from './one-node.ts'

const planOf = (order: readonly UnitRequest[], node: NodeState): Plan => planStarts(listed(order), node)
const unit = (unitId: string, cores: number, rest: Partial<UnitRequest> = {}): UnitRequest => ({
  unitId,
  owner: 'o',
  cores,
  memoryBytes: 0,
  priority: 0,
  queuedAtMs: 0,
  ...rest,
})
const runs = (unitId: string, cores: number, endsByMs?: number, memoryBytes = 0): Occupied => ({
  unitId,
  cores,
  memoryBytes,
  startedAtMs: 0,
  ...(endsByMs === undefined ? {} : { endsByMs }),
})
const names = (requests: readonly UnitRequest[]): string => requests.map(({ unitId }) => unitId).join('')

describe('on a node of 8 cores and 100 bytes', () => {
  test('units start in order as long as they fit', () => {
    const plan = planOf([unit('a', 3), unit('b', 5), unit('c', 1)], stateOf(0, []))
    expect(names(plan.starts)).toBe('ab')
    expect(plan.reserved).toMatchObject({ unitId: 'c', fromMs: 60_000, isGuess: true })
  })

  test('backfills only units that end before the head of the queue starts', () => {
    const node = stateOf(10, [runs('r', 6, 100)])
    const order = [unit('head', 8), unit('long', 1, { limitMs: 91 }), unit('short', 1, { limitMs: 90 })]
    const plan = planOf(order, node)
    expect(names(plan.starts)).toBe('short')
    expect(plan.reserved).toEqual({
      unitId: 'head',
      fromMs: 100,
      isGuess: false,
      spare: { cores: 0, memoryBytes: 100 },
    })
  })

  test('backfills units of any length into capacity that the head does not need', () => {
    const node = stateOf(0, [runs('r', 6, 100)])
    const plan = planOf([unit('head', 7), unit('a', 1), unit('b', 1), unit('c', 1, { limitMs: 100 })], node)
    expect(names(plan.starts)).toBe('ac')
  })

  test('treats memory like cores', () => {
    const node = stateOf(0, [runs('r', 1, 100, 60)])
    const head = unit('head', 1, { memoryBytes: 80 })
    const plan = planOf([head, unit('a', 1, { memoryBytes: 21 }), unit('b', 1, { memoryBytes: 20 })], node)
    expect(names(plan.starts)).toBe('b')
    expect(plan.reserved!.spare).toEqual({ cores: 6, memoryBytes: 0 })
  })

  test('combines the capacity of units that end at the same time', () => {
    const node = stateOf(0, [runs('r', 4, 100), runs('s', 4, 100)])
    expect(planOf([unit('head', 4)], node).reserved!.spare.cores).toBe(4)
  })

  test('assumes that a unit without a limit will run as long again, and marks this as a guess', () => {
    const node = stateOf(3_600_000, [runs('r', 8)])
    expect(planOf([unit('head', 1)], node).reserved).toMatchObject({ fromMs: 7_200_000, isGuess: true })
  })

  test('does not reserve capacity more than an hour ahead on a guess', () => {
    const hourMs = 3_600_000
    const order = [unit('head', 8), unit('other', 2)]
    expect(names(planOf(order, stateOf(hourMs, [runs('r', 6)])).starts)).toBe('')
    expect(planOf(order, stateOf(hourMs + 1, [runs('r', 6)]))).toEqual({ starts: [order[1]] })
    expect(names(planOf(order, stateOf(hourMs + 1, [runs('r', 6, 9 * hourMs)])).starts)).toBe('')
  })

  test('expects an overdue unit to end immediately', () => {
    const node = stateOf(500, [runs('r', 7, 100)])
    const plan = planOf([unit('head', 8), unit('a', 1, { limitMs: 1 })], node)
    expect(plan).toMatchObject({ starts: [], reserved: { fromMs: 500 } })
  })

  test('a unit that cannot fit even after all running units end does not block others', () => {
    const node = { ...stateOf(0, [runs('r', 4, 100)]), free: { cores: 1, memoryBytes: 100 } }
    const plan = planOf([unit('wide', 8), unit('a', 1)], node)
    expect(names(plan.starts)).toBe('a')
    expect(plan.reserved).toBeUndefined()
  })

  test('backfills capacity reserved for a gang that waits for other nodes', () => {
    const gang = unit('g', 8, { notBeforeMs: 50, gang: { jobId: 'g', sinceMs: 0 } })
    const order = [gang, unit('a', 2, { limitMs: 51 }), unit('b', 2, { limitMs: 50 })]
    expect(planOf(order, stateOf(0, []))).toMatchObject({ starts: [{ unitId: 'b' }], reserved: { fromMs: 50 } })
    expect(names(planOf(order, stateOf(50, [])).starts)).toBe('g')
  })

  test('starts only units that end before a closure, and reserves the head for after it', () => {
    const node = { ...stateOf(0, []), closures: [{ fromMs: 100, untilMs: 300 }] }
    const order = [
      unit('head', 8, { limitMs: 101 }),
      unit('a', 6, { limitMs: 100 }),
      unit('b', 2),
      unit('c', 2, { limitMs: 9 }),
    ]
    expect(planOf(order, node)).toMatchObject({
      starts: [{ unitId: 'a' }, { unitId: 'c' }],
      reserved: { unitId: 'head', fromMs: 300, isGuess: false },
    })
  })

  test('a head that cannot finish before a permanent closure reserves nothing', () => {
    const node = { ...stateOf(0, [runs('r', 4, 50)]), closures: [{ fromMs: 100, untilMs: Infinity }] }
    const plan = planOf([unit('head', 8, { limitMs: 51 }), unit('a', 4, { limitMs: 100 })], node)
    expect(plan).toEqual({ starts: [expect.objectContaining({ unitId: 'a' })] })
  })
})

describe('for any arrivals', () => {
  test('the node is never overcommitted and every unit runs once', () => {
    fc.assert(
      fc.property(arrivals({ isLimited: false, owners: 3 }), (list) => {
        const ran = play(list)
        expect(new Set(ran.map(({ request }) => request.unitId)).size).toBe(list.length)
      }),
    )
  })

  test("later arrivals never delay the head's reservation if time limits are respected", () => {
    fc.assert(
      fc.property(arrivals({ isLimited: true }), (list) => {
        for (const { startMs, reserved } of play(list)) {
          for (const { fromMs, isGuess } of reserved) {
            expect(isGuess).toBe(false)
            expect(startMs).toBeLessThanOrEqual(fromMs)
          }
          for (const [index, { fromMs }] of reserved.entries())
            if (index > 0) expect(fromMs).toBeLessThanOrEqual(reserved[index - 1]!.fromMs)
        }
      }),
      { numRuns: 300 },
    )
  })

  test('planning is deterministic', () => {
    fc.assert(
      fc.property(arrivals({ isLimited: false, owners: 3 }), (list) => {
        expect(play(list)).toEqual(play(list))
      }),
      { numRuns: 30 },
    )
  })
})
