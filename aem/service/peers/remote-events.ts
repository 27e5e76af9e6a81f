import { RoostError, type CallEnv, type PeerId } from '../../../overlay/index.ts'
import type { Events } from '../../../overlay/contract/index.ts'
import { EVENTS_COUNT_MAX, JobFeed, type JobEvent, type JobId } from '../../protocol/index.ts'

/** Events that wait for a reader who is slower than the job. Beyond it the stream breaks off, and the reader comes again. */
const WAITING_COUNT_MAX = 1_000

export interface RemoteEventsDependencies {
  readonly env: Pick<CallEnv<never, never>, 'rng' | 'sleep'>
  readonly events: Events
  /** Who controls it as far as is known: another one after a takeover. */
  readonly controller: () => PeerId
  /** Events from the controller's log. */
  readonly read: (fromNumber: number, signal: AbortSignal) => Promise<readonly JobEvent[]>
}

/** Follows a job that another node controls, to its end: by pub/sub, and by the controller's log wherever that falls short. */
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
      // A log may have come as a whole, thousands of events long: it is given as fast as it is read.
      if ((log.at(-1)?.number ?? 0) <= number) log = await read(number, signal)
      while (waiting.length > 0 && !signal.aborted) await isDrained.promise
      log = log.filter((event) => event.number >= number)
      return log.slice(0, EVENTS_COUNT_MAX)
    },
    deliver,
  }
  const feed = new JobFeed(env, source, { from })
  const unsubscribe = events.subscribe(`job:${id}`, { near: controller() }, (peer, event) => feed.hint(peer, event))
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
    unsubscribe()
    signal.removeEventListener('abort', stop)
    feed.stop()
  }
}
