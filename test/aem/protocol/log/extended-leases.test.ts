import { expect, test } from 'vitest'
import { expiryMsOf, ExtendedLeases } from '../../../../aem/protocol/log/extended-leases.ts'

const HOUR_MS = 3_600_000
const view = { units: [{ unitId: 'unit' }] }
const bound = (leaseMs) => ({ type: 'leased', units: [0], leaseMs })

function leasesWith(boundMs) {
  const leases = new ExtendedLeases(view, () => 0)
  leases.noteLogged(bound(boundMs), view)
  return leases
}

test('a lease exceeds neither what is wanted nor the logged bound', () => {
  expect(leasesWith(2 * HOUR_MS).grant('unit', HOUR_MS, 0)).toBe(HOUR_MS)
  expect(leasesWith(2 * HOUR_MS).grant('unit', 3 * HOUR_MS, 0)).toBe(2 * HOUR_MS)
})

test('a shorter renewal does not end the lease sooner, because the worker may miss it', () => {
  const leases = leasesWith(HOUR_MS)
  leases.grant('unit', HOUR_MS, 0)
  expect(leases.grant('unit', 1_000, 60_000)).toBeGreaterThan(HOUR_MS - 60_000)
  expect(leases.endsMs('unit')).toBeGreaterThanOrEqual(expiryMsOf(HOUR_MS))
})

test('a write that has not been confirmed can lower the bound, but not raise it', () => {
  const leases = leasesWith(2 * HOUR_MS)
  leases.noteWriting(bound(HOUR_MS), view)
  leases.noteWriting(bound(4 * HOUR_MS), view)
  expect(leases.grant('unit', 3 * HOUR_MS, 0)).toBe(HOUR_MS)
})

test('a write that has not been confirmed can close a lease, but not reopen it', () => {
  const leases = leasesWith(HOUR_MS)
  leases.noteWriting({ ...bound(HOUR_MS), isClosed: true }, view)
  leases.noteWriting(bound(HOUR_MS), view)
  expect(leases.isClosed('unit')).toBe(true)
  leases.noteLogged(bound(HOUR_MS), view)
  expect(leases.isClosed('unit')).toBe(false)
})

test('a new controller waits for the whole bound', () => {
  const leases = new ExtendedLeases({ units: [{ unitId: 'unit', leaseMsMax: HOUR_MS }] }, () => 500)
  expect(leases.endsMs('unit')).toBe(500 + expiryMsOf(HOUR_MS))
})
