import { closeSync, existsSync, openSync } from 'node:fs'
import type { UnitUsage } from '../../protocol/index.ts'
import { readProcessFile } from '../metering/index.ts'
import type { Unit } from '../unit.ts'
import { readAt } from './journal-file.ts'

/** The unit of the times in /proc/PID/stat. */
const TICK_MS = 10

/** Measures a runner's elements from outside its sandbox. */
export class RunnerMeter {
  /** What the runner and its elements have used so far. */
  readonly total = { userMs: 0, systemMs: 0, readBytes: 0, writtenBytes: 0 }
  readonly #stat: number
  readonly #oomEvents: number | undefined
  /** What building the sandbox has cost. */
  readonly #setup = { userMs: 0, systemMs: 0 }
  #reaped = { userMs: 0, systemMs: 0 }

  /** Call it before the first element starts, when the runner is the only process with its name. */
  constructor({ directory, cgroup }: Unit) {
    const { pid, wrappers } = findRunner(directory!.group!.pid)
    for (const wrapper of wrappers) {
      const [ownUserMs = 0, ownSystemMs = 0, userMs = 0, systemMs = 0] = timesIn(readProcessFile(wrapper, 'stat') ?? '')
      this.#setup.userMs += ownUserMs + userMs
      this.#setup.systemMs += ownSystemMs + systemMs
    }
    this.#stat = openSync(`/proc/${pid}/stat`, 'r')
    const [, events] = cgroup?.shimLines.find(([what]) => what === 'oom') ?? []
    this.#oomEvents = events !== undefined && existsSync(events) ? openSync(events, 'r') : undefined
    this.measure({})
  }

  /** Whether the kernel has killed a process in the runner's cgroup for lack of memory. */
  get hasOomKill(): boolean {
    return this.#oomEvents !== undefined && /^oom_kill [1-9]/m.test(readAt(this.#oomEvents, 512, 0).toString())
  }

  /** Adds the CPU time of the element that has just ended to the usage that the runner reports. */
  measure(reported: UnitUsage): UnitUsage {
    const stat = readAt(this.#stat, 512, 0).toString()
    const [ownUserMs = 0, ownSystemMs = 0, userMs = 0, systemMs = 0] = timesIn(stat)
    const usage = { userMs: userMs - this.#reaped.userMs, systemMs: systemMs - this.#reaped.systemMs, ...reported }
    this.#reaped = { userMs, systemMs }
    this.total.userMs = this.#setup.userMs + ownUserMs + userMs
    this.total.systemMs = this.#setup.systemMs + ownSystemMs + systemMs
    this.total.readBytes += reported.readBytes ?? 0
    this.total.writtenBytes += reported.writtenBytes ?? 0
    return usage
  }

  close(): void {
    closeSync(this.#stat)
    if (this.#oomEvents !== undefined) closeSync(this.#oomEvents)
  }
}

/** Returns the user and system times of a process, and then those of its reaped children, in milliseconds. */
function timesIn(stat: string): number[] {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ', 15)
  return fields.slice(11).map((ticks) => TICK_MS * Number(ticks))
}

function findRunner(firstPid: number): { pid: number; wrappers: number[] } {
  const pids = [firstPid]
  for (const pid of pids) {
    if (readProcessFile(pid, 'comm') === 'roost-runner\n')
      return { pid, wrappers: pids.filter((other) => other !== pid) }
    pids.push(...(readProcessFile(pid, `task/${pid}/children`)?.match(/\d+/g) ?? []).map(Number))
  }
  throw new Error('the process of the runner cannot be seen')
}
