import { asRoostError, Semaphore, type ReportFailure } from '../../../overlay/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import type { InputFiles } from '../../data/store/index.ts'
import { isFinal, SECRETS_INPUT, type JobId, type JobState, type JobView } from '../../protocol/index.ts'

/** The first and the longest wait before the grid is asked about a job that has not ended as far as this node knows. */
const ASK_MS_MIN = 15_000
const ASK_MS_MAX = 3_600_000
const ASKING_COUNT_MAX = 8
/** How old secrets must be to go when no reachable node knows their job. The nodes that do may just be down. */
const ORPHAN_MS = 24 * 3_600_000

type KnownJob = Pick<JobView, 'state' | 'inputs'>

interface Dependencies {
  readonly inputs: InputFiles
  /** Returns a job that this node controls. */
  readonly controlled: (jobId: JobId) => KnownJob | undefined
  /** Returns a job from a replica of its log on this node. */
  readonly logged: (jobId: JobId) => KnownJob | undefined
  /** Asks a job's controller. */
  readonly look: (jobId: JobId) => Promise<{ readonly state: JobState }>
  readonly clock: { readonly nowMs: number; readonly wallMs: number }
}

/**
 * Deletes the secrets that a submit node or log replica stores for jobs that have ended. It looks only at what is on disk
 * and at each job's state, so it does not matter whether this node was up when the job ended, or is still a replica.
 */
export class JobSecretSweep {
  readonly #dependencies: Dependencies
  /** When each job is next asked about, and how long the wait for that is. */
  #asks = new Map<JobId, { readonly atMs: number; readonly waitMs: number }>()

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  async run(fail: ReportFailure): Promise<void> {
    const jobIds = await this.#dependencies.inputs.mayHaveSecrets()
    this.#asks = new Map([...this.#asks].filter(([jobId]) => jobIds.has(jobId)))
    const [semaphore, slice] = [new Semaphore(ASKING_COUNT_MAX), new TimeSlice()]
    const visit = async (jobId: JobId): Promise<void> => {
      if (slice.isOver) await slice.next()
      await this.#visit(jobId).catch(fail)
    }
    await Promise.all([...jobIds].map((jobId) => semaphore.run(() => visit(jobId))))
  }

  async #visit(jobId: JobId): Promise<void> {
    const { inputs, controlled, logged } = this.#dependencies
    const own = controlled(jobId)
    const job = own ?? logged(jobId)
    if (job && !job.inputs.some(({ name }) => name === SECRETS_INPUT)) return inputs.noteNoSecrets(jobId)
    const hasEnded = job !== undefined && isFinal(job.state)
    if (own ? hasEnded : await this.#isOver(jobId, hasEnded)) await inputs.removeSecrets(jobId)
  }

  /** Prefers the controller's answer to this node's log, because a leader may overwrite an append that it saw fail. */
  async #isOver(jobId: JobId, hasEndedInLog: boolean): Promise<boolean> {
    const { inputs, look, clock } = this.#dependencies
    if (!hasEndedInLog && !this.#isDue(jobId)) return false
    const storedAtMs = await inputs.secretsStoredAtMs(jobId)
    if (storedAtMs === undefined) return false
    try {
      return isFinal((await look(jobId)).state)
    } catch (thrown) {
      const isUnknown = asRoostError(thrown).code === 'JOB_NOT_FOUND' && !this.#dependencies.logged(jobId)
      return hasEndedInLog || (isUnknown && clock.wallMs - storedAtMs > ORPHAN_MS)
    }
  }

  /** Backs off for each job. One that is in a local log needs asking only in case that no longer grows. */
  #isDue(jobId: JobId): boolean {
    const { clock, logged } = this.#dependencies
    const last = this.#asks.get(jobId)
    const isLogged = logged(jobId) !== undefined
    if (last && clock.nowMs < last.atMs + (isLogged ? ASK_MS_MAX : last.waitMs)) return false
    const waitMs = last && !isLogged ? Math.min(2 * last.waitMs, ASK_MS_MAX) : ASK_MS_MIN
    this.#asks.set(jobId, { atMs: clock.nowMs, waitMs })
    return last !== undefined
  }
}
