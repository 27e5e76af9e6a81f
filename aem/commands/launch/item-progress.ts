import type { Output } from '../../../overlay/contract/index.ts'
import { durationText } from '../../../lib/terminal/index.ts'
import type { JobEvent } from '../../protocol/index.ts'
import { shortId } from '../../client/index.ts'

export interface FailedElement {
  readonly index: number
  readonly item?: string | undefined
  readonly exitCode: number
  readonly reason: string
}

const NEWLINE = 0x0a
const BAR_CELLS = 20
const REDRAW_MS = 200
/** Without a terminal, a line is printed each time another 10% has finished, unless the last one is recent. */
const LINES_COUNT = 10
const LINE_INTERVAL_MS = 30_000
const FAILURES_LISTED_MAX = 20
/** Returns to the start of the line and erases it. */
const ERASE = '\r\u001b[K'

/** Shows how many elements of an array have finished, and lists those that failed. */
export class ItemProgress {
  /** Prints above the bar. */
  readonly output: Output
  readonly #plain: Output
  readonly #count: number
  readonly #items: readonly string[] | undefined
  readonly #running = new Set<number>()
  readonly #failed: FailedElement[] = []
  readonly #timer: NodeJS.Timeout | undefined
  #doneCount = 0
  #startedAtMs: number | undefined
  #isMidLine = false
  #shown = ''
  #printedStep = 0
  #printedAtMs = Date.now()

  constructor(output: Output, count: number, items: readonly string[] | undefined) {
    this.#plain = output
    this.#count = count
    this.#items = items
    this.output = {
      ...output,
      write: (stream, bytes, author) => {
        this.#draw('')
        output.write(stream, bytes, author)
        if (process[stream].isTTY) this.#isMidLine = bytes.at(-1) !== NEWLINE
      },
      progress: (text, level) => {
        this.#draw('')
        output.progress(text, level)
      },
    }
    if (process.stderr.isTTY && !output.isQuiet?.()) this.#timer = setInterval(() => this.#draw(this.#bar()), REDRAW_MS)
  }

  get failed(): readonly FailedElement[] {
    return this.#failed.toSorted((one, other) => one.index - other.index)
  }

  handleEvent(batch: JobEvent): void {
    if (batch.type !== 'elements') return
    for (const { element: index, event } of batch.events) {
      if (event.type === 'unit-started') {
        this.#startedAtMs ??= Date.now()
        this.#running.add(index)
      }
      if (event.type === 'ended' || event.type === 'retrying') this.#running.delete(index)
      if (event.type !== 'ended' || event.state === 'cancelled') continue
      if (event.state === 'done') this.#doneCount++
      else this.#failed.push({ index, item: this.#items?.[index - 1], exitCode: event.exitCode, reason: event.reason })
    }
    const step = Math.floor(this.#share * LINES_COUNT)
    const isDue = step > this.#printedStep && Date.now() - this.#printedAtMs >= LINE_INTERVAL_MS
    if (this.#timer || !isDue || step === LINES_COUNT) return
    this.#plain.progress(this.#bar())
    this.#printedStep = step
    this.#printedAtMs = Date.now()
  }

  /** Removes the bar, or leaves its final state on the screen if not all elements have succeeded. */
  close(): void {
    clearInterval(this.#timer)
    this.#running.clear()
    this.#draw('')
    if (this.#doneCount < this.#count) this.output.progress(this.#bar())
  }

  /** Lists the failures, and says how to look at them and repeat them. */
  report(id: string): void {
    const [output, failed, job] = [this.#plain, this.failed, shortId(id)]
    for (const { index, item = `element ${index}`, reason } of failed.slice(0, FAILURES_LISTED_MAX))
      output.progress(`failed: ${item}: ${reason.replace(/^unit 0: /, '')} (roost logs ${job}_${index})`)
    if (failed.length > FAILURES_LISTED_MAX)
      output.progress(`and ${failed.length - FAILURES_LISTED_MAX} more; see \`roost show ${job}\``)
    if (this.#doneCount < this.#count)
      output.progress(
        `${this.#count - this.#doneCount} of ${this.#count} did not succeed; retry with \`roost rerun ${job} --failed\``,
      )
  }

  get #share(): number {
    return (this.#doneCount + this.#failed.length) / this.#count
  }

  #bar(): string {
    const share = this.#share
    const leftMs = ((Date.now() - (this.#startedAtMs ?? NaN)) * (1 - share)) / share
    const parts = [
      `[${'#'.repeat(share * BAR_CELLS).padEnd(BAR_CELLS, '-')}] ${this.#doneCount}/${this.#count} done`,
      this.#failed.length > 0 && `${this.#failed.length} failed`,
      this.#running.size > 0 && `${this.#running.size} running`,
      this.#running.size > 0 && share > 0 && leftMs > 5_000 && `about ${durationText(leftMs)} left`,
    ]
    return parts.filter(Boolean).join(', ')
  }

  #draw(text: string): void {
    if (text !== '' && this.#isMidLine) this.output.write('stderr', Uint8Array.of(NEWLINE))
    if (text !== this.#shown)
      this.#plain.write('stderr', Buffer.from(ERASE + text.slice(0, (process.stderr.columns || 80) - 1)))
    this.#shown = text
  }
}
