import { ProgressLine } from '../../lib/terminal/index.ts'
import { roughText } from '../estimate/index.ts'
import { Countdown, type Outcome, pointText, type Run } from '../sweep/index.ts'
import { progress } from './output.ts'

const TICK_MS = 250

/** Prints each finished run of a sweep. In between, it shows the time left and what the oldest running one is doing. */
export class SweepProgress {
  readonly #line: ProgressLine
  readonly #countdown: Countdown
  readonly #runCount: number
  /** The phase of each running run, oldest first. */
  readonly #phases = new Map<Run, string>()
  readonly #timer = setInterval(() => this.#line.update(() => this.#status()), TICK_MS).unref()
  #finishedCount: number

  constructor(
    pending: readonly Run[],
    {
      runCount,
      parallelCount,
      json,
    }: { readonly runCount: number; readonly parallelCount: number; readonly json: boolean },
  ) {
    this.#line = new ProgressLine({ json, progress })
    this.#countdown = new Countdown(pending, parallelCount)
    this.#runCount = runCount
    this.#finishedCount = runCount - pending.length
  }

  start(run: Run): void {
    this.#countdown.start(run)
    this.#phases.set(run, 'running')
  }

  notePhase(run: Run, phase: string): void {
    this.#phases.set(run, phase)
  }

  finish(run: Run, outcome: Outcome): void {
    this.#countdown.finish(run)
    this.#phases.delete(run)
    this.#finishedCount++
    const how =
      'values' in outcome ? `done in ${roughText(outcome.cpuMs, 'ms')} of CPU time` : `failed: ${outcome.error}`
    const left = this.#finishedCount < this.#runCount ? `; ${leftText(this.#countdown.leftMs)}` : ''
    this.print(`[${this.#finishedCount}/${this.#runCount}] ${nameOf(run)} ${how}${left}`)
  }

  print(text: string): void {
    this.#line.end()
    progress(text)
  }

  end(): void {
    clearInterval(this.#timer)
    this.#line.end()
  }

  #status(): string {
    const { leftMs, doneShare } = this.#countdown
    const percent = Math.min(99, Math.floor(100 * doneShare))
    const [oldest] = this.#phases
    return `${percent}% done, ${leftText(leftMs)}${oldest ? `; ${nameOf(oldest[0])}: ${oldest[1]}` : ''}`
  }
}

function leftText(leftMs: number): string {
  return `about ${roughText(Math.max(2_000, leftMs), 'ms')} left`
}

function nameOf({ point, task }: Run): string {
  return pointText({ ...point.values, seed: task.seed })
}
