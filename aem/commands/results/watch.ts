import { asRoostError, RoostError, Semaphore } from '../../../overlay/index.ts'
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
import { jobEvents, readingHeaders, reportInterruptions, showJob, unitName } from '../../client/index.ts'
import type { Job } from '../../service/index.ts'
import { AttemptFollower } from './attempt-follower.ts'
import { elementsInOrder } from './element-order.ts'
import { SetupProgress } from './setup-progress.ts'
import { SharedStream } from './shared-stream.ts'
import type { SweepOutput } from './sweep-output.ts'
import type { FollowedJob, UnitFollower } from './unit-follower.ts'

export interface WatchOptions extends SweepOutput {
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
  /** The number of the last event so far. Printing starts after it, when it is known which attempts were replaced. */
  readonly lastNumber?: number
  readonly signal: AbortSignal
  /** Stops the output, but not the wait. */
  readonly muted?: AbortSignal
  readonly onEvent?: (event: JobEvent) => void | Promise<void>
}

type Ended = Extract<JobEvent, { type: 'ended' }> & {
  /** Set if some output could not be printed, or stdout is not one complete output. The caller must then fail. */
  readonly readError?: RoostError
}

/** Follows a job until it ends, printing progress on stderr and streaming unit output. Returns the final event. */
export async function watchJob(context: CommandContext, id: string, options: WatchOptions): Promise<Ended> {
  using followers = new UnitFollowers(context, id, options)
  // Sign the read request while the job is starting, after the event request has gone out. A signing error is reported
  // later, when output is requested.
  setImmediate(() => readingHeaders(context, id).catch(() => {}))
  using _interruptions = reportInterruptions(context, id, (text) => context.output.progress(text))
  const setup = new SetupProgress(context, id)
  let lastReason = ''
  for await (const event of jobEvents(context, id, { from: 1, follow: true, signal: options.signal })) {
    setup.handleEvent(event)
    await options.onEvent?.(event)
    if (event.type === 'queued' && event.reason !== lastReason)
      context.output.progress(`queued: ${inLocalTime(event.reason)}`)
    if (event.type === 'queued') lastReason = event.reason
    // Leftover processes and stray files are already reported in the unit's stderr.
    const warnings = warningsIn(event).filter(
      (text) => !text.endsWith(LEFTOVERS_WARNING) && !text.endsWith(STRAY_FILES_WARNING),
    )
    for (const warning of warnings) context.output.progress(warning, 'warning')
    for (const one of event.type === 'elements' ? event.events : [{ event, element: undefined }]) {
      const note = noteOn(one.event, one.element)
      if (note !== undefined) context.output.progress(note)
      if (!options.order) await followers.handleEvent(one.event, one.element)
    }
    if (event.number >= (options.lastNumber ?? 0)) followers.start()
    if (event.type !== 'ended') continue
    const readError = await followers.done()
    return { ...event, ...(readError && { readError }) }
  }
  throw new RoostError('CANCELLED', `stopped waiting before job ${id} ended`, {
    hint: `the job continues; see \`roost show ${id}\``,
  })
}

/** Describes an event that interrupts the job or one of its elements. */
function noteOn(event: JobEvent, element: number | undefined): string | undefined {
  switch (event.type) {
    case 'retrying':
      return `retrying after attempt ${event.attempt}${element === undefined ? '' : ` of element ${element}`}: ${inLocalTime(event.reason)}`
    case 'delayed':
      return event.silent ? inLocalTime(event.reason) : undefined
    case 'unit-lost':
      return `unit ${unitName(event.unit, element)} lost: ${inLocalTime(event.reason)}`
    case 'unit-found':
      return `unit ${unitName(event.unit, element)} found: ${inLocalTime(event.reason)}`
    default:
      return undefined
  }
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
  readonly #id: string
  readonly #job: FollowedJob
  readonly #options: WatchOptions
  /** The job, or the array's elements whose output is not all printed yet. */
  readonly #followed = new Map<number | undefined, Followed>()
  readonly #closing = new AbortController()
  readonly #started = Promise.withResolvers<void>()
  readonly #isGrouped: boolean
  readonly #isSingle: boolean
  readonly #shared: Record<OutputStream, SharedStream> | undefined
  readonly #printedInOrder: Promise<unknown> | undefined
  #description: Job['description']

  constructor(context: CommandContext, id: string, options: WatchOptions) {
    const { output } = context
    this.#id = id
    this.#options = options
    const { items, label, tagOf, order } = options
    this.#isGrouped = (items !== undefined && !label) || tagOf !== undefined || order !== undefined
    this.#isSingle = !output.isDisplay && (!output.json || options.record === true)
    const share = (stream: OutputStream): SharedStream =>
      new SharedStream((bytes, author) => output.write(stream, bytes, author), {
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
    this.#printedInOrder =
      order &&
      this.#printInOrder(order).catch((thrown: unknown) => {
        if (!this.#job.signal.aborted) this.#job.readError ??= asRoostError(thrown)
      })
  }

  /** Lets the units print. */
  start(): void {
    this.#started.resolve()
  }

  /** Handles an event of the job or of one array element. */
  async handleEvent(event: JobEvent, element?: number): Promise<void> {
    if (event.type === 'ended') return element === undefined ? undefined : this.#endElement(element)
    if (event.type === 'compacted' || (event.type === 'joining' && event.slot !== undefined))
      this.#attemptsOf(element).isService = true
    // The start of a service's copy may no longer be in the log.
    for (const { index, attempt = 1, state, node } of event.type === 'compacted' ? event.snapshot.units : [])
      if (state === 'running' && this.#isWanted(index))
        this.#attemptsOf(element).unit({ unit: index, attempt, node }).follow()
    const attempts = 'unit' in event ? this.#attemptsOf(element) : this.#followed.get(element)?.attempts
    if (this.#isSingle && attempts?.isRestart(event)) await this.#loadDescription()
    attempts?.handleEvent(event, this.#description)
    if (!attempts || !('unit' in event)) return
    const unit = (): UnitFollower | undefined => (this.#isWanted(event.unit) ? attempts.unit(event) : undefined)
    switch (event.type) {
      case 'unit-started':
        return this.#isGrouped ? undefined : unit()?.follow()
      case 'unit-exited':
        unit()?.finish(event)
        return attempts.retire(event)
      case 'unit-lost':
        return unit()?.stop()
      case 'unit-found':
        return this.#isGrouped ? undefined : unit()?.follow()
    }
  }

  /** Waits for the rest of the output of a job that has ended. Returns an error if it is not complete. */
  async done(): Promise<RoostError | undefined> {
    this.#job.hasEnded = true
    this.start()
    await this.#printedInOrder
    await Promise.all([...this.#followed.values()].map(end))
    const { readError: cause } = this.#job
    if (!cause || cause.code === 'RESULTS_UNAVAILABLE' || cause.code === 'OUTPUT_MIXED') return cause
    return new RoostError(cause.code, `the output of job ${this.#id} is incomplete: ${cause.message}`, {
      cause,
      hint: `\`roost logs ${this.#id}\` prints what its nodes have kept`,
    })
  }

  [Symbol.dispose](): void {
    this.#closing.abort()
  }

  /** Prints one element after another. The output of those that end early waits on their nodes. */
  async #printInOrder(order: Uint32Array): Promise<void> {
    const { context, signal } = this.#job
    const follow = (from: number): AsyncIterable<JobEvent> =>
      jobEvents(context, this.#id, { from, follow: true, signal })
    for await (const { element, events } of elementsInOrder(follow, order)) {
      for (const event of events) await this.handleEvent(event, element)
      const followed = this.#followed.get(element)
      if (followed) await end(followed)
    }
  }

  #isWanted(index: number): boolean {
    return index === (this.#options.unit ?? index)
  }

  #endElement(element: number): void {
    const followed = this.#followed.get(element)
    if (!followed) return
    void end(followed).then(
      () => this.#followed.delete(element),
      // The element stays, so `done` reports the failure.
      () => {},
    )
  }

  async #loadDescription(): Promise<void> {
    // Without it, nothing is erased, and only an exact repetition counts as one output.
    this.#description ??= (await showJob(this.#job.context, this.#id).catch(() => undefined))?.description
  }

  #attemptsOf(element: number | undefined): AttemptFollower {
    const known = this.#followed.get(element)
    if (known) return known.attempts
    const { label, record = false, items, tagOf } = this.#options
    const ended = Promise.withResolvers<void>()
    const attempts = new AttemptFollower(this.#job, {
      id: element === undefined ? this.#id : elementIdOf(this.#id, element),
      element,
      format: {
        label,
        tag: tagOf?.(element),
        record,
        shared: this.#shared,
        name: element === undefined ? undefined : items?.[element - 1],
      },
      isSingle: this.#isSingle,
      // Output that is printed in one piece can wait until it is known which attempt counts.
      ready: Promise.all([this.#started.promise, this.#isGrouped && this.#isSingle && ended.promise]),
    })
    this.#followed.set(element, { attempts, onEnd: ended.resolve })
    return attempts
  }
}

interface Followed {
  readonly attempts: AttemptFollower
  readonly onEnd: () => void
  ending?: Promise<void>
}

function end(followed: Followed): Promise<void> {
  followed.onEnd()
  return (followed.ending ??= followed.attempts.end())
}
