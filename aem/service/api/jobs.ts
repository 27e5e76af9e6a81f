import { RoostError } from '../../../overlay/index.ts'
import {
  JOB_ACTIONS,
  ownUnits,
  submittedIdOf,
  type JobAction,
  type JobEvent,
  type JobId,
  type JobView,
} from '../../protocol/index.ts'
import {
  boundedJson,
  decodeStatement,
  filterJobs,
  hasEndedOnes,
  JOB_BYTES_MAX,
  jobSchema,
  ownJob,
  passedOn,
  publicJob,
  type Job,
  type JobList,
  type JobListQuery,
  type JobSummary,
} from '../http/index.ts'
import type { ApiDependencies, Asking } from './context.ts'
import type { JobResolver } from './job-resolver.ts'

/** Jobs in one list; there may be more, and these are the newest. */
const JOBS_LISTED_MAX = 1_000

type Dependencies = Pick<
  ApiDependencies,
  'service' | 'inputs' | 'controllers' | 'boards' | 'archive' | 'readers' | 'elsewhere'
>

/** Lists, shows and acts on jobs. A request about a job that another node controls is forwarded there. */
export class JobApi {
  readonly #dependencies: Dependencies
  readonly #resolver: JobResolver

  constructor(dependencies: Dependencies, resolver: JobResolver) {
    this.#dependencies = dependencies
    this.#resolver = resolver
  }

  async list(query: JobListQuery, { caller }: Asking): Promise<JobList> {
    const { service, controllers, archive, boards } = this.#dependencies
    await boards.takenUp()
    const logs = boards.statuses()
    const own = service.views().filter(filterJobs(query)).map(summaryOf)
    const isAsked = caller.via === 'peer'
    const nodes = isAsked ? [] : await controllers.of(query.user)
    const { answers, unreached } = await controllers.list(query, nodes)
    const jobs = [...own, ...answers.flatMap(({ list }) => list.jobs)].toSorted(
      (one, other) => other.submittedAtMs - one.submittedAtMs,
    )
    const mayBeArchived = !query.prefix && hasEndedOnes(query) && archive.lastEndMs >= (query.sinceMs ?? 0)
    return {
      jobs: jobs.slice(0, JOBS_LISTED_MAX),
      ...(isAsked ? { unreached, logs } : controllers.jobCoverage({ answers, unreached }, logs)),
      isWhole: jobs.length <= JOBS_LISTED_MAX && !mayBeArchived && answers.every(({ list }) => list.isWhole),
      ...(isAsked && query.prefix && { kept: await this.#resolver.storedIds(query.prefix) }),
    }
  }

  async show(prefix: string, asking: Asking): Promise<Job> {
    const { service, readers, boards } = this.#dependencies
    const place = await this.#resolver.resolve(prefix, asking)
    if (place.controller === undefined) {
      const view = await service.find(place.id)
      const job = readers.mayRead(view, asking) ? ownJob(view) : publicJob(view)
      return { ...job, copies: boards.copiesOf(view.controller) }
    }
    const response = await this.#dependencies.elsewhere.ask(place.id, `/jobs/${place.id}`, passedOn(asking))
    const job = jobSchema.parse(await boundedJson(response, JOB_BYTES_MAX))
    // What its owner signs next is about the job that is named here.
    if (job.id !== place.id)
      throw new RoostError('MESSAGE_MALFORMED', `asked about ${place.id}, a node told of another job`)
    return job
  }

  /** What its owner signed to have run. */
  async written(prefix: string, asking: Asking): Promise<Record<string, unknown>> {
    const { service, readers, elsewhere } = this.#dependencies
    const { id, controller } = await this.#resolver.resolve(prefix, asking)
    if (controller !== undefined) {
      const response = await elsewhere.ask(id, `/jobs/${id}/description`, passedOn(asking))
      return (await boundedJson(response, JOB_BYTES_MAX)) as Record<string, unknown>
    }
    readers.require(await service.find(id), asking)
    const [first] = await service.events(submittedIdOf(id), 1)
    const { body } = first as JobEvent & { readonly type: 'submitted' }
    return (body as { readonly description: Record<string, unknown> }).description
  }

  /** What the owner of a job wants of it, signed. */
  async wish(what: JobAction, prefix: string, statement: Uint8Array, asking: Asking): Promise<Job> {
    const { service } = this.#dependencies
    const place = await this.#resolver.resolve(prefix, asking)
    if (place.controller === undefined && !service.view(submittedIdOf(place.id))) {
      const past = await service.find(place.id)
      if (!JOB_ACTIONS[what].isNoOpWhenArchived) throw new RoostError('CONFLICT', `job ${place.id} has ended`)
      return publicJob(past)
    }
    if (place.controller === undefined) return ownJob(await service.perform(what, place.id, decodeStatement(statement)))
    const response = await this.#dependencies.elsewhere.ask(place.id, `/jobs/${place.id}/${what}`, {
      method: 'POST',
      headers: { 'content-type': 'application/cbor' },
      body: statement as Uint8Array<ArrayBuffer>,
      signal: asking.signal,
    })
    return jobSchema.parse(await boundedJson(response, JOB_BYTES_MAX))
  }

  /** Only for nodes that run a unit of the job: what the user gave is nobody else's. */
  async input(id: JobId, name: string, { caller }: Asking): Promise<ReadableStream<Uint8Array>> {
    const { service, inputs, boards } = this.#dependencies
    const view = service.view(id) ?? boards.view(id)
    if (view === undefined) throw new RoostError('JOB_NOT_FOUND', `this node does not control a job ${id}`)
    const isOurs = caller.via === 'peer' && view.units.some((unit) => unit.node === caller.peer)
    if (!isOurs) throw new RoostError('DENIED', 'input files are for the nodes that run the job')
    const input = view.inputs.find((file) => file.name === name)
    if (input === undefined)
      throw new RoostError('RECORD_NOT_FOUND', `the job has no input file ${JSON.stringify(name)}`)
    return inputs.read(submittedIdOf(id), input)
  }
}

function summaryOf(view: JobView): JobSummary {
  const { id, owner, state, reason, controller, description, array, reserved } = view
  const { submittedAtMs, startedAtMs, endedAtMs, exitCode } = view
  return {
    id,
    name: description.name,
    labels: { ...description.labels },
    owner,
    state,
    reason,
    controller,
    unitsCount: array ? array.indexes.length * description.nodes : ownUnits(view).length,
    ...(reserved && { reserved: { ...reserved } }),
    submittedAtMs,
    ...(startedAtMs !== undefined && { startedAtMs }),
    ...(endedAtMs !== undefined && { endedAtMs }),
    ...(exitCode !== undefined && { exitCode }),
  }
}
