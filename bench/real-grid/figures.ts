import { mean, quantile } from '../../sim/metrics/index.ts'
import { FEW, SETTLED_MS } from './scenario.ts'
import { ALL, matches, type Answer, type Observations, type Trace } from './trace.ts'

/** The protocols of discovery, by what they do. */
const PROTOCOLS: Readonly<Record<string, readonly string[]>> = {
  'cell gossip': ['selection'],
  'failure detection': ['membership'],
  'peer sampling': ['sampling', 'guests'],
  queries: ['selection-question', 'live'],
}

/** Computes the figures of one run, by label. They cover the period of churn unless the label says otherwise. */
export function figuresOf(trace: Trace, { answers, bytes, tables }: Observations): Map<string, number> {
  const select = (count: number, isChurn = true): Answer[] =>
    answers.filter(({ query }) => query.count === count && query.atMs >= trace.churn.fromMs === isChurn)
  const rate = (protocols: readonly string[]): number =>
    protocols.reduce((sum, protocol) => sum + (bytes[protocol] ?? 0), 0) / nodeSecondsOf(trace)
  const figures = new Map<string, number>()
  for (const [count, wanted] of [
    [FEW, `${FEW} machines`],
    [ALL, 'all matches'],
  ] as const) {
    const latencies = select(count).map(({ elapsedMs }) => elapsedMs)
    figures.set(`Contacts for ${wanted}, mean`, mean(select(count).map(({ contactCount }) => contactCount)))
    figures.set(`Latency for ${wanted}, mean (ms)`, mean(latencies))
    figures.set(`Latency for ${wanted}, median (ms)`, quantile(latencies, 0.5))
    figures.set(`Latency for ${wanted}, 95th percentile (ms)`, quantile(latencies, 0.95))
  }
  figures.set('Recall (%)', recallOf(trace, select(ALL), 0))
  figures.set(`Recall of nodes up for ${SETTLED_MS / 1000} s (%)`, recallOf(trace, select(ALL), SETTLED_MS))
  figures.set('Recall while the layout changes, before churn (%)', recallOf(trace, select(ALL, false), 0))
  figures.set('Discovery messages (bytes/s per node)', rate(Object.values(PROTOCOLS).flat()))
  for (const [purpose, protocols] of Object.entries(PROTOCOLS)) figures.set(`of which ${purpose}`, rate(protocols))
  figures.set('Home cell size, mean', mean(tables.map(({ homeCount }) => homeCount)))
  figures.set('Table entries per node, mean', mean(tables.map(({ descriptorCount }) => descriptorCount)))
  figures.set('Groupings', Math.max(...tables.map(({ groupingCount }) => groupingCount)))
  figures.set('Layouts adopted', Math.max(...tables.map(({ epoch }) => epoch)))
  return figures
}

/** Returns the total uptime of all nodes during churn. */
export function nodeSecondsOf({ nodes, churn: { fromMs, untilMs } }: Trace): number {
  return nodes.reduce((sum, { joinedMs, diedMs = untilMs }) => sum + (diedMs - Math.max(joinedMs, fromMs)) / 1000, 0)
}

/** Returns the percentage found of the matching nodes that were up from `ageMs` before a query until it ended. */
function recallOf({ nodes }: Trace, answers: readonly Answer[], ageMs: number): number {
  const hits = answers.flatMap(({ query, found, elapsedMs }) =>
    nodes
      .filter(({ joinedMs, diedMs = Infinity }) => joinedMs <= query.atMs - ageMs && diedMs > query.atMs + elapsedMs)
      .filter((node) => matches(query, node))
      .map(({ id }) => (found.includes(id) ? 100 : 0)),
  )
  return mean(hits)
}
