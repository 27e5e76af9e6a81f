import { setTimeout as pause } from 'node:timers/promises'
import { delegatesOf, isFinal, isUnplaced, type JobId, type JobAgent, type JobView } from '../../protocol/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'

/** The provider key of every node that stores jobs. It covers new and old jobs, and failovers. */
export const ANY_JOB_KEY = 'jobs'

/** Returns the provider key shared by ids with the same first two characters. A controller has at most 1,024. */
export function bucketKeyOf(id: string): string {
  return `jobs/${id.slice(0, 2)}`
}

/** Interval for republishing a signed record, well within the directory's expiry time of two days. */
const REPUBLISH_MS = 6 * 3_600_000
/** Interval for checking which records are due, and the retry delay after a failed put. */
const TICK_MS = 30_000
/** Pause between records. A bucket takes 6 messages, and a signed record up to 40. */
const PUT_GAP_MS = 500
/**
 * How many records of jobs that are not running are put in one tick. A long queue would otherwise keep the DHT busy for
 * an hour. Until its turn, a job is found among the nodes that store jobs.
 */
export const BACKLOG_COUNT_MAX = 10
/** How long a finished job's bucket is kept up. Its holders serve it for two more days. */
const ENDED_KEPT_MS = 3_600_000

type PublisherHost = Pick<Host, 'self' | 'directory' | 'log' | 'runtime'> & Partial<Pick<Host, 'trust'>>

/**
 * Publishes the jobs that this node controls, in the background. A job that outlasts a tick also gets a signed record,
 * which names its replicas even if all of them are down.
 */
export class DirectoryPublisher {
  readonly #host: PublisherHost
  readonly #agent: Pick<JobAgent, 'views' | 'view' | 'leaderships'>
  readonly #gapMs: number
  /** When each job's record must be republished. A job without an entry is due immediately. */
  readonly #dueMs = new Map<JobId, number>()
  readonly #buckets = new Set<string>()
  readonly #timer: NodeJS.Timeout
  readonly #ending = new AbortController()
  #isPutting = false

  constructor(host: PublisherHost, agent: Pick<JobAgent, 'views' | 'view' | 'leaderships'>, gapMs = PUT_GAP_MS) {
    this.#host = host
    this.#agent = agent
    this.#gapMs = gapMs
    this.#timer = setInterval(() => void this.refresh(), TICK_MS).unref()
  }

  /** Makes a new job findable. Only a user's first job sends anything. */
  submitted({ owner }: JobView): void {
    this.#announce(owner)
  }

  /** Announces that this node stores jobs, as a controller, as a replica or in its archive. */
  announceNode(): void {
    void this.#host.directory.providers?.provide(ANY_JOB_KEY)
  }

  /** Publishes all due records sequentially. */
  async refresh(): Promise<void> {
    const views = this.#agent.views()
    for (const owner of new Set(views.map((view) => view.owner))) this.#announce(owner)
    if (this.#isPutting) return
    this.#isPutting = true
    const { signal } = this.#ending
    for (const put of this.#duePuts(views)) {
      await put
      await pause(this.#gapMs, undefined, { signal, ref: false }).catch(() => {})
      if (signal.aborted) break
    }
    this.#isPutting = false
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#ending.abort()
  }

  /** Starts the next put each time it is advanced. Running jobs come first, and finished ones last. */
  *#duePuts(views: readonly JobView[]): Generator<Promise<void> | undefined> {
    const { providers } = this.#host.directory
    const { nowMs, wallMs } = this.#host.runtime
    const running = views.filter(isPlaced)
    const recent = views.filter(({ state, endedAtMs = wallMs }) => isFinal(state) && wallMs - endedAtMs < ENDED_KEPT_MS)
    const listed = [...running, ...views.filter(isUnplaced), ...recent]
    let backlogCount = 0
    const takeTurn = (view: JobView): boolean => isPlaced(view) || backlogCount++ < BACKLOG_COUNT_MAX

    const keys = new Set(listed.map(({ id }) => bucketKeyOf(id)))
    for (const key of this.#buckets) {
      if (keys.has(key)) continue
      this.#buckets.delete(key)
      providers?.withdraw(key)
    }
    for (const view of listed) {
      const key = bucketKeyOf(view.id)
      if (this.#buckets.has(key) || !takeTurn(view)) continue
      this.#buckets.add(key)
      yield providers?.provide(key)
    }

    const needsRecord = (view: JobView): boolean => !isFinal(view.state) && wallMs - view.submittedAtMs >= TICK_MS
    const wanted = new Set(listed.filter(needsRecord).map(({ id }) => id))
    for (const [id, dueMs] of this.#dueMs) if (!wanted.has(id) || nowMs >= dueMs) this.#dueMs.delete(id)
    for (const id of wanted) {
      const view = this.#dueMs.has(id) ? undefined : this.#agent.view(id)
      if (view && needsRecord(view) && takeTurn(view)) yield this.#put(view)
    }
  }

  /** Announces this node as a controller for a user. The directory deduplicates and retries announcements. */
  #announce(user: string): void {
    const { directory, log, trust } = this.#host
    this.announceNode()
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
      const others = delegatesOf(leadership?.delegation).filter((replica) => replica !== self)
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

function isPlaced(view: JobView): boolean {
  return !isFinal(view.state) && !isUnplaced(view)
}
