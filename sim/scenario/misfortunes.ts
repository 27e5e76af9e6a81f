import type { Simulation } from '../engine/index.ts'
import type { JobNodes } from '../jobs/index.ts'
import { CYCLE_MS } from './cycles.ts'
import type { DiscoveryGrid } from './grid.ts'

/** Back after at most so long: some within the grace that nodes give each other, some within a lease, the others after it. */
const AWAY_MS_MAX = 45_000
const PAUSE_MS_MAX = 15_000
const SPLIT_MS_MAX = 15_000
const JUMP_MS_MAX = 3_600_000
/** A split strikes all nodes, so a larger grid has no more of them than one of so many: one of a thousand would never be whole. */
const SPLIT_NODES_COUNT = 50

/** What went wrong how often. */
type Counts = Record<'crashes' | 'powerCuts' | 'pauses' | 'clockJumps' | 'partitions', number>

/** What goes wrong with the nodes of a grid that runs jobs. Everyone comes back. */
export class Misfortunes {
  readonly counts: Readonly<Counts> & Counts = { crashes: 0, powerCuts: 0, pauses: 0, clockJumps: 0, partitions: 0 }
  readonly #simulation: Simulation
  readonly #grid: DiscoveryGrid
  readonly #nodes: JobNodes
  #isSplit = false
  #isOver = false

  constructor(simulation: Simulation, grid: DiscoveryGrid, nodes: JobNodes) {
    this.#simulation = simulation
    this.#grid = grid
    this.#nodes = nodes
  }

  /** Something goes wrong with this share of all nodes, spread over a cycle. */
  strike(share: number): void {
    const { chance } = this.#simulation
    for (let due = share * this.#grid.nodesCount; due > chance.real(); due--)
      this.#simulation.act(chance.below(CYCLE_MS), () => this.#strikeOne())
  }

  /** From now on nothing does, and everyone is back. */
  end(): void {
    this.#isOver = true
    this.#simulation.network.heal()
    for (let index = 0; index < this.#grid.nodesCount; index++) this.#grid.restart(index)
  }

  #strikeOne(): void {
    if (this.#isOver) return
    const { chance } = this.#simulation
    const [victim] = this.#grid.draw(1)
    const kind = chance.below(12)
    if (victim === undefined) return
    if (kind < 7) this.#crash(victim, { withPower: kind === 0 })
    else if (kind < 9) this.#pause(victim)
    else if (kind < 11) this.#jump(victim)
    else if (victim < SPLIT_NODES_COUNT) this.#split()
  }

  #crash(victim: number, how: { readonly withPower: boolean }): void {
    this.counts[how.withPower ? 'powerCuts' : 'crashes']++
    this.#grid.crash(victim)
    this.#nodes.crash(this.#grid.idAt(victim), how)
    this.#simulation.act(this.#simulation.chance.below(AWAY_MS_MAX), () => this.#grid.restart(victim))
  }

  #pause(victim: number): void {
    this.counts.pauses++
    this.#nodes.pause(this.#grid.idAt(victim), this.#simulation.chance.below(PAUSE_MS_MAX))
  }

  #jump(victim: number): void {
    this.counts.clockJumps++
    this.#simulation.jumpWall(this.#grid.idAt(victim), this.#simulation.chance.below(2 * JUMP_MS_MAX) - JUMP_MS_MAX)
  }

  /** Into two halves, unless it is in two already. */
  #split(): void {
    if (this.#isSplit) return
    const { chance, network, ids } = this.#simulation
    this.counts.partitions++
    this.#isSplit = true
    network.partition([ids.filter(() => chance.below(2) === 0)])
    this.#simulation.act(chance.below(SPLIT_MS_MAX), () => {
      this.#isSplit = false
      network.heal()
    })
  }
}
