import { setImmediate as turn } from 'node:timers/promises'
import { asRoostError, type RoostError, type Semaphore } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { OUTPUT_STREAMS, type JobEvent, type OutputStream } from '../../protocol/index.ts'
import { isTransient, RESUME_WITHIN_MS, unitName, unitOutput, type UnitName } from '../../client/index.ts'
import type { JoinedStdout } from './joined-stdout.ts'
import type { OutputWriter } from './output-writer.ts'

/** How long a job that still runs waits for the output of a unit that has exited. Other units may be queued behind it. */
const EXITED_WITHIN_MS = 600_000
/** How long an outage lasts before the user is told. */
const NOTE_AFTER_MS = 5_000
/** The errors that waiting does not cure. */
const FINAL_CODES: ReadonlySet<string> = new Set(['DENIED', 'NOT_MEMBER', 'OUTPUT_ROTATED', 'RESULTS_UNAVAILABLE'])

export interface FollowedUnit extends UnitName {
  readonly attempt: number
  readonly element: number | undefined
  /** The node that runs the unit. */
  readonly worker: string | undefined
  /** Resolves when it is this attempt's turn. */
  readonly ready: () => Promise<unknown>
  readonly writerFor: (stream: OutputStream) => OutputWriter
  /** Returns the stdout that all of the unit's attempts share. If absent, each has its own writer. */
  readonly joined: (() => JoinedStdout) | undefined
}

/** What the followers of one job share. */
export interface FollowedJob {
  readonly context: CommandContext
  readonly signal: AbortSignal
  readonly semaphore: Semaphore
  /** The workers that do not answer, so that each is reported and waited for once, however many units it ran. */
  readonly outages: Map<string | undefined, 'reported' | 'given-up'>
  hasEnded: boolean
  /** The first reason why some output is missing. */
  readError?: RoostError
}

/**
 * Prints one attempt of a unit, each byte once. Only the job's log says when a unit is gone, so the streams of a running
 * unit are reopened for as long as it takes.
 */
export class UnitFollower {
  /** Resolves once all of the unit's output is printed. `follow` replaces this promise. */
  done: Promise<unknown> = Promise.resolve()
  readonly #job: FollowedJob
  readonly #unit: FollowedUnit
  readonly #streams: Record<OutputStream, { offset: number; readonly writer: OutputWriter }>
  readonly #dropping = new AbortController()
  #empty: readonly OutputStream[] = []
  #following: AbortController | undefined
  #hasExited = false
  #mayHaveNoLog = false
  #hasBegun = false
  #wasStopped = false
  #stalled = Promise.withResolvers<void>()

  constructor(job: FollowedJob, unit: FollowedUnit) {
    this.#job = job
    this.#unit = unit
    this.#streams = {
      stdout: { offset: 0, writer: unit.writerFor('stdout') },
      stderr: { offset: 0, writer: unit.writerFor('stderr') },
    }
  }

  get attempt(): number {
    return this.#unit.attempt
  }

  get hasExited(): boolean {
    return this.#hasExited
  }

  /** Whether the unit was lost before its output was asked for. */
  get isUnread(): boolean {
    return this.#wasStopped && !this.#hasBegun
  }

  /** Prints from the last position until the unit ends. */
  follow(): void {
    if (this.#following) return
    this.#following = new AbortController()
    const signal = AbortSignal.any([this.#job.signal, this.#following.signal])
    const print = async (): Promise<void> => {
      // A short unit's exit arrives together with its start. Wait for it, because it says which streams are empty.
      await turn()
      this.#hasBegun ||= !signal.aborted
      const streams = OUTPUT_STREAMS.filter((stream) => !this.#empty.includes(stream))
      await Promise.all(streams.map((stream) => this.#print(stream, signal)))
    }
    // A stopped reader may still be printing what it has received, and so moving the offset.
    this.done = Promise.all([this.done, this.#unit.ready()]).then(() => this.#job.semaphore.run(print))
  }

  /** Prints the rest. A unit has output even if it exited before its start was reported. */
  finish({ exit, empty }: Extract<JobEvent, { type: 'unit-exited' }>): void {
    this.#hasExited = true
    this.#mayHaveNoLog =
      exit.kind !== 'exited' && (!this.#following || exit.kind === 'vanished' || exit.kind === 'unstartable')
    this.#empty = empty ?? []
    // One that never started has output only after a failed build, and then its stdout is listed as empty.
    if (exit.kind !== 'unstartable' || empty) this.follow()
  }

  /** Stops streaming because the node is lost. `follow` resumes if the node returns. */
  stop(): void {
    this.#wasStopped = true
    this.#following?.abort()
    this.#following = undefined
  }

  /** Stops printing stdout, because the next attempt replaces it. */
  dropStdout(): void {
    this.#dropping.abort()
  }

  /** Waits for the unit's output, and prints the unfinished lines of a unit that stayed lost. */
  async flush(): Promise<void> {
    await this.done
    await Promise.all(OUTPUT_STREAMS.map((stream) => this.#streams[stream].writer.end()))
  }

  /** Waits for the output of an attempt that is over. Unless it `needsAll`, it stops when the node does not answer. */
  async untilPrinted({ needsAll }: { readonly needsAll: boolean }): Promise<void> {
    await (needsAll ? this.done : Promise.race([this.done, this.#stalled.promise]))
  }

  async #print(stream: OutputStream, following: AbortSignal): Promise<void> {
    const { context, outages } = this.#job
    const { index, element, worker } = this.#unit
    const cursor = this.#streams[stream]
    const dropped = stream === 'stdout' ? this.#dropping.signal : undefined
    const signal = dropped ? AbortSignal.any([following, dropped]) : following
    if (dropped?.aborted) return
    const joined = stream === 'stdout' ? this.#unit.joined?.() : undefined
    /** Returns false if the stream must be read again from its start. */
    const read = async (): Promise<boolean> => {
      const chunks = unitOutput(context, this.#unit, {
        stream,
        follow: true,
        signal,
        cursor,
        policy: {
          patienceMs: (error) => this.#patienceMs(error),
          onBreak: (error, outageMs) => this.#noteOutage(error, outageMs),
        },
        onGap: (error) => (this.#job.readError ??= error),
      })
      for await (const chunk of chunks) {
        if (dropped?.aborted) break
        outages.delete(worker)
        if (!joined) await cursor.writer.write(chunk)
        else if (!(await joined.write(chunk))) return false
        await context.output.drained?.()
      }
      return signal.aborted || !joined?.endAttempt()
    }
    try {
      while (!signal.aborted && !(await read())) cursor.offset = 0
    } catch (thrown) {
      if (signal.aborted) return
      const error = asRoostError(thrown)
      context.output.progress(`unit ${unitName(index, element)}: cannot read ${stream}: ${error.message}`, 'warning')
      if (isTransient(error)) outages.set(worker, 'given-up')
      if (error.code !== 'UNIT_NOT_FOUND' || !this.#mayHaveNoLog) this.#job.readError ??= error
    } finally {
      // A unit that is found again continues its unfinished line. So does the next attempt, unless part of it is printed.
      const writer = joined?.writer ?? cursor.writer
      if ((signal.aborted && !this.#job.signal.aborted) || (joined && !writer.isMidway)) writer.pause()
      else await writer.end()
    }
  }

  #patienceMs(error: RoostError): number {
    const { hasEnded, outages } = this.#job
    if (!this.#hasExited && !hasEnded) return FINAL_CODES.has(error.code) ? 0 : Infinity
    // The daemon finds a unit through the job's log, which may be electing a leader.
    if (!isTransient(error) && error.code !== 'GROUP_UNREACHABLE') return 0
    if (outages.get(this.#unit.worker) === 'given-up') return 0
    return hasEnded ? RESUME_WITHIN_MS : EXITED_WITHIN_MS
  }

  #noteOutage({ message }: RoostError, outageMs: number): void {
    const { context, outages } = this.#job
    const { index, element, worker } = this.#unit
    if (outageMs < NOTE_AFTER_MS) return
    this.#stalled.resolve()
    this.#stalled = Promise.withResolvers()
    if (outages.has(worker)) return
    outages.set(worker, 'reported')
    context.output.progress(`unit ${unitName(index, element)}: waiting for the rest of its output: ${message}`)
  }
}
