import { asRoostError, RoostError, type AskOptions } from '../../../overlay/index.ts'
import { CALL_MS, type JobId } from '../base/index.ts'
import type { JobEvent } from '../model/index.ts'
import type { JobStore } from '../ports/index.ts'
import { REMOVED_COUNT_MAX, type LogCommand, type LogReply, type ReplicatedJobLog } from './replicated-log.ts'

/** The timeout of a command to the group. It covers a leader election. */
export const LOG_REQUEST_MS = 15_000

export interface LogClient {
  execute(command: LogCommand, options: AskOptions): Promise<LogReply>
  /** Performs a linearisable read. */
  read(query: Record<string, never>, options: AskOptions): Promise<LogReply>
}

/**
 * The leader's store on top of a replicated job log. An append resolves when a majority has it on disk. Reads use the
 * local replica, which has applied every append that this leader has had acknowledged.
 */
export class ReplicatedJobStore implements JobStore {
  readonly #jobLog: ReplicatedJobLog
  readonly #client: LogClient
  readonly #epoch: number
  readonly #onSuperseded: () => void
  #serial = 0
  /** The latest batch of job removals. `#gathered` holds its job ids while more can still be added. */
  #removal: Promise<void> = Promise.resolve()
  #gathered: JobId[] | undefined
  readonly #removing = new Set<JobId>()

  constructor(jobLog: ReplicatedJobLog, client: LogClient, term: { epoch: number; onSuperseded: () => void }) {
    this.#jobLog = jobLog
    this.#client = client
    this.#epoch = term.epoch
    this.#onSuperseded = term.onSuperseded
  }

  async append(jobId: JobId, events: readonly JobEvent[]): Promise<void> {
    if (this.#removing.has(jobId)) await this.#removal
    await this.#execute({ type: 'append', epoch: this.#epoch, serial: ++this.#serial, jobId, events })
  }

  async read(jobId: JobId, fromNumber: number, count?: number): Promise<readonly JobEvent[]> {
    return this.#jobLog.log(jobId, fromNumber, count)
  }

  held(jobId: JobId, number: number): JobEvent | undefined {
    return this.#jobLog.log(jobId, number)[0]
  }

  leaseClosedMs(jobId: JobId, index: number): number | undefined {
    return this.#jobLog.closures.of(jobId, index)
  }

  async list(): Promise<readonly JobId[]> {
    return this.#jobLog.jobs()
  }

  /** Removes a job. A full controller evicts one job per submission, so concurrent removals are batched. */
  async remove(jobId: JobId): Promise<void> {
    if (this.#gathered && this.#gathered.length < REMOVED_COUNT_MAX) this.#gathered.push(jobId)
    else this.#removal = this.#removeAfter(this.#removal, (this.#gathered = [jobId]))
    this.#removing.add(jobId)
    await this.#removal.finally(() => this.#removing.delete(jobId))
  }

  async #removeAfter(before: Promise<void>, jobIds: readonly JobId[]): Promise<void> {
    await before.catch(() => {})
    if (this.#gathered === jobIds) this.#gathered = undefined
    await this.#execute({ type: 'remove', epoch: this.#epoch, jobId: jobIds[0]!, others: jobIds.slice(1) })
  }

  async requireLeader(): Promise<void> {
    const { epoch, holder: leader } = await this.#client.read({}, { timeoutMs: CALL_MS })
    if (epoch === this.#epoch) return
    this.#onSuperseded()
    throw new RoostError('CONTROLLER_SUPERSEDED', `${leader} leads this job log`)
  }

  async #execute(command: LogCommand): Promise<void> {
    try {
      await this.#client.execute(command, { timeoutMs: LOG_REQUEST_MS })
    } catch (thrown) {
      if (asRoostError(thrown).code === 'CONTROLLER_SUPERSEDED') this.#onSuperseded()
      throw thrown
    }
  }
}
