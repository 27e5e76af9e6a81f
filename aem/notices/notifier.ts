import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../overlay/contract/index.ts'
import { Backoff, Semaphore, type PeerId } from '../../overlay/index.ts'
import {
  noticesIn,
  INITIAL_CURSOR,
  type JobId,
  type JobAgent,
  type JobEvent,
  type JobView,
  type LogGroups,
  type Notify,
  type NoticeCursor,
} from '../protocol/index.ts'
import { CHANNELS, type AskReplica, type Channel, type Outcome, type RelayReply, type RelayRequest } from './relay.ts'
import type { NoticeSender } from './sender.ts'

export interface NotifierDependencies {
  readonly host: Pick<Host, 'log' | 'runtime' | 'nodes'>
  readonly service: Pick<JobAgent, 'views' | 'view' | 'events'>
  readonly logs: Pick<LogGroups, 'replicasOf'>
  readonly sender: NoticeSender
  readonly ask: AskReplica
}

/** How long a failing delivery is retried. */
const RETRY_FOR_MS = 3_600_000
/** How long after an event its notification waits for the submit node, if no other replica can deliver it. */
const WAIT_FOR_MS = 7 * 86_400_000
/** Events older than this count as delivered if no replica has a cursor, so that a takeover does not repeat old ones. */
const FAILOVER_RESEND_MS = 600_000
/** The interval between scans for undelivered notifications, which a restart or a failover can leave behind. */
const SCAN_MS = 30_000
const REQUESTS_AT_ONCE = 16
const BACKOFF = { firstMs: 2_000, lastMs: 300_000 }

/** The progress of one job's notifications on one channel. */
interface Stream {
  readonly id: JobId
  readonly origin: PeerId
  readonly notify: Notify
  readonly channel: Channel
  cursor: NoticeCursor
  /** The other replicas that are known to have a cursor. */
  readonly informed: Set<PeerId>
  isBusy: boolean
}

/**
 * Delivers notifications for the jobs that this node controls, at least once. Notifications are derived from the job
 * log. A cursor records progress, and is shared with the log's replicas, so that a new controller resumes from it.
 *
 * The submit node sends whenever it is reachable, because the user relied on its mail command and its network.
 * Otherwise the controller or another replica sends. If none can, the notification waits for the submit node.
 */
export class Notifier {
  readonly #dependencies: NotifierDependencies
  readonly #streams = new Map<string, Stream>()
  readonly #requests = new Semaphore(REQUESTS_AT_ONCE)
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
    const views = service
      .views()
      .filter(({ description, endedAtMs = wallMs }) => description.notify && wallMs - endedAtMs < WAIT_FOR_MS)
    const known = new Set(views.map(({ id }) => id))
    for (const [key, { id, isBusy }] of this.#streams) if (!known.has(id) && !isBusy) this.#streams.delete(key)
    for (const view of views) this.onJobEvent(view)
  }

  /** Starts delivery for a job that has new events. */
  onJobEvent({ id, controller: origin, description: { notify }, lastNumber }: JobView): void {
    if (!notify || this.#stopping.signal.aborted) return
    for (const channel of CHANNELS.filter((each) => notify[each] !== undefined)) {
      const key = `${id} ${channel}`
      const stream = this.#streams.get(key) ?? {
        id,
        origin,
        notify,
        channel,
        cursor: INITIAL_CURSOR,
        informed: new Set(),
        isBusy: false,
      }
      this.#streams.set(key, stream)
      if (!stream.isBusy && stream.cursor.number < lastNumber) void this.#deliverPending(stream)
    }
  }

  async #deliverPending(stream: Stream): Promise<void> {
    const { host, service } = this.#dependencies
    const { id, notify } = stream
    stream.isBusy = true
    try {
      if (stream.cursor.number === 0) await this.#resume(stream)
      while (stream.cursor.number < (service.view(id)?.lastNumber ?? 0)) {
        if (this.#livePeers(stream).some((node) => !stream.informed.has(node))) await this.#sync(stream)
        const events = await service.events(id, stream.cursor.number + 1)
        if (events.length === 0) return
        for (const event of events) {
          const { notices, cursor } = noticesIn(event, notify, stream.cursor)
          if (notices.length > 0 && !(await this.#deliver(stream, event))) return
          if (cursor.number > stream.cursor.number) stream.cursor = cursor
          if (notices.length > 0) await this.#sync(stream)
        }
      }
    } catch (error) {
      // The next scan retries.
      if (!this.#stopping.signal.aborted) host.log.warn({ job: id, error }, 'failed to send job notifications')
    } finally {
      stream.isBusy = false
    }
  }

  /** Finds the cursor that this node or an earlier controller left, and stores one if there is none. */
  async #resume(stream: Stream): Promise<void> {
    const { host, service, sender } = this.#dependencies
    const { id, channel, notify } = stream
    let cursor = (await sender.advance(id, channel, undefined)) ?? (await this.#exchange(stream, undefined))
    if (!cursor) {
      cursor = INITIAL_CURSOR
      for (const event of await service.events(id, 1))
        if (event.atMs < host.runtime.wallMs - FAILOVER_RESEND_MS) ({ cursor } = noticesIn(event, notify, cursor))
      await sender.advance(id, channel, cursor)
    }
    stream.cursor = cursor
  }

  async #sync(stream: Stream): Promise<void> {
    stream.cursor = (await this.#exchange(stream, stream.cursor)) ?? stream.cursor
  }

  /** Stores a cursor here and on the reachable replicas. Returns the latest one that any of them has. */
  async #exchange(stream: Stream, cursor: NoticeCursor | undefined): Promise<NoticeCursor | undefined> {
    const { sender } = this.#dependencies
    const { id, channel } = stream
    const exchanging = this.#livePeers(stream).map(async (node) => {
      const reply = await this.#ask(node, id, { channel, cursor })
      if (reply?.cursor) stream.informed.add(node)
      await sender.advance(id, channel, reply?.cursor)
    })
    await Promise.all(exchanging)
    return sender.advance(id, channel, cursor)
  }

  /** Retries an event's notifications until they are sent or dropped. Returns false if this node must stop trying. */
  async #deliver(stream: Stream, event: JobEvent): Promise<boolean> {
    const {
      host: { log, runtime },
      service,
    } = this.#dependencies
    const { signal } = this.#stopping
    const details = { job: stream.id, channel: stream.channel, number: event.number }
    const backoff = new Backoff(runtime.rng, BACKOFF)
    let retryUntilMs = runtime.nowMs + RETRY_FOR_MS
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      // Another controller may have sent it in the meantime.
      await this.#sync(stream)
      if (stream.cursor.number >= event.number) return true
      if (!service.view(stream.id)) return false
      const outcome = await this.#attempt(stream, event)
      if (outcome === 'done') return true
      if (outcome === 'waiting') retryUntilMs = runtime.nowMs + RETRY_FOR_MS
      if (outcome === 'waiting' && isFirst) log.warn(details, 'a notification is waiting for the submit node to return')
      if (outcome === 'refused' || runtime.nowMs > retryUntilMs || runtime.wallMs - event.atMs > WAIT_FOR_MS) {
        log.warn(details, 'dropping undeliverable notification')
        return true
      }
      await sleep(backoff.next(), undefined, { signal })
    }
    return false
  }

  /** Asks the submit node to send or, if it is unreachable, each of the other replicas until one succeeds. */
  async #attempt(stream: Stream, event: JobEvent): Promise<Outcome | 'waiting'> {
    const { sender, host } = this.#dependencies
    const { id, origin, channel, cursor } = stream
    if (origin === host.runtime.self) return sender.send(id, channel, event)
    const sendFrom = async (node: PeerId): Promise<Outcome | undefined> =>
      (await this.#ask(node, id, { channel, cursor, send: event.number }))?.outcome
    const peers = this.#livePeers(stream)
    const atOrigin = peers.includes(origin) ? await sendFrom(origin) : undefined
    if (atOrigin === 'done' || atOrigin === 'failed') return atOrigin
    const here = await sender.send(id, channel, event)
    if (here === 'done' || atOrigin === 'refused') return here
    for (const node of peers) if (node !== origin && (await sendFrom(node)) === 'done') return 'done'
    return 'waiting'
  }

  /** Returns undefined if the replica is unreachable, or does not have the job yet. */
  #ask(node: PeerId, id: JobId, request: RelayRequest): Promise<RelayReply | undefined> {
    return this.#requests.run(() => this.#dependencies.ask(node, id, request)).catch(() => undefined)
  }

  /** Returns the job log's other replicas, except those that are known to be down. */
  #livePeers({ origin }: Stream): PeerId[] {
    const { host, logs } = this.#dependencies
    const isUp = (node: PeerId): boolean => ['alive', 'suspect'].includes(host.nodes.get(node)?.state ?? 'alive')
    return logs.replicasOf(origin).filter((node) => node !== host.runtime.self && isUp(node))
  }
}
