import { setTimeout as sleep } from 'node:timers/promises'
import { asRoostError, pick, RoostError, seededRng, type Rng } from '../../overlay/index.ts'
import { LiveGrid } from './live-grid.ts'

export interface RollingUpgradeOptions {
  readonly daemonCount: number
  readonly seed: number
  readonly say: (line: string) => void
}

export interface RollingUpgradeReport {
  /** Number of successful requests by type. */
  readonly answered: Readonly<Record<string, number>>
  /** Number of times that a client failed over to another node. */
  readonly movedOnCount: number
  readonly failures: readonly string[]
  readonly restartsMs: readonly number[]
}

/** Size of the replica group. It keeps a majority while any one member restarts. */
const MEMBERS_COUNT = 3
const COMMIT_MS_MAX = 10_000
/** Pause between two requests from one client. */
const PAUSE_MS = 50
const SETTLED_MS_MAX = 120_000
const POLL_MS = 200

/**
 * Restarts a grid node by node, as in an upgrade, while clients query, submit jobs, read status and commit through all
 * nodes. If a node certainly did not handle a request, because it is down or shutting down, the client tries another
 * node. Any other error counts as a failure.
 */
export async function rollingUpgrade(options: RollingUpgradeOptions): Promise<RollingUpgradeReport> {
  const grid = await LiveGrid.start(options.daemonCount, options.say, { notes: true })
  try {
    return await new RollingUpgrade(grid, options).run()
  } finally {
    await grid.end()
  }
}

class RollingUpgrade {
  readonly #grid: LiveGrid
  readonly #options: RollingUpgradeOptions
  readonly #rng: Rng
  readonly #numbers: readonly number[]
  readonly #answered: Record<string, number> = {}
  readonly #failures: string[] = []
  readonly #jobs: { readonly id: string; readonly number: number }[] = []
  readonly #committed: string[] = []
  #movedOnCount = 0
  #isOver = false

  constructor(grid: LiveGrid, options: RollingUpgradeOptions) {
    this.#grid = grid
    this.#options = options
    this.#rng = seededRng(options.seed)
    this.#numbers = Array.from({ length: options.daemonCount }, (_, index) => index + 1)
  }

  async run(): Promise<RollingUpgradeReport> {
    await this.#awaitConvergence()
    await this.#makeGroup()
    const clients = [
      this.#repeat('find', async (number) => {
        const { nodes } = await this.#grid.find(number, 'FreeMemory > 1MiB', 2)
        if (nodes.length < 2) throw new Error(`${nodes.length} of 2 nodes were found`)
      }),
      this.#repeat('status', async (number) => void (await this.#grid.status(number))),
      this.#repeat('submit', async (number) => void this.#jobs.push({ id: await this.#grid.submit(number), number })),
      this.#repeat('commit', (number) => this.#commit(number)),
    ]
    const restartsMs: number[] = []
    for (const number of this.#numbers) restartsMs.push(await this.#restart(number))
    this.#isOver = true
    await Promise.all(clients)
    await this.#checkAcknowledged()
    return {
      answered: this.#answered,
      movedOnCount: this.#movedOnCount,
      failures: this.#failures,
      restartsMs,
    }
  }

  async #restart(number: number): Promise<number> {
    const startedMs = performance.now()
    await this.#grid.restart(number)
    await this.#awaitConvergence()
    await this.#awaitReplicas()
    const tookMs = performance.now() - startedMs
    this.#options.say(`restarted ${number} of ${this.#numbers.length} in ${(tookMs / 1000).toFixed(1)} s`)
    return tookMs
  }

  async #repeat(what: string, ask: (number: number) => Promise<void>): Promise<void> {
    this.#answered[what] = 0
    while (!this.#isOver) {
      try {
        await this.#requestWithFailover(ask)
        this.#answered[what]!++
      } catch (thrown) {
        this.#failures.push(`${what}: ${String(thrown)} ${thrown instanceof RoostError ? thrown.code : ''}`)
      }
      await sleep(PAUSE_MS)
    }
  }

  /** Sends a request to random nodes until one handles it, trying each node at most once. */
  async #requestWithFailover(ask: (number: number) => Promise<void>): Promise<void> {
    const left = new Set(this.#numbers)
    for (;;) {
      const number = pick([...left], this.#rng)!
      left.delete(number)
      try {
        return await ask(number)
      } catch (thrown) {
        const { code, certain } = asRoostError(thrown)
        if (!certain || !FAILOVER_CODES.includes(code) || left.size === 0) throw thrown
        this.#movedOnCount++
      }
    }
  }

  /** Appends a unique marker, so that lost or duplicated commits can be detected. */
  async #commit(number: number): Promise<void> {
    const mark = `<${this.#committed.length}>`
    await this.#post(number, '/notes/execute', {
      name: GROUP,
      command: { type: 'append', key: 'marks', text: mark },
      timeoutMs: COMMIT_MS_MAX,
    })
    this.#committed.push(mark)
  }

  async #makeGroup(): Promise<void> {
    const members = await Promise.all(
      this.#numbers.slice(0, MEMBERS_COUNT).map(async (number) => (await this.#grid.status(number)).id),
    )
    await this.#post(1, '/notes/create', { name: GROUP, members })
    await this.#awaitReplicas()
  }

  /** Waits until all members are voters and have applied the same entries. */
  async #awaitReplicas(): Promise<void> {
    await this.#until('all replicas have caught up', async () => {
      const members = this.#numbers.slice(0, MEMBERS_COUNT)
      const replies = await Promise.all(members.map((number) => this.#post(number, '/notes/list', {})))
      const states = replies.flatMap(({ groups }) => groups).filter(({ name }) => name === GROUP)
      const applied = states.map(({ appliedIndex }) => appliedIndex as number)
      return (
        states.length === MEMBERS_COUNT &&
        states.some(({ role }) => role === 'leader') &&
        states.every(({ configuration }) => configuration.voters.length === MEMBERS_COUNT) &&
        Math.max(...applied) - Math.min(...applied) < APPLIED_BEHIND_MAX
      )
    })
  }

  async #awaitConvergence(): Promise<void> {
    await this.#until('all daemons know each other', async () => {
      const all = await Promise.all(this.#numbers.map((number) => this.#grid.status(number)))
      return all.every(({ nodes }) => nodes.alive === this.#numbers.length)
    })
  }

  /** Checks that every acknowledged marker appears once and in order, and that every acknowledged job succeeded. */
  async #checkAcknowledged(): Promise<void> {
    const { text } = await this.#post(1, '/notes/read', { name: GROUP, key: 'marks' })
    if (text !== this.#committed.join(''))
      this.#failures.push(`the stored markers differ from the committed ones: ${text}`)
    for (const { id, number } of this.#jobs) {
      const { state } = await this.#grid.ended(number, id)
      if (state !== 'done') this.#failures.push(`job ${id} of daemon ${number} is ${state}`)
    }
  }

  async #post(number: number, path: string, body: object): Promise<any> {
    const headers = { 'content-type': 'application/json' }
    const response = await this.#grid.fetchOf(number)(path, { method: 'POST', headers, body: JSON.stringify(body) })
    const reply = (await response.json()) as any
    if (reply.code !== undefined) throw new RoostError(reply.code, reply.message, { certain: reply.certain })
    return reply
  }

  async #until(what: string, holds: () => Promise<boolean>): Promise<void> {
    const deadlineMs = performance.now() + SETTLED_MS_MAX
    while (!(await holds().catch(() => false))) {
      if (performance.now() > deadlineMs)
        throw new Error(`timed out after ${SETTLED_MS_MAX / 1000} s waiting until ${what}`)
      await sleep(POLL_MS)
    }
  }
}

const GROUP = 'upgraded'
/** Number of entries by which a replica may lag while clients are writing. */
const APPLIED_BEHIND_MAX = 10
/** Error codes which mean that the node did not and will not handle the request. */
const FAILOVER_CODES: readonly string[] = ['DAEMON_UNREACHABLE', 'NODE_LEAVING']
