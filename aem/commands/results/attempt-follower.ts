import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { JobEvent, OutputStream } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { JoinedStdout } from './joined-stdout.ts'
import { OutputWriter, type WriterOptions } from './output-writer.ts'
import { Restarts, showsRun, type RestartPoint } from './restarts.ts'
import { UnitFollower, type FollowedJob } from './unit-follower.ts'

export interface FollowedAttempts {
  /** The id of the job or of the array element. */
  readonly id: string
  readonly element: number | undefined
  readonly format: Pick<WriterOptions, 'name' | 'label' | 'tag' | 'record' | 'shared'>
  /** Whether stdout must end up with one complete output. A person at a terminal sees every attempt instead. */
  readonly isSingle: boolean
  /** Nothing is printed before this resolves. */
  readonly ready: Promise<unknown>
}

interface UnitAt {
  readonly unit: number
  readonly attempt: number
  readonly node: string | undefined
}

/**
 * Prints the attempts of a job, or of one array element, in order. If the job starts over, their earlier output is
 * erased from a file. In any other case `JoinedStdout` joins it with the next, and `end` says if that has failed.
 */
export class AttemptFollower {
  /** A service replaces its copies one by one, so several attempts run at once, and it has no complete output. */
  isService = false
  readonly #job: FollowedJob
  readonly #options: FollowedAttempts
  readonly #restarts = new Restarts()
  readonly #units = new Map<string, UnitFollower>()
  readonly #stdouts = new Map<number, JoinedStdout>()
  #ready: Promise<unknown>
  #lacksOutput = false

  constructor(job: FollowedJob, options: FollowedAttempts) {
    this.#job = job
    this.#options = options
    this.#ready = options.ready
  }

  /** Returns whether an event is the first to show that a later attempt has run. */
  isRestart(event: JobEvent): event is JobEvent & UnitAt & { readonly node: string } {
    const { attempt } = this.#restarts
    return !this.isService && showsRun(event) && attempt > 0 && event.attempt > attempt
  }

  /** Handles an event of any unit. `description` is needed only for a restart, and is absent if it is unavailable. */
  handleEvent(event: JobEvent, description?: Job['description']): void {
    if (this.isRestart(event))
      this.#restart(this.#options.isSingle ? this.#restarts.pointOn(event.node, description) : undefined)
    this.#restarts.handleEvent(event)
  }

  /** Returns a unit's follower. Each attempt has its own, so that their output is not mixed up. */
  unit({ unit: index, attempt, node: worker }: UnitAt): UnitFollower {
    const { id, element, isSingle } = this.#options
    const key = `${attempt}.${index}`
    const known = this.#units.get(key)
    if (known) return known
    const replaced = this.isService && this.#units.get(`${attempt - 1}.${index}`)
    const turn = replaced && replaced.hasExited && replaced.untilPrinted({ needsAll: false })
    const follower = new UnitFollower(this.#job, {
      id,
      index,
      attempt,
      element,
      worker,
      ready: () => Promise.all([this.#ready, turn]),
      writerFor: (stream) => this.#writerFor(index, stream),
      joined: isSingle && !this.isService ? () => this.#stdoutOf(index) : undefined,
    })
    this.#units.set(key, follower)
    return follower
  }

  /** Forgets a unit that has exited, once its output is printed. */
  retire({ unit, attempt }: UnitAt): void {
    const key = `${attempt}.${unit}`
    void this.#units.get(key)?.done.then(
      () => this.#units.delete(key),
      // The follower stays, so `end` reports the failure.
      () => {},
    )
  }

  /** Waits for the rest of the output after the last attempt. Records an error unless stdout got one complete output. */
  async end(): Promise<void> {
    await this.#ready
    await Promise.all([...this.#units.values()].map((unit) => unit.flush()))
    const stdouts = [...this.#stdouts.values()]
    for (const stdout of stdouts) await stdout.end()
    if (!this.#lacksOutput && !stdouts.some(({ isMixed }) => isMixed)) return
    const { id } = this.#options
    this.#job.readError ??= new RoostError(
      'OUTPUT_MIXED',
      `job ${id} was restarted, so stdout may repeat or lack lines`,
      {
        hint: `\`roost logs ${id}\` prints only the last attempt, and \`--attempt NUMBER\` an earlier one`,
      },
    )
  }

  /** Makes the next attempt wait for the output of the earlier ones. Without a `point`, it simply follows them. */
  #restart(point: RestartPoint | undefined): void {
    const { attempt } = this.#restarts
    const earlier = [...this.#units.values()].filter((unit) => unit.attempt <= attempt)
    for (const unit of earlier) if (!unit.hasExited) unit.stop()
    if (point === 'beginning') for (const unit of earlier) unit.dropStdout()
    const needsAll = point !== undefined && point !== 'beginning'
    const printed = Promise.all([this.#ready, ...earlier.map((unit) => unit.untilPrinted({ needsAll }))])
    this.#ready = printed
      .then(() => point && this.#join(point, earlier, attempt))
      .catch((thrown: unknown) => (this.#job.readError ??= asRoostError(thrown)))
  }

  #join(point: RestartPoint, earlier: readonly UnitFollower[], attempt: number): void {
    const { output } = this.#job.context
    const stdouts = [...this.#stdouts.values()]
    for (const unit of earlier) unit.dropStdout()
    this.#lacksOutput = point !== 'beginning' && (this.#lacksOutput || earlier.some((unit) => unit.isUnread))
    if (point !== 'beginning' || !output.erase?.(this)) return stdouts.forEach((stdout) => stdout.restart(point))
    if (stdouts.some(({ writer }) => writer.bytes > 0))
      output.progress(`job ${this.#options.id} starts over; removed the output of attempt ${attempt} from stdout`)
    for (const { writer } of stdouts) writer.discard()
    this.#stdouts.clear()
  }

  #stdoutOf(index: number): JoinedStdout {
    const stdout = this.#stdouts.get(index) ?? new JoinedStdout(this.#writerFor(index, 'stdout'))
    this.#stdouts.set(index, stdout)
    return stdout
  }

  #writerFor(unit: number, stream: OutputStream): OutputWriter {
    const { format, element } = this.#options
    return new OutputWriter(this.#job.context.output, { ...format, stream, unit, element, author: this })
  }
}
