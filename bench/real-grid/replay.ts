import { decode, encode } from '../../node/codec/index.ts'
import { SHUFFLE_MS } from '../../node/daemon/index.ts'
import { createDiscovery, DAEMON_PROBE_TIMEOUTS, selectionOptionsFor } from '../../overlay/index.ts'
import type { DiscoveryOptions, GossipDiscovery, PeerId } from '../../overlay/index.ts'
import { constantLatency, Simulation, type SimulationOptions } from '../../sim/engine/index.ts'
import { FIND_TIMEOUT_MS, whereOf, type Answer, type Observations, type Trace } from './trace.ts'

/**
 * Repeats a real run in the simulator: the same nodes join, die and ask the same queries at the same times.
 * `differences` overrides a daemon's options.
 */
export async function replay(
  trace: Trace,
  options: Pick<SimulationOptions, 'seed' | 'connections'>,
  differences: Partial<DiscoveryOptions> = {},
): Promise<Observations> {
  const simulation = new Simulation({
    ...options,
    latency: constantLatency(trace.delayMs),
    codecMode: { encode, decode },
  })
  const discoveries = scheduleNodes(simulation, trace, differences)
  const answers: Answer[] = []
  for (const query of trace.queries)
    simulation.act(query.atMs, () => {
      void discoveries
        .get(query.asker)!
        .find({ where: whereOf(query), count: query.count }, { timeoutMs: FIND_TIMEOUT_MS })
        .then(({ candidates, explanation: { contactCount, elapsedMs } }) =>
          answers.push({ query, found: candidates.map(({ id }) => id), contactCount, elapsedMs }),
        )
    })
  const bytes: Record<string, number> = {}
  const addTraffic = (sign: number): void => {
    for (const [wire, traffic] of simulation.traffic()) {
      const protocol = wire.split('/')[2]!
      bytes[protocol] = (bytes[protocol] ?? 0) + sign * traffic.bytes
    }
  }
  await simulation.run(trace.churn.fromMs)
  addTraffic(-1)
  await simulation.run(trace.churn.untilMs - trace.churn.fromMs)
  addTraffic(1)
  const tables = simulation.upIds.map((id) => {
    const { homeCount, descriptorCount, isLayoutUsed, groupings, epoch } = discoveries.get(id)!.selectionState
    return { homeCount, descriptorCount, groupingCount: isLayoutUsed ? groupings.length : 0, epoch }
  })
  await simulation.run(FIND_TIMEOUT_MS)
  return { answers, bytes, tables }
}

/** Schedules the joins and deaths. The returned map fills as the nodes join. */
function scheduleNodes(
  simulation: Simulation,
  { nodes, settings }: Trace,
  differences: Partial<DiscoveryOptions>,
): ReadonlyMap<PeerId, GossipDiscovery> {
  const discoveries = new Map<PeerId, GossipDiscovery>()
  const first = nodes[0]!
  for (const { id, name, addresses, attributes, joinedMs, diedMs } of nodes) {
    const options = {
      name,
      addresses,
      attributes,
      seeds: id === first.id ? [] : [{ peer: first.id, addresses: first.addresses }],
      sampling: { cycleMs: SHUFFLE_MS },
      membership: DAEMON_PROBE_TIMEOUTS,
      selection: selectionOptionsFor(settings),
      ...differences,
    }
    const join = (): PeerId =>
      simulation.addNode({
        id,
        mount: (host) => void discoveries.set(id, createDiscovery({ host, onAddress: () => {} }, options)),
      })
    if (id === first.id) join()
    else simulation.act(joinedMs, join)
    if (diedMs !== undefined) simulation.act(diedMs, () => simulation.crash(id))
  }
  return discoveries
}
