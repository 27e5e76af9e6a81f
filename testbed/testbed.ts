import { deriveKey, createRuntime, rawPrivateKey, type Key } from '../node/keys/index.ts'
import { createNetwork, MemoryNetwork, type Admission } from '../node/net/index.ts'
import { asRoostError, type PeerId } from '../overlay/index.ts'
import { TICKS_PER_MS } from '../sim/engine/clock.ts'
import { rngFor, type Simulation } from '../sim/engine/index.ts'
import type { Machine, Testbed, TestbedNode, TestbedTotals } from '../sim/scenario/directory/testbed.ts'
import { DirectoryNode, SILENT_LOG, VO } from './directory-node.ts'
import type { VirtualTime } from './virtual-time.ts'

/** Linux's shortest retransmission timeout. It doubles with each further loss. */
const RETRANSMIT_MS = 200
const RETRANSMIT_COUNT_MAX = 10
const CERTIFICATE_MS = 365 * 86_400_000

const ADMIT_ALL: Admission = { present: () => ({}), check: () => ({ untilMs: Date.now() + CERTIFICATE_MS }) }

/** Runs the daemon's network stack for each simulated machine, over the simulation's latency and loss. */
export class MemoryTestbed implements Testbed {
  readonly #time: VirtualTime
  readonly #simulation: Simulation
  readonly #memory = new MemoryNetwork((from, to) => this.#delayMs(from, to))
  readonly #indexes = new Map<string, number>()
  readonly #uncaught: string[] = []
  #startsCount = 0

  constructor(time: VirtualTime, simulation: Simulation) {
    this.#time = time
    this.#simulation = simulation
    // A daemon survives these too.
    const note = (thrown: unknown): void => void this.#uncaught.push(asRoostError(thrown).message)
    process.on('uncaughtException', note).on('unhandledRejection', note)
  }

  get nowMs(): number {
    return this.#time.nowMs
  }

  get totals(): TestbedTotals {
    const { sentBytes, connectionsCount } = this.#memory
    return { sentBytes, connectionsCount, uncaughtErrors: this.#uncaught }
  }

  idOf(index: number): PeerId {
    return this.#keyOf(index).id
  }

  advance(ms: number): Promise<void> {
    return this.#time.advance(ms)
  }

  async start(machine: Machine): Promise<TestbedNode> {
    const { index, discovery } = machine
    const key = this.#keyOf(index)
    const address = discovery.own().addresses[0]!
    this.#indexes.set(address, index)
    const rng = rngFor(this.#simulation.seed, 'protocol', ++this.#startsCount)
    const network = await createNetwork(
      { privateKey: rawPrivateKey(key), listen: [address] },
      { admission: ADMIT_ALL, runtime: Object.assign(createRuntime(key), { rng }), vo: () => VO, log: SILENT_LOG },
      this.#memory.makeTransport,
    )
    return new DirectoryNode(network, machine, () => this.#memory.unplug(address))
  }

  #keyOf(index: number): Key {
    return deriveKey('simulated node', Buffer.from(`${this.#simulation.seed} ${index}`))
  }

  /** A lost segment is sent again, so loss only delays a stream. */
  #delayMs(fromAddress: string, toAddress: string): number {
    const { network } = this.#simulation
    const [from, to] = [this.#indexes.get(fromAddress)!, this.#indexes.get(toAddress)!]
    let lostCount = 0
    while (lostCount < RETRANSMIT_COUNT_MAX && network.copies(from, to) === 0) lostCount++
    return Math.ceil(network.travelTicks(from, to) / TICKS_PER_MS) + RETRANSMIT_MS * (2 ** lostCount - 1)
  }
}
