import type { Output } from '../../overlay/contract/index.ts'
import type { TransferReport } from '../service/index.ts'
import type { BandwidthLimit } from './bandwidth-limit.ts'
import { sizeText, completedText } from './format.ts'
import { barText, ProgressLine } from '../../lib/terminal/index.ts'

/** How to widen permissions after a command that has the option `-a`. */
export const REPEAT_WITH_ARCHIVE = '`roost fs chmod`, or run this again with -a'

/** Counts the files and bytes that a command copies, and shows progress on stderr. */
export class Tally {
  /** The limit that `counting` applies, and that data which bypasses it must obey too. */
  readonly limit: BandwidthLimit | undefined
  readonly #output: Output
  readonly #line: ProgressLine
  #filesCount = 0
  #skippedCount = 0
  #stricterCount = 0
  #lostGroupsCount = 0
  #bytes = 0
  #expectedBytes = 0
  #hasSingleCopy = false

  constructor(output: Output, limit?: BandwidthLimit) {
    this.limit = limit
    this.#output = output
    this.#line = new ProgressLine(output)
  }

  /** Adds a file's size to the expected total. A progress bar is shown until the first file is complete. */
  expect(sizeBytes: number): void {
    this.#expectedBytes += sizeBytes
  }

  /** Passes a stream through and counts its bytes. It obeys the limit, unless the receiver does that. */
  async *counting(
    body: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    { isPacedLater = false } = {},
  ): AsyncGenerator<Uint8Array, void, void> {
    for await (const whole of body)
      for await (const bytes of this.limit && !isPacedLater ? this.limit.paced(whole) : [whole]) {
        this.bytes(bytes.length)
        yield bytes
      }
  }

  bytes(count: number): void {
    this.#bytes += count
    this.#showProgress()
  }

  /** Counts one completed file. */
  file(): void {
    this.#filesCount++
    this.#showProgress()
  }

  /** Passes the result of a write through, and warns once if its data reached only one machine. */
  written<Result extends object>(result: Result): Result {
    if (this.#hasSingleCopy || !('hasSingleCopy' in result && result.hasSingleCopy)) return result
    this.#hasSingleCopy = true
    this.warn('warning: stored on one machine only; the other copies are made when more machines are up')
    return result
  }

  /** Adds the totals of a finished transfer, whose progress has already been shown. */
  add(transfer: TransferReport): void {
    const { filesCount, bytes, passed } = this.written(transfer)
    this.#skippedCount += passed?.count ?? 0
    this.#filesCount += filesCount
    this.#bytes += bytes
  }

  /** Reports a socket, pipe or device that is not copied. */
  skip(path: string): void {
    this.#skippedCount++
    this.warn(`skipped ${path}: it is a socket, pipe or device`)
  }

  keptStricter(): void {
    this.#stricterCount++
  }

  lostGroup(): void {
    this.#lostGroupsCount++
  }

  /** Says how many entries have stricter permissions than their sources, if any. `remedy` is how to widen them. */
  reportStricter(remedy = '`roost fs chmod`'): void {
    const [kept, lost] = [this.#stricterCount, this.#lostGroupsCount].map((count) =>
      count === 0 ? undefined : `${count} ${count === 1 ? 'entry' : 'entries'}`,
    )
    if (kept) this.warn(`kept the volume's stricter permissions on ${kept}; to widen them, use ${remedy}`)
    if (lost) this.warn(`left out the source's group on ${lost}, because it is another volume's or you are not in it`)
  }

  warn(text: string): void {
    this.clear()
    this.#output.progress(text, 'warning')
  }

  /** Clears the progress line to make way for other output. */
  clear(): void {
    this.#line.end()
  }

  get totals(): {
    readonly filesCount: number
    readonly bytes: number
    readonly skippedCount?: number
    readonly hasSingleCopy?: true
  } {
    return {
      filesCount: this.#filesCount,
      bytes: this.#bytes,
      ...(this.#skippedCount > 0 && { skippedCount: this.#skippedCount }),
      ...(this.#hasSingleCopy && { hasSingleCopy: true }),
    }
  }

  /** Clears the progress line and prints the totals if `--json` is set. */
  end(remedy?: string): void {
    this.clear()
    this.reportStricter(remedy)
    this.#output.document(this.totals)
  }

  #showProgress(): void {
    this.#line.update(() =>
      this.#filesCount === 0 && this.#expectedBytes > 0
        ? barText(this.#bytes, this.#expectedBytes, this.#line.tookMs)
        : `${sizeText(this.#bytes)} so far, ${completedText(this.#filesCount)}`,
    )
  }
}
