import { asRoostError, requireScope, RoostError, type PeerId, type ReportFailure } from '../../../overlay/index.ts'
import {
  isFinal,
  isForcedIn,
  JOB_ACTIONS,
  ownsJobsOf,
  readActionBody,
  signedNameOf,
  submittedIdOf,
  type ControllerPorts,
  type JobAction,
  type JobId,
  type JobView,
} from '../../protocol/index.ts'
import {
  boundedJson,
  decodeStatement,
  JOB_BYTES_MAX,
  jobSchema,
  ownJob,
  publicJob,
  signerOf,
  viewerHeaders,
  type Job,
} from '../http/index.ts'
import { indicatesLeaderChange } from '../peers/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'
import { interruptionOf } from './interruptions.ts'
import type { JobResolver } from './job-resolver.ts'
import type { KeptCancellations } from './kept-cancellations.ts'
import type { StaleJobs } from './stale-jobs.ts'

/** How long a controller has to accept a kept cancellation. */
const DELIVERY_MS = 30_000
/** How long another replica has to store a copy of it. */
const SHARING_MS = 5_000

type Dependencies = Pick<
  ApiDependencies,
  'self' | 'nodes' | 'agent' | 'launcher' | 'check' | 'controllers' | 'logGroups' | 'remoteJobs'
> &
  Pick<ControllerPorts, 'heirOf'> & {
    readonly resolver: JobResolver
    readonly stale: StaleJobs
    readonly cancellations: KeptCancellations
  }

export interface ActionRequest {
  readonly action: JobAction
  readonly statement: Uint8Array
  /** Whether the sender accepted this cancellation earlier, and has kept it since. */
  readonly wasKept?: boolean
}

interface Attempt {
  /** Whether this node was the controller when the request came. It has then seen it, and would take it for a replay. */
  wasTriedHere: boolean
  /** The peer that has kept the request, and asks this node to do the same. */
  readonly keeper: PeerId | undefined
}

/**
 * Takes signed job actions to the job's controller. The log records each action's id, so any of them may be repeated at the
 * next controller. A cancellation that finds none is kept here, if this node has a copy of the job's log, and on
 * the other replicas that are up.
 */
export class JobActions {
  readonly #dependencies: Dependencies
  /** The replicas that have a copy of each kept cancellation. */
  readonly #sharedWith = new WeakMap<Uint8Array, Set<PeerId>>()

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Returns the updated job, with its description only if its owner signed. */
  async perform(prefix: string, request: ActionRequest, call: ApiRequest): Promise<Job> {
    const attempt = { wasTriedHere: false, keeper: request.wasKept ? call.caller.peer : undefined }
    const mayKeep = request.action === 'cancel' && (call.caller.via !== 'peer' || attempt.keeper !== undefined)
    const isLeaderless = mayKeep && (await this.#dependencies.stale.lacksQuorum(prefix))
    const keptAtOnce = isLeaderless && (await this.#keep(prefix, request.statement, attempt))
    if (keptAtOnce) return keptAtOnce
    try {
      return await this.#atController(prefix, request, call, attempt)
    } catch (thrown) {
      const isOutage = indicatesLeaderChange(thrown) || asRoostError(thrown).code === 'GROUP_UNREACHABLE'
      const kept = isOutage && mayKeep && (await this.#keep(prefix, request.statement, attempt))
      if (!kept) throw thrown
      return kept
    }
  }

  async #atController(prefix: string, request: ActionRequest, call: ApiRequest, attempt: Attempt): Promise<Job> {
    const { agent, heirOf, remoteJobs, resolver, controllers } = this.#dependencies
    const { action, statement } = request
    const { id, controller } = await resolver.resolve(prefix, call)
    if (controller === undefined && !agent.view(submittedIdOf(id))) {
      const past = await agent.find(id)
      if (!JOB_ACTIONS[action].isNoOpWhenArchived) throw new RoostError('CONFLICT', `job ${id} has ended`)
      return publicJob(past)
    }
    const signed = decodeStatement(statement)
    const isOwn = ({ owner }: Job | JobView): boolean => [owner, heirOf?.(owner)].includes(signerOf(signed))
    const { scopes, peer } = call.caller
    if (scopes && JOB_ACTIONS[action].isOpenToAdmins && !isOwn(await remoteJobs.look(submittedIdOf(id))))
      requireScope(scopes, 'admin', "changing another member's job")
    if (controller !== undefined) return this.#forward(id, { action, statement }, call)
    // The target may be in a cell that this controller has not heard from.
    if (action === 'migrate') await controllers.everyNode()
    try {
      const wasKept =
        request.wasKept === true &&
        action === 'cancel' &&
        this.#mayControl(peer, agent.view(submittedIdOf(id))?.controller)
      attempt.wasTriedHere = true
      const view = await agent.perform(action, id, signed, { wasKept })
      return { ...(isOwn(view) ? ownJob(view) : publicJob(view)), ...interruptionOf(view, this.#dependencies) }
    } catch (thrown) {
      // Control can pass on at any time, for example to the worker when a job starts.
      const mayHaveMoved = ['CONTROLLER_SUPERSEDED', 'CANCELLED'].includes(asRoostError(thrown).code)
      if (!mayHaveMoved || (await resolver.resolve(id, call)).controller === undefined) throw thrown
      return this.#forward(id, { action, statement }, call)
    }
  }

  /** A node that could control a job could also cancel it, so it is trusted to have refused old and replayed requests. */
  #mayControl(peer: PeerId | undefined, origin: PeerId | undefined): boolean {
    const { logGroups } = this.#dependencies
    return peer !== undefined && origin !== undefined && [origin, ...logGroups.replicasOf(origin)].includes(peer)
  }

  async #forward(
    id: JobId,
    { action, statement, wasKept }: ActionRequest,
    { caller, signal }: Pick<ApiRequest, 'signal'> & Partial<ApiRequest>,
  ): Promise<Job> {
    const response = await this.#dependencies.remoteJobs.ask(
      id,
      `/jobs/${id}/${action}${wasKept ? '?kept=true' : ''}`,
      {
        method: 'POST',
        headers: { 'content-type': 'application/cbor', ...viewerHeaders(caller) },
        body: statement as Uint8Array<ArrayBuffer>,
        signal,
      },
    )
    return jobSchema.parse(await boundedJson(response, JOB_BYTES_MAX))
  }

  /** Keeps the owner's cancellation of a job without a controller. Returns undefined if the request is not of that kind. */
  async #keep(prefix: string, statement: Uint8Array, { wasTriedHere, keeper }: Attempt): Promise<Job | undefined> {
    const { stale, check, cancellations } = this.#dependencies
    const found = await stale.withoutController(prefix)
    if (!found) return undefined
    const logged = found.view
    if (keeper !== undefined && !this.#mayControl(keeper, logged.controller)) return undefined
    const checked = check(decodeStatement(statement), signedNameOf('cancel'), { fresh: !wasTriedHere && !keeper })
    if (!ownsJobsOf(checked, logged.owner) || readActionBody(checked.body).jobId !== logged.id) return undefined
    if (!isFinal(logged.state)) {
      await cancellations.keep(logged.id, statement)
      await this.#stopHere(logged.id)
      if (keeper === undefined) await this.#share(logged, statement)
    }
    const { view, status } = (await stale.withoutController(logged.id)) ?? found
    const lostLog = isForcedIn(checked.body) && !isFinal(view.state) && (await stale.lostLogOf(view))
    return { ...ownJob(view), ...status, isStale: true, ...(lostLog && { lostLog }) }
  }

  /** Gives a kept cancellation to the replicas that are up, so that its delivery does not depend on this machine. */
  async #share({ id, controller: origin }: JobView, statement: Uint8Array): Promise<void> {
    const { self, nodes, logGroups, controllers } = this.#dependencies
    const keepers = this.#sharedWith.get(statement) ?? new Set([self])
    this.#sharedWith.set(statement, keepers)
    const others = logGroups
      .replicasOf(origin)
      .filter((peer) => !keepers.has(peer) && nodes.get(peer)?.state === 'alive')
    const give = async (peer: PeerId): Promise<void> => {
      const response = await controllers.ask(peer, `/jobs/${id}/cancel?kept=true`, {
        method: 'POST',
        headers: { 'content-type': 'application/cbor' },
        body: statement as Uint8Array<ArrayBuffer>,
        signal: AbortSignal.timeout(SHARING_MS),
      })
      await response.body?.cancel()
      keepers.add(peer)
    }
    // The request stays here anyway, and each round of delivery tries again.
    await Promise.allSettled(others.map(give))
  }

  /** Stops a job's units on this node. They count as evicted, so that the job does not fail before it is cancelled. */
  #stopHere(id: JobId): Promise<void> {
    return this.#dependencies.agent.evictUnitsOf(new Set([id]), 'its owner has cancelled the job')
  }

  /** Hands the kept cancellations to the controllers that have returned. */
  deliverKept(fail: ReportFailure): Promise<'idle' | undefined> {
    return this.#dependencies.cancellations.deliver((id, statement) => this.#deliver(id, statement), fail)
  }

  /** Returns whether a kept cancellation is no longer needed. */
  async #deliver(id: JobId, statement: Uint8Array): Promise<boolean> {
    const { agent, stale, logGroups } = this.#dependencies
    const submittedId = submittedIdOf(id)
    if (await agent.answersFor(submittedId)) {
      if (agent.view(submittedId)) await agent.perform('cancel', id, decodeStatement(statement), { wasKept: true })
      return true
    }
    const stalled = await stale.withoutController(id)
    if (stalled) {
      // A range of an array goes on starting elements for as long as its lease lasts.
      await this.#stopHere(id)
      await this.#share(stalled.view, statement)
      return false
    }
    const signal = AbortSignal.timeout(DELIVERY_MS)
    const job = await this.#forward(id, { action: 'cancel', statement, wasKept: true }, { signal }).catch(
      (thrown: unknown) => {
        const isForgotten = asRoostError(thrown).code === 'JOB_NOT_FOUND' && logGroups.ids(submittedId).length === 0
        if (!isForgotten) throw thrown
      },
    )
    // A node that has just lost control only keeps a copy.
    return !job?.isStale
  }
}
