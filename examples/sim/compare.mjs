// Runs one scenario with three protocols.
//   node compare.mjs
import { simulate } from 'roost-grid/sim'
import flood from './flood.mjs'
import outage from './outage.mjs'

for (const protocol of ['roost', 'central', flood]) {
  const { settings, sections } = await simulate(outage, { protocol, nodes: 60, queries: 50, seed: 1 })
  const recall = (100 * sections.selection.recallSettled).toFixed(1)
  const traffic = Math.round(sections.cost.sentBytesPerNodePerSecond)
  console.log(`${settings.protocol}: recall ${recall}%, ${traffic} B/s per node`)
}
