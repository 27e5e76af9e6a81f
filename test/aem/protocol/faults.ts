import { JobGrid, type GridOptions } from './job-grid.ts'
import { ALWAYS, FINALLY } from '../../../sim/jobs/index.ts'

/** A short lease, so that many leases expire during the faults. */
const LEASE_MS = 4_000

/** Recovery time, long enough for grace periods, kills and the longest backoffs. */
export const CALM_MS = 180_000

/** Builds five machines on a network that loses and duplicates messages, with continuous invariant checks. */
export function faultyGrid(seed: number, options: Partial<GridOptions>): JobGrid {
  const grid = new JobGrid({
    seed,
    machineCount: 5,
    cores: 4,
    lossShare: 0.05,
    duplicateShare: 0.1,
    leaseMs: LEASE_MS,
    ...options,
  })
  for (const [name, check] of Object.entries(ALWAYS)) grid.sim.invariant(name, () => check(grid), { everyMs: 50 })
  return grid
}

/** Injects faults for a minute, then lets the grid recover. Rejects if an invariant fails. */
export async function runFaults(grid: JobGrid, seed: number, kinds = FAULT_KINDS): Promise<void> {
  const { rng } = grid.sim
  for (let fault = 0; fault < 20; fault++)
    grid.sim.act(rng.below(45_000), () => oneFault(grid, kinds[rng.below(kinds.length)]!))
  await grid.sim.run(60_000)
  grid.heal()
  grid.sim.network.lossShare = 0
  for (const id of grid.ids) grid.restart(id)
  await grid.sim.run(CALM_MS)
  assertInvariants(grid, seed)
}

export function assertInvariants(grid: JobGrid, seed: number): void {
  const broken = Object.entries({ ...ALWAYS, ...FINALLY }).flatMap(([name, check]) => {
    const reason = check(grid)
    return reason === undefined ? [] : [`${name}: ${reason}`]
  })
  if (broken.length > 0) throw new Error(`${broken.join('\n')} (seed ${seed})`)
}

/** Fault numbers: 0 is a power cut, 1 to 6 a crash, 7 a pause, 8 a clock jump, and 9 to 11 a partition. */
export const FAULT_KINDS: readonly number[] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]
/** All faults except clock jumps, because reservations rely on wall clocks. */
export const TIMELY_FAULT_KINDS = FAULT_KINDS.filter((kind) => kind !== 8)

/** Injects one fault. Outages end within 45 s. */
function oneFault(grid: JobGrid, kind: number): void {
  const { rng } = grid.sim
  const victim = grid.ids[rng.below(grid.ids.length)]!
  if (kind === 0) grid.powerLoss(victim)
  else if (kind < 7) grid.crash(victim)
  else if (kind === 7) return grid.pause(victim, rng.below(15_000))
  else if (kind === 8) return grid.sim.jumpWall(victim, rng.below(7_200_000) - 3_600_000)
  else {
    grid.partition([grid.ids.filter(() => rng.below(2) === 0)])
    grid.sim.act(rng.below(rng.below(2) === 0 ? 12_000 : 45_000), () => grid.heal())
    return
  }
  // Nodes return within the grace period, within the lease, or after it.
  grid.sim.act(rng.below(rng.below(2) === 0 ? 10_000 : 45_000), () => grid.restart(victim))
}
