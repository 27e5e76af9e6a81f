import { asRoostError, RoostError } from '../../../overlay/index.ts'
import {
  elementReader,
  hasHiddenFailure,
  hideEventFailure,
  parseElementId,
  publicEvent,
  submittedIdOf,
  type JobEvent,
  type JobId,
  type JobView,
} from '../../protocol/index.ts'
import {
  bodyOf,
  eventStream,
  failureAccess,
  jsonLines,
  forwardedInit,
  type EventsQuery,
  type SentQuery,
} from '../http/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'
import { jobOf } from './in-job.ts'
import { nodesOf } from './job-nodes.ts'
import type { JobLocation, JobResolver } from './job-resolver.ts'
import type { StaleJobs } from './stale-jobs.ts'

type Dependencies = Pick<ApiDependencies, 'self' | 'agent' | 'growth' | 'remoteJobs' | 'readers' | 'trust'> & {
  readonly stale: StaleJobs
}

/** Streams a job's events from its controller, and keeps following them across a failover. */
export class EventApi {
  readonly #dependencies: Dependencies
  readonly #resolver: JobResolver

  constructor(dependencies: Dependencies, resolver: JobResolver) {
    this.#dependencies = dependencies
    this.#resolver = resolver
  }

  /** Streams a job's events as NDJSON. An array element's events are extracted from the array's log and renumbered. */
  async events(prefix: string, query: EventsQuery, call: ApiRequest): Promise<ReadableStream<Uint8Array>> {
    const stored = query.follow ? undefined : await this.#dependencies.stale.find(prefix, call)
    if (stored) {
      const job = 'view' in stored ? stored.view : stored.job
      return jsonLines(() => this.#asSeenBy(call, job, this.#stored(job.id, query.from)), call.signal)
    }
    const location = await this.#resolver.resolve(prefix, call)
    const element = parseElementId(location.id)?.element
    if (element === undefined) return jsonLines(await this.#events(location, query, call), call.signal)
    if (location.controller !== undefined) {
      const path = `/jobs/${location.id}/events?from=${query.from}&follow=${query.follow}`
      return bodyOf(await this.#dependencies.remoteJobs.ask(location.id, path, forwardedInit(call)))
    }
    await this.#dependencies.agent.find(location.id)
    const events = await this.#events({ id: submittedIdOf(location.id) }, { ...query, from: 1 }, call)
    return jsonLines((signal) => eventsOfElement(events(signal), element, query.from), call.signal)
  }

  async *#stored(id: JobId, from: number): AsyncGenerator<JobEvent, void, void> {
    const events = (await this.#dependencies.stale.events(submittedIdOf(id))).map(publicEvent)
    const element = parseElementId(id)?.element
    yield* element === undefined
      ? events.filter(({ number }) => number >= from)
      : eventsOfElement(events, element, from)
  }

  async *#asSeenBy(
    call: ApiRequest,
    job: Pick<JobView, 'id' | 'owner'>,
    events: AsyncIterable<JobEvent>,
  ): AsyncGenerator<JobEvent, void, void> {
    const { trust, readers } = this.#dependencies
    const maySee = failureAccess(trust, call)(job.owner) || readers.mayRead(job, call)
    for await (const event of events) yield maySee ? event : hideEventFailure(event)
  }

  async #events(
    { id, controller }: JobLocation,
    query: EventsQuery,
    call: ApiRequest,
  ): Promise<(signal: AbortSignal) => AsyncGenerator<JobEvent, void, void>> {
    const { agent, growth, remoteJobs, self } = this.#dependencies
    if (controller !== undefined) {
      if (!query.follow) return () => remoteJobs.log(id, query.from, call.signal, call)
      // Contact the controller before the response starts, so that a failure can still be returned as an error.
      await remoteJobs.events(id, query.from, call.signal)
      return (signal) => remoteJobs.follow(id, controller, query.from, signal, { caller: call.caller })
    }
    const asSeenByCaller = this.#asSeenBy.bind(this, call)
    return async function* (signal) {
      let next = query.from
      try {
        const events = eventStream(id, (from) => agent.events(id, from), growth, { ...query, signal })
        const view = await agent.find(id)
        // A worker reads custom events for the job's programs, and has the description anyway.
        const { peer } = call.caller
        const isForUnit = peer !== undefined && call.viewer === view.owner && nodesOf(view, agent).includes(peer)
        for await (const event of isForUnit ? events : asSeenByCaller(view, events)) {
          next = event.number + 1
          yield publicEvent(event)
        }
      } catch (thrown) {
        // If another node has taken over the job, continue there.
        if (!query.follow || call.caller.via === 'peer' || asRoostError(thrown).code !== 'JOB_NOT_FOUND') throw thrown
        yield* remoteJobs.follow(id, self, next, signal, { caller: call.caller })
      }
    }
  }

  /** Streams the custom events of the caller's job, optionally filtered by name, up to `count` or the job's end. */
  async sent({ from, name, count }: SentQuery, call: ApiRequest): Promise<ReadableStream<Uint8Array>> {
    const { id, owner = '' } = jobOf(call.caller)
    const location = await this.#resolver.resolve(id, call)
    const asOwner = { ...call, caller: { ...call.caller, member: { id: owner, name: '' } } }
    const element = parseElementId(location.id)?.element
    const query = { from: element === undefined ? from : 1, follow: true }
    const events = await this.#events({ ...location, id: submittedIdOf(location.id) }, query, asOwner)
    const own = (signal: AbortSignal): AsyncIterable<JobEvent> =>
      element === undefined ? events(signal) : eventsOfElement(events(signal), element, from)
    return jsonLines((signal) => sentIn(own(signal), { names: name?.split(','), count }), call.signal)
  }
}

async function* eventsOfElement(
  events: AsyncIterable<JobEvent> | Iterable<JobEvent>,
  element: number,
  from: number,
): AsyncGenerator<JobEvent, void, void> {
  const read = elementReader(element)
  for await (const entry of events)
    for (const event of read(entry)) {
      if (event.number >= from) yield event
      if (event.type === 'ended') return
    }
}

async function* sentIn(
  events: AsyncIterable<JobEvent>,
  { names, count }: { readonly names: readonly string[] | undefined; readonly count: number },
): AsyncGenerator<JobEvent, void, void> {
  let left = count
  for await (const event of events) {
    if (event.type !== 'sent' || names?.includes(event.name) === false) continue
    if (hasHiddenFailure(event)) throw new RoostError('CONFLICT', 'the job no longer runs on this node')
    yield event
    if (--left === 0) return
  }
}
