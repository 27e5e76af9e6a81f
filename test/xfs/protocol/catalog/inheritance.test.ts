import { expect, test } from 'vitest'
import { inherited } from '../../../../xfs/protocol/catalog/access.ts'

const directory = { defaults: { mode: 0o775, members: { 2: 7 } } } as never

test.each([
  [0o444, 0o444, 0o474],
  [0o644, 0o664, 0o674],
  [0o755, 0o775, 0o775],
  [0o600, 0o600, 0o600],
])('under a default ACL, mode %i becomes %i, or %i before format 6', (mode, now, before) => {
  const modeIn = (format: number): number => inherited(directory, { type: 'file', mode }, format).mode
  expect([modeIn(6), modeIn(5)]).toEqual([now, before])
})
