import type { Host } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import {
  EVENTS_COUNT_MAX,
  hideEventFailure,
  hideFailure,
  publicEvent,
  statesOfGroups,
  submittedIdOf,
  type FinalState,
  type JobEvent,
  type JobId,
  type JobAgent,
  type JobProgress,
  type ReservationView,
} from '../../protocol/index.ts'
import {
  boundedJson,
  JOB_BYTES_MAX,
  jobSchema,
  publicJob,
  seesFailures,
  type Job,
  type JobSummary,
  type Reading,
} from '../http/index.ts'
import type { ControllerClient, EventPage } from './controller-client.ts'
import { remoteEvents, type RemoteEventsDependencies } from './remote-events.ts'

/** Errors of a node that does not control the job, and so did nothing. */
const REFUSED_CODES: ReadonlySet<string> = new Set(['JOB_NOT_FOUND', 'CONTROLLER_SUPERSEDED'])

/** Errors that indicate a replaced or unreachable controller. */
const MOVED_CODES: ReadonlySet<string> = new Set([
  ...REFUSED_CODES,
  'PEER_UNREACHABLE',
  'CONNECTION_LOST',
  'CALL_TIMEOUT',
])

const ASK_TIMEOUT_MS = 5_000

export interface RemoteJobsDependencies {
  readonly agent: JobAgent
  readonly controllers: ControllerClient
  readonly env: RemoteEventsDependencies['env']
  readonly hints: Host['events']
  readonly trust: Host['trust']
}

/**
 * Accesses jobs at their current controller. To callers, a failover appears only as a delay. Events tell why a
 * job failed only if `reading` may know.
 */
export class RemoteJobs {
  readonly #dependencies: RemoteJobsDependencies

  constructor(dependencies: RemoteJobsDependencies) {
    this.#dependencies = dependencies
  }

  ask(id: JobId, path: string, init: RequestInit): Promise<Response> {
    return this.#atController(id, (controller) => this.#dependencies.controllers.ask(controller, path, init))
  }

  /** Reads a page of a job's events, locally if this node has become its controller in the meantime. */
  async events(id: JobId, from: number, signal: AbortSignal, reading?: Reading): Promise<readonly JobEvent[]> {
    return (await this.#page(id, from, signal, reading)).events
  }

  async #page(id: JobId, from: number, signal: AbortSignal, reading: Reading | undefined): Promise<EventPage> {
    const { agent, controllers, trust } = this.#dependencies
    if (await agent.answersFor(id)) {
      const maySee = seesFailures(trust, reading?.caller.member?.id, (await agent.find(id)).owner)
      const logged = (await agent.events(id, from)).map(publicEvent)
      const events = maySee ? logged : logged.map(hideEventFailure)
      return { events, isFull: events.length >= EVENTS_COUNT_MAX }
    }
    return this.#atController(id, (controller) => controllers.events(controller, id, { from, signal, reading }))
  }

  /** Yields the events that a job's log has so far. */
  async *log(id: JobId, from: number, signal: AbortSignal, reading?: Reading): AsyncGenerator<JobEvent, void, void> {
    for (let next = from; ;) {
      const { events, isFull } = await this.#page(id, next, signal, reading)
      yield* events
      const last = events.at(-1)
      // Do not wait for an empty page: a busy array adds events faster than a round trip.
      if (!isFull || !last || last.type === 'ended' || last.number < next) return
      next = last.number + 1
    }
  }

  /** Follows a job's events until it ends. `controller` is its last known controller. */
  follow(
    id: JobId,
    controller: PeerId,
    from: number,
    signal: AbortSignal,
    reading?: Reading,
  ): AsyncGenerator<JobEvent, void, void> {
    const { env, hints, controllers } = this.#dependencies
    const read = (number: number, within: AbortSignal): Promise<readonly JobEvent[]> =>
      this.events(id, number, within, reading)
    const controllerNow = (): PeerId => controllers.known(id) ?? controller
    return remoteEvents(id, { env, events: hints, controller: controllerNow, read }, { from, signal })
  }

  /** Waits for a job to end and returns its final state. Uses pub/sub, and falls back to reading the log. */
  async end(id: JobId): Promise<FinalState> {
    const signal = new AbortController().signal
    const { controller } = await this.#dependencies.controllers.resolve(id)
    const { lastNumber } = await this.look(id)
    for await (const event of this.follow(id, controller, lastNumber, signal))
      if (event.type === 'ended') return event.state
    throw new RoostError('CONNECTION_LOST', `the event stream of job ${id} closed before the job ended`)
  }

  /** Returns the public view of a local or remote job. */
  async look(id: JobId): Promise<Job> {
    const { agent } = this.#dependencies
    if (await agent.answersFor(submittedIdOf(id))) return hideFailure(publicJob(await agent.find(id)))
    const response = await this.ask(id, `/jobs/${id}`, { signal: AbortSignal.timeout(ASK_TIMEOUT_MS) })
    return jobSchema.parse(await boundedJson(response, JOB_BYTES_MAX))
  }

  async progress(id: JobId): Promise<JobProgress> {
    const { state, startedAtMs, endedAtMs, array } = await this.look(id)
    return { state, startedAtMs, endedAtMs, array: array && statesOfGroups(array.groups) }
  }

  /** Lists a user's unfinished jobs at the other controllers that can be reached. */
  async unfinishedOf(user: string): Promise<readonly JobSummary[]> {
    const { controllers } = this.#dependencies
    const { answers } = await controllers.list({ user, reserved: false }, await controllers.of(user))
    return answers.flatMap(({ list }) => list.jobs)
  }

  async reservation(id: JobId): Promise<ReservationView> {
    const { owner, state, reserved, reservedSize, allow, units } = await this.look(id)
    return {
      owner,
      state,
      ...(reserved && { reserved }),
      reservedSize,
      allow,
      units: units.map(({ state: unitState, node, isGivenBack }) => ({
        state: unitState,
        ...(node !== undefined && { node }),
        ...(isGivenBack && { isGivenBack }),
      })),
    }
  }

  /** Sends a request to a job's controller. If the controller may have changed, looks it up again and retries once. */
  async #atController<Result>(id: JobId, ask: (controller: PeerId) => Promise<Result>): Promise<Result> {
    const { controllers } = this.#dependencies
    const submittedId = submittedIdOf(id)
    try {
      return await ask((await controllers.resolve(submittedId)).controller)
    } catch (thrown) {
      const { code } = asRoostError(thrown)
      if (!MOVED_CODES.has(code)) throw thrown
      controllers.forget(submittedId)
      return ask((await controllers.resolve(submittedId)).controller).catch((again: unknown) => {
        // A controller that got the first request rejects the second as a replay, which says nothing of the outcome.
        const isReplay = asRoostError(again).code === 'STATEMENT_STALE' && !REFUSED_CODES.has(code)
        throw isReplay ? thrown : again
      })
    }
  }
}
