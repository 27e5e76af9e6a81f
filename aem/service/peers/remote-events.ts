import { RoostError, type CallEnv, type PeerId } from '../../../overlay/index.ts'
import type { Events } from '../../../overlay/contract/index.ts'
import { EVENTS_COUNT_MAX, JobFeed, type JobEvent, type JobId } from '../../protocol/index.ts'

/** Maximum number of events buffered for a slow reader. On overflow the stream fails, and the reader must reconnect. */
const WAITING_COUNT_MAX = 1_000

export interface RemoteEventsDependencies {
  readonly env: Pick<CallEnv<never, never>, 'rng' | 'sleep'>
  readonly events: Events
  /** Returns the job's last known controller, which changes after a failover. */
  readonly controller: () => PeerId
  /** Reads events from the controller's log. */
  readonly read: (fromNumber: number, signal: AbortSignal) => Promise<readonly JobEvent[]>
}

/** Follows a remote job to its end through pub/sub, filling any gaps from the controller's log. */
export async function* remoteEvents(
  id: JobId,
  { env, events, controller, read }: RemoteEventsDependencies,
  { from, signal }: { readonly from: number; readonly signal: AbortSignal },
): AsyncGenerator<JobEvent, void, void> {
  const waiting: JobEvent[] = []
  let log: readonly JobEvent[] = []
  let isDrained = Promise.withResolvers<void>()
  let hasEvents = Promise.withResolvers<void>()
  let isOver = false
  let failure: unknown
  const deliver = (event: JobEvent): void => {
    if (waiting.length < WAITING_COUNT_MAX) waiting.push(event)
    else {
      failure = new RoostError('BUSY', 'the client is reading events too slowly', {
        hint: 'reconnect and continue from the next event number',
      })
      feed.stop()
    }
    hasEvents.resolve()
  }
  const source = {
    get controller() {
      return controller()
    },
    read: async (number: number) => {
      // One read can return thousands of events. Hand them over in pages, at the reader's pace.
      if ((log.at(-1)?.number ?? 0) <= number) log = await read(number, signal)
      if (!signal.aborted && !isOver) listenToController()
      while (waiting.length > 0 && !signal.aborted) await isDrained.promise
      log = log.filter((event) => event.number >= number)
      return log.slice(0, EVENTS_COUNT_MAX)
    },
    deliver,
  }
  const feed = new JobFeed(env, source, { from })
  let subscription: { readonly near: PeerId; readonly end: () => void } | undefined
  // A subscription keeps the connection to its publisher open, so it must follow a failover.
  const listenToController = (): void => {
    const near = controller()
    const earlier = subscription
    if (earlier?.near === near) return
    subscription = { near, end: events.subscribe(`job:${id}`, { near }, (peer, event) => feed.hint(peer, event)) }
    earlier?.end()
  }
  listenToController()
  const stop = (): void => {
    feed.stop()
    isDrained.resolve()
    hasEvents.resolve()
  }
  signal.addEventListener('abort', stop, { once: true })
  feed
    .run()
    .catch((thrown: unknown) => (failure ??= thrown))
    .finally(() => {
      isOver = true
      hasEvents.resolve()
    })
  try {
    while (!signal.aborted) {
      const event = waiting.shift()
      if (event) yield event
      else if (isOver) break
      else {
        isDrained.resolve()
        isDrained = Promise.withResolvers()
        await hasEvents.promise
        hasEvents = Promise.withResolvers()
      }
    }
    if (failure !== undefined && !signal.aborted) throw failure
  } finally {
    isOver = true
    subscription?.end()
    signal.removeEventListener('abort', stop)
    feed.stop()
  }
}
