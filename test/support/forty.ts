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
  readonly bar?: number
}

export interface FortyOptions {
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
export async function forty(options: FortyOptions): Promise<void> {
  const grid = await LiveGrid.start(options.daemonCount, options.say)
  try {
    await new Forty(grid, options).run()
  } finally {
    await grid.end()
  }
}

class Forty {
  readonly #grid: LiveGrid
  readonly #options: FortyOptions
  readonly #rng: Rng
  readonly #living: Set<number>
  /** Peer ids by daemon number. A daemon keeps its id across restarts. */
  readonly #ids = new Map<number, string>()

  constructor(grid: LiveGrid, options: FortyOptions) {
    this.#grid = grid
    this.#options = options
    this.#rng = seededRng(options.seed)
    this.#living = new Set(Array.from({ length: options.daemonCount }, (_, index) => index + 1))
  }

  async run(): Promise<void> {
    const { daemonCount } = this.#options
    for (const { number, id } of await this.#grid.daemons()) this.#ids.set(number, id)
    const gatheredMs = await this.#agreed()
    this.#tell({ what: 'convergence after the last start', value: gatheredMs, bar: GATHERED_MS_MAX })
    this.#figure({ what: 'mean CPU time per daemon so far', value: await this.#cpuSecondsOfOne(), unit: 's' })
    await this.#findOnlyTheLiving('all running')

    const dead = sample([...this.#living].slice(1), Math.floor(daemonCount / 2), this.#rng)
    await this.#die(dead, `${dead.length} killed at once`)
    await this.#comeBack(dead, 'restarted')

    await this.#die([1], 'bootstrap node removed')
    const orphans = sample([...this.#living], Math.ceil(daemonCount / 8), this.#rng)
    await this.#die(orphans, `${orphans.length} more killed`)
    await this.#comeBack(orphans, 'restarted without the bootstrap node')
  }

  async #die(numbers: readonly number[], what: string): Promise<void> {
    const startedMs = performance.now()
    for (const number of numbers) this.#living.delete(number)
    await Promise.all(numbers.map((number) => this.#grid.kill(number)))
    // The query needs live attributes, so it must omit dead nodes even before membership detects them.
    await this.#findNobodyDead(what)
    await this.#agreed()
    this.#tell({ what: `${what}: survivors converge`, value: performance.now() - startedMs, bar: AGREED_MS_MAX })
    await this.#findOnlyTheLiving(what)
  }

  async #comeBack(numbers: readonly number[], what: string): Promise<void> {
    const waiting = [...numbers]
    const startOn = async (): Promise<void> => {
      for (let number = waiting.pop(); number !== undefined; number = waiting.pop()) {
        await this.#grid.restart(number)
        this.#living.add(number)
      }
    }
    const startedMs = performance.now()
    await Promise.all(Array.from({ length: STARTS_AT_ONCE }, startOn))
    this.#tell({ what: `${numbers.length} ${what}: all respond`, value: performance.now() - startedMs })
    const agreedMs = await this.#agreed()
    this.#tell({ what: `${numbers.length} ${what}: all converge`, value: agreedMs, bar: GATHERED_MS_MAX })
    await this.#findOnlyTheLiving(what)
  }

  /** Waits until every live daemon lists exactly the live daemons and suspects none. Returns the elapsed time. */
  async #agreed(): Promise<number> {
    const startedMs = performance.now()
    let differing = [...this.#living]
    while (differing.length > 0) {
      const still: number[] = []
      for (const number of differing) if (!(await this.#seesJustTheLiving(number))) still.push(number)
      differing = still
      if (performance.now() - startedMs > AGREE_MS_MAX)
        throw new Error(`daemons ${differing.join(', ')} did not converge on the ${this.#living.size} live daemons`)
      if (differing.length > 0) await sleep(POLL_MS)
    }
    return performance.now() - startedMs
  }

  async #seesJustTheLiving(number: number): Promise<boolean> {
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
  async #findNobodyDead(when: string): Promise<void> {
    for (const number of sample(this.#living, FINDERS_COUNT, this.#rng)) await this.#foundCount(number, when)
  }

  /** Repeats queries until they return all live nodes. A single query may omit a node that is too busy to reply. */
  async #findOnlyTheLiving(when: string): Promise<void> {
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

  #tell({ what, value, bar }: { what: string; value: number; bar?: number }): void {
    this.#figure({ what, value: value / 1000, unit: 's', ...(bar !== undefined && { bar: bar / 1000 }) })
  }

  #figure(figure: Figure): void {
    this.#options.onFigure(figure)
  }
}

/** Number of daemons queried in each check. */
const FINDERS_COUNT = 5
