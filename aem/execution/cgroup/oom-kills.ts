import { readCgroupFiles, treesOf } from './find.ts'
import { readField } from './group-file.ts'

/** How long after a kill a unit's end is attributed to it. A large process takes seconds to free its memory. */
const RECENT_MS = 5_000

/**
 * Notices when the kernel's out-of-memory killer strikes among the units that have no memory cgroup of their own. Only
 * the kernel's log names the victim, and ordinary users may not read it.
 */
export class OomKills {
  #file: string | undefined
  #count: number | undefined
  #killedAtMs = -Infinity

  /** `file` has an `oom_kill` counter. Default: that of the daemon's cgroup, or else of the machine. */
  constructor(file?: string) {
    this.#file = file
  }

  /** Forgets the kills so far. */
  reset(): void {
    this.poll()
    this.#killedAtMs = -Infinity
  }

  /** Reads the counter, and returns whether it has risen in the last few seconds. Call it regularly. */
  poll(): boolean {
    this.#file ??= findCounter()
    const count = readField(this.#file, 'oom_kill')
    if ((count ?? 0) > (this.#count ?? Infinity)) this.#killedAtMs = performance.now()
    this.#count = count
    return performance.now() - this.#killedAtMs < RECENT_MS
  }
}

function findCounter(): string {
  const files = readCgroupFiles()
  const trees = files && treesOf(files)
  const [v1, v2] = [trees?.get('memory'), trees?.get('')]
  const file = v1 ? `${v1}/memory.oom_control` : v2 && `${v2}/memory.events`
  return file && readField(file, 'oom_kill') !== undefined ? file : '/proc/vmstat'
}
