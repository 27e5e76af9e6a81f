// @module-tag slow
import { expect, test } from 'vitest'
import { simulate, type SimulateOptions } from '../../../sim/library.ts'

async function trafficOf(options: SimulateOptions): Promise<number> {
  const { sections } = await simulate('churn', { churn: 0.01, cycles: 10, queries: 100, ...options })
  expect(sections['selection']!['recallSettled']).toBe(1)
  return sections['cost']!['sentBytesPerNodePerSecond'] as number
}

test.each([30, 300, 600])('sends at most 1.5 times as much as full membership among %d nodes', async (nodes) => {
  const full = await trafficOf({ nodes, protocol: 'full' })
  expect(await trafficOf({ nodes, protocol: 'roost', start: 'established' })).toBeLessThan(1.5 * full)
})
