import { expect, test } from 'vitest'
import { play } from '../../../sim/play.ts'
import { SCENARIOS } from '../../../sim/scenario/index.ts'
import type { GivenSettings } from '../../../sim/settings.ts'

/**
 * Returns a run's trace hash, which is the same on every machine. Changing a protocol or the engine's event order
 * changes it. If that is intended, update the hashes with `npx vitest run test/sim/scenario/pinned.test.ts -u`.
 */
async function traceOf(name: string, nodesCount: number, given: GivenSettings): Promise<string> {
  const scenario = SCENARIOS.get(name)!
  const { traceHash } = await play(scenario, { nodesCount, seed: 1, codecMode: 'plain', given, progress: () => {} })
  return traceHash
}

test('keeps the trace of smoke', async () => {
  expect(await traceOf('smoke', 50, {})).toMatchInlineSnapshot(`"f08df03b58526374"`)
})

test('keeps the trace of sampling with measured churn', async () => {
  expect(await traceOf('sampling', 40, { cycles: '2', churn: 'websites02' })).toMatchInlineSnapshot(
    `"7bf7eca365aacef3"`,
  )
})

test('keeps the trace of selection with synthetic hosts and coordinate latency', async () => {
  const given = { cycles: '2', queries: '5', share: '0.3', population: 'synthetic', latency: 'coordinates:80' }
  expect(await traceOf('selection', 12, given)).toMatchInlineSnapshot(`"4640a2ce8845b6c5"`)
})
