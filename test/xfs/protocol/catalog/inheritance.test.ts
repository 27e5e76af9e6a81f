import { expect, test } from 'vitest'
import { inherited } from '../../../../xfs/protocol/catalog/access.ts'

const directory = { defaults: { mode: 0o775, members: { 2: 7 } } } as never

test.each([
  [0o444, 0o444],
  [0o644, 0o664],
  [0o755, 0o775],
  [0o600, 0o600],
])('under a default ACL, mode %i becomes %i', (mode, inheritedMode) => {
  expect(inherited(directory, { type: 'file', mode }).mode).toBe(inheritedMode)
})
