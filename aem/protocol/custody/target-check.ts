import { BoundedMap, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import { viewOf, type JobView } from '../model/index.ts'
import type { JobContext, Lot, ResultStore } from '../ports/index.ts'
import { permittedNodes, type PermissionPorts } from './permitted-nodes.ts'
import type { ReportSender } from './report-sender.ts'

const JOBS_COUNT_MAX = 64

/**
 * Checks that the target of an ordered copy may read the job. Any node can claim to be a controller, so the holder decides
 * from the job's submission, of which the job's id is the hash.
 */
export class TargetCheck {
  readonly #context: JobContext
  readonly #dependencies: Dependencies
  readonly #jobs = new BoundedMap<JobId, JobView>(JOBS_COUNT_MAX)

  constructor(context: JobContext, dependencies: Dependencies) {
    this.#context = context
    this.#dependencies = dependencies
  }

  /** Throws `DENIED` unless `node` may get the results of a lot. */
  async require(lot: Lot, node: PeerId): Promise<void> {
    const job = this.#jobs.get(lot.jobId) ?? (await this.#fetch(lot))
    if (!(await isPermitted(job, node, this.#dependencies.ports)))
      throw new RoostError('DENIED', `${this.#context.nameOf(node)} may not read job ${lot.jobId}`)
  }

  async #fetch({ jobId, controller: likely }: Lot): Promise<JobView> {
    const { reports, store } = this.#dependencies
    const job = await reports.atController(jobId, likely, async (controller) => {
      const reply = await this.#context.ask(controller, { type: 'read-submission', jobId })
      const event = reply.type === 'submission' ? reply.event : undefined
      if (event?.type !== 'submitted' || event.jobId !== jobId || !store.matchesStatement(event))
        throw new RoostError('MESSAGE_MALFORMED', `the controller did not send the submission of job ${jobId}`)
      return viewOf([event])!
    })
    this.#jobs.set(jobId, job)
    return job
  }
}

interface Dependencies {
  readonly ports: PermissionPorts
  readonly reports: ReportSender
  readonly store: Pick<ResultStore, 'matchesStatement'>
}

/** A node whose attributes are unknown here passes only as the submit node or a machine of the job's owner. */
export async function isPermitted(job: JobView, id: PeerId, ports: PermissionPorts): Promise<boolean> {
  const attributes = ports.nodes.get(id)?.attributes ?? { JobCores: 0 }
  return (await permittedNodes(job, [{ id, attributes }], ports)).length > 0
}
