import { setTimeout as pause } from 'node:timers/promises'
import { isFinal, type JobId, type JobAgent, type JobView } from '../../protocol/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import type { ControllerClient } from './controller-client.ts'

/** A record lives two days in the directory; well before that it is put again. */
const REPUBLISH_MS = 6 * 3_600_000
/** How often it is looked which are due, and how soon one that nobody took is. */
const TICK_MS = 30_000
/**
 * Between two puts. Each is some twenty requests, which cost the grid three times as much as to run a short job: of a thousand that come at once the last is in the directory after
 * minutes, and until then is found by asking around.
 */
const PUT_GAP_MS = 250
/** How long an ended job stays in the directory. Later it is found by asking the nodes that controlled jobs of its user. */
const ENDED_KEPT_MS = 2 * 24 * 3_600_000

/**
 * Keeps the directory's pointers to the jobs of this node fresh. In a grid that is asked as a whole a pointer only tells of a job whose
 * keepers are all away: there jobs get one that last, and the others when the grid has grown.
 */
export class DirectoryPublisher {
  readonly #host: Pick<Host, 'self' | 'directory' | 'log' | 'runtime'>
  readonly #agent: Pick<JobAgent, 'views' | 'leaderships'>
  readonly #grid: Pick<ControllerClient, 'isSmallGrid'>
  /** When the record of a job is to be put again; at once where there is none. */
  readonly #dueMs = new Map<JobId, number>()
  readonly #timer: NodeJS.Timeout
  readonly #ending = new AbortController()
  #isPutting = false

  constructor(
    host: Pick<Host, 'self' | 'directory' | 'log' | 'runtime'>,
    agent: Pick<JobAgent, 'views' | 'leaderships'>,
    grid: Pick<ControllerClient, 'isSmallGrid'>,
  ) {
    this.#grid = grid
    this.#host = host
    this.#agent = agent
    this.#timer = setInterval(() => void this.refresh(), TICK_MS).unref()
  }

  submitted({ owner }: JobView): void {
    this.#announce(owner)
    if (!this.#grid.isSmallGrid) void this.refresh()
  }

  /** Puts what is due, one after another. */
  async refresh(): Promise<void> {
    if (this.#isPutting) return
    this.#isPutting = true
    const { signal } = this.#ending
    for (const owner of new Set(this.#agent.views().map((view) => view.owner))) this.#announce(owner)
    for (let view = this.#nextDue(); view && !signal.aborted; view = this.#nextDue()) {
      await this.#put(view)
      await pause(PUT_GAP_MS, undefined, { signal, ref: false }).catch(() => {})
    }
    this.#isPutting = false
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#ending.abort()
  }

  /** What goes on comes before what has ended. */
  #nextDue(): JobView | undefined {
    const { nowMs, wallMs } = this.#host.runtime
    const views = this.#agent
      .views()
      .filter((view) => !isFinal(view.state) || wallMs - (view.endedAtMs ?? wallMs) < ENDED_KEPT_MS)
    if (this.#dueMs.size > views.length) {
      const wanted = new Set(views.map((view) => view.id))
      for (const id of this.#dueMs.keys()) if (!wanted.has(id)) this.#dueMs.delete(id)
    }
    const due = views.filter((view) => nowMs >= (this.#dueMs.get(view.id) ?? -Infinity))
    const active = due.filter((view) => !isFinal(view.state))
    if (this.#grid.isSmallGrid) return active.find((view) => wallMs - view.submittedAtMs >= TICK_MS)
    return active[0] ?? due[0]
  }

  /** The directory says it once, and tries again by itself. */
  #announce(user: string): void {
    const { directory, log } = this.#host
    directory
      .announceUser(user)
      .catch((error: unknown) => log.debug({ user, error }, 'failed to announce user in the directory'))
  }

  async #put(view: JobView): Promise<void> {
    const { directory, log, self, runtime } = this.#host
    try {
      const leadership = this.#agent.leaderships.find(({ origin }) => origin === view.controller)
      const others = (leadership?.delegation?.holders ?? []).filter((replica) => replica !== self)
      const epoch = leadership?.epoch ?? 1
      await directory.publishJob({ jobId: view.id, controllers: [self, ...others], epoch, owner: view.owner })
      this.#dueMs.set(view.id, runtime.nowMs + REPUBLISH_MS)
    } catch (error) {
      // Alone in the grid, or cut off.
      this.#dueMs.set(view.id, runtime.nowMs + TICK_MS)
      log.debug({ job: view.id, error }, 'failed to publish job in the directory')
    }
  }
}
