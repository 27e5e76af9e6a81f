import type { Order } from '../../../../plugins/fleet/protocol/index.ts'
import type { FleetSim } from './fleet-sim.ts'
import type { SimMachine } from './sim-machine.ts'

/** No protocol can see a crash that follows its last probe. This covers a survey's timeouts, a commit and a read. */
const UNSEEN_MS = 30_000

/** Judges each drain and each change at the instant that it begins, from the machines' true state. */
export class Referee {
  limits: Pick<Order, 'batchCount' | 'minAvailableCount'> = { batchCount: 0, minAvailableCount: 0 }
  /** The extremes reached, which show whether the limits were put to the test. */
  batchCountMax = 0
  availableCountMin = Infinity
  readonly #grid: FleetSim
  readonly #violations = new Map<string, string>()

  constructor(grid: FleetSim) {
    this.#grid = grid
    for (const name of ['batch size', 'minimum', 'majorities', 'jobs'])
      grid.sim.invariant(name, () => this.#violations.get(name), { everyMs: 500 })
  }

  beforeDrain(machine: SimMachine): void {
    const count = this.#grid.machines.filter((one) => one === machine || one.drained.size > 0).length
    this.batchCountMax = Math.max(this.batchCountMax, count)
    if (count > this.limits.batchCount) this.#violations.set('batch size', `${count} machines are drained`)
    this.beforeLeavingService(machine)
  }

  beforeLeavingService(machine: SimMachine): void {
    if (machine.isOut) return
    const others = this.#grid.machines.filter((one) => one !== machine && one.enrolled && !one.isOut)
    const count = others.filter((one) => this.#seemsUp(one)).length
    this.availableCountMin = Math.min(this.availableCountMin, count)
    if (count < this.limits.minAvailableCount) this.#violations.set('minimum', `only ${count} machines stay in service`)
  }

  beforeChange(machine: SimMachine): void {
    if (machine.drained.size === 0 || machine.obstacle()) this.#violations.set('jobs', `${machine.name()} is not idle`)
    this.beforeGoingDown(machine)
  }

  beforeGoingDown(machine: SimMachine): void {
    for (const { id, voters } of this.#grid.groupsOf(machine)) {
      if (voters.length < 3 || !voters.includes(machine.id) || this.#grid.leaderless.has(id)) continue
      const others = voters.filter((voter) => voter !== machine.id).map((voter) => this.#grid.machine(voter))
      const count = others.filter(
        (one) => !one.isChanging && (this.#seemsUp(one) || this.#grid.sleepers.has(one.id)),
      ).length
      if (2 * count <= voters.length)
        this.#violations.set('majorities', `${id} keeps ${count} of ${voters.length} voters`)
    }
  }

  #seemsUp({ id, downSinceMs }: SimMachine): boolean {
    const { sim } = this.#grid
    return sim.isUp(id) || sim.nowMs - downSinceMs < UNSEEN_MS
  }
}
