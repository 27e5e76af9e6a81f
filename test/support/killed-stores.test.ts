import { expect, test } from 'vitest'
import { idlenessOf } from './killed-stores.ts'

test('a run is inconclusive if most writes failed or too few were attempted', () => {
  const changed = { PUT: 200, POST: 100, PATCH: 100, remove: 100 }
  expect(idlenessOf({ ...changed, read: 300, DAEMON_UNREACHABLE: 100 }, 24)).toBeUndefined()
  expect(idlenessOf({ ...changed, read: 1_000, STORES_UNREACHABLE: 1_500 }, 24)).toContain('500 of 3000')
  expect(idlenessOf({ PUT: 20, read: 10 }, 24)).toContain('at least 120')
  expect(idlenessOf({}, 24)).toContain('0 of 0')
})
