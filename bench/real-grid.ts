/**
 * Checks the simulator against real daemons in network namespaces, with several cells, churn and delayed links. Needs
 * root, a build (`npm run build`) and 10 GiB. `--save FILE` keeps the real run, and `--load FILE` compares a kept one.
 */
import { setMaxListeners } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { mean } from '../sim/metrics/index.ts'
import { whyNoNamespaces } from '../test/support/namespaces.ts'
import { figuresOf, nodeSecondsOf } from './real-grid/figures.ts'
import { replay } from './real-grid/replay.ts'
import { playOnDaemons, type RealRun, type Scenario } from './real-grid/scenario.ts'
import { header, quick } from './support/report.ts'

const text = { type: 'string' } as const
const { values: flags } = parseArgs({
  options: { quick: { type: 'boolean' }, save: text, load: text, delay: text, slowdown: text },
})
const scenario: Scenario = {
  nodeCount: quick ? 12 : 60,
  cellSize: quick ? 8 : 20,
  delayMs: Number(flags.delay ?? 40),
  // In real time, 60 daemons overload two cores.
  slowdown: Number(flags.slowdown ?? (quick ? 1 : 4)),
  layoutIntervalMs: quick ? 20_000 : 40_000,
  joinEveryMs: quick ? 0 : 1_000,
  replaceEveryMs: 12_000,
  queryEveryMs: quick ? 500 : 1_000,
  churnMs: quick ? 25_000 : 108_000,
}
const SEEDS = [1, 2, 3, 4, 5]

const obstacle = flags.load ? undefined : whyNoNamespaces()
if (obstacle) {
  console.error(`${obstacle}\nrun this benchmark as root, with iproute2 and nftables installed`)
  process.exit(1)
}
header('Discovery on real daemons and in the simulator', { ...scenario, seeds: SEEDS.length })
const interrupted = new AbortController()
setMaxListeners(0, interrupted.signal)
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interrupted.abort())
const real: RealRun = flags.load
  ? JSON.parse(readFileSync(flags.load, 'utf8'))
  : await playOnDaemons(scenario, interrupted.signal)
if (flags.save) writeFileSync(flags.save, JSON.stringify(real))

const { trace, observations, metrics, packetBytes } = real
const simulated = { tcp: [] as Map<string, number>[], instant: [] as Map<string, number>[] }
for (const connections of ['tcp', 'instant'] as const)
  for (const seed of SEEDS) simulated[connections].push(figuresOf(trace, await replay(trace, { seed, connections })))

const format = (value: number): string => value.toLocaleString('en', { maximumSignificantDigits: 3 })
console.log(
  '\n| Measure | Daemons | Simulator, `tcp` (range) | Difference | Simulator, `instant` |\n| --- | --- | --- | --- | --- |',
)
for (const [label, value] of figuresOf(trace, observations)) {
  const values = simulated.tcp.map((figures) => figures.get(label)!)
  const range = `${format(Math.min(...values))} to ${format(Math.max(...values))}`
  const ratio = value === mean(values) ? 1 : value / mean(values)
  const difference = (ratio - 1).toLocaleString('en', { style: 'percent', signDisplay: 'exceptZero' })
  const instant = format(mean(simulated.instant.map((figures) => figures.get(label)!)))
  console.log(`| ${label} | ${format(value)} | ${format(mean(values))} (${range}) | ${difference} | ${instant} |`)
}
const rate = (total = 0): string => format(total / nodeSecondsOf(trace))
console.log(`
Not simulated, during churn:
  ${rate(metrics['roost_net_grid_sent_bytes'])} bytes/s per node in the frames of all grid protocols
  ${rate(packetBytes)} bytes/s per node in IP packets
  ${(metrics['roost_net_gate_admitted_connections'] ?? 0) / 2} new connections
  ${metrics['roost_net_address_lookups']} dials without a known address`)
