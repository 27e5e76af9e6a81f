import type { Simulation } from '../engine/index.ts'
import type { JobNodes } from '../jobs/index.ts'
import type { Churned } from './comings.ts'
import { CYCLE_MS } from './cycles.ts'
import type { GridNodes } from './grid-nodes.ts'

/** Most faults are over within the grace that nodes give each other, or a lease. The others may outlast that, and the time in which its units have ended. */
const SHORT_MS_MAX = 20_000
const LONG_MS_MAX = 90_000
const LONG_SHARE = 0.25
const JUMP_MS_MAX = 3_600_000
/** A split strikes all nodes, so a larger grid has no more of them than one of so many: one of a thousand would never be whole. */
const SPLIT_NODES_COUNT = 50

/** Among a thousand nodes chance alone would seldom strike who controls jobs. */
const CONTROLLERS_SHARE = 0.25

/** What went wrong how often. */
type Counts = Record<'crashes' | 'powerCuts' | 'pauses' | 'clockJumps' | 'partitions' | 'departures', number>

/** What goes wrong with the nodes of a grid that runs jobs. Everyone comes back, but for those whom churn has taken. */
export class Misfortunes {
  readonly counts: Readonly<Counts> & Counts = {
    crashes: 0,
    powerCuts: 0,
    pauses: 0,
    clockJumps: 0,
    partitions: 0,
    departures: 0,
  }
  readonly #simulation: Simulation
  readonly #grid: GridNodes
  readonly #nodes: JobNodes
  readonly #departed = new Set<number>()
  #isSplit = false
  #isOver = false
  /** When the last fault so far ends. */
  #overMs = 0

  constructor(simulation: Simulation, grid: GridNodes, nodes: JobNodes) {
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

  /** The grid for churn to work on: who leaves it switches the machine off. */
  get churned(): Churned {
    const grid = this.#grid
    return {
      nodesCount: grid.nodesCount,
      upCount: grid.upCount,
      draw: (count) => grid.draw(count),
      add: () => grid.add(),
      crash: (index) => {
        this.counts.departures++
        this.#departed.add(index)
        this.#stop(index, { withPower: true })
      },
      restart: (index) => {
        this.#departed.delete(index)
        grid.restart(index)
      },
    }
  }

  hasLeft(index: number): boolean {
    return this.#departed.has(index)
  }

  /** Nothing more does, and what has runs its course. Of those who have left only these come back then without whom nothing is promised of some job. */
  async end(): Promise<void> {
    this.#isOver = true
    await this.#simulation.run(Math.max(0, this.#overMs - this.#simulation.nowMs))
    for (const home of this.#nodes.homes.values())
      for (const id of home.needed) this.#departed.delete(this.#grid.indexOf(id))
    for (let index = 0; index < this.#grid.nodesCount; index++) this.#bringBack(index)
  }

  #strikeOne(): void {
    if (this.#isOver) return
    const { chance } = this.#simulation
    const victim = this.#drawVictim()
    const kind = chance.below(12)
    if (victim === undefined) return
    if (kind < 7) this.#crash(victim, { withPower: kind === 0 })
    else if (kind < 9) this.#pause(victim)
    else if (kind < 11) this.#jump(victim)
    else if (chance.below(this.#grid.nodesCount) < SPLIT_NODES_COUNT) this.#split()
  }

  #drawVictim(): number | undefined {
    const { chance } = this.#simulation
    const homes = chance.real() < CONTROLLERS_SHARE ? [...this.#nodes.homes.values()] : []
    const controllers = homes
      .map(({ controller }) => this.#grid.indexOf(controller))
      .filter((index) => this.#grid.isUp(index))
    return controllers.length > 0 ? controllers[chance.below(controllers.length)] : this.#grid.draw(1)[0]
  }

  #drawDuration(): number {
    const { chance } = this.#simulation
    const durationMs = chance.below(chance.real() < LONG_SHARE ? LONG_MS_MAX : SHORT_MS_MAX)
    this.#overMs = Math.max(this.#overMs, this.#simulation.nowMs + durationMs)
    return durationMs
  }

  #crash(victim: number, how: { readonly withPower: boolean }): void {
    this.counts[how.withPower ? 'powerCuts' : 'crashes']++
    this.#stop(victim, how)
    this.#simulation.act(this.#drawDuration(), () => this.#bringBack(victim))
  }

  #stop(index: number, how: { readonly withPower: boolean }): void {
    this.#grid.crash(index)
    this.#nodes.crash(this.#grid.idAt(index), how)
  }

  #bringBack(index: number): void {
    if (!this.#departed.has(index)) this.#grid.restart(index)
  }

  #pause(victim: number): void {
    this.counts.pauses++
    this.#nodes.pause(this.#grid.idAt(victim), this.#drawDuration())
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
    this.#simulation.act(this.#drawDuration(), () => {
      this.#isSplit = false
      network.heal()
    })
  }
}
