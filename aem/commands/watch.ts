import { setImmediate as turn } from 'node:timers/promises'
import { asRoostError, RoostError, Semaphore } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { elementIdOf, OUTPUT_STREAMS, type JobEvent, type OutputStream } from '../protocol/index.ts'
import { jobEvents, unitOutput, type UnitName } from './daemon.ts'
import { readingHeaders } from './reading.ts'
import { unitName } from './elements.ts'
import { OutputWriter } from './output-writer.ts'

export interface WatchOptions {
  readonly label: boolean
  /** Whether output is the result, and so printed with `--json` too. */
  readonly record?: boolean
  /** Of this unit alone. */
  readonly unit?: number
  readonly signal: AbortSignal
}

type Ended = Extract<JobEvent, { type: 'ended' }>

/** Follows a job to its end: what happens on stderr, what its units write as they write it. Gives the last event. */
export async function watchJob(context: CommandContext, id: string, options: WatchOptions): Promise<Ended> {
  const followers = new UnitFollowers(context, options)
  // Signed while the job is on its way, once its events are asked for; who cannot sign is told so where output is asked for.
  setImmediate(() => readingHeaders(context, id).catch(() => {}))
  let lastReason = ''
  for await (const event of jobEvents(context, id, { from: 1, follow: true, signal: options.signal })) {
    if (event.type === 'queued' && event.reason !== lastReason) context.output.progress(`queued: ${event.reason}`)
    if (event.type === 'queued') lastReason = event.reason
    if (event.type === 'elements') for (const one of event.events) followers.take(id, one.event, one.element)
    else followers.take(id, event)
    if (event.type !== 'ended') continue
    await followers.done()
    return event
  }
  throw new RoostError('CANCELLED', `given up before job ${id} ended`)
}

/** Units of an array whose output is followed at one time. The others wait, and nothing of theirs is lost: it is on their nodes. */
const FOLLOWED_COUNT_MAX = 64

/** All units of a job or an array. */
class UnitFollowers {
  readonly #context: CommandContext
  readonly #options: WatchOptions
  readonly #units = new Map<string, UnitFollower>()
  readonly #semaphore = new Semaphore(FOLLOWED_COUNT_MAX)

  constructor(context: CommandContext, options: WatchOptions) {
    this.#context = context
    this.#options = options
  }

  /** Something happened to the job, or to this element of it. */
  take(id: string, event: JobEvent, element?: number): void {
    const { output } = this.#context
    if (event.type === 'retrying') {
      const whose = element === undefined ? '' : ` of element ${element}`
      output.progress(`attempt ${event.attempt}${whose} is given up, another follows: ${event.reason}`)
    }
    if (!('unit' in event)) return
    const unit = this.#unitOf({ id, index: event.unit, attempt: event.attempt, element })
    switch (event.type) {
      case 'unit-started':
        return unit?.follow()
      case 'unit-exited':
        // One that was quick, or whose start was never reported, has its output all the same.
        return event.exit.kind === 'unstartable' ? undefined : unit?.follow(event.empty)
      case 'unit-lost':
        output.progress(`unit ${unitName(event.unit, element)} lost: ${event.reason}`)
        return unit?.giveUp()
      case 'unit-found':
        output.progress(`unit ${unitName(event.unit, element)} found: ${event.reason}`)
        return unit?.follow()
    }
  }

  async done(): Promise<void> {
    await Promise.all([...this.#units.values()].map((unit) => unit.done))
  }

  /** Of this attempt: what it wrote is not mixed up with what the next one writes. */
  #unitOf({ id, ...unitOfJob }: FollowedUnit): UnitFollower | undefined {
    const { index, attempt, element } = unitOfJob
    if (this.#options.unit !== undefined && this.#options.unit !== index) return undefined
    const placedId = element === undefined ? id : elementIdOf(id, element)
    const key = `${placedId}.${attempt}.${index}`
    const about = { id: placedId, ...unitOfJob }
    const unit = this.#units.get(key) ?? new UnitFollower(this.#context, about, this.#semaphore, this.#options)
    this.#units.set(key, unit)
    return unit
  }
}

interface FollowedUnit extends UnitName {
  readonly element: number | undefined
}

/** Both streams of a unit. That they cannot be read ends neither the job nor this command. */
class UnitFollower {
  /** Resolves when nothing more will be printed, unless it is told to follow again. */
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

  /** Prints from where it stopped, to the unit's end; but for streams that are known to be empty. */
  follow(empty?: readonly OutputStream[]): void {
    this.#empty = empty ?? this.#empty
    if (this.#following) return
    this.#following = new AbortController()
    const signal = AbortSignal.any([this.#options.signal, this.#following.signal])
    const printing = this.#semaphore.run(async () => {
      // The end of a quick unit comes with its beginning.
      await turn()
      const streams = OUTPUT_STREAMS.filter((stream) => !this.#empty.includes(stream))
      await Promise.all(streams.map((stream) => this.#print(stream, signal)))
    })
    this.done = Promise.all([this.done, printing])
  }

  /** The node is gone; it may come back. */
  giveUp(): void {
    this.#following?.abort()
    this.#following = undefined
  }

  async #print(stream: OutputStream, signal: AbortSignal): Promise<void> {
    const { output } = this.#context
    const { index, element } = this.#unit
    const { label, record = false } = this.#options
    const writer = new OutputWriter(output, { stream, unit: index, element, label, record })
    try {
      const chunks = unitOutput(this.#context, this.#unit, {
        stream,
        follow: true,
        signal,
        cursor: this.#cursors[stream],
      })
      for await (const chunk of chunks) writer.write(chunk)
    } catch (thrown) {
      if (!signal.aborted)
        output.progress(`unit ${unitName(index, element)}: ${stream} broke off: ${asRoostError(thrown).message}`)
    } finally {
      writer.end()
    }
  }
}
