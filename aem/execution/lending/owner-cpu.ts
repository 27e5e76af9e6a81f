import { cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { readProcesses, type ProcessRow } from '../metering/index.ts'
import { ProcessTree, type RunningDirectory } from './lent-processes.ts'

/** The range of periods over which a load is averaged. The kernel counts in ticks of 10 ms. */
const PERIOD_MS = { min: 500, max: 15_000 } as const

export interface CpuSample {
  readonly atMs: number
  /** The time that all processors have spent running programs. */
  readonly busyMs: number
  /** The daemon, the units' shims and all their descendants, by process id. */
  readonly roost: ReadonlyMap<number, ProcessRow>
}

/** Measures the CPU load of everything but roost, as the machine's total minus roost's own processes. */
export class OwnerCpuMeter {
  readonly #units: () => readonly RunningDirectory[]
  #last: CpuSample | undefined

  constructor(units: () => readonly RunningDirectory[]) {
    this.#units = units
  }

  /** Returns the average number of busy cores since the last call, or over a short wait if there was no recent one. */
  async measure(): Promise<number> {
    const before = this.#last && performance.now() - this.#last.atMs < PERIOD_MS.max ? this.#last : this.#sample()
    await sleep(Math.max(0, before.atMs + PERIOD_MS.min - performance.now()))
    this.#last = this.#sample()
    return ownerLoadBetween(before, this.#last)
  }

  #sample(): CpuSample {
    const tree = new ProcessTree(readProcesses())
    const roots = tree.rootsOf(this.#units())
    return {
      atMs: performance.now(),
      busyMs: cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys, 0),
      roost: new Map(tree.withDescendants(roots).map((row) => [row.pid, row])),
    }
  }
}

/** Returns the load outside roost. A process that ends passes all its time to its parent, including what was counted. */
export function ownerLoadBetween(before: CpuSample, after: CpuSample): number {
  const sameIn = ({ roost }: CpuSample, { pid, begun }: ProcessRow): ProcessRow | undefined =>
    roost.get(pid)?.begun === begun ? roost.get(pid) : undefined
  const msOf = (time: ProcessRow['own'] | undefined): number => (time ? time.userMs + time.systemMs : 0)
  const ended = new ProcessTree([...before.roost.values()].filter((row) => !sameIn(after, row)))
  let roostMs = 0
  for (const row of after.roost.values()) {
    const earlier = sameIn(before, row)
    const countedMs = ended
      .withDescendants(ended.childrenOf(row.pid))
      .reduce((sum, { own, ofChildren }) => sum + msOf(own) + msOf(ofChildren), msOf(earlier?.ofChildren))
    roostMs += msOf(row.own) - msOf(earlier?.own) + Math.max(0, msOf(row.ofChildren) - countedMs)
  }
  return Math.round((100 * Math.max(0, after.busyMs - before.busyMs - roostMs)) / (after.atMs - before.atMs)) / 100
}
