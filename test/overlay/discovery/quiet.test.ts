import { expect, test } from 'vitest'
import { Grid } from './grid.ts'

/** A realistic software list, to give descriptors a typical size. */
const SOFTWARE = Array.from({ length: 24 }, (_, index) => `program${index}/1.${index}.0`)

test('an idle node sends less than 2 kB/s', async () => {
  const nodesCount = 40
  const attributes = (index: number) => ({ Cores: 1 + index, Software: SOFTWARE })
  const { simulation } = new Grid({ count: nodesCount, attributes, codecMode: 'strict' })
  await simulation.run(120_000)
  const before = simulation.counts.bytesSent
  await simulation.run(60_000)
  expect((simulation.counts.bytesSent - before) / nodesCount / 60).toBeLessThan(2_000)
})
