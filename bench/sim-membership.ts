// Measures the membership protocol's failure detection time, false positive rate and cost.
//
// Nodes form fully connected groups, like home cells. 1% of them are killed, under message loss and with slow or
// stalling nodes. Baseline: memberlist with Lifeguard on a healthy network of 128 nodes, with one probe per second,
// alpha 5 and beta 6 (Dadgar, Phillips and Currey 2018). Its suspicions last at least 5 log10(n) s, which is 10.5 s for
// 128 nodes and 13.5 s for 500.
//
// Options: `--quick` (a smoke test on a small grid), `--seed S`, `--minutes M`, and `--only TEXT` to run the conditions
// whose name contains TEXT.

import { setFlagsFromString } from 'node:v8'
import { parseArgs } from 'node:util'
import { runInNewContext } from 'node:vm'
import type { PeerId } from '../overlay/env/index.ts'
import { type Conditions, LATENCY, MembershipGrid, SLOW_MS, STALL_EVERY_MS, STALL_MS } from './page/membership-grid.ts'
import { header, quick } from './support/report.ts'

const SETTLE_MS = 30_000

async function measure(conditions: Conditions, seed: number, minutes: number): Promise<void> {
  const heapBefore = heapBytes()
  const grid = new MembershipGrid(conditions, seed)
  const { simulation } = grid
  const { nodesCount, groupSize } = conditions
  await simulation.run(SETTLE_MS)
  const rowBytes = (heapBytes() - heapBefore) / (nodesCount * (groupSize - 1))
  grid.degradeNodes(conditions)
  await simulation.run(SETTLE_MS)
  grid.falseDeaths.clear()
  grid.falseSuspicions.clear()
  const bytesBefore = grid.bytesSent()
  const cpuBefore = process.cpuUsage()
  await simulation.run(minutes * 60_000)
  const { user, system } = process.cpuUsage(cpuBefore)
  const nodeSeconds = nodesCount * minutes * 60
  const perHour = (peers: Iterable<PeerId>, isHealthy: boolean): string =>
    (([...peers].filter((peer) => grid.isHealthy(peer) === isHealthy).length / nodeSeconds) * 3_600).toFixed(3)
  const bytesRate = (grid.bytesSent() - bytesBefore) / nodeSeconds
  const falseDeaths = [...grid.falseDeaths.values()]
  const suspicions = [...grid.falseSuspicions.values()]
  await grid.killSome()
  await simulation.run(2 * SETTLE_MS)
  const deaths = [...grid.deaths.values()]
  console.log(
    [
      conditions.name.padEnd(36),
      `first ${both(deaths.map(({ firstMs }) => firstMs))}`,
      `all ${both(deaths.map(({ knownMs }) => knownMs))}`,
      `false deaths ${perHour(falseDeaths, true)} (degraded ${perHour(falseDeaths, false)})`,
      `suspected ${perHour(suspicions, true)} (${perHour(suspicions, false)})`,
      `B/node/s ${bytesRate.toFixed(0)}`,
      `cpu-us/node/s ${((user + system) / nodeSeconds).toFixed(1)}`,
      ...(quick ? [] : [`B/row ${rowBytes.toFixed(0)}`]),
    ].join('  '),
  )
}

/** Formats the median and the 99th percentile in seconds. */
function both(valuesMs: readonly number[]): string {
  const sorted = valuesMs.toSorted((one, other) => one - other)
  const at = (share: number): string =>
    (sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))]! / 1_000).toFixed(1)
  return `${at(0.5)} ${at(0.99)} s`
}

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

function heapBytes(): number {
  collect()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean', default: false },
    seed: { type: 'string', default: '1' },
    minutes: { type: 'string', default: quick ? '0.2' : '5' },
    only: { type: 'string', default: '' },
  },
})
const GRIDS = quick
  ? [{ nodesCount: 60, groupSize: 30 }]
  : [
      { nodesCount: 800, groupSize: 40 },
      { nodesCount: 1_000, groupSize: 500 },
      { nodesCount: 1_000, groupSize: 1_000 },
      { nodesCount: 10_000, groupSize: 500 },
    ]
const FAULTS = [
  { fault: 'no loss', lossShare: 0 },
  { fault: '1% loss', lossShare: 0.01 },
  { fault: '5% loss', lossShare: 0.05 },
  { fault: '1% loss, 5% slow', lossShare: 0.01, slowShare: 0.05 },
  { fault: '1% loss, 5% stalling', lossShare: 0.01, stallingShare: 0.05 },
]

header('Failure detection time, false positive rate and cost of the membership protocol', {
  latencyMs: `${LATENCY.minMs}-${LATENCY.maxMs}`,
  slowMsMax: SLOW_MS,
  stall: `${STALL_MS}/${STALL_EVERY_MS}ms`,
  seed: values.seed,
  minutes: values.minutes,
})
console.log('  first, all: median and p99 time until one member, and 99% of the group, detect a failure')
console.log('  false deaths, suspected: per node-hour, for healthy nodes (and for slow or stalling nodes)')
for (const grid of GRIDS)
  for (const { fault, ...rest } of FAULTS) {
    const name = `${grid.nodesCount} in ${grid.groupSize}s, ${fault}`
    if (name.includes(values.only))
      await measure({ name, ...grid, ...rest }, Number(values.seed), Number(values.minutes))
  }
