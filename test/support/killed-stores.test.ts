import { expect, test } from 'vitest'
import { whyInconclusive } from './killed-stores.ts'

test('a run is inconclusive if most writes failed or too few were attempted', () => {
  const changed = { PUT: 200, POST: 100, PATCH: 100, remove: 100 }
  expect(whyInconclusive({ ...changed, read: 300, DAEMON_UNREACHABLE: 100 }, 24)).toBeUndefined()
  expect(whyInconclusive({ ...changed, read: 1_000, STORES_UNREACHABLE: 1_500 }, 24)).toContain('500 of 3000')
  expect(whyInconclusive({ PUT: 20, read: 10 }, 24)).toContain('at least 120')
  expect(whyInconclusive({}, 24)).toContain('0 of 0')
})
