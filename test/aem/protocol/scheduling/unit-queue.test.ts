import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { planStarts } from '../../../../aem/protocol/scheduling/backfill.ts'
import { listed } from '../../../../aem/protocol/scheduling/queue-order.ts'
import type { UnitRequest } from '../../../../aem/protocol/scheduling/request.ts'
import { UnitQueue } from '../../../../aem/protocol/scheduling/unit-queue.ts'
import { arrivals, CAPACITY, closures, stateOf } from './one-node.ts'

const node = { capacity: CAPACITY, factorOf: () => 1 }
const unit = (unitId: string, owner = 'o', rest: Partial<UnitRequest> = {}): UnitRequest => ({
  unitId,
  owner,
  cores: 1,
  memoryBytes: 0,
  priority: 0,
  queuedAtMs: 0,
  ...rest,
})
describe('a queue', () => {
  test('adds and removes units idempotently', () => {
    const queue = new UnitQueue(node)
    expect(queue.add(unit('a'))).toEqual({ isAccepted: true })
    expect(queue.add(unit('a', 'p', { priority: 9 }))).toEqual({ isAccepted: true })
    expect(queue.get('a')!.owner).toBe('o')
    expect(queue.remove('a')!.unitId).toBe('a')
    expect(queue.remove('a')).toBeUndefined()
    expect(queue.count).toBe(0)
  })

  test("rejects a unit that exceeds the node's capacity", () => {
    const queue = new UnitQueue(node)
    expect(queue.add(unit('a', 'o', { cores: 9 }))).toMatchObject({
      isAccepted: false,
      reason: expect.stringContaining('9 cores'),
    })
    expect(queue.add(unit('b', 'o', { memoryBytes: 101 }))).toMatchObject({ isAccepted: false })
  })

  test('is not modified by planning', () => {
    const queue = new UnitQueue(node)
    queue.add(unit('a'))
    expect(queue.plan(stateOf(0, [])).starts).toHaveLength(1)
    expect(queue.count).toBe(1)
  })
})

describe('a plan', () => {
  const requests = fc.array(
    fc.record({
      owner: fc.constantFrom('a', 'b', 'c'),
      cores: fc.integer({ min: 1, max: CAPACITY.cores }),
      memoryBytes: fc.nat(CAPACITY.memoryBytes),
      limitMs: fc.option(fc.integer({ min: 1, max: 100 }), { nil: undefined }),
      priority: fc.nat(1),
      queuedAtMs: fc.nat(50),
      sinceMs: fc.option(fc.nat(3), { nil: undefined }),
      notBeforeMs: fc.option(fc.integer({ min: 90, max: 120 }), { nil: undefined, freq: 10 }),
    }),
    { maxLength: 40 },
  )
  const running = fc.array(fc.record({ cores: fc.nat(3), memoryBytes: fc.nat(30), leftMs: fc.nat(80) }), {
    maxLength: 3,
  })

  test('equals the plan from a full scan of the sorted queue', () => {
    let backfilledCount = 0
    fc.assert(
      fc.property(requests, running, (list, busy) => {
        const queue = new UnitQueue({ capacity: CAPACITY, factorOf: (owner) => (owner === 'a' ? 0.5 : 0.9) })
        for (const [index, { sinceMs, limitMs, notBeforeMs, ...rest }] of list.entries())
          queue.add({
            ...rest,
            unitId: `u${index}`,
            ...(limitMs === undefined ? {} : { limitMs }),
            ...(notBeforeMs === undefined ? {} : { notBeforeMs }),
            ...(sinceMs === undefined ? {} : { gang: { jobId: `j${index % 5}`, sinceMs } }),
          })
        const units = busy.map(({ leftMs, ...resources }, index) => ({
          ...resources,
          unitId: `r${index}`,
          startedAtMs: 0,
          ...(leftMs === 0 ? {} : { endsByMs: 100 + leftMs }),
        }))
        const state = stateOf(100, units)
        const order = queue.order(100)
        const plan = queue.plan(state)
        expect(plan).toEqual(planStarts(listed(order), state))
        if (plan.reserved && plan.starts.some((each) => order.indexOf(each) > headOf(order, plan.reserved!.unitId)))
          backfilledCount++
      }),
      { numRuns: 500 },
    )
    expect(backfilledCount).toBeGreaterThan(0)
  })

  test('of a backlog of similar units equals the plan from a full scan', () => {
    const backlog = fc.array(fc.record({ kind: fc.nat(4), queuedAtMs: fc.nat(50), isGone: fc.boolean() }), {
      minLength: 200,
      maxLength: 300,
    })
    fc.assert(
      fc.property(requests, backlog, running, closures(), (kinds, list, busy, closed) => {
        const capacity = { ...CAPACITY, cores: 3 * CAPACITY.cores }
        const queue = new UnitQueue({ capacity, factorOf: (owner) => (owner === 'a' ? 0.5 : 0.9) })
        for (const [index, { kind, queuedAtMs }] of list.entries()) {
          const { sinceMs, limitMs, notBeforeMs, ...terms } = kinds[kind] ?? {}
          const gang = sinceMs !== undefined && index % 10 === 0 && { gang: { jobId: `j${index}`, sinceMs } }
          queue.add(unit(`u${index}`, 'a', { ...terms, queuedAtMs, ...(limitMs && { limitMs }), ...gang }))
          queue.expect(`u${index}`, notBeforeMs)
          queue.setStandby(`u${index}`, kind === 4)
        }
        for (const [index, { isGone }] of list.entries()) if (isGone && index % 2 === 0) queue.remove(`u${index}`)
        const units = busy.map(({ leftMs, ...size }, index) => ({
          ...size,
          unitId: `r${index}`,
          startedAtMs: 0,
          endsByMs: 100 + leftMs,
        }))
        const { free } = stateOf(100, units)
        const cores = free.cores + capacity.cores - CAPACITY.cores
        const state = { nowMs: 100, running: units, free: { ...free, cores }, closures: closed }
        expect(queue.plan(state)).toEqual(planStarts(listed(queue.order(100)), state))
      }),
    )
  })

  const headOf = (order: readonly UnitRequest[], unitId: string): number =>
    order.findIndex((each) => each.unitId === unitId)
})

describe('a full queue', () => {
  test("evicts the largest user's last unit for a smaller user, until they are level", () => {
    const queue = new UnitQueue(node, { countMax: 4 })
    for (const [index, id] of ['a', 'b', 'c', 'd'].entries()) queue.add(unit(id, 'greedy', { queuedAtMs: index }))
    expect(queue.add(unit('e', 'greedy', { priority: 9 }))).toMatchObject({
      isAccepted: false,
      reason: 'the queue is full: 4 units are waiting, 4 of them yours',
    })
    expect(queue.add(unit('x', 'late'))).toMatchObject({ isAccepted: true, displaced: { unitId: 'd' } })
    expect(queue.add(unit('y', 'late'))).toMatchObject({ isAccepted: true, displaced: { unitId: 'c' } })
    expect(queue.add(unit('z', 'late')).isAccepted).toBe(false)
    expect(queue.count).toBe(4)
  })

  test('property: is shared evenly and never exceeds its limit', () => {
    const countMax = 12
    fc.assert(
      fc.property(fc.array(fc.nat(3), { minLength: 60, maxLength: 120 }), (wants) => {
        const queue = new UnitQueue(node, { countMax })
        const counts = [0, 0, 0, 0]
        for (const [index, owner] of wants.entries()) {
          const added = queue.add(unit(`u${index}`, String(owner)))
          if (added.isAccepted) counts[owner]!++
          else expect(counts[owner]! + 1).toBeGreaterThanOrEqual(Math.max(...counts))
          if (added.isAccepted && added.displaced) counts[Number(added.displaced.owner)]!--
          expect(queue.count).toBe(counts.reduce((sum, count) => sum + count, 0))
          expect(queue.count).toBeLessThanOrEqual(countMax)
        }
      }),
    )
  })
})

describe('an estimate', () => {
  test("gives each unit's start time in queue order", () => {
    const queue = new UnitQueue(node)
    queue.add(unit('a', 'o', { cores: 6, limitMs: 100 }))
    queue.add(unit('b', 'o', { cores: 8, limitMs: 50, queuedAtMs: 1 }))
    queue.add(unit('c', 'o', { cores: 4, queuedAtMs: 2 }))
    queue.add(unit('d', 'o', { cores: 2, limitMs: 90, queuedAtMs: 3 }))
    queue.add(unit('e', 'o', { cores: 5, limitMs: 10, queuedAtMs: 4 }))
    expect(queue.estimate(stateOf(10, []))).toEqual([
      { unitId: 'a', startMs: 10, roomAtMs: 10, likelyAtMs: 10, isGuess: false, aheadCount: 0 },
      { unitId: 'b', startMs: 110, roomAtMs: 110, likelyAtMs: 110, isGuess: false, aheadCount: 1 },
      { unitId: 'c', startMs: 160, roomAtMs: 160, likelyAtMs: 160, isGuess: false, aheadCount: 2 },
      { unitId: 'd', startMs: 10, roomAtMs: 10, likelyAtMs: 10, isGuess: false, aheadCount: 3 },
      { unitId: 'e', startMs: 60_160, roomAtMs: 60_160, isGuess: true, aheadCount: 4 },
    ])
  })

  test("distinguishes a gang's start from the time when local capacity is free", () => {
    const queue = new UnitQueue(node)
    queue.add(unit('a', 'o', { cores: 6, notBeforeMs: 500, gang: { jobId: 'a', sinceMs: 0 } }))
    queue.add(unit('b', 'o', { cores: 4, limitMs: 90, queuedAtMs: 1 }))
    queue.add(unit('c', 'o', { cores: 8, limitMs: 10, queuedAtMs: 2 }))
    expect(queue.estimate(stateOf(0, []))).toMatchObject([
      { unitId: 'a', startMs: 500, roomAtMs: 90 },
      { unitId: 'b', startMs: 0, roomAtMs: 0 },
      { unitId: 'c', startMs: 60_500, roomAtMs: 60_500 },
    ])
  })

  test('skips closures and is undefined after a permanent one', () => {
    const queue = new UnitQueue(node)
    queue.add(unit('a', 'o', { cores: 8, limitMs: 60 }))
    queue.add(unit('b', 'o', { cores: 8, limitMs: 50, queuedAtMs: 1 }))
    queue.add(unit('c', 'o', { cores: 8, limitMs: 500, queuedAtMs: 2 }))
    const planned = [
      { fromMs: 100, untilMs: 300 },
      { fromMs: 400, untilMs: Infinity },
    ]
    expect(queue.estimate({ ...stateOf(0, []), closures: planned })).toMatchObject([
      { unitId: 'a', startMs: 0 },
      { unitId: 'b', startMs: 300, roomAtMs: 300 },
      { unitId: 'c', startMs: undefined, roomAtMs: undefined },
    ])
  })

  test('is undefined if capacity will never be free', () => {
    const queue = new UnitQueue(node)
    queue.add(unit('a', 'o', { cores: 8 }))
    const shrunk = { nowMs: 0, running: [], free: { cores: 4, memoryBytes: 100 } }
    expect(queue.estimate(shrunk)).toMatchObject([{ startMs: undefined }])
  })

  test("agrees with the plan on immediate starts and on the head's reservation", () => {
    fc.assert(
      fc.property(arrivals({ isLimited: false, owners: 3 }), closures(), (list, planned) => {
        const queue = new UnitQueue(node)
        for (const [index, { afterMs, runShare: _, ...rest }] of list.entries())
          queue.add({ ...rest, unitId: `u${index}`, queuedAtMs: afterMs })
        const state = { ...stateOf(100, []), closures: planned }
        const { starts, reserved } = queue.plan(state)
        const estimates = new Map(queue.estimate(state).map((estimate) => [estimate.unitId, estimate]))
        expect(estimates.size).toBe(list.length)
        for (const { unitId } of starts) expect(estimates.get(unitId)).toMatchObject({ startMs: 100 })
        if (reserved) expect(estimates.get(reserved.unitId)!.startMs).toBe(reserved.fromMs)
      }),
    )
  })
})
