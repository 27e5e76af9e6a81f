import { RoostError, type Crypto, type Plain } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import type { CheckedStatement } from '../model/index.ts'
import { withoutSecrets } from '../jobspec/index.ts'

/**
 * Maps idempotency keys to jobs, so that a client that lost a reply can safely submit again. A key is part of the
 * signed submission, and lasts as long as the job is in the log or an archive.
 */
export class IdempotencyKeys {
  readonly #crypto: Pick<Crypto, 'hash'>
  /** The job id, and the digests of its submission, by key. */
  readonly #jobs = new Map<string, { readonly jobId: JobId; readonly digests: readonly string[] }>()

  constructor(crypto: Pick<Crypto, 'hash'>) {
    this.#crypto = crypto
  }

  /** Returns the job with this submission's key. Throws `CONFLICT` if it differs, unless both are children. */
  find(job: CheckedStatement): JobId | undefined {
    const found = this.#jobs.get(keyOf(job) ?? '')
    if (found && !this.#digestsOf(job).some((digest) => found.digests.includes(digest)))
      throw new RoostError('CONFLICT', `this idempotency key already belongs to a different job: ${found.jobId}`, {
        hint: `its description or files differ; to continue with it, run \`roost wait ${found.jobId}\`, or use a new key to run a second job`,
        data: { id: found.jobId },
      })
    return found?.jobId
  }

  keep(jobId: JobId, job: CheckedStatement): void {
    const key = keyOf(job)
    if (key !== undefined) this.#jobs.set(key, { jobId, digests: this.#digestsOf(job) })
  }

  /** Frees a job's key for reuse. */
  forget(jobId: JobId): void {
    for (const [key, job] of this.#jobs) if (job.jobId === jobId) this.#jobs.delete(key)
  }

  /**
   * Returns a digest of the description and inputs, and the fingerprint if the submission has one. A child's key names
   * its parent and alone identifies it, because a parent that starts again seldom has the same files.
   */
  #digestsOf({ body }: CheckedStatement): string[] {
    if ((body as { readonly description: { readonly parent?: Plain } }).description.parent) return ['child']
    const { fingerprint } = body as { readonly fingerprint?: string }
    const { description, inputs } = body as { readonly description: Plain; readonly inputs: { name: string }[] }
    // Secrets are salted, so their hash differs with each submission.
    const digest = this.#crypto.hash([description, withoutSecrets(inputs)]).join(' ')
    return fingerprint === undefined ? [digest] : [digest, fingerprint]
  }
}

/** Returns a submission's idempotency key, qualified by its owner. */
export function keyOf({ owner, body }: CheckedStatement): string | undefined {
  const { key } = body as { readonly key?: string }
  return key === undefined ? undefined : `${owner} ${key}`
}
