import { LEASE_MS, LEASE_STOP_MS } from '../../../aem/protocol/base/timing.ts'
import type { PeerId } from '../../../overlay/env/index.ts'
import type { Simulation } from '../../engine/index.ts'
import type { JobNodes } from '../../jobs/index.ts'
import type { ChurnTarget } from '../phases/churn.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import type { GridNodes } from '../grids/grid-nodes.ts'

/**
 * The longest duration of an ordinary fault, which ends within a grace period or lease. Faults of up to `LONG_MS_MAX`
 * may outlast the lease and the time needed to stop its units.
 */
const SHORT_MS_MAX = 20_000
const LONG_MS_MAX = 90_000
const LONG_SHARE = 0.25
const JUMP_MS_MAX = 3_600_000
/**
 * The grid size beyond which partitions stop becoming more frequent. A partition affects all nodes, so a grid of 1,000
 * would otherwise always be split.
 */
const SPLIT_NODES_COUNT = 50

/**
 * The share of faults aimed at controllers; `WORKERS_SHARE` aims at nodes with long units. In a large grid, uniform
 * faults would rarely hit either.
 */
const CONTROLLERS_SHARE = 0.25
const WORKERS_SHARE = 0.125

/** The number of injected faults of each kind. */
type Counts = Record<
  'crashes' | 'powerCuts' | 'pauses' | 'clockJumps' | 'isolations' | 'partitions' | 'departures',
  number
>

/** Injects faults into a grid that runs jobs. All nodes recover, except those removed by churn. */
export class JobFaults {
  readonly counts: Readonly<Counts> & Counts = {
    crashes: 0,
    powerCuts: 0,
    pauses: 0,
    clockJumps: 0,
    isolations: 0,
    partitions: 0,
    departures: 0,
  }
  readonly #simulation: Simulation
  readonly #grid: GridNodes
  readonly #nodes: JobNodes
  readonly #departed = new Set<number>()
  /**
   * The sides of the partition: first half of the grid, then single isolated nodes. A healed side stays as an empty
   * entry, so that the others keep their numbers.
   */
  readonly #sides: (readonly PeerId[])[] = [[]]
  #isOver = false
  #hasTestedFencing = false
  /** The end of the last fault scheduled so far. */
  #overMs = 0

  constructor(simulation: Simulation, grid: GridNodes, nodes: JobNodes) {
    this.#simulation = simulation
    this.#grid = grid
    this.#nodes = nodes
  }

  /** Schedules faults for a share of all nodes within the next cycle. */
  inject(share: number): void {
    const { rng } = this.#simulation
    if (share > 0 && !this.#hasTestedFencing) this.#isolateLongUnit()
    for (let due = share * this.#grid.nodesCount; due > rng.real(); due--)
      this.#simulation.act(rng.below(CYCLE_MS), () => this.#injectOne())
  }

  /** The grid as churn sees it. A departure powers the machine off. */
  get churned(): ChurnTarget {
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

  /** Stops injecting faults and waits for the current ones to end. Departed nodes stay away. */
  async end(): Promise<void> {
    this.#isOver = true
    await this.#simulation.run(Math.max(0, this.#overMs - this.#simulation.nowMs))
    for (let index = 0; index < this.#grid.nodesCount; index++) this.#bringBack(index)
  }

  /** Brings back the departed nodes that jobs need in order to finish, and returns their number. */
  revive(): number {
    const needed = new Set([...this.#nodes.submitNodes.values()].flatMap((origin) => origin.needed))
    const revived = [...needed].map((id) => this.#grid.indexOf(id)).filter((index) => this.#departed.delete(index))
    for (const index of revived.toSorted((one, other) => one - other)) this.#bringBack(index)
    return revived.length
  }

  #injectOne(): void {
    if (this.#isOver) return
    const { rng } = this.#simulation
    const victim = this.#drawVictim()
    const kind = rng.below(13)
    if (victim === undefined) return
    if (kind < 7) this.#crash(victim, { withPower: kind === 0 })
    else if (kind < 9) this.#pause(victim)
    else if (kind < 11) this.#jump(victim)
    else if (kind < 12) this.#isolate(victim)
    else if (rng.below(this.#grid.nodesCount) < SPLIT_NODES_COUNT) this.#split()
  }

  #drawVictim(): number | undefined {
    const { rng } = this.#simulation
    const aimedAt = this.#aimedAt(rng.real())
      .map((id) => this.#grid.indexOf(id))
      .filter((index) => this.#grid.isUp(index))
    return aimedAt.length > 0 ? aimedAt[rng.below(aimedAt.length)] : this.#grid.draw(1)[0]
  }

  #aimedAt(drawn: number): readonly PeerId[] {
    if (drawn < CONTROLLERS_SHARE) return [...this.#nodes.submitNodes.values()].map(({ controller }) => controller)
    return drawn < CONTROLLERS_SHARE + WORKERS_SHARE ? this.#nodes.runningFor(LEASE_MS + LEASE_STOP_MS) : []
  }

  #drawDuration(givenMs?: number): number {
    const { rng } = this.#simulation
    const durationMs = givenMs ?? rng.below(rng.real() < LONG_SHARE ? LONG_MS_MAX : SHORT_MS_MAX)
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
    this.#simulation.jumpWall(this.#grid.idAt(victim), this.#simulation.rng.below(2 * JUMP_MS_MAX) - JUMP_MS_MAX)
  }

  /** Cuts off a unit while its lease is still short. Later, no fault lasts until its job restarts elsewhere. */
  #isolateLongUnit(): void {
    const workers = this.#nodes.runningFor(LEASE_MS + LEASE_STOP_MS).map((id) => this.#grid.indexOf(id))
    const victim = workers.find((index) => this.#grid.isUp(index))
    if (victim === undefined) return
    this.#hasTestedFencing = true
    this.#isolate(victim, LONG_MS_MAX)
  }

  /** Cuts a running node off from all others. */
  #isolate(victim: number, forMs?: number): void {
    this.counts.isolations++
    const free = this.#sides.findIndex((side, place) => place > 0 && side.length === 0)
    this.#cutOff(free === -1 ? this.#sides.length : free, [this.#grid.idAt(victim)], forMs)
  }

  /** Splits the grid into two halves, unless it is already split. */
  #split(): void {
    if (this.#sides[0]!.length > 0) return
    const { rng, ids } = this.#simulation
    const half = ids.filter(() => rng.below(2) === 0)
    if (half.length === 0) return
    this.counts.partitions++
    this.#cutOff(0, half)
  }

  #cutOff(place: number, nodes: readonly PeerId[], forMs?: number): void {
    const set = (side: readonly PeerId[]): void => {
      this.#sides[place] = side
      this.#simulation.network.partition(this.#sides)
    }
    set(nodes)
    this.#simulation.act(this.#drawDuration(forMs), () => set([]))
  }
}
