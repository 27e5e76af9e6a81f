import { setImmediate as turn } from 'node:timers/promises'
import { asRoostError, RoostError, Semaphore } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { inLocalTime } from '../../../lib/terminal/index.ts'
import { elementIdOf, OUTPUT_STREAMS, warningsIn, type JobEvent, type OutputStream } from '../../protocol/index.ts'
import { jobEvents, readingHeaders, unitName, unitOutput, type UnitName } from '../../client/index.ts'
import { OutputWriter } from './output-writer.ts'
import { SetupProgress } from './setup-progress.ts'

export interface WatchOptions {
  readonly label: boolean
  /** Whether unit output is the command's result, and so is also printed with `--json`. */
  readonly record?: boolean
  /** Follows only the unit with this index. */
  readonly unit?: number
  /** The items of an `each` array. They label the lines; without labels, each element's output is printed in one piece. */
  readonly items?: readonly string[] | undefined
  readonly signal: AbortSignal
  /** Called, after a warning, for each stream that could not be read in full. */
  readonly onReadError?: (error: RoostError) => void
  /** Stops the output, but not the wait. */
  readonly muted?: AbortSignal
  readonly onEvent?: (event: JobEvent) => void
}

type Ended = Extract<JobEvent, { type: 'ended' }>

/** Follows a job until it ends, printing progress on stderr and streaming unit output. Returns the final event. */
export async function watchJob(context: CommandContext, id: string, options: WatchOptions): Promise<Ended> {
  const followers = new UnitFollowers(context, options)
  // Sign the read request while the job is starting, after the event request has gone out. A signing error is reported
  // later, when output is requested.
  setImmediate(() => readingHeaders(context, id).catch(() => {}))
  const setup = new SetupProgress(context, id)
  let lastReason = ''
  for await (const event of jobEvents(context, id, { from: 1, follow: true, signal: options.signal })) {
    setup.handleEvent(event)
    options.onEvent?.(event)
    if (event.type === 'queued' && event.reason !== lastReason)
      context.output.progress(`queued: ${inLocalTime(event.reason)}`)
    if (event.type === 'queued') lastReason = event.reason
    for (const warning of warningsIn(event)) context.output.progress(warning, 'warning')
    if (event.type === 'elements') for (const one of event.events) followers.handleEvent(id, one.event, one.element)
    else followers.handleEvent(id, event)
    if (event.type !== 'ended') continue
    await followers.done()
    return event
  }
  throw new RoostError('CANCELLED', `stopped waiting before job ${id} ended`, {
    hint: `the job continues; see \`roost show ${id}\``,
  })
}

/**
 * The maximum number of units whose output is streamed at once. The others wait, and their output stays on their nodes.
 */
const FOLLOWED_COUNT_MAX = 64

/** Streams the output of all units of a job or array. */
class UnitFollowers {
  readonly #context: CommandContext
  readonly #options: WatchOptions
  readonly #units = new Map<string, UnitFollower>()
  readonly #semaphore: Semaphore
  readonly #isGrouped: boolean

  constructor(context: CommandContext, options: WatchOptions) {
    this.#context = context
    this.#options = options
    this.#isGrouped = options.items !== undefined && !options.label
    this.#semaphore = new Semaphore(this.#isGrouped ? 1 : FOLLOWED_COUNT_MAX)
  }

  /** Handles an event of the job or of one array element. */
  handleEvent(id: string, event: JobEvent, element?: number): void {
    const { output } = this.#context
    if (event.type === 'retrying') {
      const whose = element === undefined ? '' : ` of element ${element}`
      output.progress(`retrying after attempt ${event.attempt}${whose}: ${inLocalTime(event.reason)}`)
    }
    if (event.type === 'delayed' && event.silent) output.progress(inLocalTime(event.reason))
    // The start of a service's copy may no longer be in the log.
    for (const { index, attempt, state } of event.type === 'compacted' ? event.snapshot.units : [])
      if (state === 'running') this.#unitOf({ id, index, attempt, element })?.follow()
    if (!('unit' in event)) return
    const about = { id, index: event.unit, attempt: event.attempt, element }
    const unit = this.#unitOf(about)
    switch (event.type) {
      case 'unit-started':
        return this.#isGrouped ? undefined : unit?.follow()
      case 'unit-exited':
        // A unit has output even if it exited before its start was reported.
        // One that never started has output only after a failed build, and then its stdout is listed as empty.
        if (event.exit.kind !== 'unstartable' || event.empty) unit?.follow(event.empty)
        return void unit?.done.then(
          () => this.#units.delete(keyOf(about)),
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

  async done(): Promise<void> {
    await Promise.all([...this.#units.values()].map((unit) => unit.done))
  }

  /** Returns a unit's follower. Each attempt has its own, so that their output is not mixed up. */
  #unitOf({ id, ...unitOfJob }: FollowedUnit): UnitFollower | undefined {
    const { index, element } = unitOfJob
    if (this.#options.unit !== undefined && this.#options.unit !== index) return undefined
    const placedId = element === undefined ? id : elementIdOf(id, element)
    const key = keyOf(unitOfJob)
    const about = { id: placedId, ...unitOfJob }
    const unit = this.#units.get(key) ?? new UnitFollower(this.#context, about, this.#semaphore, this.#options)
    this.#units.set(key, unit)
    return unit
  }
}

function keyOf({ element, attempt, index }: Omit<FollowedUnit, 'id'>): string {
  return `${element}.${attempt}.${index}`
}

interface FollowedUnit extends UnitName {
  readonly element: number | undefined
}

/** Streams a unit's stdout and stderr. A read error is reported, but ends neither the job nor the command. */
class UnitFollower {
  /** Resolves once all of the unit's output is printed. `follow` replaces this promise. */
  done: Promise<unknown> = Promise.resolve()
  readonly #context: CommandContext
  readonly #unit: FollowedUnit
  readonly #semaphore: Semaphore
  readonly #options: WatchOptions
  readonly #cursors = { stdout: { offset: 0 }, stderr: { offset: 0 } }
  #empty: readonly OutputStream[] = []
  #following: AbortController | undefined

  constructor(context: CommandContext, unit: FollowedUnit, semaphore: Semaphore, options: WatchOptions) {
    this.#context = context
    this.#unit = unit
    this.#semaphore = semaphore
    this.#options = options
  }

  /** Prints from the last position until the unit ends. Skips the streams in `empty`. */
  follow(empty?: readonly OutputStream[]): void {
    this.#empty = empty ?? this.#empty
    if (this.#following) return
    this.#following = new AbortController()
    const signal = AbortSignal.any([
      this.#options.signal,
      this.#following.signal,
      this.#options.muted ?? this.#options.signal,
    ])
    const printing = this.#semaphore.run(async () => {
      // A short unit's exit arrives together with its start. Wait for it, because it says which streams are empty.
      await turn()
      const streams = OUTPUT_STREAMS.filter((stream) => !this.#empty.includes(stream))
      await Promise.all(streams.map((stream) => this.#print(stream, signal)))
    })
    this.done = Promise.all([this.done, printing])
  }

  /** Stops streaming because the node is lost. `follow` resumes if the node returns. */
  stop(): void {
    this.#following?.abort()
    this.#following = undefined
  }

  async #print(stream: OutputStream, signal: AbortSignal): Promise<void> {
    const { output } = this.#context
    const { index, element } = this.#unit
    const { label, record = false, items } = this.#options
    const name = element === undefined ? undefined : items?.[element - 1]
    const writer = new OutputWriter(output, { stream, unit: index, element, name, label, record })
    try {
      const chunks = unitOutput(this.#context, this.#unit, {
        stream,
        follow: true,
        signal,
        cursor: this.#cursors[stream],
      })
      for await (const chunk of chunks) {
        writer.write(chunk)
        await output.drained?.()
      }
    } catch (thrown) {
      if (signal.aborted) return
      output.progress(
        `unit ${unitName(index, element)}: cannot read ${stream}: ${asRoostError(thrown).message}`,
        'warning',
      )
      this.#options.onReadError?.(asRoostError(thrown))
    } finally {
      writer.end()
    }
  }
}
