import { RoostError, type Crypto, type Plain } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import type { CheckedStatement } from '../model/index.ts'
import { withoutSecrets } from '../jobspec/index.ts'

/**
 * Maps idempotency keys to jobs, so that a client that lost a reply can safely submit again. A key is part of the
 * signed submission, and lasts as long as the job is in the log or an archive.
 */
export class IdempotencyKeys {
  readonly #jobs = new Map<string, JobId>()

  find(job: CheckedStatement): JobId | undefined {
    return this.#jobs.get(keyOf(job) ?? '')
  }

  keep(jobId: JobId, job: CheckedStatement): void {
    const key = keyOf(job)
    if (key !== undefined) this.#jobs.set(key, jobId)
  }

  /** Frees a job's key for reuse. */
  forget(jobId: JobId): void {
    for (const [key, id] of this.#jobs) if (id === jobId) this.#jobs.delete(key)
  }
}

/** Returns a submission's idempotency key, qualified by its owner. */
export function keyOf({ owner, body }: CheckedStatement): string | undefined {
  const { key } = body as { readonly key?: string }
  return key === undefined ? undefined : `${owner} ${key}`
}

/**
 * Throws `CONFLICT` unless a submission repeats the job that its key has returned. It takes their whole bodies, so the
 * submit node calls it: a controller may be unable to read them, and a digest in the log would let it guess them. A
 * child's key alone identifies it, because a parent that starts again seldom has the same files.
 */
export function requireSameJob(
  first: { readonly id: JobId; readonly body: Plain },
  repeat: Plain,
  crypto: Pick<Crypto, 'hash'>,
): void {
  const digests = digestsOf(first.body, crypto)
  if (!digestsOf(repeat, crypto).some((digest) => digests.includes(digest)))
    throw new RoostError('CONFLICT', `this idempotency key already belongs to a different job: ${first.id}`, {
      hint: `its description or files differ; to continue with it, run \`roost wait ${first.id}\`, or use a new key to run a second job`,
      data: { id: first.id },
    })
}

/** Returns a digest of the description and inputs, and the fingerprint if the submission has one. */
function digestsOf(body: Plain, crypto: Pick<Crypto, 'hash'>): string[] {
  const { fingerprint } = body as { readonly fingerprint?: string }
  const { description, inputs } = body as { readonly description: Plain; readonly inputs: { name: string }[] }
  // Secrets are salted, so their hash differs with each submission.
  const digest = crypto.hash([description, withoutSecrets(inputs)]).join(' ')
  return fingerprint === undefined ? [digest] : [digest, fingerprint]
}
