import { RoostError, Semaphore } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { inLocalTime } from '../../../lib/terminal/index.ts'
import {
  elementIdOf,
  LEFTOVERS_WARNING,
  STRAY_FILES_WARNING,
  warningsIn,
  type JobEvent,
  type OutputStream,
} from '../../protocol/index.ts'
import { jobEvents, readingHeaders, reportInterruptions, unitName } from '../../client/index.ts'
import { SetupProgress } from './setup-progress.ts'
import { SharedStream } from './shared-stream.ts'
import { UnitFollower, type FollowedJob, type FollowedUnit } from './unit-follower.ts'

export interface WatchOptions {
  readonly label: boolean
  /** Whether several units may print at once. If not, output without labels is copied as it arrives. */
  readonly isShared: boolean
  /** Whether stdout is a terminal. */
  readonly isTerminal?: boolean
  /** Whether unit output is the command's result, and so is also printed with `--json`. */
  readonly record?: boolean
  /** Follows only the unit with this index. */
  readonly unit?: number
  /** The items of an `each` array. They label the lines; without labels, each element's output is printed in one piece. */
  readonly items?: readonly string[] | undefined
  readonly signal: AbortSignal
  /** Stops the output, but not the wait. */
  readonly muted?: AbortSignal
  readonly onEvent?: (event: JobEvent) => void
}

type Ended = Extract<JobEvent, { type: 'ended' }> & {
  /** Set if some output could not be printed. The caller must then fail. */
  readonly readError?: RoostError
}

/** Follows a job until it ends, printing progress on stderr and streaming unit output. Returns the final event. */
export async function watchJob(context: CommandContext, id: string, options: WatchOptions): Promise<Ended> {
  using followers = new UnitFollowers(context, options)
  // Sign the read request while the job is starting, after the event request has gone out. A signing error is reported
  // later, when output is requested.
  setImmediate(() => readingHeaders(context, id).catch(() => {}))
  using _interruptions = reportInterruptions(context, id, (text) => context.output.progress(text))
  const setup = new SetupProgress(context, id)
  let lastReason = ''
  for await (const event of jobEvents(context, id, { from: 1, follow: true, signal: options.signal })) {
    setup.handleEvent(event)
    options.onEvent?.(event)
    if (event.type === 'queued' && event.reason !== lastReason)
      context.output.progress(`queued: ${inLocalTime(event.reason)}`)
    if (event.type === 'queued') lastReason = event.reason
    // Leftover processes and stray files are already reported in the unit's stderr.
    const warnings = warningsIn(event).filter(
      (text) => !text.endsWith(LEFTOVERS_WARNING) && !text.endsWith(STRAY_FILES_WARNING),
    )
    for (const warning of warnings) context.output.progress(warning, 'warning')
    if (event.type === 'elements') for (const one of event.events) followers.handleEvent(id, one.event, one.element)
    else followers.handleEvent(id, event)
    if (event.type !== 'ended') continue
    const readError = await followers.done(id)
    return { ...event, ...(readError && { readError }) }
  }
  throw new RoostError('CANCELLED', `stopped waiting before job ${id} ended`, {
    hint: `the job continues; see \`roost show ${id}\``,
  })
}

/** Returns whether several units print at once if a job, or only its units with index `unit`, are followed. */
export function sharesOutput(
  { array, units }: { readonly array?: unknown; readonly units: readonly unknown[] },
  unit?: number,
): boolean {
  return array !== undefined || (units.length > 1 && unit === undefined)
}

/**
 * The maximum number of units whose output is streamed at once. The others wait, and their output stays on their nodes.
 */
const FOLLOWED_COUNT_MAX = 64

/** Streams the output of all units of a job or array. */
class UnitFollowers {
  readonly #job: FollowedJob
  readonly #options: WatchOptions
  readonly #units = new Map<string, UnitFollower>()
  readonly #closing = new AbortController()
  readonly #isGrouped: boolean
  readonly #shared: Record<OutputStream, SharedStream> | undefined
  /** The attempts that have printed to stdout, and those that were retried, as `element.attempt`. */
  readonly #printed = new Set<string>()
  readonly #retried = new Set<string>()

  constructor(context: CommandContext, options: WatchOptions) {
    this.#options = options
    this.#isGrouped = options.items !== undefined && !options.label
    const share = (stream: OutputStream): SharedStream =>
      new SharedStream((bytes) => context.output.write(stream, bytes), {
        hasProgressBars: stream === 'stderr' || options.isTerminal === true,
      })
    if (options.isShared && !options.label && !this.#isGrouped)
      this.#shared = { stdout: share('stdout'), stderr: share('stderr') }
    this.#job = {
      context,
      signal: AbortSignal.any([options.signal, options.muted ?? options.signal, this.#closing.signal]),
      semaphore: new Semaphore(this.#isGrouped ? 1 : FOLLOWED_COUNT_MAX),
      outages: new Map(),
      hasEnded: false,
    }
  }

  /** Handles an event of the job or of one array element. */
  handleEvent(id: string, event: JobEvent, element?: number): void {
    const { output } = this.#job.context
    if (event.type === 'retrying') {
      this.#retried.add(`${element}.${event.attempt}`)
      const whose = element === undefined ? '' : ` of element ${element}`
      output.progress(`retrying after attempt ${event.attempt}${whose}: ${inLocalTime(event.reason)}`)
    }
    if (event.type === 'delayed' && event.silent) output.progress(inLocalTime(event.reason))
    // The start of a service's copy may no longer be in the log.
    for (const { index, attempt, state, node } of event.type === 'compacted' ? event.snapshot.units : [])
      if (state === 'running') this.#unitOf({ id, index, attempt, element, worker: node })?.follow()
    if (!('unit' in event)) return
    const about = { id, index: event.unit, attempt: event.attempt, element, worker: event.node }
    const unit = this.#unitOf(about)
    switch (event.type) {
      case 'unit-started':
        return this.#isGrouped ? undefined : unit?.follow()
      case 'unit-exited':
        unit?.finish(event)
        return void unit?.done.then(
          () => this.#retire(keyOf(about), unit),
          // The follower stays, so `done` reports the failure.
          () => {},
        )
      case 'unit-lost':
        output.progress(`unit ${unitName(event.unit, element)} lost: ${inLocalTime(event.reason)}`)
        return unit?.stop()
      case 'unit-found':
        output.progress(`unit ${unitName(event.unit, element)} found: ${inLocalTime(event.reason)}`)
        return this.#isGrouped ? undefined : unit?.follow()
    }
  }

  /** Waits for the rest of the output of a job that has ended. Returns an error if some is missing. */
  async done(id: string): Promise<RoostError | undefined> {
    this.#job.hasEnded = true
    await Promise.all([...this.#units].map(([key, unit]) => unit.flush().then(() => this.#retire(key, unit))))
    const { context, readError: cause } = this.#job
    if ([...this.#retried].some((attempt) => this.#printed.has(attempt)))
      context.output.progress(`stdout includes earlier attempts; \`roost logs ${id}\` prints only the last`)
    if (!cause || cause.code === 'RESULTS_UNAVAILABLE') return cause
    return new RoostError(cause.code, `the output of job ${id} is incomplete: ${cause.message}`, {
      cause,
      hint: `\`roost logs ${id}\` prints what its nodes have kept`,
    })
  }

  [Symbol.dispose](): void {
    this.#closing.abort()
  }

  #retire(key: string, unit: UnitFollower): void {
    if (unit.stdoutBytes > 0) this.#printed.add(key.slice(0, key.lastIndexOf('.')))
    this.#units.delete(key)
  }

  /** Returns a unit's follower. Each attempt has its own, so that their output is not mixed up. */
  #unitOf(about: Omit<FollowedUnit, 'format'>): UnitFollower | undefined {
    const { index, element, attempt = 1 } = about
    const { unit: wanted = index, label, record = false, items } = this.#options
    if (wanted !== index) return undefined
    const known = this.#units.get(keyOf(about))
    if (known) return known
    const id = element === undefined ? about.id : elementIdOf(about.id, element)
    const format = {
      label,
      record,
      shared: this.#shared,
      name: element === undefined ? undefined : items?.[element - 1],
    }
    const earlier = this.#units.get(keyOf({ ...about, attempt: attempt - 1 }))
    const unit = new UnitFollower(this.#job, { ...about, id, format }, earlier)
    this.#units.set(keyOf(about), unit)
    return unit
  }
}

function keyOf({ element, attempt, index }: Omit<FollowedUnit, 'format'>): string {
  return `${element}.${attempt}.${index}`
}
