import { expect, test } from 'vitest'
import { catchUp } from '../../support/catch-up.ts'

/** A small run. `scripts/replica-catch-up.ts` takes any size. */
const STATE_BYTES = 16_777_216

test('a returning member catches up on a large state while the group keeps serving', async () => {
  const { digests, meanwhileMs } = await catchUp(STATE_BYTES, () => {})
  expect(digests[1]).toEqual(digests[0])
  expect(digests[0][1]).toBeGreaterThanOrEqual(STATE_BYTES)
  expect(meanwhileMs.length).toBeGreaterThan(0)
})
