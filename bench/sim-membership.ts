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
import { DescriptorChecker } from '../overlay/descriptor/index.ts'
import type { PeerId } from '../overlay/env/index.ts'
import { DAEMON_PROBE_TIMEOUTS, membershipWire, type MembershipEvent } from '../overlay/membership/index.ts'
import { Simulation, type LatencyByName } from '../sim/engine/index.ts'
import { addGroup } from '../test/overlay/membership/group.ts'
import { header, quick } from './support/report.ts'

interface Conditions {
  readonly name: string
  readonly nodesCount: number
  readonly groupSize: number
  readonly lossShare: number
  /** Fraction of nodes that delay each incoming and outgoing message by up to `SLOW_MS`. */
  readonly slowShare?: number
  /** Fraction of nodes that stall for `STALL_MS` every `STALL_EVERY_MS`. */
  readonly stallingShare?: number
}

const LATENCY = { minMs: 20, maxMs: 100 }
const SLOW_MS = 1_000
const STALL_MS = 4_000
const STALL_EVERY_MS = 12_000
const KILLED_SHARE = 0.01
const KILL_EVERY_MS = 3_000
const SETTLE_MS = 30_000
const KNOWN_SHARE = 0.99

interface Death {
  readonly atMs: number
  /** Time until the first member detected the failure. `knownMs` is the time until `KNOWN_SHARE` of them had. */
  firstMs: number
  knownMs: number
  knowingCount: number
}

/** A simulated grid of groups that records the membership changes reported by its nodes. */
class Grid {
  readonly simulation: Simulation
  readonly slow = new Set<PeerId>()
  readonly stalling = new Set<PeerId>()
  readonly deaths = new Map<PeerId, Death>()
  /** Live nodes that were declared dead, counted once per sequence number. `falseSuspicions` works the same way. */
  readonly falseDeaths = new Map<string, PeerId>()
  readonly falseSuspicions = new Map<string, PeerId>()
  readonly #groups: { readonly ids: readonly PeerId[]; upCount: number }[] = []

  constructor({ nodesCount, groupSize, lossShare }: Conditions, seed: number) {
    const latency: LatencyByName = (from, to, rng) =>
      LATENCY.minMs + (LATENCY.maxMs - LATENCY.minMs) * rng.real() + this.#slownessMs(from, to, rng.real())
    this.simulation = new Simulation({ seed, lossShare, latency })
    const checker = new DescriptorChecker({ countMax: 1 << 20 })
    for (let first = 0; first < nodesCount; first += groupSize) {
      const group = { ids: [] as readonly PeerId[], upCount: Math.min(groupSize, nodesCount - first) }
      const onEvent = (_: PeerId, event: MembershipEvent): void => this.#recordEvent(event, group)
      group.ids = addGroup(this.simulation, group.upCount, onEvent, { checker, membership: DAEMON_PROBE_TIMEOUTS }).ids
      this.#groups.push(group)
    }
  }

  isHealthy(id: PeerId): boolean {
    return !this.slow.has(id) && !this.stalling.has(id)
  }

  bytesSent(): number {
    return this.simulation.traffic().get(membershipWire.id)?.bytes ?? 0
  }

  degradeNodes({ slowShare = 0, stallingShare = 0 }: Conditions): void {
    const { simulation } = this
    const stall = (id: PeerId): void => {
      simulation.pause(id, 'held')
      simulation.act(STALL_MS, () => simulation.resume(id))
      simulation.act(STALL_EVERY_MS, () => stall(id))
    }
    for (const id of simulation.ids) {
      const draw = simulation.rng.real()
      if (draw < slowShare) this.slow.add(id)
      else if (draw < slowShare + stallingShare) {
        this.stalling.add(id)
        simulation.act(simulation.rng.real() * STALL_EVERY_MS, () => stall(id))
      }
    }
  }

  /** Kills `KILLED_SHARE` of each group, one node per group every `KILL_EVERY_MS`. */
  async killSome(): Promise<void> {
    const turnCount = Math.max(1, Math.round(this.#groups[0]!.ids.length * KILLED_SHARE))
    for (let turn = 0; turn < turnCount; turn++) {
      for (const group of this.#groups) {
        const candidates = group.ids.filter((id) => this.simulation.isUp(id) && this.isHealthy(id))
        const id = candidates[this.simulation.rng.below(candidates.length)]!
        const never = Number.POSITIVE_INFINITY
        this.deaths.set(id, { atMs: this.simulation.nowMs, firstMs: never, knownMs: never, knowingCount: 0 })
        this.simulation.crash(id)
        group.upCount--
      }
      await this.simulation.run(KILL_EVERY_MS)
    }
  }

  #recordEvent(event: MembershipEvent, group: { readonly upCount: number }): void {
    if (event.type !== 'changed') return
    const { peer, state, sequence } = event.member
    const death = this.deaths.get(peer)
    if (death === undefined) {
      if (state === 'dead') this.falseDeaths.set(`${peer} ${sequence}`, peer)
      else if (state === 'suspect') this.falseSuspicions.set(`${peer} ${sequence}`, peer)
    } else if (state === 'dead') {
      const afterMs = this.simulation.nowMs - death.atMs
      death.firstMs = Math.min(death.firstMs, afterMs)
      if (++death.knowingCount >= KNOWN_SHARE * group.upCount) death.knownMs = Math.min(death.knownMs, afterMs)
    }
  }

  #slownessMs(from: PeerId, to: PeerId, draw: number): number {
    return this.slow.size === 0 ? 0 : (Number(this.slow.has(from)) + Number(this.slow.has(to))) * SLOW_MS * draw
  }
}

async function measure(conditions: Conditions, seed: number, minutes: number): Promise<void> {
  const heapBefore = heapBytes()
  const grid = new Grid(conditions, seed)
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
