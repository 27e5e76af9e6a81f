import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../../overlay/contract/index.ts'
import { asRoostError, EXIT, RoostError } from '../../../overlay/index.ts'
import type { Files } from '../files.ts'
import { attempt } from './attempt.ts'
import type { Progress } from './copying.ts'
import type { History } from './history.ts'
import { formatLocation, type TransferLocation } from './location.ts'
import type { TransferRecord, TransferReport } from './schemas.ts'

/** The maximum number of attempts for a transfer that loses a host or store partway. The delay doubles each time. */
const TRIES_COUNT_MAX = 6
const FIRST_WAIT_MS = 1_000
const LAST_WAIT_MS = 60_000
/** A transfer to or from an archive waits about a day for its volume, as long as its attempts move no data. */
const TASK_TRIES_COUNT_MAX = 1_440
/** How long daemon shutdown waits for a transfer to stop. */
const SUSPEND_MS = 2_000

export interface TransferDependencies {
  readonly host: Pick<Host, 'runtime' | 'log'>
  readonly files: Files
  readonly history: History
  /** Makes one attempt at a transfer to or from an archive. */
  readonly archives: { attempt(record: TransferRecord, signal: AbortSignal): Promise<void> }
}

/** The lifecycle of one transfer. */
export class Transfer {
  readonly #dependencies: TransferDependencies
  readonly #record: TransferRecord
  readonly #ending = new AbortController()
  #over: Promise<void> | undefined
  #isSuspended = false

  constructor(dependencies: TransferDependencies, record: TransferRecord) {
    this.#dependencies = dependencies
    this.#record = record
  }

  isVisibleTo(guest: string | undefined): boolean {
    const { member, from, to } = this.#record
    return guest === undefined || (member === guest && 'volume' in from && 'volume' in to)
  }

  get record(): Readonly<TransferRecord> {
    return this.#record
  }

  get report(): TransferReport {
    const {
      member: _member,
      isPlaced: _isPlaced,
      isNameDerived: _isNameDerived,
      wanted: _wanted,
      ...report
    } = this.#record
    return { ...report, from: redact(report.from), to: redact(report.to) }
  }

  /** Runs the transfer, and resolves when it has finished, failed or been cancelled. */
  run(): Promise<void> {
    this.#record.state = 'running'
    this.#over = this.#run()
    return this.#over
  }

  /**
   * Cancels the transfer, and resolves once it has stopped and removed partial files. Has no effect on a finished one.
   */
  async cancel(): Promise<void> {
    this.#ending.abort(new RoostError('CANCELLED', 'this transfer was cancelled'))
    if (this.#record.state === 'waiting') await this.#end('cancelled')
    await this.#over
  }

  /** Interrupts the transfer for shutdown. The next daemon restarts it and overwrites any leftover partial file. */
  async suspend(): Promise<void> {
    this.#isSuspended = true
    this.#ending.abort(new RoostError('CANCELLED', 'the daemon is shutting down'))
    await Promise.race([this.#over, sleep(SUSPEND_MS, undefined, { ref: false })])
  }

  async #run(): Promise<void> {
    const { log } = this.#dependencies.host
    const { id } = this.#record
    try {
      await this.#copy()
      await this.#end('done')
    } catch (thrown) {
      if (this.#isSuspended) return
      const error = asRoostError(thrown)
      log.info({ transfer: id, error }, 'transfer did not complete')
      const ended = this.#ending.signal.aborted ? this.#end('cancelled') : this.#end('failed', error)
      await ended.catch((cause: unknown) =>
        log.warn({ transfer: id, error: cause }, 'failed to save the final state of a transfer'),
      )
    }
  }

  /** Runs the copy. Retries transient errors, but only if some data had already been copied. */
  async #copy(): Promise<void> {
    const { signal } = this.#ending
    for (let triesCount = 1; ; triesCount++)
      try {
        return await this.#attempt()
      } catch (thrown) {
        const error = asRoostError(thrown)
        const { task, bytes, again } = this.#record
        const hadBegun = task !== undefined || bytes > 0 || again !== undefined
        const isPatient = task !== undefined && bytes === 0 && error.code !== 'VOLUME_NOT_FOUND'
        const isLast = triesCount >= (isPatient ? TASK_TRIES_COUNT_MAX : TRIES_COUNT_MAX)
        if (signal.aborted || !hadBegun || !isTransient(error) || isLast) throw thrown
        this.#record.again = error.message
        await sleep(Math.min(LAST_WAIT_MS, FIRST_WAIT_MS * 2 ** (triesCount - 1)), undefined, { signal })
      }
  }

  async #attempt(): Promise<void> {
    const record = this.#record
    const { files, history, archives } = this.#dependencies
    Object.assign(record, { bytes: 0, filesCount: 0, sizeBytes: undefined, passed: undefined })
    record.beginningsCount++
    record.startedMs ??= this.#nowMs
    await history.save(record)
    if (record.task) return archives.attempt(record, this.#ending.signal)
    const progress: Progress = {
      size: (bytes) => (record.sizeBytes = bytes),
      bytes: (count) => (record.bytes += count),
      file: () => record.filesCount++,
      singleCopy: () => (record.hasSingleCopy = true),
      skip: (path) => (record.passed ??= { count: 0, firstPath: path }).count++,
    }
    const place = async (to: TransferLocation): Promise<void> => {
      Object.assign(record, { to, isPlaced: true, isNameDerived: to !== record.to })
      await history.save(record)
    }
    await attempt(record, { files, place, progress, signal: this.#ending.signal })
  }

  async #end(state: 'done' | 'failed' | 'cancelled', error?: RoostError): Promise<void> {
    const record = this.#record
    // Remove passwords from the stored record.
    const locations = { from: redact(record.from), to: redact(record.to) }
    Object.assign(record, { ...locations, state, endedMs: this.#nowMs, ...(error && { error: error.toJSON() }) })
    if (state !== 'failed') delete record.wanted
    await this.#dependencies.history.save(record)
  }

  get #nowMs(): number {
    return Math.floor(this.#dependencies.host.runtime.wallMs)
  }
}

/** Reports whether an error is worth retrying. A node that has just started may not have found every volume yet. */
function isTransient({ code, exitCode }: RoostError): boolean {
  return exitCode === EXIT.unreachable || exitCode === EXIT.timeout || code === 'VOLUME_NOT_FOUND'
}

function redact(location: TransferLocation): TransferLocation {
  return 'url' in location ? { url: formatLocation(location) } : location
}
