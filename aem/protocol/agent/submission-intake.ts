import { BoundedSet, type PeerId, type Runtime } from '../../../overlay/index.ts'
import {
  REPLICATED_STATEMENT_BYTES_MAX,
  jobIdOf,
  requireSizeLimit,
  STATEMENT_BYTES_MAX,
  type JobId,
} from '../base/index.ts'
import type { JobOptions } from '../controller/index.ts'
import { keyOf, type ArchivedJobs } from '../log/index.ts'
import type { JobView, VerifiedSubmission } from '../model/index.ts'
import type { CommonPorts } from '../ports/index.ts'
import { requireWithinQuota } from '../quota/index.ts'
import type { ControllerSet } from './controller-set.ts'
import { requireWithinQueue, type QueuePorts } from '../policy/index.ts'

type IntakeOptions = JobOptions & QueuePorts & Pick<CommonPorts, 'quotas'>

/** Deduplicates verified submissions and hands new ones to the controller for their origin. */
export class SubmissionIntake {
  readonly #runtime: Pick<Runtime, 'self' | 'crypto' | 'wallMs'>
  readonly #controllers: ControllerSet
  readonly #archived: ArchivedJobs
  readonly #options: IntakeOptions
  /** Submissions that used their nonce but could not be written to the log. The client may send them again. */
  readonly #retryable = new BoundedSet<JobId>(RETRYABLE_COUNT_MAX)

  constructor(
    runtime: Pick<Runtime, 'self' | 'crypto' | 'wallMs'>,
    controllers: ControllerSet,
    past: ArchivedJobs,
    options: IntakeOptions,
  ) {
    this.#runtime = runtime
    this.#controllers = controllers
    this.#archived = past
    this.#options = options
  }

  async submit(verified: VerifiedSubmission, isInterim: boolean, keepers: readonly PeerId[]): Promise<JobView> {
    const { statement, submission } = verified
    requireSizeLimit(statement, this.#options.statementBytesMax ?? STATEMENT_BYTES_MAX)
    const jobId = jobIdOf(statement, this.#runtime.crypto)
    const existing = this.#findControlled(jobId, verified)
    if (existing) return existing
    // These checks come before the nonce is used, because a submission that fails them may be sent again.
    const { controller, leadership } =
      isInterim && submission.controller === this.#runtime.self
        ? this.#controllers.requireInterim()
        : this.#controllers.requireOrigin(submission.controller, this.#runtime.self)
    if (leadership.delegation || isInterim) requireSizeLimit(statement, REPLICATED_STATEMENT_BYTES_MAX)
    requireWithinQueue(this.#options, verified.owner, submission.description)
    const { quotas } = this.#options
    if (quotas) requireWithinQuota(quotas, verified.owner, submission.description, this.#runtime.wallMs)
    if (!this.#retryable.has(jobId)) verified.consumeNonce()
    this.#retryable.add(jobId)
    const view = await controller.jobs.accept(jobId, verified, keepers)
    this.#retryable.delete(jobId)
    return view
  }

  async submitted(verified: VerifiedSubmission): Promise<JobView | undefined> {
    const jobId = jobIdOf(verified.statement, this.#runtime.crypto)
    return this.#findControlled(jobId, verified) ?? this.#archived.submitted(jobId, verified)
  }

  /** Looks for a job with the same id or idempotency key among the jobs that this node controls. */
  #findControlled(jobId: JobId, verified: VerifiedSubmission): JobView | Promise<JobView> | undefined {
    for (const controller of this.#controllers.ready()) {
      const submitted = controller.jobs.submitted(jobId)
      if (submitted) return submitted
    }
    if (keyOf(verified) === undefined) return undefined
    const { interim } = this.#controllers
    const isInterim = interim?.controller.jobs.parentOf(verified.submission) !== undefined
    const held = isInterim ? interim : this.#controllers.get(verified.submission.controller)
    return held?.isReady ? held.controller.jobs.keyed(verified) : undefined
  }
}

/** How many failed submissions stay retryable. Beyond this the oldest is dropped, and must be signed again. */
const RETRYABLE_COUNT_MAX = 1_000
