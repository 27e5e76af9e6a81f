import { setTimeout as pause } from 'node:timers/promises'
import { isFinal, type JobId, type JobAgent, type JobView } from '../../protocol/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import type { ControllerClient } from './controller-client.ts'

/** Interval for republishing a record, well within the directory's expiry time of two days. */
const REPUBLISH_MS = 6 * 3_600_000
/** Interval for checking which records are due, and the retry delay after a failed put. */
const TICK_MS = 30_000
/**
 * Pause between puts. A put takes about 20 requests, which costs the grid three times as much as running a short job. A
 * burst of 1,000 jobs therefore takes minutes to publish. Until then, jobs are found by asking nodes directly.
 */
const PUT_GAP_MS = 250
/** How long a finished job is republished. After that, it is found through the controllers of its user's jobs. */
const ENDED_KEPT_MS = 2 * 24 * 3_600_000

/**
 * Publishes and refreshes the directory records of the jobs that this node controls. In a small grid, lookups ask every
 * node, so a record matters only if all replicas of a job are down. Only long-running jobs are published then, and the
 * rest follow if the grid grows.
 */
export class DirectoryPublisher {
  readonly #host: Pick<Host, 'self' | 'directory' | 'log' | 'runtime'> & Partial<Pick<Host, 'trust'>>
  readonly #agent: Pick<JobAgent, 'views' | 'leaderships'>
  readonly #grid: Pick<ControllerClient, 'isSmallGrid'>
  /** When each job's record must be republished. A job without an entry is due immediately. */
  readonly #dueMs = new Map<JobId, number>()
  readonly #timer: NodeJS.Timeout
  readonly #ending = new AbortController()
  #isPutting = false

  constructor(
    host: Pick<Host, 'self' | 'directory' | 'log' | 'runtime'> & Partial<Pick<Host, 'trust'>>,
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

  /** Publishes all due records sequentially. */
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

  /** Returns the next job to publish, preferring active jobs to finished ones. */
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

  /** Announces this node as a controller for a user. The directory deduplicates and retries announcements. */
  #announce(user: string): void {
    const { directory, log, trust } = this.#host
    const heir = trust?.handovers?.().get(user)?.heir
    if (heir !== undefined) this.#announce(heir)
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
      // This is expected if the node is alone or partitioned.
      this.#dueMs.set(view.id, runtime.nowMs + TICK_MS)
      log.debug({ job: view.id, error }, 'failed to publish job in the directory')
    }
  }
}
