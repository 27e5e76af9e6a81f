import type { PeerId } from '../../../overlay/env/index.ts'
import type { Simulation } from '../../engine/index.ts'
import { VOLUME, type FilesGrid } from '../../files/index.ts'
import { CYCLE_MS } from '../phases/cycles.ts'

/** The longest downtime after a crash. */
export const AWAY_MS_MAX = 30_000
const SPLIT_MS_MAX = 20_000
const FULL_MS_MAX = 20_000
const PAUSE_MS_MAX = 8_000
/** Clocks jump by up to two days either way, more than any wall-clock retention period. */
const JUMP_MS_MAX = 48 * 3_600_000
const SLOW_FACTOR = 20
const CATALOG_REPLICAS_COUNT_MIN = 3
/** The number of copies to which a fault lowers the volume. With fewer, it would not survive the one faulty disk. */
const COPIES_COUNT_MIN = 2

type Counts = Record<
  | 'crashes'
  | 'pauses'
  | 'slow'
  | 'clockJumps'
  | 'partitions'
  | 'changes'
  | 'fullDisks'
  | 'damages'
  | 'drains'
  | 'trims',
  number
>

/**
 * Injects faults into machines that share files. Any machine may crash, but only one has a faulty disk, which is what a
 * write quorum of 2 tolerates.
 */
export class FileFaults {
  readonly counts: Counts = {
    crashes: 0,
    pauses: 0,
    slow: 0,
    clockJumps: 0,
    partitions: 0,
    changes: 0,
    fullDisks: 0,
    damages: 0,
    drains: 0,
    trims: 0,
  }
  readonly #simulation: Simulation
  readonly #grid: FilesGrid
  readonly #paused = new Set<PeerId>()
  /** The net jump of each machine's wall clock. */
  readonly #jumpedMs = new Map<PeerId, number>()
  #isSplit = false
  #isOver = false

  constructor(simulation: Simulation, grid: FilesGrid) {
    this.#simulation = simulation
    this.#grid = grid
  }

  /**
   * Schedules faults for a share of the machines within the next cycle. `unlucky` is the machine with the faulty disk.
   */
  inject(share: number, unlucky: PeerId): void {
    this.#isOver = false
    const { rng } = this.#simulation
    // Make sure that every run has a clock jump and a partition with a membership change.
    if (share > 0 && this.counts.clockJumps === 0)
      this.#simulation.act(rng.below(CYCLE_MS), () => this.#jump(this.#grid.ids[rng.below(this.#grid.ids.length)]!))
    if (share > 0 && this.counts.changes === 0) this.#simulation.act(rng.below(CYCLE_MS), () => this.#split())
    for (let due = share * this.#grid.ids.length; due > rng.real(); due--)
      this.#simulation.act(rng.below(CYCLE_MS), () => this.#injectOne(unlucky))
  }

  /** Stops injecting faults and restores the network, clocks and disk modes. Crashed machines restart on their own. */
  end(): void {
    this.#isOver = true
    this.#isSplit = false
    const { network } = this.#simulation
    network.heal()
    for (const [id, ms] of this.#jumpedMs) this.#simulation.jumpWall(id, -ms)
    this.#jumpedMs.clear()
    for (const id of this.#grid.ids) {
      network.slow(id, 1)
      Object.assign(this.#grid.machines.get(id)!.disk, { isFull: false, isLying: false })
      this.#grid.machines.get(id)!.isLeaving = false
    }
  }

  #injectOne(unlucky: PeerId): void {
    if (this.#isOver) return
    const { rng, network } = this.#simulation
    const id = this.#simulation.drawUp(rng)
    if (id === undefined) return
    const kind = rng.below(18)
    if (kind < 5) this.#crash(id)
    else if (kind < 6) this.#pause(id)
    else if (kind < 7)
      this.#forAWhile(
        'slow',
        () => network.slow(id, SLOW_FACTOR),
        () => network.slow(id, 1),
      )
    else if (kind < 9) this.#jump(id)
    else if (kind < 12) this.#split()
    else if (kind < 13) this.#fill(id)
    else if (kind < 16) this.#damage(unlucky)
    else if (kind < 17) this.#drain(id)
    else this.#trim()
  }

  #crash(id: PeerId): void {
    this.counts.crashes++
    this.#grid.crash(id)
    this.#simulation.act(this.#simulation.rng.below(AWAY_MS_MAX), () => this.#grid.restart(id))
  }

  #pause(id: PeerId): void {
    if (this.#paused.has(id)) return
    this.counts.pauses++
    this.#paused.add(id)
    const { rng } = this.#simulation
    const incarnation = this.#grid.machines.get(id)!.daemon
    this.#simulation.pause(id, rng.below(2) === 0 ? 'held' : 'lost')
    this.#simulation.act(rng.below(PAUSE_MS_MAX), () => {
      this.#paused.delete(id)
      // The machine may have crashed during the pause.
      if (this.#simulation.isUp(id) && this.#grid.machines.get(id)!.daemon === incarnation) this.#simulation.resume(id)
    })
  }

  #jump(id: PeerId): void {
    this.counts.clockJumps++
    const byMs = this.#simulation.rng.below(2 * JUMP_MS_MAX) - JUMP_MS_MAX
    this.#jumpedMs.set(id, (this.#jumpedMs.get(id) ?? 0) + byMs)
    this.#simulation.jumpWall(id, byMs)
  }

  #fill(id: PeerId): void {
    const { disk } = this.#grid.machines.get(id)!
    this.#forAWhile(
      'fullDisks',
      () => (disk.isFull = true),
      () => (disk.isFull = false),
      FULL_MS_MAX,
    )
  }

  /** Drains a store for a random time, so that the drain may be cancelled halfway. */
  #drain(id: PeerId): void {
    const machine = this.#grid.machines.get(id)!
    this.#forAWhile(
      'drains',
      () => (machine.isLeaving = true),
      () => (machine.isLeaving = false),
    )
  }

  /** Lowers the volume's number of copies until the scenario sets it again. */
  #trim(): void {
    this.counts.trims++
    this.#grid.daemons[0]?.volume.execute('done', { type: 'set-policy', copiesCount: COPIES_COUNT_MIN }).catch(() => {})
  }

  #forAWhile(what: keyof Counts, begin: () => void, end: () => void, msMax = SPLIT_MS_MAX): void {
    this.counts[what]++
    begin()
    this.#simulation.act(this.#simulation.rng.below(msMax), end)
  }

  /**
   * Partitions the network, sometimes in one direction only. Meanwhile changes the catalog's replicas and rebalances
   * objects.
   */
  #split(): void {
    if (this.#isSplit) return
    const { rng, network, ids } = this.#simulation
    this.counts.partitions++
    this.#isSplit = true
    network.partition([ids.filter(() => rng.below(2) === 0)], { oneWay: rng.below(3) === 0 })
    const lastsMs = 2_000 + rng.below(SPLIT_MS_MAX)
    this.#simulation.act(rng.below(lastsMs), () => this.#changeCatalogReplicas())
    this.#simulation.act(rng.below(lastsMs), () => this.#rebalance())
    this.#simulation.act(lastsMs, () => {
      if (!this.#isSplit) return
      this.#isSplit = false
      network.heal()
    })
  }

  /** Requests a rebalance as the first machine's user, who owns the volume. */
  #rebalance(): void {
    this.#grid.daemons[0]?.volume.execute('done', { type: 'rebalance' }).catch(() => {})
  }

  #changeCatalogReplicas(): void {
    const { rng } = this.#simulation
    const { daemons } = this.#grid
    const group = daemons.flatMap(({ groups }) => groups.list()).find(({ role }) => role === 'leader')
    const voters = group?.configuration.voters.map(({ peer }) => peer) ?? []
    const asking = daemons.find(({ self }) => voters.includes(self))
    if (!asking) return
    this.counts.changes++
    const volume = asking.volumes.of(VOLUME)
    const others = this.#grid.ids.filter((id) => !voters.includes(id))
    const isTooFew = voters.length <= CATALOG_REPLICAS_COUNT_MIN
    const [action, among] = isTooFew ? (['add', others] as const) : (['remove', voters] as const)
    const peer = among[rng.below(among.length)]
    if (peer !== undefined) volume.change(action, peer).catch(() => {})
  }

  /** Injects bit rot, fakes syncs or replaces the machine's disk. */
  #damage(id: PeerId): void {
    this.counts.damages++
    const { rng } = this.#simulation
    const machine = this.#grid.machines.get(id)!
    const kind = rng.below(3)
    if (kind === 0) machine.disk.rot(rng)
    else if (kind === 1) machine.disk.isLying = true
    else {
      this.#grid.crash(id)
      machine.disk.replace()
      for (const disk of machine.groupDisks.values()) disk.erase()
      this.#simulation.act(rng.below(AWAY_MS_MAX), () => this.#grid.restart(id))
    }
  }
}
