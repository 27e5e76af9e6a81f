import type { JobId } from '../base/index.ts'
import { isFinal, type JobView } from '../model/index.ts'
import { isStopping, type JobContext, type ControllerPorts, type JobProgress } from '../ports/index.ts'

/** Polling intervals. A local job is read from memory, while a remote one costs a request. */
const LOCAL_POLL_MS = 500
const REMOTE_POLL_MS = 3_000

export interface ProgressWatcherPorts extends Pick<ControllerPorts, 'remoteProgress' | 'remoteJobsOf'> {
  readonly context: JobContext
  /** Returns the job if this node controls it. */
  readonly here: (jobId: JobId) => JobView | undefined
  /** Returns the jobs that this node controls, in the order of submission. */
  readonly views: () => readonly JobView[]
}

/** Observes other jobs for the dependencies that need more than a final state. Waiters on one job share each poll. */
export class ProgressWatcher {
  readonly #ports: ProgressWatcherPorts
  readonly #polls = new Map<JobId, Promise<JobProgress | undefined>>()

  constructor(ports: ProgressWatcherPorts) {
    this.#ports = ports
  }

  /** Returns the job's progress at the next poll, or undefined if its controller is unreachable. */
  next(jobId: JobId): Promise<JobProgress | undefined> {
    const poll = this.#polls.get(jobId) ?? this.#poll(jobId).finally(() => this.#polls.delete(jobId))
    this.#polls.set(jobId, poll)
    return poll
  }

  /**
   * Returns an unfinished job with the same owner and name that was submitted earlier or is already running. Rejects
   * if the other controllers cannot be searched.
   */
  async namesakeOf({ id, owner, description: { name }, submittedAtMs }: JobView): Promise<JobId | undefined> {
    const local = this.#ports.views().filter((view) => view.owner === owner && view.description.name === name)
    const position = local.findIndex((view) => view.id === id)
    const precedes = (other: Pick<JobView, 'submittedAtMs' | 'state'>, winsTie: boolean): boolean =>
      other.state === 'running' ||
      (other.submittedAtMs === submittedAtMs ? winsTie : other.submittedAtMs < submittedAtMs)
    const here = local.findLast((view, at) => view.id !== id && !isFinal(view.state) && precedes(view, at < position))
    if (here) return here.id
    const remote = await this.#ports.remoteJobsOf(owner)
    return remote.find((job) => job.name === name && job.id !== id && precedes(job, job.id < id))?.id
  }

  async #poll(jobId: JobId): Promise<JobProgress | undefined> {
    const { context, here, remoteProgress } = this.#ports
    await context.sleep(here(jobId) ? LOCAL_POLL_MS : REMOTE_POLL_MS)
    try {
      return here(jobId) ?? (await remoteProgress(jobId))
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      return undefined
    }
  }
}
