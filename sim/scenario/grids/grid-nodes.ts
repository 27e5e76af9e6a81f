import type { PeerId } from '../../../overlay/env/index.ts'
import type { NodeHost, Simulation } from '../../engine/index.ts'

/** A live node that a new node joins through. */
export interface Seed {
  readonly peer: PeerId
  readonly addresses: readonly string[]
}

/**
 * Tracks a grid's nodes by index, with constant-time access to their status and to a random live node. A new node joins
 * through a few random live nodes. Subclasses decide what a node runs. The simulation must have no other nodes.
 */
export abstract class GridNodes {
  protected readonly simulation: Simulation
  /** The live nodes, unordered. `#placeInUp` gives each node's position here, or -1 if it is down. */
  readonly #up: number[] = []
  readonly #placeInUp: number[] = []
  readonly #sinceMs: number[] = []
  /** Mounts a node's protocols. Shared by all nodes, because a million closures would take 100 MB. */
  readonly #mountAny = (host: NodeHost): void => this.mount(this.indexOf(host.self), host, () => this.#drawSeeds())

  constructor(simulation: Simulation) {
    this.simulation = simulation
  }

  /**
   * Mounts a node's protocols at every start. Seeds are drawn on demand, so that a million nodes need not store theirs.
   */
  protected abstract mount(index: number, host: NodeHost, drawSeeds: () => readonly Seed[]): void

  /** Returns a node's addresses. */
  protected abstract addressesOf(index: number): readonly string[]

  /** Returns the id of the node that is being added. */
  protected newId(_index: number): PeerId {
    return this.simulation.drawId()
  }

  /** The number of nodes ever added. */
  get nodesCount(): number {
    return this.#sinceMs.length
  }

  get upCount(): number {
    return this.#up.length
  }

  /** The indexes of the live nodes, unordered. */
  get up(): readonly number[] {
    return this.#up
  }

  /** Adds a node and returns its index. */
  add(): number {
    const index = this.nodesCount
    this.#sinceMs.push(0)
    this.simulation.addNode({ id: this.newId(index), mount: this.#mountAny })
    this.#noteUp(index)
    return index
  }

  crash(index: number): void {
    if (!this.isUp(index)) return
    this.simulation.crash(this.idAt(index))
    const place = this.#placeInUp[index]!
    const last = this.#up.pop()!
    if (last !== index) {
      this.#up[place] = last
      this.#placeInUp[last] = place
    }
    this.#placeInUp[index] = -1
    this.#sinceMs[index] = this.simulation.nowMs
  }

  restart(index: number): void {
    if (this.isUp(index)) return
    this.simulation.restart(this.idAt(index))
    this.#noteUp(index)
  }

  isUp(index: number): boolean {
    return (this.#placeInUp[index] ?? -1) >= 0
  }

  /** Returns when a node last started or crashed. */
  sinceMs(index: number): number {
    return this.#sinceMs[index]!
  }

  idAt(index: number): PeerId {
    return this.simulation.ids[index]!
  }

  /** Returns a node's index, or -1. */
  indexOf(id: PeerId): number {
    return this.simulation.indexOf(id)
  }

  /** Samples up to `count` distinct live nodes. */
  draw(count: number): number[] {
    const drawn = new Set<number>()
    const countMax = Math.min(count, this.#up.length)
    while (drawn.size < countMax) drawn.add(this.#up[this.simulation.rng.below(this.#up.length)]!)
    return [...drawn]
  }

  /** Crashes a share of the live nodes at once and returns their number. */
  kill(share: number): number {
    const doomed = this.draw(Math.floor(share * this.upCount))
    for (const index of doomed) this.crash(index)
    return doomed.length
  }

  #drawSeeds(): readonly Seed[] {
    return this.draw(SEED_COUNT).map((index) => ({ peer: this.idAt(index), addresses: this.addressesOf(index) }))
  }

  #noteUp(index: number): void {
    this.#placeInUp[index] = this.#up.length
    this.#up.push(index)
    this.#sinceMs[index] = this.simulation.nowMs
  }
}

/** The number of seeds that a node joins through. */
const SEED_COUNT = 3
