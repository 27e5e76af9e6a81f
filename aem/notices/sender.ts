import { PermanentDeliveryError, pipeToCommand, postWebhook } from '../../lib/common/index.ts'
import { closedEndpoints, describeClosed, type HttpClientOptions } from '../../lib/http/index.ts'
import type { Host } from '../../overlay/contract/index.ts'
import { BoundedMap, KeyedMutex, RoostError, Semaphore, type PeerId } from '../../overlay/index.ts'
import {
  INITIAL_CURSOR,
  noticesIn,
  type JobEvent,
  type JobId,
  type LogGroups,
  type NoticeCursor,
  type VerifiedSubmission,
  principalOf,
} from '../protocol/index.ts'
import type { NoticeCursorStore } from '../store/index.ts'
import { messageFor } from './mail.ts'
import { toNotification, type Notification } from './notification.ts'
import type { Channel, Outcome, RelayReply, RelayRequest } from './relay.ts'

export interface SenderDependencies {
  readonly host: Pick<Host, 'log' | 'runtime' | 'trust'>
  readonly logs: Pick<LogGroups, 'view' | 'events' | 'replicasOf'>
  /** Verifies the submission of a job that this node controls or replicates. */
  readonly submissionOf: (jobId: JobId) => Promise<VerifiedSubmission>
  /** Returns the latest warning of such a job. */
  readonly warningOf?: (jobId: JobId) => string | undefined
  readonly store: NoticeCursorStore
  /** The shell command that reads a message and mails it. If undefined, this node sends no mail. */
  readonly mailCommand: string | undefined
  /** Returns the private ranges that are open to other members' jobs, or undefined if all are. */
  readonly allowedPrivate?: () => readonly string[] | undefined
}

const CONCURRENCY = 16
/** How many partly sent events are remembered. If one is forgotten, its first notifications are sent twice. */
const PARTIAL_COUNT_MAX = 1_000

/**
 * Sends notifications from this machine, and keeps this node's cursors. A controller on another node can only name an
 * event: the recipient comes from the owner's signed submission, the text from this node's replica of the job log, and
 * each event is sent once.
 */
export class NoticeSender {
  readonly #dependencies: SenderDependencies
  readonly #semaphore = new Semaphore(CONCURRENCY)
  readonly #mutex = new KeyedMutex()
  /** The number of notifications already sent for an event that has several. */
  readonly #partial = new BoundedMap<string, number>(PARTIAL_COUNT_MAX)
  readonly #stopping = new AbortController()

  constructor(dependencies: SenderDependencies) {
    this.#dependencies = dependencies
  }

  stop(): void {
    this.#stopping.abort()
  }

  /** Handles a controller's request. Throws `DENIED` unless both nodes are replicas of the job's log. */
  async answer(from: PeerId | undefined, id: JobId, { channel, cursor, send }: RelayRequest): Promise<RelayReply> {
    const { logs } = this.#dependencies
    const view = logs.view(id)
    if (!view?.description.notify?.[channel] || !logs.replicasOf(view.controller).some((node) => node === from))
      throw new RoostError('DENIED', `only the replicas of job ${id} can ask each other about its notifications`)
    const merged = await this.advance(id, channel, cursor)
    if (send === undefined) return { cursor: merged }
    const [event] = logs.events(id, send)
    // This replica may not have the event yet.
    return { outcome: event ? await this.send(id, channel, event) : 'failed' }
  }

  /** Stores a cursor if it is ahead of this node's. Returns the later one. */
  advance(id: JobId, channel: Channel, cursor: NoticeCursor | undefined): Promise<NoticeCursor | undefined> {
    const { store, host } = this.#dependencies
    return this.#mutex.run(`${id} ${channel}`, async () => {
      const stored = await store.get(id, channel)
      if (!cursor || (stored && stored.number >= cursor.number)) return stored
      const merged = { ...cursor, count: Math.max(cursor.count, stored?.count ?? 0) }
      await store.put(id, channel, merged, host.runtime)
      return merged
    })
  }

  /** Makes one attempt to send an event's notifications, unless this node's cursor has passed the event. */
  send(id: JobId, channel: Channel, event: JobEvent): Promise<Outcome> {
    const { store, host, submissionOf, warningOf } = this.#dependencies
    return this.#mutex.run(`${id} ${channel}`, async () => {
      const verified = await submissionOf(id).catch((error: unknown) =>
        host.log.warn({ job: id, error }, 'cannot verify the submission of a job that asks for a notification'),
      )
      // This node's roster may be behind, so another attempt can succeed.
      if (!verified) return 'failed'
      const { description } = verified.submission
      const { notify, parent } = description
      const owner =
        parent && !parent.trusted ? principalOf({ owner: verified.owner, writtenBy: parent.node }) : verified.owner
      const stored = (await store.get(id, channel)) ?? INITIAL_CURSOR
      const target = notify?.[channel]
      if (!notify || target === undefined || stored.number >= event.number) return 'done'
      const { notices, cursor } = noticesIn(event, notify, stored)
      const key = `${id} ${channel} ${event.number}`
      for (const [index, notice] of [...notices.entries()].slice(this.#partial.get(key) ?? 0)) {
        const notification = toNotification({ id, description }, notice, notice.state && warningOf?.(id))
        const outcome = await this.#semaphore.run(() => this.#attempt(notification, { channel, target, owner }))
        if (outcome !== 'done') return outcome
        this.#partial.set(key, index + 1)
      }
      await store.put(id, channel, cursor, host.runtime)
      this.#partial.delete(key)
      return 'done'
    })
  }

  async #attempt(notification: Notification, { channel, target, owner }: Recipient): Promise<Outcome> {
    const { host, mailCommand } = this.#dependencies
    const { signal } = this.#stopping
    // Only the node's owner may post to local addresses. Other members could otherwise reach private services on this
    // machine.
    const localAccess = owner === host.trust.user ? 'allow' : 'deny'
    const denied: HttpClientOptions['denied'] = (name, endpoint) =>
      new RoostError('UNIT_FAILED', `${name} ${describeClosed(endpoint)}`)
    const isLocal = closedEndpoints(this.#dependencies.allowedPrivate?.())
    try {
      if (channel === 'web') await postWebhook(target, notification, { localAccess, isLocal, denied, signal })
      else if (mailCommand === undefined) return 'refused'
      else await pipeToCommand(mailCommand, messageFor(target, notification), { name: 'the mail command', signal })
      return 'done'
    } catch (error) {
      const details = { job: notification.job, event: notification.event, error }
      if (signal.aborted || !(error instanceof PermanentDeliveryError)) {
        host.log.info(details, 'notification failed; will retry')
        return 'failed'
      }
      host.log.warn(details, 'cannot deliver a notification from this node')
      return error.cause instanceof RoostError ? 'refused' : 'done'
    }
  }
}

interface Recipient {
  readonly channel: Channel
  readonly target: string
  /** The job's owner. */
  readonly owner: string
}
