import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { AGE_MS, inOrder } from '../../../../aem/protocol/scheduling/queue-order.ts'
import type { UnitRequest } from '../../../../aem/protocol/scheduling/request.ts'

const owners = ['a', 'b', 'c']
const factors = fc.record({ a: fc.double(share()), b: fc.double(share()), c: fc.double(share()) })
function share(): fc.DoubleConstraints {
  return { min: Number.MIN_VALUE, max: 1, noNaN: true }
}
const factorOf =
  (table: Record<string, number>) =>
  (owner: string): number =>
    table[owner]!

function requests(gangShare: number): fc.Arbitrary<UnitRequest[]> {
  const request = fc.record({
    owner: fc.constantFrom(...owners),
    priority: fc.integer({ min: -1, max: 1 }),
    queuedAtMs: fc.nat(3 * AGE_MS),
    inGang: fc.nat(99),
    sinceMs: fc.nat(3),
  })
  return fc.array(request, { maxLength: 30 }).map((list) =>
    list.map(({ inGang, sinceMs, ...rest }, index): UnitRequest => {
      const base = { ...rest, unitId: `u${index}`, cores: 1, memoryBytes: 0 }
      return inGang < gangShare ? { ...base, gang: { jobId: `j${index % 7}`, sinceMs } } : base
    }),
  )
}

const idsOf = (list: readonly UnitRequest[]): string[] => list.map(({ unitId }) => unitId)

describe('the queue order', () => {
  test('does not depend on insertion order', () => {
    fc.assert(
      fc.property(requests(50), factors, fc.nat(), (list, table, seed) => {
        const shuffled = list.toSorted((one, other) => mix(one.unitId, seed) - mix(other.unitId, seed))
        expect(idsOf(inOrder(shuffled, factorOf(table)))).toEqual(idsOf(inOrder(list, factorOf(table))))
      }),
    )
  })

  test('puts priority first, and lets fair share outweigh at most AGE_MS of waiting', () => {
    fc.assert(
      fc.property(requests(0), factors, (list, table) => {
        const order = inOrder(list, factorOf(table))
        for (const [place, one] of order.entries())
          for (const other of order.slice(place + 1)) {
            expect(one.priority).toBeGreaterThanOrEqual(other.priority)
            if (one.priority === other.priority) expect(one.queuedAtMs - other.queuedAtMs).toBeLessThanOrEqual(AGE_MS)
          }
      }),
    )
  })

  test('is by age within a user, and by usage between units of similar age', () => {
    const at = (unitId: string, owner: string, queuedAtMs: number): UnitRequest => ({
      unitId,
      owner,
      queuedAtMs,
      cores: 1,
      memoryBytes: 0,
      priority: 0,
    })
    const list = [at('1', 'a', 20), at('2', 'a', 10), at('3', 'b', 15), at('4', 'c', AGE_MS)]
    expect(idsOf(inOrder(list, factorOf({ a: 0.2, b: 0.8, c: 1 }))).join('')).toBe('3214')
  })

  test('is the same for gangs on all nodes, and moves no other unit behind more gangs', () => {
    fc.assert(
      fc.property(requests(50), factors, factors, (list, here, there) => {
        const gangsOf = (order: readonly UnitRequest[]): string[] => idsOf(order.filter(({ gang }) => gang))
        const order = inOrder(list, factorOf(here))
        expect(gangsOf(order)).toEqual(gangsOf(inOrder(list, factorOf(there))))
        const alone = inOrder(list.map(withoutGang), factorOf(here))
        const gangs = new Set(gangsOf(order))
        const gangsBefore = (id: string, ids: readonly string[]): number =>
          ids.slice(0, ids.indexOf(id)).filter((other) => gangs.has(other)).length
        for (const id of idsOf(list).filter((each) => !gangs.has(each)))
          expect(gangsBefore(id, idsOf(order))).toBeLessThanOrEqual(gangsBefore(id, idsOf(alone)))
        expect(idsOf(order).sort()).toEqual(idsOf(list).sort())
        expect(order.map(({ priority }) => priority)).toEqual(alone.map(({ priority }) => priority))
      }),
    )
  })

  test("lets a light user's gang pull other gangs past a heavy user's backlog, but not past a few older units", () => {
    const unit = { owner: 'heavy', cores: 1, memoryBytes: 0, priority: 0 }
    const gangs = ['heavy', 'light'].map((owner, index) => ({
      ...unit,
      owner,
      unitId: owner,
      queuedAtMs: 100 + index,
      gang: { jobId: owner, sinceMs: index },
    }))
    const firstThree = (length: number): string[] => {
      const singles = Array.from({ length }, (_, index) => ({ ...unit, unitId: `u${index}`, queuedAtMs: index }))
      return idsOf(inOrder([...singles, ...gangs], factorOf({ heavy: 0.2, light: 1 }))).slice(0, 3)
    }
    expect(firstThree(1)).toEqual(['u0', 'heavy', 'light'])
    expect(firstThree(50)).toEqual(['heavy', 'u0', 'u1'])
  })
})

function withoutGang(request: UnitRequest): UnitRequest {
  const { gang: _, ...rest } = request
  return rest
}

/** Hashes a string with a seed, to give a deterministic shuffle. */
function mix(text: string, seed: number): number {
  let hash = seed | 0
  for (const char of text) hash = Math.imul(hash ^ char.charCodeAt(0), 0x01000193)
  return hash
}
