import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import { ResultKeeper, ResultRegistrar, ResultRepair, resultStatusOf } from '../custody/index.ts'
import type { RegisteredJob, ResultStatus } from '../custody/index.ts'
import type { ArchivedJobs } from '../log/index.ts'
import type { JobReply, JobRequest, JobView } from '../model/index.ts'
import { inBackground, type ControllerPorts, type JobContext, type ResultStore } from '../ports/index.ts'
import type { ControllerSet } from './controller-set.ts'

type CustodyRequest = JobRequest & { readonly type: 'custody' | 'results-held' | 'results-where' | 'read-submission' }

interface JobsHere {
  readonly controllers: ControllerSet
  readonly archived: ArchivedJobs
}

/** One node's parts in the custody of results: it keeps some, and it registers and repairs those of its controllers' jobs. */
export class HostedResults {
  readonly #context: JobContext
  readonly #jobs: JobsHere
  readonly #keeper: ResultKeeper | undefined
  readonly #registrar: ResultRegistrar
  readonly #repair: ResultRepair

  constructor(context: JobContext, ports: ControllerPorts, store: ResultStore | undefined, jobs: JobsHere) {
    this.#context = context
    this.#jobs = jobs
    this.#keeper = store && new ResultKeeper(context, store, { ...ports, runtime: context.runtime })
    this.#registrar = new ResultRegistrar(context, ports, {
      find: (jobId) => this.#find(jobId),
      isRead: (jobId) => jobs.controllers.ready().some((controller) => controller.jobs.isRead(jobId)),
    })
    this.#repair = new ResultRepair(context, {
      ports,
      views: () => jobs.controllers.ready().flatMap((controller) => controller.jobs.views()),
      now: () => this.#registrar.now,
      listOverdue: () => this.#registrar.listOverdue(),
    })
  }

  get keeper(): ResultKeeper {
    if (!this.#keeper) throw new RoostError('ROUTE_NOT_FOUND', 'this node stores no results')
    return this.#keeper
  }

  start(): void {
    if (this.#keeper) inBackground(this.#context, this.#context.runtime.self, this.#repair.run())
  }

  statusOf(view: JobView): ResultStatus | undefined {
    return resultStatusOf(view, this.#registrar.now)
  }

  /** Logs that the owner of a job that this node controls has fetched its results. */
  noteFetched(jobId: JobId): Promise<void> {
    return this.#registrar.noteFetched(jobId)
  }

  async answer(from: PeerId, request: CustodyRequest): Promise<JobReply> {
    switch (request.type) {
      case 'custody':
        return this.#registrar.answer(from, request.reports)
      case 'results-held':
        return this.keeper.answer(request)
      case 'results-where':
        return this.#registrar.locate(request.jobId, request.worker)
      case 'read-submission':
        return this.#registrar.readSubmission(from, request.jobId)
    }
  }

  async #find(jobId: JobId): Promise<RegisteredJob> {
    const { controllers, archived } = this.#jobs
    const table = controllers.ready().find(({ jobs }) => jobs.get(jobId))?.jobs
    const job = table?.get(jobId)
    const readFirst = async () => (await (table ?? archived).events(jobId, 1))[0]!
    if (!job) return { view: await archived.find(jobId), readFirst }
    return { view: job.view, readFirst, append: (decision) => job.append(decision) }
  }
}
