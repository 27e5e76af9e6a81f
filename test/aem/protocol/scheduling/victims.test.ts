import fc from 'fast-check'
import { expect, test } from 'vitest'
import { listed } from '../../../../aem/protocol/scheduling/queue-order.ts'
import { fits, minus, plus, type Resources } from '../../../../aem/protocol/scheduling/request.ts'
import { planPreemptions } from '../../../../aem/protocol/scheduling/victims.ts'

const resources = { cores: fc.integer({ min: 1, max: 6 }), memoryBytes: fc.nat(6) }
const priority = fc.integer({ min: -2, max: 2 })
const NOTHING: Resources = { cores: 0, memoryBytes: 0 }

test('preempts exactly when lower priorities can free enough, with no unnecessary victim', () => {
  const running = fc.array(fc.record({ ...resources, priority, startedAtMs: fc.nat(9), isLeaving: fc.boolean() }))
  fc.assert(
    fc.property(running, fc.record({ ...resources, priority }), fc.record(resources), (units, wanted, free) => {
      const preemptible = units.map((unit, index) => ({ ...unit, unitId: `${index}` }))
      const request = { ...wanted, unitId: 'urgent', owner: 'ada', queuedAtMs: 0 }
      const [planned] = planPreemptions(listed([request]), { nowMs: 10, free, running: preemptible }, preemptible)
      const lesser = preemptible.filter((unit) => unit.isLeaving || unit.priority < request.priority)
      const isWorthIt = !fits(request, free) && fits(request, lesser.reduce<Resources>(plus, free))
      expect(planned !== undefined).toBe(isWorthIt)
      const { victims = [] } = planned ?? {}
      const freed = victims.reduce<Resources>(plus, free)
      expect(lesser).toEqual(expect.arrayContaining([...victims]))
      expect(fits(request, freed)).toBe(isWorthIt || fits(request, free))
      expect(victims.filter((victim) => fits(request, minus(freed, victim)))).toEqual([])
    }),
  )
})

const low = { unitId: 'low', cores: 4, memoryBytes: 0, priority: 0, startedAtMs: 0, isLeaving: false }
const node = { nowMs: 10, free: NOTHING, running: [low] }
const urgent = { unitId: 'urgent', owner: 'ada', cores: 2, memoryBytes: 0, priority: 1, queuedAtMs: 0 }

test('surplus capacity from one victim goes to the next unit', () => {
  const planned = planPreemptions(listed([urgent, urgent, urgent]), node, [low, { ...low, priority: 1 }])
  expect(planned.map(({ victims }) => victims)).toEqual([[low], []])
})

test('does not preempt behind a unit that cannot fit, or for a unit blocked by a closure', () => {
  expect(planPreemptions(listed([{ ...urgent, cores: 5 }, urgent]), node, [low])).toEqual([])
  expect(planPreemptions(listed([urgent]), { ...node, closures: [{ fromMs: 20, untilMs: 30 }] }, [low])).toEqual([])
})
