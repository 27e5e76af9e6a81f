import { Abort } from '../../../overlay/env/index.ts'
import { FileReader } from '../../../xfs/protocol/index.ts'
import { FilesGrid, VOLUME, type FileDaemon } from '../../files/index.ts'
import { quantile } from '../../metrics/index.ts'
import { FILE_ASSUMPTIONS } from '../assumptions.ts'
import type { Scenario, Section, Sections, ScenarioContext } from '../scenario.ts'

const POLICY = { copiesCount: 3, quorumCount: 2, isShared: true } as const
const FILES_COUNT = 40
/** Reads per reader and cycle. */
const READS_COUNT = 40
const SLOW_FACTOR = 20
const BOUND_MS = 10 * 60_000
/** The share of requests that may be hedged, in addition to a burst of `HEDGE_BURST_COUNT`. */
const HEDGE_SHARE = 0.05
const HEDGE_BURST_COUNT = 10

export const slowStores: Scenario = {
  name: 'slow-stores',
  summary: 'one store at a time is slow; measures read latency with and without hedging',
  nodes: { min: 5, max: 50, default: 8 },
  settings: { cycles: '30', latency: 'uniform:1-10', loss: '0' },
  assumptions: [...FILE_ASSUMPTIONS, 'Only the transfer of data is timed, not the opening of a file.'],
  async play(context: ScenarioContext): Promise<Sections> {
    const { simulation, settings, nodesCount, progress } = context
    const grid = new FilesGrid(simulation, nodesCount)
    await simulation.run(5_000)
    const [user] = grid.daemons
    const paths = await simulation.runTask(() => writeFiles(user!), BOUND_MS)
    progress('wrote the files')
    const alone = { reader: new FileReader(user!.parts, { isOff: true }), waitedMs: [] as number[] }
    const hedged = { reader: new FileReader(user!.parts), waitedMs: [] as number[] }
    for (let cycle = 0; cycle < settings.cycles!; cycle++) {
      const slow = grid.ids[1 + simulation.rng.below(grid.ids.length - 1)]!
      simulation.network.slow(slow, SLOW_FACTOR)
      for (let count = 0; count < READS_COUNT; count++)
        for (const { reader, waitedMs } of [alone, hedged]) {
          const path = paths[simulation.rng.below(paths.length)]!
          waitedMs.push(await simulation.runTask(() => read(user!, reader, path), BOUND_MS))
        }
      simulation.network.slow(slow, 1)
    }
    const { hedgedCount } = hedged.reader.hedging
    const readsCount = hedged.waitedMs.length
    const isFew = hedgedCount <= HEDGE_BURST_COUNT + HEDGE_SHARE * readsCount
    simulation.require('few reads are hedged', isFew, `${hedgedCount} of ${readsCount}`)
    const [before, after] = [alone, hedged].map(({ waitedMs }) => quantile(waitedMs, 0.99)) as [number, number]
    context.warnIf?.(() => after >= before / 2 && 'Hedging did not halve the 99th percentile of read latency.')
    return {
      files: { reads: readsCount, secondRequests: hedgedCount },
      aloneMs: metricsOf(alone.waitedMs),
      hedgedMs: metricsOf(hedged.waitedMs),
    }
  },
}

async function writeFiles({ volumes, member, volume, writer }: FileDaemon): Promise<readonly string[]> {
  await volumes.make(VOLUME, member, POLICY)
  const paths = Array.from({ length: FILES_COUNT }, (_, number) => `/${number}`)
  for (const path of paths) {
    const body = async function* (): AsyncGenerator<Uint8Array, void> {
      yield new TextEncoder().encode(path)
    }
    await writer.write(volume, path, body(), { mode: 0o644, signal: new Abort() })
  }
  return paths
}

/** Returns the time taken to read a file once it is open. */
async function read({ volume, runtime }: FileDaemon, reader: FileReader, path: string): Promise<number> {
  const file = await reader.open(volume, path)
  // Keep catalog requests out of the measurement.
  await Promise.all([volume.known(), volume.capability('read')])
  const beganMs = runtime.nowMs
  for await (const _bytes of file.read(0, file.entry.sizeBytes, new Abort()));
  return runtime.nowMs - beganMs
}

function metricsOf(waitedMs: readonly number[]): Section {
  const [p50, p95, p99, max] = [0.5, 0.95, 0.99, 1].map((share) => quantile(waitedMs, share)) as [
    number,
    number,
    number,
    number,
  ]
  return { p50, p95, p99, max }
}
