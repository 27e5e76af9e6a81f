import { setTimeout as sleep } from 'node:timers/promises'
import { Semaphore } from '../../overlay/index.ts'
import type { Host } from '../../overlay/contract/index.ts'
import {
  Backoff,
  isFinal,
  noticesIn,
  INITIAL_CURSOR,
  type JobId,
  type JobAgent,
  type JobView,
  type Notice,
  type Notify,
  type NoticeCursor,
} from '../protocol/index.ts'
import type { NoticeCursorStore } from '../store/index.ts'
import { letterOf, Unwanted, type Letter } from './notification.ts'
import { mail } from './mail.ts'
import { post } from './webhook.ts'

export interface NotifierDependencies {
  readonly host: Pick<Host, 'log' | 'runtime' | 'trust'>
  readonly service: Pick<JobAgent, 'views' | 'view' | 'events'>
  readonly store: NoticeCursorStore
  /** The shell command that reads a message and mails it. If undefined, no mail is sent. */
  readonly mailCommand: string | undefined
}

/** How long after an event its delivery is retried. */
const TELL_FOR_MS = 3_600_000
/** After a failover, events older than this are assumed to have been delivered by the previous controller. */
const TAKEN_OVER_MS = 600_000
/** The interval between scans for undelivered notifications, which a restart or a failover can leave behind. */
const LOOK_MS = 30_000
const AT_ONCE_COUNT = 16
const AGAIN = { firstMs: 2_000, lastMs: 300_000 }

/**
 * Delivers notifications for the jobs that this node controls, at least once. Notifications are derived from the job
 * log, and a cursor on disk records progress. A restart resumes from the cursor; after a failover, the new controller
 * resends the last 10 minutes.
 */
export class Notifier {
  readonly #dependencies: NotifierDependencies
  readonly #semaphore = new Semaphore(AT_ONCE_COUNT)
  readonly #telling = new Map<JobId, { isLate: boolean }>()
  /** The number of the last fully processed event of each job. */
  readonly #done = new Map<JobId, number>()
  readonly #stopping = new AbortController()
  readonly #timer: NodeJS.Timeout

  constructor(dependencies: NotifierDependencies) {
    this.#dependencies = dependencies
    this.#timer = setInterval(() => this.look(), LOOK_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#stopping.abort()
  }

  /** Checks all jobs that may have undelivered notifications. */
  look(): void {
    const { service, host } = this.#dependencies
    const { wallMs } = host.runtime
    const views = service.views().filter(({ description }) => description.notify)
    const known = new Set(views.map(({ id }) => id))
    for (const id of this.#done.keys()) if (!known.has(id)) this.#done.delete(id)
    for (const view of views)
      if (!isFinal(view.state) || wallMs - (view.endedAtMs ?? wallMs) < TELL_FOR_MS) this.happened(view)
  }

  /** Starts delivery for a job that has new events. */
  happened({ id, description, lastNumber }: JobView): void {
    const { notify } = description
    if (!notify || this.#stopping.signal.aborted || (this.#done.get(id) ?? 0) >= lastNumber) return
    const telling = this.#telling.get(id)
    if (telling) return void (telling.isLate = true)
    this.#telling.set(id, { isLate: false })
    void this.#tellAll(id, notify).finally(() => {
      const { isLate } = this.#telling.get(id)!
      this.#telling.delete(id)
      const view = isLate ? this.#dependencies.service.view(id) : undefined
      if (view) this.happened(view)
    })
  }

  async #tellAll(id: JobId, notify: Notify): Promise<void> {
    const { host, service, store } = this.#dependencies
    try {
      const before = await store.get(id)
      const sinceMs = before ? -Infinity : host.runtime.wallMs - TAKEN_OVER_MS
      let cursor: NoticeCursor = before ?? INITIAL_CURSOR
      let isKept = before !== undefined
      for (;;) {
        const events = await service.events(id, Math.max(cursor.number, this.#done.get(id) ?? 0) + 1)
        if (events.length === 0) return
        for (const event of events) {
          const isOld = event.atMs < sinceMs
          // Store the cursor before the first delivery, so that a restart does not skip these events as too old.
          if (!isOld && !isKept) await store.put(id, cursor, host.runtime)
          isKept ||= !isOld
          const next = noticesIn(event, notify, cursor)
          const notices = isOld ? [] : next.notices
          for (const notice of notices) await this.#tell(id, notify, notice)
          if (this.#stopping.signal.aborted) return
          cursor = next.cursor
          if (notices.length > 0) await store.put(id, cursor, host.runtime)
          this.#done.set(id, event.number)
        }
      }
    } catch (error) {
      // The next scan retries.
      if (!this.#stopping.signal.aborted) host.log.warn({ job: id, error }, 'failed to send job notifications')
    }
  }

  async #tell(id: JobId, { mail: address, web }: Notify, notice: Notice): Promise<void> {
    const { host, service, mailCommand } = this.#dependencies
    const view = service.view(id)
    if (!view) return
    const letter = letterOf(view, notice)
    const { signal } = this.#stopping
    // Only the node's owner may post to local addresses. Other members could otherwise reach private services on this
    // machine.
    const isOutsideOnly = view.owner !== host.trust.user
    await Promise.all([
      web === undefined ? undefined : this.#until(letter, () => post(web, letter, { isOutsideOnly, signal })),
      address === undefined || mailCommand === undefined
        ? undefined
        : this.#until(letter, () => mail(mailCommand, address, letter, signal)),
    ])
  }

  /** Retries a delivery with backoff until it succeeds, expires or fails permanently. */
  async #until({ job, event, atMs }: Letter, tell: () => Promise<void>): Promise<void> {
    const { log, runtime } = this.#dependencies.host
    const { signal } = this.#stopping
    const backoff = new Backoff(runtime.rng, AGAIN)
    while (!signal.aborted)
      try {
        return await this.#semaphore.run(tell)
      } catch (error) {
        if (signal.aborted) return
        const isGivenUp = error instanceof Unwanted || runtime.wallMs - atMs > TELL_FOR_MS
        log[isGivenUp ? 'warn' : 'debug'](
          { job, event, error },
          isGivenUp ? 'dropping undeliverable notification' : 'notification failed; will retry',
        )
        if (isGivenUp) return
        await sleep(backoff.next(), undefined, { signal }).catch(() => {})
      }
  }
}
