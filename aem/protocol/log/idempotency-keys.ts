import { RoostError, type Crypto, type Plain } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import type { CheckedStatement } from '../model/index.ts'

/**
 * Jobs by the keys that their owners gave them, so that a program that does not know whether it has submitted a job may do so again. A key
 * stands in what was signed, and so in the job's log: it lives as long as the job is kept, here and then in archives.
 */
export class IdempotencyKeys {
  readonly #crypto: Pick<Crypto, 'hash'>
  /** With the digest of what is to be run. */
  readonly #jobs = new Map<string, { readonly jobId: JobId; readonly digest: string }>()

  constructor(crypto: Pick<Crypto, 'hash'>) {
    this.#crypto = crypto
  }

  /** The job that was submitted under the key of this one; `CONFLICT` where that was to run something else. */
  find(job: CheckedStatement): JobId | undefined {
    const found = this.#jobs.get(keyOf(job) ?? '')
    if (found && found.digest !== this.#digestOf(job))
      throw new RoostError('CONFLICT', `this idempotency key already belongs to a different job: ${found.jobId}`, {
        hint: 'use a new key for a different job',
        data: { id: found.jobId },
      })
    return found?.jobId
  }

  keep(jobId: JobId, job: CheckedStatement): void {
    const key = keyOf(job)
    if (key !== undefined) this.#jobs.set(key, { jobId, digest: this.#digestOf(job) })
  }

  /** The key may be used anew. */
  forget(jobId: JobId): void {
    for (const [key, job] of this.#jobs) if (job.jobId === jobId) this.#jobs.delete(key)
  }

  #digestOf({ body }: CheckedStatement): string {
    const { description, inputs } = body as { readonly description: Plain; readonly inputs: Plain }
    return this.#crypto.hash([description, inputs]).join(' ')
  }
}

/** Two users never share one. */
export function keyOf({ owner, body }: CheckedStatement): string | undefined {
  const { key } = body as { readonly key?: string }
  return key === undefined ? undefined : `${owner} ${key}`
}
