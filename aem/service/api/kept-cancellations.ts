import { readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { makePrivateDirectory, writeFileAtomic } from '../../../lib/common/disk/index.ts'
import type { SignedStatement } from '../../../overlay/contract/index.ts'
import { asRoostError, isRefusal, Mutex, RoostError, type ReportFailure } from '../../../overlay/index.ts'
import { isForcedIn, isJobId, readActionBody, splitElement, type JobId, type JobView } from '../../protocol/index.ts'
import { decodeStatement } from '../http/index.ts'

/** How many requests are kept. Further ones fail with `BUSY`. */
const KEPT_COUNT_MAX = 20_000

type Cancelling = NonNullable<JobView['cancelling']>

/**
 * The signed cancellations that this node has accepted while their jobs had no controller. Each is a file that is named after
 * its job, and stays until a controller has logged it or refused it for good.
 */
export class KeptCancellations {
  readonly #directory: string
  readonly #statements = new Map<JobId, Uint8Array>()
  readonly #mutex = new Mutex()

  constructor(directory: string) {
    this.#directory = directory
  }

  async load(): Promise<void> {
    await makePrivateDirectory(this.#directory)
    for (const name of await readdir(this.#directory))
      if (isJobId(splitElement(name).submitted)) this.#statements.set(name, await readFile(join(this.#directory, name)))
  }

  /** Stores a request that has been authorised. A later one replaces it only to add force. */
  keep(jobId: JobId, statement: Uint8Array): Promise<void> {
    return this.#mutex.run(async () => {
      const kept = this.of(jobId)
      if (kept && (kept.isForced || !cancellingOf(statement).isForced)) return
      if (this.#statements.size >= KEPT_COUNT_MAX)
        throw new RoostError('BUSY', `${KEPT_COUNT_MAX} cancellations are already waiting for their controllers`)
      await writeFileAtomic(join(this.#directory, jobId), statement)
      this.#statements.set(jobId, statement)
    })
  }

  of(jobId: JobId): Cancelling | undefined {
    const statement = this.#statements.get(jobId)
    try {
      return statement && cancellingOf(statement)
    } catch {
      // `deliver` reports a damaged file.
      return undefined
    }
  }

  /** Says what is at risk while this daemon is down. */
  warnings(): string[] {
    const ids = [...this.#statements.keys()]
    if (ids.length === 0) return []
    const jobs = ids.length === 1 ? `job ${ids[0]}` : `${ids.length} jobs`
    return [
      `the cancellation of ${jobs} has not reached a controller; a machine that returns while this one is down may go on with the work`,
    ]
  }

  /** Offers each request to `send`, which returns false if its job still has no controller. */
  async deliver(
    send: (jobId: JobId, statement: Uint8Array) => Promise<boolean>,
    fail: ReportFailure,
  ): Promise<'idle' | undefined> {
    if (this.#statements.size === 0) return 'idle'
    for (const [jobId, statement] of this.#statements) {
      const isSettled = await send(jobId, statement).catch((thrown: unknown) => {
        fail(thrown, jobId)
        const { code } = asRoostError(thrown)
        return isRefusal(code) || code === 'CONFLICT' || code === 'MESSAGE_MALFORMED'
      })
      if (isSettled) await this.#mutex.run(() => this.#remove(jobId, statement))
    }
    return undefined
  }

  async #remove(jobId: JobId, statement: Uint8Array): Promise<void> {
    if (this.#statements.get(jobId) !== statement) return
    await rm(join(this.#directory, jobId), { force: true })
    this.#statements.delete(jobId)
  }
}

function cancellingOf(bytes: Uint8Array): Cancelling {
  const { signer, statement } = decodeStatement(bytes) as unknown as SignedStatement
  const { reason = 'cancelled by its owner' } = readActionBody(statement.body)
  return { by: signer, reason, ...(isForcedIn(statement.body) && { isForced: true }) }
}
