// Measures the simulator's event throughput per CPU second. An event is a timer or a message.
//
// In the `empty` workload, nodes only exchange a request and a reply with one of a few contacts, so the engine
// dominates. The `cyclon` workload adds a basic view exchange. sim-sampling.ts measures the daemon's real protocol.
//
// Baseline: PeerSim 1.0.5 with Cyclon on a machine like CI's. Its event engine handles 1.9 million events per CPU
// second at 10,000 nodes and 1.0 million at 100,000. Its cycle engine takes 0.12 CPU seconds per cycle at 100,000.
//
// Options: `--quick` (a smoke test on a small grid), `--nodes N`, `--only empty|cyclon`, `--cycles C`, `--seed S`.

import { cpus, loadavg } from 'node:os'
import { parseArgs } from 'node:util'
import type { Env, PeerId, Protocol, Wire } from '../overlay/env/index.ts'
import { Simulation, uniformLatency, type NodeHost } from '../sim/engine/index.ts'
import { commit } from './support/report.ts'

const PEERSIM_EVENTS_PER_CPU_SECOND: Readonly<Record<number, number>> = { 10_000: 1.9e6, 100_000: 1.0e6 }
const PEERSIM_CYCLE_CPU_SECONDS = 0.12
const VIEW_SIZE = 20
const SHUFFLE_SIZE = 8
const CYCLE_MS = 10_000
const WARM_UP_CYCLES = 5
const ROUNDS = 5

interface Shuffle {
  readonly type: 'shuffle' | 'answer'
  readonly peers: readonly PeerId[]
  /** Two numbers per peer: a fingerprint of its id (here, its index) and the cycle in which its entry was created. */
  readonly marks: readonly number[]
}
type ShuffleEnv = Env<Shuffle, null, never>

const wire: Wire<Shuffle> = {
  id: '/roost/bench-shuffle/1',
  messageBytesMax: 4_096,
  parse: (value) => value as Shuffle,
}

/**
 * Basic Cyclon (Voulgaris, Gavidia and van Steen 2005, section 3): swaps a few entries with the oldest neighbour.
 *
 * The data layout suits a million simulated nodes. Entries are compared by contiguous fingerprints, because comparing
 * ids would fetch each string from memory. Entries store a creation cycle, which unlike an age needs no updating.
 */
class Shuffling implements Protocol<Shuffle, null, never> {
  readonly #peers: PeerId[]
  /** Two numbers per entry: fingerprint and creation cycle. */
  readonly #marks: number[]
  readonly #fingerprint: number
  /** The entries sent in the pending shuffle, which are the first to be replaced. */
  #sent: readonly number[] = []

  constructor(fingerprint: number, peers: PeerId[], fingerprints: readonly number[]) {
    this.#fingerprint = fingerprint
    this.#peers = peers
    this.#marks = fingerprints.flatMap((each) => [each, 0])
  }

  start(env: ShuffleEnv): void {
    env.wakeAfter(env.rng.real() * CYCLE_MS, null)
  }

  wake(_timer: null, env: ShuffleEnv): void {
    env.wakeAfter(CYCLE_MS, null)
    const count = this.#peers.length
    if (count === 0) return
    const marks = this.#marks
    let oldest = 0
    for (let index = 1; index < count; index++) if (marks[2 * index + 1]! < marks[2 * oldest + 1]!) oldest = index
    const to = this.#peers[oldest]!
    this.#moveLast(oldest)
    this.#peers.pop()
    marks.length = 2 * count - 2
    const message = this.#pick('shuffle', SHUFFLE_SIZE - 1, env)
    this.#sent = message.marks.slice()
    message.peers.push(env.self)
    message.marks.push(this.#fingerprint, Math.floor(env.nowMs / CYCLE_MS))
    env.send(to, message)
  }

  receive(from: PeerId, message: Shuffle, env: ShuffleEnv): void {
    if (message.type === 'answer') this.#merge(message, this.#sent)
    else {
      const answer = this.#pick('answer', SHUFFLE_SIZE, env)
      env.send(from, answer)
      this.#merge(message, answer.marks)
    }
  }

  /** Picks random entries by moving them to the front and copying that prefix. */
  #pick(type: Shuffle['type'], count: number, env: ShuffleEnv): Shuffle & { peers: PeerId[]; marks: number[] } {
    const held = this.#peers.length
    const some = Math.min(count, held)
    for (let index = 0; index < some; index++) this.#swap(index, index + env.rng.below(held - index))
    return { type, peers: this.#peers.slice(0, some), marks: this.#marks.slice(0, 2 * some) }
  }

  #merge({ peers, marks }: Shuffle, replaceable: readonly number[]): void {
    let replaced = 0
    for (let index = 0; index < peers.length; index++) {
      const fingerprint = marks[2 * index]!
      if (fingerprint === this.#fingerprint || this.#indexOf(fingerprint) >= 0) continue
      let at = this.#peers.length
      if (at === VIEW_SIZE) {
        at = -1
        for (; at < 0 && replaced < replaceable.length; replaced += 2) at = this.#indexOf(replaceable[replaced]!)
        if (at < 0) return
      }
      this.#peers[at] = peers[index]!
      this.#marks[2 * at] = fingerprint
      this.#marks[2 * at + 1] = marks[2 * index + 1]!
    }
  }

  #indexOf(fingerprint: number): number {
    const marks = this.#marks
    for (let index = 0; index < marks.length; index += 2) if (marks[index] === fingerprint) return index >> 1
    return -1
  }

  #moveLast(index: number): void {
    this.#swap(index, this.#peers.length - 1)
  }

  #swap(one: number, other: number): void {
    const peers = this.#peers
    const marks = this.#marks
    const [peer, fingerprint, birth] = [peers[one]!, marks[2 * one]!, marks[2 * one + 1]!]
    peers[one] = peers[other]!
    marks[2 * one] = marks[2 * other]!
    marks[2 * one + 1] = marks[2 * other + 1]!
    peers[other] = peer
    marks[2 * other] = fingerprint
    marks[2 * other + 1] = birth
  }
}

interface EmptyMessage {
  readonly type: 'ask' | 'answer'
}

const emptyWire: Wire<EmptyMessage> = {
  id: '/roost/bench-empty/1',
  messageBytesMax: 64,
  parse: (value) => value as EmptyMessage,
}

/** A minimal protocol: sends requests to its contacts round-robin, replies to requests and stores nothing. */
class Asking implements Protocol<EmptyMessage, null, never> {
  readonly #contacts: readonly PeerId[]
  #askedCount = 0

  constructor(contacts: readonly PeerId[]) {
    this.#contacts = contacts
  }

  start(env: Env<EmptyMessage, null, never>): void {
    env.wakeAfter(env.rng.real() * CYCLE_MS, null)
  }

  wake(_timer: null, env: Env<EmptyMessage, null, never>): void {
    env.wakeAfter(CYCLE_MS, null)
    env.send(this.#contacts[this.#askedCount++ % this.#contacts.length]!, { type: 'ask' })
  }

  receive(from: PeerId, { type }: EmptyMessage, env: Env<EmptyMessage, null, never>): void {
    if (type === 'ask') env.send(from, { type: 'answer' })
  }
}

const PROTOCOLS = {
  empty: (node: NodeHost, _self: number, peers: PeerId[]) => node.mount(emptyWire, new Asking(peers), () => {}),
  cyclon: (node: NodeHost, self: number, peers: PeerId[], view: readonly number[]) =>
    node.mount(wire, new Shuffling(self, peers, view), () => {}),
} as const
type Name = keyof typeof PROTOCOLS

async function measure(name: Name, nodesCount: number, cyclesCount: number, seed: number): Promise<void> {
  const simulation = new Simulation({ seed, latency: uniformLatency({ minMs: 20, maxMs: 200 }) })
  const ids = Array.from({ length: nodesCount }, () => simulation.drawId())
  const baseBytes = process.memoryUsage().rss
  for (const [self, id] of ids.entries()) {
    const view = new Set<number>()
    while (view.size < Math.min(VIEW_SIZE, nodesCount - 1)) {
      const peer = simulation.rng.below(nodesCount)
      if (peer !== self) view.add(peer)
    }
    const peers = Array.from(view, (peer) => ids[peer]!)
    const numbers = [...view]
    simulation.addNode({ id, mount: (node) => PROTOCOLS[name](node, self, peers, numbers) })
  }
  await simulation.run(WARM_UP_CYCLES * CYCLE_MS)
  const rates: number[] = []
  const cycleSeconds: number[] = []
  for (let round = 0; round < ROUNDS; round++) {
    const eventsBefore = simulation.counts.events
    const before = process.cpuUsage()
    await simulation.run((cyclesCount / ROUNDS) * CYCLE_MS)
    const { user, system } = process.cpuUsage(before)
    const cpuSeconds = (user + system) / 1e6
    rates.push((simulation.counts.events - eventsBefore) / cpuSeconds)
    cycleSeconds.push((cpuSeconds * ROUNDS) / cyclesCount)
  }
  const nodeBytes = Math.round((process.memoryUsage().rss - baseBytes) / nodesCount)
  const peerSim = PEERSIM_EVENTS_PER_CPU_SECOND[nodesCount]
  console.log(
    [
      `${name.padEnd(6)} nodes ${nodesCount}`,
      `events/cpu-s median ${million(quantile(rates, 0.5))} p5 ${million(quantile(rates, 0.05))}`,
      `PeerSim ${peerSim === undefined ? '-' : million(peerSim)}`,
      `cpu-s/cycle${nodesCount === 100_000 ? ` (PeerSim ${PEERSIM_CYCLE_CPU_SECONDS})` : ''} median ${quantile(cycleSeconds, 0.5).toFixed(3)} p95 ${quantile(cycleSeconds, 0.95).toFixed(3)}`,
      `bytes/node ${nodeBytes}`,
      `trace ${simulation.traceHash}`,
    ].join('  '),
  )
}

function quantile(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[Math.round((sorted.length - 1) * share)]!
}

function million(value: number): string {
  return `${(value / 1e6).toFixed(2)}M`
}

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean', default: false },
    nodes: { type: 'string' },
    only: { type: 'string' },
    cycles: { type: 'string' },
    seed: { type: 'string', default: '1' },
  },
})
const sizes = values.nodes !== undefined ? [Number(values.nodes)] : values.quick ? [2_000] : [10_000, 100_000]
const cyclesCount = Number(values.cycles ?? (values.quick ? 10 : 50))
const seed = Number(values.seed)
console.log(
  `sim-engine: view ${VIEW_SIZE}, shuffle ${SHUFFLE_SIZE}, ${cyclesCount} cycles after ${WARM_UP_CYCLES}, seed ${seed}; ` +
    `${cpus()[0]?.model ?? 'unknown cpu'} under load ${loadavg()[0]!.toFixed(1)}, node ${process.version}, commit ${commit()}`,
)
for (const nodesCount of sizes)
  for (const name of ['empty', 'cyclon'] as const)
    if (values.only === undefined || values.only === name) await measure(name, nodesCount, cyclesCount, seed)
