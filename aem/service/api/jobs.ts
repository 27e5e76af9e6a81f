import type { WholeGrid } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, type Plain } from '../../../overlay/index.ts'
import {
  hideFailure,
  JOB_STATES,
  ownsJobsOf,
  ownUnits,
  readSubmission,
  signedNameOf,
  splitElement,
  submittedIdOf,
  type JobView,
  volumesOf,
  type ControllerPorts,
} from '../../protocol/index.ts'
import {
  boundedJson,
  decodeStatement,
  failureAccess,
  filterJobs,
  forwardedInit,
  hasEndedOnes,
  JOB_BYTES_MAX,
  jobListSchema,
  JOBS_LISTED_DEFAULT,
  jobSchema,
  ownJob,
  publicJob,
  withWholeBody,
  type Job,
  type JobList,
  type JobListQuery,
  type JobSummary,
} from '../http/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'
import { earliestOf, listExpiring } from './expiring-results.ts'
import { withServiceStatus } from './expiry.ts'
import { interruptionOf, type InterruptionSources } from './interruptions.ts'
import type { ActionRequest, JobActions } from './job-actions.ts'
import { storedWithNumber } from './job-numbers.ts'
import type { JobResolver } from './job-resolver.ts'
import type { SealedJobs } from './sealed-jobs.ts'
import type { StaleJobs } from './stale-jobs.ts'
import { isOn, NODES_LISTED_MAX, nodesOf, placedOn } from './job-nodes.ts'
import { StartEstimates } from './start-estimates.ts'

/** A full id, which need not be that of a listed node. */
const NODE_ID = /^12D3KooW\w{44}$/

type Dependencies = Pick<
  ApiDependencies,
  | 'nodes'
  | 'trust'
  | 'agent'
  | 'launcher'
  | 'check'
  | 'inputReader'
  | 'controllers'
  | 'logGroups'
  | 'archive'
  | 'readers'
  | 'remoteJobs'
> &
  Pick<ControllerPorts, 'heirOf'> & {
    readonly actions: JobActions
    readonly stale: StaleJobs
    readonly sealed: SealedJobs
    readonly grid: Pick<WholeGrid, 'resolve'>
  }

/** Lists, shows and acts on jobs. A request about a job that another node controls is forwarded there. */
export class JobApi {
  readonly #dependencies: Dependencies
  readonly #resolver: JobResolver
  readonly #estimates: StartEstimates

  constructor(dependencies: Dependencies, resolver: JobResolver) {
    this.#dependencies = dependencies
    this.#resolver = resolver
    this.#estimates = new StartEstimates(dependencies.agent)
  }

  async list(asked: JobListQuery, call: ApiRequest): Promise<JobList> {
    const { caller, markStale } = call
    const query = await this.#withNodeId(asked)
    const { agent, controllers, archive, logGroups } = this.#dependencies
    await logGroups.waitForTakeover()
    const logs = logGroups.statuses()
    const { limit = JOBS_LISTED_DEFAULT } = query
    const views = (query.linked ? linkedAmong(agent.views()) : agent.views()).filter(
      filterJobs(query, this.#dependencies.heirOf),
    )
    const estimates = query.estimates ? await this.#estimates.of(views.slice(-limit)) : undefined
    const own = views.map((logged) => {
      const view = withServiceStatus(logged, this.#dependencies)
      const estimate = estimates?.get(view.id)
      return this.#withHeir({
        ...summaryOf(view, this.#dependencies),
        ...(query.details && detailsOf(view)),
        ...(query.placedOn && placedOn(nodesOf(view, agent), query.node)),
        ...(estimate && { estimate }),
        ...this.#resultsOf(view),
        ...(view.expiresAtMs !== undefined && { expiresAtMs: view.expiresAtMs }),
      })
    })
    const isAsked = caller.via === 'peer'
    const nodes = isAsked ? [] : await controllers.everyNode(query.user)
    const { answers, unreached } = await controllers.list(query, nodes, caller)
    const reported = answers.flatMap(({ node, list }) => {
      const owners = this.#dependencies.trust.members?.ownersOf?.(node) ?? []
      return list.jobs.map(({ reportedBy: _claimed, ...job }) =>
        owners.includes(job.owner) ? job : { ...job, reportedBy: node },
      )
    })
    const current = [...own, ...reported].filter((job) => isOn(job, query.node))
    const coverage = isAsked ? { unreached, logs } : controllers.jobCoverage({ answers, unreached }, logs)
    const stale = markStale && (await this.#listStale(query, current, coverage.unreached))
    if (stale) markStale()
    const jobs = [...current, ...(stale?.jobs ?? [])].toSorted((one, other) => other.submittedAtMs - one.submittedAtMs)
    const mayBeArchived = !query.prefix && hasEndedOnes(query) && archive.lastEndMs >= (query.sinceMs ?? 0)
    const seesFailures = failureAccess(this.#dependencies.trust, call)
    const ownExpiring = query.prefix || query.number ? [] : listExpiring(agent, call.viewer ?? caller.member?.id)
    const expiring = earliestOf([...ownExpiring, ...answers.flatMap(({ list }) => list.expiring ?? [])])
    return {
      ...(expiring.length > 0 && { expiring }),
      jobs: jobs.slice(0, limit).map((job) => (seesFailures(job.owner) ? job : hideFailure(job))),
      ...coverage,
      ...(stale && { isStale: true, unreached: stale.unreached }),
      isWhole: jobs.length <= limit && !mayBeArchived && answers.every(({ list }) => list.isWhole),
      ...(isAsked && query.prefix && { kept: await this.#resolver.storedIds(query.prefix) }),
      ...(isAsked && query.number && { numbered: await storedWithNumber(query.number, this.#dependencies) }),
    }
  }

  /** Resolves the `node` filter, and asks for the fields that such a list shows. */
  async #withNodeId(query: JobListQuery): Promise<JobListQuery> {
    if (query.node === undefined) return query
    const node = NODE_ID.test(query.node) ? query.node : (await this.#dependencies.grid.resolve(query.node)).id
    return { ...query, node, placedOn: true, details: true }
  }

  /** Lists what this node has of the jobs of unreached nodes. Returns undefined if that adds nothing. */
  async #listStale(
    query: JobListQuery,
    current: readonly JobSummary[],
    unreached: JobList['unreached'],
  ): Promise<Pick<JobList, 'jobs' | 'unreached'> | undefined> {
    if (unreached.length === 0) return undefined
    const { stale, heirOf } = this.#dependencies
    const { jobs: stored, replicated } = await stale.list(new Set(unreached.map(({ node }) => node)))
    const [matches, listed] = [filterJobs(query, heirOf), new Set(current.map(({ id }) => id))]
    const summaries = stored.flatMap((one): JobSummary[] => {
      if ('view' in one)
        return matches(one.view)
          ? [
              {
                ...summaryOf(one.view, this.#dependencies),
                ...one.status,
                ...(query.details && detailsOf(one.view)),
                ...(query.placedOn && placedOn(nodesOf(one.view), query.node)),
              },
            ]
          : []
      const job = { ...one.job, ...one.status }
      const placed =
        query.placedOn &&
        placedOn(
          job.units.flatMap(({ node }) => node ?? []),
          query.node,
        )
      const details = query.details && { nodes: job.units.slice(0, NODES_LISTED_MAX).flatMap(({ node }) => node ?? []) }
      return matches({ ...job, description: { labels: job.labels } })
        ? [jobListSchema.shape.jobs.element.parse({ ...job, ...details, ...placed, unitsCount: job.units.length })]
        : []
    })
    const jobs = summaries
      .filter((job) => !listed.has(submittedIdOf(job.id)) && isOn(job, query.node))
      .map((job) => this.#withHeir({ ...job, isStale: true }))
    if (jobs.length === 0 && replicated.size === 0) return undefined
    return {
      jobs,
      unreached: unreached.map((one) => (replicated.has(one.node) ? { ...one, hasLocalCopy: true } : one)),
    }
  }

  async show(prefix: string, call: ApiRequest): Promise<Job> {
    const { readers } = this.#dependencies
    const job = this.#asSeenBy(call, await this.#find(prefix, call))
    return this.#opened(job, call, (owner) => readers.mayRead({ id: job.id, owner }, call))
  }

  /**
   * Fills in the sealed part of a job for its owner. A node that passes a request on does that itself if this one cannot,
   * so that the key goes to no other.
   */
  async #opened(job: Job, call: ApiRequest, isOwner: (submitter: string) => boolean): Promise<Job> {
    const { sealed } = this.#dependencies
    if (job.sealed === undefined) return job
    try {
      const whole = await (call.caller.via === 'peer' ? sealed.openHere(job.id) : sealed.open(job.id, call))
      return whole && isOwner(whole.owner) ? withWholeBody(job, whole.body) : job
    } catch (thrown) {
      return { ...job, sealed: asRoostError(thrown).message }
    }
  }

  /** A job has its description only if its owner has signed the request. */
  #asSeenBy(call: ApiRequest, job: Job): Job {
    return job.description || failureAccess(this.#dependencies.trust, call)(job.owner) ? job : hideFailure(job)
  }

  async #find(prefix: string, call: ApiRequest): Promise<Job> {
    const { agent, readers, logGroups, stale } = this.#dependencies
    const visible = (view: JobView): Job => (readers.mayRead(view, call) ? ownJob(view) : publicJob(view))
    const stored = call.markStale && (await stale.find(prefix, call))
    if (stored) {
      const job = 'view' in stored ? visible(stored.view) : stored.job
      return { ...this.#withHeir(job), ...stored.status, isStale: true, staleReason: stored.staleReason }
    }
    const location = await this.#resolver.resolve(prefix, call)
    if (location.controller === undefined) {
      const view = withServiceStatus(await agent.find(location.id), this.#dependencies)
      const interrupted = interruptionOf(view, this.#dependencies)
      const copies = logGroups.copiesOf(view.controller)
      return { ...this.#withHeir(visible(view)), ...interrupted, ...this.#resultsOf(view), copies }
    }
    const response = await this.#dependencies.remoteJobs.ask(location.id, `/jobs/${location.id}`, forwardedInit(call))
    const job = jobSchema.parse(await boundedJson(response, JOB_BYTES_MAX))
    // The client signs its next request for the returned id, so a peer must not be able to substitute another job.
    if (job.id !== location.id)
      throw new RoostError('MESSAGE_MALFORMED', `the controller returned a different job than ${location.id}`)
    return job
  }

  #resultsOf(view: JobView): Pick<Job, 'results'> {
    const results = this.#dependencies.agent.results.statusOf(view)
    return results ? { results } : {}
  }

  /** Shows a job that has been handed over as its heir's. */
  #withHeir<Shown extends Job | JobSummary>(job: Shown): Shown {
    const heir = this.#dependencies.heirOf?.(job.owner)
    return heir === undefined ? job : { ...job, owner: heir, submittedBy: job.owner }
  }

  /** Returns the job description as its owner signed it. */
  async written(prefix: string, call: ApiRequest): Promise<Record<string, unknown>> {
    const { body } = await this.#ownSubmission(prefix, call)
    return (body as { readonly description: Record<string, unknown> }).description
  }

  /** Returns a job's whole submission, if its owner has signed the request. It never changes, so any copy of the log will do. */
  async #ownSubmission(prefix: string, call: ApiRequest): Promise<{ job: Job; body: Plain }> {
    const { readers, remoteJobs, sealed, stale } = this.#dependencies
    const stored = call.markStale && (await stale.withoutController(prefix))?.view
    const { id } = stored ?? (await this.#resolver.resolve(prefix, call))
    const job = stored ? publicJob(stored) : await remoteJobs.look(id)
    // Another member is refused before any key is asked for.
    readers.require({ id, owner: job.submittedBy ?? job.owner }, call)
    const whole = await sealed.open(id, call)
    readers.require({ id, owner: whole.owner }, call)
    return { job, body: whole.body }
  }

  /** Performs a signed job action. Returns the updated job, with its private data only if its owner signed. */
  async perform(prefix: string, request: ActionRequest, call: ApiRequest): Promise<Job> {
    const { check, actions } = this.#dependencies
    const job = this.#asSeenBy(call, await actions.perform(prefix, request, call))
    return this.#opened(job, call, (owner) =>
      ownsJobsOf(check(decodeStatement(request.statement), signedNameOf(request.action), { fresh: false }), owner),
    )
  }

  /** Streams an input file to the job's owner. Secrets cannot be read back. */
  async ownInput(prefix: string, name: string, call: ApiRequest): Promise<ReadableStream<Uint8Array>> {
    const { job, body } = await this.#ownSubmission(splitElement(prefix).submitted, call)
    // A keeper knows the file only by its hash.
    const input = readSubmission(body).inputs.find((file) => file.name === name)
    if (!input) throw new RoostError('RECORD_NOT_FOUND', `the job has no input file ${JSON.stringify(name)}`)
    return this.#dependencies.inputReader.readForOwner(job, input.sha256, call)
  }
}

/** A job with tasks releases its other units when its command ends, but they still count. */
function unitsCountOf(view: JobView): number {
  return (view.description.tasks ? view.units : ownUnits(view)).length
}

export function summaryOf(view: JobView, sources: InterruptionSources): JobSummary {
  const { id, owner, state, reason, controller, description, array, reserved } = view
  const { submittedAtMs, startedAtMs, endedAtMs, exitCode } = view
  const { queue, allow } = description
  const volumes = endedAtMs === undefined ? volumesOf(description) : []
  return {
    id,
    name: description.name,
    labels: { ...description.labels },
    ...(description.parent && { parent: description.parent.job }),
    owner,
    state,
    reason,
    ...interruptionOf(view, sources),
    ...(view.cancelling && endedAtMs === undefined && { cancelling: view.cancelling }),
    controller,
    unitsCount: array ? array.indexes.length * description.nodes : unitsCountOf(view),
    ...(reserved && { reserved: { ...reserved } }),
    ...(queue && { queue: queue.name }),
    ...(allow && { allow: [...allow] }),
    ...(volumes.length > 0 && { volumes: [...volumes] }),
    submittedAtMs,
    ...(startedAtMs !== undefined && { startedAtMs }),
    ...(endedAtMs !== undefined && { endedAtMs }),
    ...(exitCode !== undefined && { exitCode }),
  }
}

function detailsOf({
  array,
  units,
  state,
  waitingSinceMs,
  description: { after, cores, gpus },
}: JobView): Pick<JobSummary, 'perUnit' | 'elements' | 'after' | 'nodes' | 'waitingSinceMs'> {
  const counts = array?.counts.flatMap((count, code) => (count > 0 ? [[JOB_STATES[code], count]] : []))
  return {
    perUnit: { cores, gpus: gpus?.count ?? 0 },
    ...(counts && { elements: Object.fromEntries(counts) }),
    ...(state === 'queued' && { waitingSinceMs }),
    ...(after && { after: [...after] }),
    nodes: units.slice(0, NODES_LISTED_MAX).flatMap(({ node }) => node ?? []),
  }
}

/** Returns the jobs that have dependencies, or that another of these jobs depends on. */
function linkedAmong(views: readonly JobView[]): readonly JobView[] {
  const awaited = new Set(
    views.flatMap(({ description: { after = [] } }) => after.map(({ job }) => submittedIdOf(job))),
  )
  return views.filter(({ id, description }) => description.after !== undefined || awaited.has(id))
}
