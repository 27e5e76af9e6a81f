/**
 * Grows an overlay of real libp2p nodes from the packed roost-discovery through one bootstrap node until its cell splits,
 * replaces 1% (at least one) every 5 s, and replays the same events in the simulator. Needs a build (`npm run build`).
 *
 * With the default of 600 nodes, all options have their defaults. `--nodes` scales the cell size and the connection limit
 * with it. All nodes share one thread, so the clocks are slowed while it works, as if each node had a core of its own.
 * `--seconds` is the length of each phase: growth, rest and churn.
 */
import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { ringCountFor, SELECTION_DEFAULTS, type Explanation } from '../overlay/index.ts'
import { rngFor } from '../sim/engine/index.ts'
import { mean } from '../sim/metrics/index.ts'
import { figuresOf, nodeSecondsOf } from './real-grid/figures.ts'
import { importPackage, LibraryNodes } from './real-grid/library-nodes.ts'
import { replay } from './real-grid/replay.ts'
import { drawLabels, drawRanges, FEW, repeat, SETTLED_MS } from './real-grid/scenario.ts'
import { discountBusyTime } from './real-grid/shared-thread-time.ts'
import { ALL, type Answer, type Trace } from './real-grid/trace.ts'
import { header, quick } from './support/report.ts'

const FULL_SIZE = 600
const LIBP2P_CONNECTIONS_COUNT_MAX = 300
const QUERY_EVERY_MS = 500

const { values: flags } = parseArgs({
  options: { quick: { type: 'boolean' }, nodes: { type: 'string' }, seconds: { type: 'string' } },
})
const nodeCount = Number(flags.nodes ?? (quick ? 10 : FULL_SIZE))
const phaseMs = 1_000 * Number(flags.seconds ?? (quick ? 5 : 60))
if (!Number.isInteger(nodeCount) || nodeCount < 10 || nodeCount > FULL_SIZE || !(phaseMs >= 5_000)) {
  console.error(`--nodes must be a whole number from 10 to ${FULL_SIZE}, and --seconds at least 5`)
  process.exit(2)
}
const scale = nodeCount / FULL_SIZE
const cellSize = Math.round(SELECTION_DEFAULTS.cellCountMax * scale)
const maxConnections = Math.max(12, Math.round(LIBP2P_CONNECTIONS_COUNT_MAX * scale))
const [growMs, settleMs, churnMs] = [phaseMs, Math.max(phaseMs, SETTLED_MS), phaseMs]
header('The discovery library on real libp2p nodes and in the simulator', {
  nodeCount,
  cellSize,
  maxConnections,
  phaseMs,
})

const stopClocks = discountBusyTime(nodeCount)
const churn = { fromMs: 0, untilMs: 0 }
const trace: Trace = { settings: { cellSize }, delayMs: 1, nodes: [], queries: [], churn }
const nodes = new LibraryNodes(await importPackage(), trace, maxConnections)
const rng = rngFor(1, 'library')
const { signal } = new AbortController()
setMaxListeners(0, signal)
const answers: Answer[] = []
const cpuSeconds = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1e6
const progress = (text: string): void =>
  console.error(`  ${Math.round(nodes.nowMs / 1000)} s, ${Math.round(cpuSeconds())} s of CPU: ${text}`)

async function ask(): Promise<void> {
  const settled = nodes.up.filter(({ node }) => nodes.nowMs - node.joinedMs >= SETTLED_MS)
  if (settled.length === 0) return
  const terms = { ranges: drawRanges(rng), count: rng.below(2) === 0 ? FEW : ALL }
  const answer = await nodes.find(settled[rng.below(settled.length)]!, terms)
  if (answer) answers.push(answer)
}

const countConnections = (): number[] => nodes.up.map(({ libp2p }) => libp2p.getConnections().length)
setInterval(() => {
  const fullCount = countConnections().filter((count) => count >= maxConnections).length
  progress(`${nodes.up.length} nodes, ${fullCount} at their connection limit, ${nodes.dialsCount} dials`)
}, 5_000)
await nodes.add(drawLabels(rng))
await repeat(growMs, growMs / (nodeCount - 1), signal, () => nodes.add(drawLabels(rng)))
progress('all nodes have started')
await repeat(settleMs, QUERY_EVERY_MS, signal, ask)
progress('churn begins')
const before = { bytes: { ...nodes.bytes }, dialsCount: nodes.dialsCount, cpuSeconds: cpuSeconds() }
churn.fromMs = nodes.nowMs
await Promise.all([
  repeat(churnMs, QUERY_EVERY_MS, signal, ask),
  repeat(churnMs, 5_000 / Math.max(1, nodeCount / 100), signal, async () => {
    await nodes.kill(nodes.up[1 + rng.below(nodes.up.length - 1)]!)
    await nodes.add(drawLabels(rng))
  }),
])
churn.untilMs = nodes.nowMs
const bytes = Object.fromEntries(
  Object.entries(nodes.bytes).map(([protocol, count]) => [protocol, count - (before.bytes[protocol] ?? 0)]),
)
const dialRate = (nodes.dialsCount - before.dialsCount) / nodeSecondsOf(trace)
const cpuShare = (cpuSeconds() - before.cpuSeconds) / nodeSecondsOf(trace)
const connectionCounts = countConnections()
progress('churn has ended')

await sleep(quick ? 0 : SETTLED_MS)
const endings: Explanation[] = []
const everyone = nodes.up[0]!.libp2p.services.resources.find('true', { onEnd: (ending) => endings.push(ending) })
let foundCount = 0
for await (const _peer of everyone) foundCount++
await nodes.end()
stopClocks()

const differences = { sampling: {}, ringCount: ringCountFor(Math.ceil(maxConnections / 2)) }
const simulated = figuresOf(trace, await replay(trace, { seed: 1, connections: 'tcp' }, differences))
const format = (value: number): string => value.toLocaleString('en', { maximumSignificantDigits: 3 })
console.log('\n| Measure | Library | Simulator |\n| --- | --- | --- |')
// The library does not expose its tables, so it has no figures for them.
for (const [label, value] of figuresOf(trace, { answers, bytes, tables: [] }))
  if (!/^(Home cell|Table|Groupings|Layouts)/.test(label))
    console.log(`| ${label} | ${format(value)} | ${format(simulated.get(label)!)} |`)
console.log(`
Not simulated:
  the bootstrap node finally found ${foundCount} of ${nodeCount} nodes in ${endings[0]!.cellCount} cells
  it had at most ${nodes.bootstrapConnectionsCount} connections, with a limit of ${maxConnections}
  ${format(mean(connectionCounts))} connections per node after churn, and ${format(dialRate)} dials/s per node during it
  ${format(100 * cpuShare)}% of a core per node during churn, and ${Math.round(process.resourceUsage().maxRSS / 1024)} MiB in all`)
if (!quick && (foundCount < nodeCount || endings[0]!.cellCount < 2)) process.exitCode = 1
