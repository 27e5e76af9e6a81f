import { setTimeout as sleep } from 'node:timers/promises'
import { JOB_RETENTION } from '../../aem/store/index.ts'
import { pick, seededRng, type Rng } from '../../overlay/index.ts'
import { residentMib } from '../../bench/support/process.ts'
import { LiveGrid } from './live-grid.ts'

/** Resource use at the end of one minute, as the median and maximum over the daemons that are never restarted. */
export interface SoakMinute {
  readonly minute: number
  readonly rssMib: Spread
  /** The smallest heap size sampled in the minute, which approximates the size after garbage collection. */
  readonly heapMib: Spread
  /** Buffers and other memory outside the heap. */
  readonly externalMib: Spread
  readonly connections: Spread
  readonly streams: Spread
  /** Number of restarts in this minute, over the whole grid. The counts below have the same scope. */
  readonly restarts: number
  readonly finds: number
  readonly jobs: number
  readonly failures: number
}

export interface Spread {
  readonly median: number
  readonly max: number
}

export interface SoakOptions {
  readonly daemonCount: number
  readonly minutes: number
  readonly seed: number
  /** Called at the end of each minute with the summary and the values for each daemon. */
  readonly onMinute: (minute: SoakMinute, byDaemon: readonly DaemonMinute[]) => void
  readonly say: (line: string) => void
}

export interface DaemonMinute {
  readonly number: number
  readonly rssMib: number
  readonly heapMib: number
  readonly externalMib: number
  readonly connections: number
  readonly streams: number
}

const SAMPLE_MS = 5_000
/** Pause between two churn events. */
const CHURN_PAUSE_MS = 10_000
const FIND_PAUSE_MS = 500
const JOB_PAUSE_MS = 5_000
const HISTORY_AT_ONCE = 4

/**
 * Runs a grid under continuous queries and job submissions. Half of the daemons stay up and are measured. The others
 * are repeatedly killed and restarted, restarted gracefully, or replaced by new nodes.
 */
export async function soak(options: SoakOptions): Promise<readonly SoakMinute[]> {
  const grid = await LiveGrid.start(options.daemonCount, options.say)
  try {
    return await new Soak(grid, options).run()
  } finally {
    await grid.end()
  }
}

class Soak {
  readonly #grid: LiveGrid
  readonly #options: SoakOptions
  readonly #rng: Rng
  readonly #stable: readonly number[]
  readonly #churning: readonly number[]
  #isOver = false
  #counts = { restarts: 0, finds: 0, jobs: 0, failures: 0 }

  constructor(grid: LiveGrid, options: SoakOptions) {
    this.#grid = grid
    this.#options = options
    this.#rng = seededRng(options.seed)
    const numbers = Array.from({ length: options.daemonCount }, (_, index) => index + 1)
    this.#stable = numbers.slice(0, Math.ceil(numbers.length / 2))
    this.#churning = numbers.slice(this.#stable.length)
  }

  async run(): Promise<readonly SoakMinute[]> {
    await this.#fillHistory()
    const work = [
      this.#repeat(CHURN_PAUSE_MS, 'restarts', () => this.#churn()),
      this.#repeat(FIND_PAUSE_MS, 'finds', () => this.#find()),
      this.#repeat(JOB_PAUSE_MS, 'jobs', () => this.#runJob()),
    ]
    const minutes: SoakMinute[] = []
    try {
      for (let minute = 1; minute <= this.#options.minutes; minute++) {
        const byDaemon = await this.#watchMinute()
        const { restarts, finds, jobs, failures } = this.#counts
        this.#counts = { restarts: 0, finds: 0, jobs: 0, failures: 0 }
        minutes.push({ minute, ...spreads(byDaemon), restarts, finds, jobs, failures })
        this.#options.onMinute(minutes.at(-1)!, byDaemon)
      }
    } finally {
      this.#isOver = true
      await Promise.all(work)
    }
    return minutes
  }

  /** Fills the job history. Until it is full, memory grows by design, which could mimic or hide a leak. */
  async #fillHistory(): Promise<void> {
    let leftCount = JOB_RETENTION.countMax
    this.#options.say(`running ${leftCount} jobs to fill the job history`)
    const runSome = async (): Promise<void> => {
      while (leftCount-- > 0) await this.#runJob()
    }
    await Promise.all(Array.from({ length: HISTORY_AT_ONCE }, runSome))
  }

  async #repeat(pauseMs: number, count: 'restarts' | 'finds' | 'jobs', action: () => Promise<void>): Promise<void> {
    while (!this.#isOver) {
      try {
        await action()
        this.#counts[count]++
      } catch (thrown) {
        this.#counts.failures++
        this.#options.say(`${count}: ${String(thrown)}`)
      }
      await sleep(pauseMs)
    }
  }

  async #churn(): Promise<void> {
    const number = pick(this.#churning, this.#rng)!
    const way = this.#rng.below(3)
    if (way === 0) await this.#grid.restart(number)
    else if (way === 1) await this.#grid.replace(number)
    else {
      await this.#grid.kill(number)
      await sleep(this.#rng.below(CHURN_PAUSE_MS))
      await this.#grid.restart(number)
    }
  }

  async #find(): Promise<void> {
    const { nodes } = await this.#grid.find(pick(this.#stable, this.#rng)!, 'Cores >= 1 && FreeMemory > 1MiB', 3)
    if (nodes.length < 3) throw new Error(`${nodes.length} of 3 nodes were found`)
  }

  async #runJob(): Promise<void> {
    await this.#grid.ended(1, await this.#grid.submit(1))
  }

  async #watchMinute(): Promise<readonly DaemonMinute[]> {
    const pids = new Map((await this.#grid.daemons()).map((daemon) => [daemon.number, daemon.process.pid]))
    const leastHeapMib = new Map<number, number>()
    const endMs = performance.now() + 60_000
    let last: DaemonMinute[] = []
    while (performance.now() < endMs) {
      await sleep(Math.min(SAMPLE_MS, Math.max(0, endMs - performance.now())))
      last = []
      for (const number of this.#stable) {
        const sample = measured(number, pids.get(number)!, await this.#grid.metrics(number))
        leastHeapMib.set(number, Math.min(sample.heapMib, leastHeapMib.get(number) ?? Infinity))
        last.push({ ...sample, heapMib: leastHeapMib.get(number)! })
      }
    }
    return last
  }
}

function measured(number: number, pid: number, metrics: ReadonlyMap<string, number>): DaemonMinute {
  const mib = (name: string): number => (metrics.get(name) ?? Number.NaN) / 2 ** 20
  return {
    number,
    rssMib: residentMib(pid),
    heapMib: mib('roost_nodejs_heap_size_used_bytes'),
    externalMib: mib('roost_nodejs_external_memory_bytes'),
    connections: metrics.get('roost_net_connections_count') ?? Number.NaN,
    streams: metrics.get('roost_net_streams_count') ?? Number.NaN,
  }
}

function spreads(
  byDaemon: readonly DaemonMinute[],
): Pick<SoakMinute, 'rssMib' | 'heapMib' | 'externalMib' | 'connections' | 'streams'> {
  const spread = (of: (daemon: DaemonMinute) => number): Spread => {
    const sorted = byDaemon.map(of).toSorted((one, other) => one - other)
    return { median: sorted[Math.floor(sorted.length / 2)]!, max: sorted.at(-1)! }
  }
  return {
    rssMib: spread((daemon) => daemon.rssMib),
    heapMib: spread((daemon) => daemon.heapMib),
    externalMib: spread((daemon) => daemon.externalMib),
    connections: spread((daemon) => daemon.connections),
    streams: spread((daemon) => daemon.streams),
  }
}
