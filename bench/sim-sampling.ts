// Measures the speed and memory use of the daemon's peer sampling protocol in the simulator.
//
// Baseline: PeerSim 1.0.5 on a machine like CI's, with view size 20 and shuffle size 8. Its event engine handles 1.9
// million events (timers and messages) per CPU second at 10,000 nodes and 1.0 million at 100,000. Its cycle engine with
// Cyclon takes 0.12 CPU seconds per cycle at 100,000 nodes, and 2.0 s and 380 MB at a million. The workload matters: on
// a busy machine, the event engine reaches 3.6 and 1.7 million if nodes only average numbers and keep no view, but 0.47
// and 0.18 million if they run Cyclon.
//
// Options: `--quick` (a smoke test on a small grid), `--nodes N`, `--cycles C`, `--seed S`.

import { cpus, loadavg } from 'node:os'
import { parseArgs } from 'node:util'
import { SAMPLING_DEFAULTS } from '../overlay/sampling/index.ts'
import { Simulation, uniformLatency } from '../sim/engine/index.ts'
import { SamplingGrid } from '../sim/grid/index.ts'
import { commit } from './support/report.ts'

const PEERSIM_EVENTS_PER_CPU_SECOND: Readonly<Record<number, number>> = { 10_000: 1.9e6, 100_000: 1.0e6 }
const PEERSIM_CYCLE_CPU_SECONDS: Readonly<Record<number, number>> = { 100_000: 0.12, 1_000_000: 2.0 }
/** Larger grids need more memory than this benchmark assumes. */
const NODES_MAX = 1_000_000
const WARM_UP_CYCLES = 5
/**
 * Above this size, passive views are capped at `LARGE_RESERVE_COUNT_MAX`. A passive view grows until it is full, so the
 * reported bytes per node are then those of a recently started node.
 */
const LARGE_NODES_COUNT = 200_000
const LARGE_RESERVE_COUNT_MAX = 16

async function measure(nodesCount: number, cyclesCount: number, seed: number): Promise<void> {
  const baseBytes = process.memoryUsage().rss
  const simulation = new Simulation({ seed, latency: uniformLatency({ minMs: 20, maxMs: 200 }) })
  const sampling = nodesCount > LARGE_NODES_COUNT ? { passiveCountMax: LARGE_RESERVE_COUNT_MAX } : {}
  const grid = new SamplingGrid(simulation, { nodesCount, sampling })
  await simulation.run(WARM_UP_CYCLES * grid.cycleMs)
  const eventRates: number[] = []
  const cycleSeconds: number[] = []
  for (let cycle = 0; cycle < cyclesCount; cycle++) {
    const eventsBefore = simulation.counts.events
    const before = process.cpuUsage()
    await simulation.run(grid.cycleMs)
    const { user, system } = process.cpuUsage(before)
    cycleSeconds.push((user + system) / 1e6)
    eventRates.push((simulation.counts.events - eventsBefore) / cycleSeconds.at(-1)!)
  }
  const median = quantile(cycleSeconds, 0.5)
  console.log(
    [
      `nodes ${nodesCount}`,
      `node-cycles/cpu-s median ${million(nodesCount / median)}`,
      `events/cpu-s median ${million(quantile(eventRates, 0.5))} p5 ${million(quantile(eventRates, 0.05))}`,
      `PeerSim ${million(PEERSIM_EVENTS_PER_CPU_SECOND[nodesCount])}`,
      `cpu-s/cycle median ${median.toFixed(3)} p95 ${quantile(cycleSeconds, 0.95).toFixed(3)}`,
      `PeerSim ${PEERSIM_CYCLE_CPU_SECONDS[nodesCount]?.toFixed(2) ?? '-'}`,
      `peak ${Math.round(process.resourceUsage().maxRSS / 1024)} MiB`,
      `bytes/node ${Math.round((process.memoryUsage().rss - baseBytes) / nodesCount)}`,
      `trace ${simulation.traceHash}`,
    ].join('  '),
  )
}

function quantile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[Math.round((sorted.length - 1) * share)]!
}

function million(value: number | undefined): string {
  return value === undefined ? '-' : `${(value / 1e6).toFixed(2)}M`
}

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean', default: false },
    nodes: { type: 'string' },
    cycles: { type: 'string' },
    seed: { type: 'string', default: '1' },
  },
})
const sizes =
  values.nodes !== undefined ? [Math.min(Number(values.nodes), NODES_MAX)] : values.quick ? [2_000] : [10_000, 100_000]
const cyclesCount = Number(values.cycles ?? (values.quick ? 5 : 30))
const { viewSize, shuffleSize } = SAMPLING_DEFAULTS
console.log(
  `sim-sampling: view ${viewSize}, shuffle ${shuffleSize}, ${cyclesCount} cycles after ${WARM_UP_CYCLES}, seed ${values.seed}; ` +
    `${cpus()[0]?.model ?? 'unknown cpu'} under load ${loadavg()[0]!.toFixed(1)}, node ${process.version}, commit ${commit()}`,
)
for (const nodesCount of sizes) await measure(nodesCount, cyclesCount, Number(values.seed))
