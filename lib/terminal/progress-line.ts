import type { Output } from '../../overlay/contract/index.ts'
import { durationText, sizeText } from './format.ts'
import { printableLine } from './printable.ts'

/** The delay before the first progress report. Without a terminal, the interval then doubles up to `SILENT_MS_MAX`. */
const SILENT_MS = 1_000
const SILENT_MS_MAX = 30_000
/** How often the line is redrawn on a terminal. */
const REDRAW_MS = 200
const BAR_CHARS = 24
/** The width assumed if the terminal does not report one. */
const COLUMNS = 80

/**
 * Reports the progress of a slow command. Redraws one line on a terminal, and otherwise prints lines at growing
 * intervals.
 */
export class ProgressLine {
  readonly #output: Pick<Output, 'progress'>
  readonly #isTerminal: boolean
  readonly #startMs = performance.now()
  #silentMs = SILENT_MS
  #nextMs: number
  #isDrawn = false

  /** `loggedAfterMs` is the delay before the first line without a terminal, where lines stay. */
  constructor(output: Pick<Output, 'json' | 'progress' | 'isQuiet'>, loggedAfterMs = SILENT_MS) {
    this.#output = output
    this.#isTerminal = process.stderr.isTTY && !output.json && !output.isQuiet?.()
    this.#nextMs = this.#startMs + (this.#isTerminal ? SILENT_MS : loggedAfterMs)
  }

  /** The time since the command started. */
  get tookMs(): number {
    return performance.now() - this.#startMs
  }

  update(text: () => string): void {
    const nowMs = performance.now()
    if (nowMs < this.#nextMs) return
    if (this.#isTerminal) {
      this.#nextMs = nowMs + REDRAW_MS
      this.#isDrawn = true
      const columns = process.stderr.columns || COLUMNS
      process.stderr.write(`\r${fitted(printableLine(text()), columns - 1)}\u001B[K`)
      return
    }
    this.#silentMs = Math.min(2 * this.#silentMs, SILENT_MS_MAX)
    this.#nextMs = nowMs + this.#silentMs
    this.#output.progress(text())
  }

  /** Clears the line to make way for other output. */
  end(): void {
    if (this.#isDrawn) process.stderr.write('\r\u001B[K')
    this.#isDrawn = false
  }

  [Symbol.dispose](): void {
    this.end()
  }
}

/** Shortens a line that is too wide. Its bar shrinks first, so that the time left stays visible. */
export function fitted(line: string, columns: number): string {
  const shrunk = line.replace(/(?<=\[)[#-]+(?=\])/, (bar) => {
    const chars = Math.max(0, bar.length - Math.max(0, line.length - columns))
    return '#'.repeat(((bar.lastIndexOf('#') + 1) * chars) / bar.length).padEnd(chars, '-')
  })
  return shrunk.slice(0, columns)
}

/** Formats a progress bar: `[######------]  48%  1.2 GiB of 2.5 GiB, 95 MiB/s, 14 s left`. */
export function barText(bytes: number, sizeBytes: number, tookMs: number): string {
  const part = sizeBytes === 0 ? 1 : Math.min(1, bytes / sizeBytes)
  const doneCount = Math.floor(part * BAR_CHARS)
  const bar = `${'#'.repeat(doneCount)}${'-'.repeat(BAR_CHARS - doneCount)}`
  const bytesPerMs = bytes / Math.max(1, tookMs)
  const left = bytes === 0 ? '' : `, ${durationText((sizeBytes - bytes) / bytesPerMs)} left`
  const percent = `${Math.floor(100 * part)}%`.padStart(4)
  return `[${bar}] ${percent}  ${sizeText(bytes)} of ${sizeText(sizeBytes)}, ${sizeText(1_000 * bytesPerMs)}/s${left}`
}
