import { setTimeout as sleep } from 'node:timers/promises'
import { sample, seededRng, type Rng } from '../../overlay/index.ts'
import { cpuSeconds } from '../../bench/support/process.ts'
import { LiveGrid } from './live-grid.ts'

/** A measurement and its optional target. */
export interface Figure {
  readonly what: string
  readonly value: number
  readonly unit: string
  /** The highest acceptable value. */
  readonly target?: number
}

export interface MassFailureOptions {
  readonly daemonCount: number
  readonly seed: number
  readonly say: (line: string) => void
  readonly onFigure: (figure: Figure) => void
}

/** If the daemons have not converged after this time, the run fails and lists those that disagree. */
const AGREE_MS_MAX = 180_000
const POLL_MS = 250
/** Number of concurrent restarts. Each uses 1 to 2 s of CPU. */
const STARTS_AT_ONCE = 4

/** Convergence targets for 40 daemons on one machine. */
const GATHERED_MS_MAX = 30_000
const AGREED_MS_MAX = 15_000

/**
 * Starts a grid, kills half of its daemons at once and restarts them. Then permanently removes the bootstrap node and
 * restarts some daemons, which must rejoin through remembered peers. After each step, every daemon's member list and
 * query results must converge to exactly the live daemons. Rejects if they do not.
 */
export async function runMassFailure(options: MassFailureOptions): Promise<void> {
  const grid = await LiveGrid.start(options.daemonCount, options.say)
  try {
    await new MassFailure(grid, options).run()
  } finally {
    await grid.end()
  }
}

class MassFailure {
  readonly #grid: LiveGrid
  readonly #options: MassFailureOptions
  readonly #rng: Rng
  readonly #living: Set<number>
  /** Peer ids by daemon number. A daemon keeps its id across restarts. */
  readonly #ids = new Map<number, string>()

  constructor(grid: LiveGrid, options: MassFailureOptions) {
    this.#grid = grid
    this.#options = options
    this.#rng = seededRng(options.seed)
    this.#living = new Set(Array.from({ length: options.daemonCount }, (_, index) => index + 1))
  }

  async run(): Promise<void> {
    const { daemonCount } = this.#options
    for (const { number, id } of await this.#grid.daemons()) this.#ids.set(number, id)
    const gatheredMs = await this.#awaitConvergence()
    this.#reportDuration({ what: 'convergence after the last start', value: gatheredMs, target: GATHERED_MS_MAX })
    this.#figure({ what: 'mean CPU time per daemon so far', value: await this.#cpuSecondsOfOne(), unit: 's' })
    await this.#awaitCompleteResults('all running')

    const dead = sample([...this.#living].slice(1), Math.floor(daemonCount / 2), this.#rng)
    await this.#kill(dead, `${dead.length} killed at once`)
    await this.#restart(dead, 'restarted')

    await this.#kill([1], 'bootstrap node removed')
    const orphans = sample([...this.#living], Math.ceil(daemonCount / 8), this.#rng)
    await this.#kill(orphans, `${orphans.length} more killed`)
    await this.#restart(orphans, 'restarted without the bootstrap node')
  }

  async #kill(numbers: readonly number[], what: string): Promise<void> {
    const startedMs = performance.now()
    for (const number of numbers) this.#living.delete(number)
    await Promise.all(numbers.map((number) => this.#grid.kill(number)))
    // The query needs live attributes, so it must omit dead nodes even before membership detects them.
    await this.#requireNoDeadFound(what)
    await this.#awaitConvergence()
    this.#reportDuration({
      what: `${what}: survivors converge`,
      value: performance.now() - startedMs,
      target: AGREED_MS_MAX,
    })
    await this.#awaitCompleteResults(what)
  }

  async #restart(numbers: readonly number[], what: string): Promise<void> {
    const waiting = [...numbers]
    const startOn = async (): Promise<void> => {
      for (let number = waiting.pop(); number !== undefined; number = waiting.pop()) {
        await this.#grid.restart(number)
        this.#living.add(number)
      }
    }
    const startedMs = performance.now()
    await Promise.all(Array.from({ length: STARTS_AT_ONCE }, startOn))
    this.#reportDuration({ what: `${numbers.length} ${what}: all respond`, value: performance.now() - startedMs })
    const agreedMs = await this.#awaitConvergence()
    this.#reportDuration({ what: `${numbers.length} ${what}: all converge`, value: agreedMs, target: GATHERED_MS_MAX })
    await this.#awaitCompleteResults(what)
  }

  /** Waits until every live daemon lists exactly the live daemons and suspects none. Returns the elapsed time. */
  async #awaitConvergence(): Promise<number> {
    const startedMs = performance.now()
    let differing = [...this.#living]
    while (differing.length > 0) {
      const still: number[] = []
      for (const number of differing) if (!(await this.#hasConverged(number))) still.push(number)
      differing = still
      if (performance.now() - startedMs > AGREE_MS_MAX)
        throw new Error(`daemons ${differing.join(', ')} did not converge on the ${this.#living.size} live daemons`)
      if (differing.length > 0) await sleep(POLL_MS)
    }
    return performance.now() - startedMs
  }

  async #hasConverged(number: number): Promise<boolean> {
    const { nodes: counts } = await this.#grid.status(number)
    if (counts.alive !== this.#living.size || counts.suspect > 0) return false
    const nodes = await this.#grid.nodes(number)
    const alive = nodes.filter(({ state }) => state === 'alive').map(({ id }) => id)
    return alive.toSorted().join() === this.#livingIds().join()
  }

  #livingIds(): readonly string[] {
    return [...this.#living].map((number) => this.#ids.get(number)!).toSorted()
  }

  /** Checks that queries from a sample of daemons return no dead node. */
  async #requireNoDeadFound(when: string): Promise<void> {
    for (const number of sample(this.#living, FINDERS_COUNT, this.#rng)) await this.#foundCount(number, when)
  }

  /** Repeats queries until they return all live nodes. A single query may omit a node that is too busy to reply. */
  async #awaitCompleteResults(when: string): Promise<void> {
    const startedMs = performance.now()
    for (const number of sample(this.#living, FINDERS_COUNT, this.#rng))
      for (let count = 0; count < this.#living.size;) {
        count = await this.#foundCount(number, when)
        if (performance.now() - startedMs > AGREE_MS_MAX)
          throw new Error(`${when}: daemon ${number} found ${count} of ${this.#living.size} live nodes`)
      }
  }

  async #foundCount(number: number, when: string): Promise<number> {
    const living = new Set(this.#livingIds())
    const { nodes } = await this.#grid.find(number, 'FreeMemory > 1MiB', this.#options.daemonCount)
    const dead = nodes.filter(({ id }) => !living.has(id))
    if (dead.length > 0) throw new Error(`${when}: daemon ${number} found ${dead.length} dead nodes`)
    return nodes.length
  }

  async #cpuSecondsOfOne(): Promise<number> {
    const daemons = (await this.#grid.daemons()).filter(({ number }) => this.#living.has(number))
    return daemons.reduce((sum, { process: { pid } }) => sum + cpuSeconds(pid), 0) / daemons.length
  }

  #reportDuration({ what, value, target }: { what: string; value: number; target?: number }): void {
    this.#figure({ what, value: value / 1000, unit: 's', ...(target !== undefined && { target: target / 1000 }) })
  }

  #figure(figure: Figure): void {
    this.#options.onFigure(figure)
  }
}

/** Number of daemons queried in each check. */
const FINDERS_COUNT = 5
