import { expect, test } from 'vitest'
import { leasedEventsOf, UnitRecord } from '../../../../aem/protocol/worker/unit-record.ts'
import { orderOf } from '../../../../bench/support/order.ts'

test('an ended element gets a log of its own only after its journal is durable', async () => {
  const steps: string[] = []
  const outcome = { code: 0, startedAtMs: 0, endedAtMs: 0, usage: {}, empty: [] }
  const events = leasedEventsOf(orderOf(1, 'true'), 0, outcome)
  const store = { append: async () => steps.push('log') }
  const journal = { outcomeOf: () => outcome, detach() {}, settle() {}, sync: async () => steps.push('sync') }
  const unit = new UnitRecord(events, store as never, {} as never, async () => {})
  unit.defer(events, journal as never)
  await unit.flush()
  expect(steps).toEqual(['sync', 'log'])
})
