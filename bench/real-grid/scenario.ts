import { setTimeout as sleep } from 'node:timers/promises'
import type { Attributes, Rng } from '../../overlay/index.ts'
import { rngFor } from '../../sim/engine/index.ts'
import { Daemons, type Daemon } from './daemons.ts'
import { ALL, type Answer, type Observations, type Trace, type TracedQuery } from './trace.ts'

export interface Scenario {
  readonly nodeCount: number
  readonly cellSize: number
  readonly delayMs: number
  /** The factor by which time is slowed. All other times are as the daemons see them. */
  readonly slowdown: number
  readonly layoutIntervalMs: number
  /** The time between joins while the grid grows, and between replacements during churn. */
  readonly joinEveryMs: number
  readonly replaceEveryMs: number
  readonly queryEveryMs: number
  readonly churnMs: number
}

export interface RealRun {
  readonly trace: Trace
  readonly observations: Observations
  /** The growth of the daemons' metrics during churn, and the size of all IP packets sent in that time. */
  readonly metrics: Record<string, number>
  readonly packetBytes: number
}

/**
 * Plays the scenario on real daemons. The grid grows and chooses a layout. Queries then begin, on attributes that the
 * layout does not group together, which makes the grid replace it. Finally nodes are replaced while queries continue.
 */
export async function playOnDaemons(scenario: Scenario, signal: AbortSignal): Promise<RealRun> {
  const { nodeCount, cellSize, delayMs, layoutIntervalMs, churnMs } = scenario
  const churn = { fromMs: 0, untilMs: 0 }
  const trace: Trace = { settings: { cellSize, layoutIntervalMs }, delayMs, nodes: [], queries: [], churn }
  const rng = rngFor(1, 'scenario')
  const daemons = await Daemons.create(trace, scenario.slowdown)
  const answers: Answer[] = []
  const progress = (text: string): void => console.error(`  ${Math.round(daemons.nowMs / 1000)} s: ${text}`)
  const askFor = (ms: number): Promise<void> =>
    repeat(ms, scenario.queryEveryMs, signal, async () => {
      const answer = await ask(daemons, rng)
      if (answer) answers.push(answer)
    })
  try {
    for (let count = 1; count <= nodeCount; count++) {
      await Promise.all([daemons.add(drawLabels(rng)), sleep(scenario.joinEveryMs, undefined, { signal })])
      if (count % 10 === 0) progress(`${count} daemons have joined`)
    }
    await sleep(layoutIntervalMs / 4, undefined, { signal })
    progress('queries begin')
    await askFor(2 * layoutIntervalMs)
    progress('churn begins')
    const [before, packetBytesBefore] = [await daemons.totals(), daemons.network.sentBytes()]
    churn.fromMs = daemons.nowMs
    await Promise.all([
      askFor(churnMs),
      repeat(churnMs, scenario.replaceEveryMs, signal, async () => {
        // The first daemon stays, because the ticket names it.
        await daemons.kill(daemons.up[1 + rng.below(daemons.up.length - 1)]!)
        await daemons.add(drawLabels(rng))
      }),
    ])
    const growth = [...(await daemons.totals())].map(([name, total]) => [name, total - (before.get(name) ?? 0)])
    const metrics: Record<string, number> = Object.fromEntries(growth)
    churn.untilMs = daemons.nowMs
    const packetBytes = daemons.network.sentBytes() - packetBytesBefore
    const tables = await Promise.all(daemons.up.map((daemon) => tablesOf(daemons, daemon)))
    return { trace, observations: { answers, bytes: bytesByProtocol(metrics), tables }, metrics, packetBytes }
  } finally {
    await daemons.end()
  }
}

/** Each node has this many labels, uniform from 0 to 99. */
const LABEL_COUNT = 16
/** A query constrains one of these sets, each label to 60% of its range, and so matches 22% of the nodes. */
const QUERIED: readonly (readonly string[])[] = [
  ['A0', 'A1', 'A2'],
  ['A3', 'A4', 'A5'],
]
const RANGE_WIDTH = 60
/** Half of the queries ask for this many nodes, and the others for all matches. */
export const FEW = 5
/** Queries come from nodes that have been up this long, and are expected to find such nodes. */
export const SETTLED_MS = 10_000

export function drawLabels(rng: Rng): Attributes {
  return Object.fromEntries(Array.from({ length: LABEL_COUNT }, (_, index) => [`A${index}`, rng.below(100)]))
}

function ask(daemons: Daemons, rng: Rng): Promise<Answer | undefined> {
  const settled = daemons.up.filter(({ node }) => daemons.nowMs - node.joinedMs >= SETTLED_MS)
  const ranges = drawRanges(rng)
  return daemons.find(settled[rng.below(settled.length)]!, { ranges, count: rng.below(2) === 0 ? FEW : ALL })
}

export function drawRanges(rng: Rng): TracedQuery['ranges'] {
  return QUERIED[rng.below(QUERIED.length)]!.map((name) => {
    const from = rng.below(101 - RANGE_WIDTH)
    return { name, from, until: from + RANGE_WIDTH }
  })
}

/** Starts an action at fixed intervals, whether or not earlier ones have finished, and waits for all of them. */
export async function repeat(
  forMs: number,
  everyMs: number,
  signal: AbortSignal,
  act: () => Promise<void>,
): Promise<void> {
  const outcomes = await Promise.allSettled(
    Array.from({ length: Math.round(forMs / everyMs) }, (_, index) =>
      sleep(index * everyMs, undefined, { signal }).then(act),
    ),
  )
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
}

function bytesByProtocol(metrics: Readonly<Record<string, number>>): Record<string, number> {
  return Object.fromEntries(
    Object.entries(metrics).flatMap(([name, bytes]) => {
      const protocol = /^roost_net_grid_(?:sent|rpc)_(\w+)_bytes$/.exec(name)?.[1]
      return protocol ? [[protocol.replaceAll('_', '-'), bytes]] : []
    }),
  )
}

async function tablesOf(daemons: Daemons, daemon: Daemon): Promise<Observations['tables'][number]> {
  const metrics = await daemons.metricsOf(daemon)
  const read = (name: string): number => metrics.get(`roost_discovery_${name}`) ?? NaN
  return {
    homeCount: read('home_cell_nodes_count'),
    descriptorCount: read('descriptors_count'),
    groupingCount: read('groupings_count'),
    epoch: read('layout_epoch'),
  }
}
