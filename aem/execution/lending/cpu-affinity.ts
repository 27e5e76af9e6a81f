import { once } from 'node:events'
import { readdir } from 'node:fs/promises'
import { readProcessFile } from '../metering/index.ts'
import { findProgram, spawnClean } from '../system/index.ts'

/** How many threads one shell moves, which bounds the length of its command line. */
const THREADS_AT_ONCE = 1_000
const PIN_THREADS = 'cpus=$1; shift; for thread; do "$0" -pc "$cpus" "$thread"; done'

/**
 * Confines jobs to as many processors as the machine lends, with taskset(1). This needs no privileges and also works on
 * running processes. A program can widen its own affinity, so `pin` must be repeated.
 */
export class CpuAffinity {
  readonly #cores: () => number | undefined
  readonly #pinnedElsewhere: () => number
  /** The processor lists that jobs were given since the last `pin`. */
  readonly #given = new Set<string>()

  /** `pinnedElsewhere` returns how many of the last processors to leave to other grids, as far as there are enough. */
  constructor(cores: () => number | undefined, pinnedElsewhere: () => number = () => 0) {
    this.#pinnedElsewhere = pinnedElsewhere
    this.#cores = cores
  }

  get isAvailable(): boolean {
    return findProgram('taskset') !== undefined && cpusOf(process.pid).length > 0
  }

  /** Returns the command prefix that starts a program on the lent processors. */
  prefix(): readonly string[] {
    const taskset = this.#cores() === undefined ? undefined : findProgram('taskset')
    const list = taskset && this.#lent().join()
    if (!taskset || !list) return []
    this.#given.add(list)
    return [taskset, '-c', list]
  }

  /** Moves threads to the lent processors. A thread that has bound itself to some of them stays there. */
  async pin(pids: readonly number[]): Promise<void> {
    const taskset = findProgram('taskset')
    if (!taskset || (this.#cores() === undefined && this.#given.size === 0)) return
    const lent = this.#lent()
    const outdated = [...this.#given].filter((list) => list !== lent.join())
    this.#given.clear()
    if (this.#cores() !== undefined) this.#given.add(lent.join())
    const threads: string[] = []
    for (const pid of pids)
      for (const thread of await readdir(`/proc/${pid}/task`).catch(() => [])) {
        const allowed = cpusOf(thread)
        if (outdated.includes(allowed.join()) || allowed.some((cpu) => !lent.includes(cpu))) threads.push(thread)
      }
    while (threads.length > 0) {
      const words = ['-c', PIN_THREADS, taskset, lent.join(), ...threads.splice(0, THREADS_AT_ONCE)]
      await once(spawnClean('/bin/sh', words, { stdio: 'ignore' }), 'close')
    }
  }

  /** Returns the last of the daemon's processors. Units that are leaving a machine that lends none still need one. */
  #lent(): number[] {
    const count = Math.max(1, this.#cores() ?? Infinity)
    return cpusOf(process.pid)
      .slice(-count - this.#pinnedElsewhere())
      .slice(0, count)
  }
}

function cpusOf(thread: number | string): number[] {
  const list = /^Cpus_allowed_list:\s*(\S+)/m.exec(readProcessFile(thread, 'status') ?? '')?.[1]
  return (list?.split(',') ?? []).flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number)
    return Array.from({ length: last - first + 1 }, (_, offset) => first + offset)
  })
}
