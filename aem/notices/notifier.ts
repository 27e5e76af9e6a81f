import { setTimeout as sleep } from 'node:timers/promises'
import { PermanentDeliveryError, pipeToCommand, postWebhook } from '../../common/index.ts'
import { RoostError, Semaphore } from '../../overlay/index.ts'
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
import { toNotification, type Notification } from './notification.ts'
import { messageFor } from './mail.ts'

export interface NotifierDependencies {
  readonly host: Pick<Host, 'log' | 'runtime' | 'trust'>
  readonly service: Pick<JobAgent, 'views' | 'view' | 'events'>
  readonly store: NoticeCursorStore
  /** The shell command that reads a message and mails it. If undefined, no mail is sent. */
  readonly mailCommand: string | undefined
}

/** How long after an event its delivery is retried. */
const RETRY_FOR_MS = 3_600_000
/** After a failover, events older than this are assumed to have been delivered by the previous controller. */
const FAILOVER_RESEND_MS = 600_000
/** The interval between scans for undelivered notifications, which a restart or a failover can leave behind. */
const SCAN_MS = 30_000
const CONCURRENCY = 16
const BACKOFF = { firstMs: 2_000, lastMs: 300_000 }

/**
 * Delivers notifications for the jobs that this node controls, at least once. Notifications are derived from the job
 * log, and a cursor on disk records progress. A restart resumes from the cursor; after a failover, the new controller
 * resends the last 10 minutes.
 */
export class Notifier {
  readonly #dependencies: NotifierDependencies
  readonly #semaphore = new Semaphore(CONCURRENCY)
  readonly #deliveries = new Map<JobId, { hasNewEvents: boolean }>()
  /** The number of the last fully processed event of each job. */
  readonly #done = new Map<JobId, number>()
  readonly #stopping = new AbortController()
  readonly #timer: NodeJS.Timeout

  constructor(dependencies: NotifierDependencies) {
    this.#dependencies = dependencies
    this.#timer = setInterval(() => this.scan(), SCAN_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#stopping.abort()
  }

  /** Checks all jobs that may have undelivered notifications. */
  scan(): void {
    const { service, host } = this.#dependencies
    const { wallMs } = host.runtime
    const views = service.views().filter(({ description }) => description.notify)
    const known = new Set(views.map(({ id }) => id))
    for (const id of this.#done.keys()) if (!known.has(id)) this.#done.delete(id)
    for (const view of views)
      if (!isFinal(view.state) || wallMs - (view.endedAtMs ?? wallMs) < RETRY_FOR_MS) this.onJobEvent(view)
  }

  /** Starts delivery for a job that has new events. */
  onJobEvent({ id, description, lastNumber }: JobView): void {
    const { notify } = description
    if (!notify || this.#stopping.signal.aborted || (this.#done.get(id) ?? 0) >= lastNumber) return
    const delivery = this.#deliveries.get(id)
    if (delivery) return void (delivery.hasNewEvents = true)
    this.#deliveries.set(id, { hasNewEvents: false })
    void this.#deliverPending(id, notify).finally(() => {
      const { hasNewEvents } = this.#deliveries.get(id)!
      this.#deliveries.delete(id)
      const view = hasNewEvents ? this.#dependencies.service.view(id) : undefined
      if (view) this.onJobEvent(view)
    })
  }

  async #deliverPending(id: JobId, notify: Notify): Promise<void> {
    const { host, service, store } = this.#dependencies
    try {
      const before = await store.get(id)
      const sinceMs = before ? -Infinity : host.runtime.wallMs - FAILOVER_RESEND_MS
      let cursor: NoticeCursor = before ?? INITIAL_CURSOR
      let isStored = before !== undefined
      for (;;) {
        const events = await service.events(id, Math.max(cursor.number, this.#done.get(id) ?? 0) + 1)
        if (events.length === 0) return
        for (const event of events) {
          const isOld = event.atMs < sinceMs
          // Store the cursor before the first delivery, so that a restart does not skip these events as too old.
          if (!isOld && !isStored) await store.put(id, cursor, host.runtime)
          isStored ||= !isOld
          const next = noticesIn(event, notify, cursor)
          const notices = isOld ? [] : next.notices
          for (const notice of notices) await this.#deliver(id, notify, notice)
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

  async #deliver(id: JobId, { mail: address, web }: Notify, notice: Notice): Promise<void> {
    const { host, service, mailCommand } = this.#dependencies
    const view = service.view(id)
    if (!view) return
    const notification = toNotification(view, notice)
    const { signal } = this.#stopping
    // Only the node's owner may post to local addresses. Other members could otherwise reach private services on this
    // machine.
    const localAccess = view.owner === host.trust.user ? 'allow' : 'deny'
    await Promise.all([
      web === undefined
        ? undefined
        : this.#retry(notification, () => postWebhook(web, notification, { localAccess, denied, signal })),
      address === undefined || mailCommand === undefined
        ? undefined
        : this.#retry(notification, () =>
            pipeToCommand(mailCommand, messageFor(address, notification), { name: 'the mail command', signal }),
          ),
    ])
  }

  /** Retries a delivery with backoff until it succeeds, expires or fails permanently. */
  async #retry({ job, event, atMs }: Notification, send: () => Promise<void>): Promise<void> {
    const { log, runtime } = this.#dependencies.host
    const { signal } = this.#stopping
    const backoff = new Backoff(runtime.rng, BACKOFF)
    while (!signal.aborted)
      try {
        return await this.#semaphore.run(send)
      } catch (error) {
        if (signal.aborted) return
        const isAbandoned = error instanceof PermanentDeliveryError || runtime.wallMs - atMs > RETRY_FOR_MS
        log[isAbandoned ? 'warn' : 'debug'](
          { job, event, error },
          isAbandoned ? 'dropping undeliverable notification' : 'notification failed; will retry',
        )
        if (isAbandoned) return
        await sleep(backoff.next(), undefined, { signal }).catch(() => {})
      }
  }
}

function denied(host: string): RoostError {
  return new RoostError('UNIT_FAILED', `${host} is this machine; another member's job cannot send requests to it`)
}
