import { crc32 } from 'node:zlib'
import type { OutputWriter } from './output-writer.ts'
import type { RestartPoint } from './restarts.ts'

/** How much of the start and of the end of the output is remembered. The rest is compared by its checksum. */
const EDGE_BYTES = 16 * 1024
const NEWLINE = 0x0a
const RETURN = 0x0d

/**
 * Makes one stream of the stdout of a unit's attempts, for a reader from which nothing can be taken back.
 *
 * If an attempt begins with all that was printed, that part is skipped. Otherwise it is printed whole, and the result is
 * right only if it continues where the last one stopped.
 */
export class JoinedStdout {
  readonly writer: OutputWriter
  /** Whether what was printed may repeat or lack something. */
  isMixed = false
  readonly #printed = new Fingerprint()
  /** Set until it is known whether the attempt repeats what was printed. */
  #comparison: { readonly point: RestartPoint; readonly read: Fingerprint } | undefined
  /** The output before and after the last point at which an attempt took over. */
  #seam: { readonly before: Buffer; readonly after: Fingerprint } | undefined

  constructor(writer: OutputWriter) {
    this.writer = writer
  }

  /** Prepares for the next attempt, after the last write of the previous one. */
  restart(point: RestartPoint): void {
    const continues = point === 'same-process' || point === 'last-files'
    if (continues && this.#comparison) point = this.#comparison.point
    this.#checkSeam()
    this.#comparison = undefined
    if (this.#printed.bytes === 0) return
    if (this.writer.isMidway) this.isMixed = true
    if (point === 'same-process') return
    this.#comparison = { point, read: new Fingerprint() }
    // In output such as a row of dots, a continuation looks like a repetition.
    const { head, tail } = this.#printed
    const isPeriodic = overlaps(tail.subarray(tail.indexOf(NEWLINE) + 1), head)
    if (this.writer.isMidway || (isPeriodic && point !== 'beginning')) this.#stopComparing()
  }

  /** Prints what is new in a chunk. Returns false if the attempt differs, and must be read again from its start. */
  async write(chunk: Uint8Array): Promise<boolean> {
    const printed = this.#printed
    if (this.#comparison) {
      const { read } = this.#comparison
      const repeated = chunk.subarray(0, printed.bytes - read.bytes)
      read.add(repeated)
      const isWhole = read.bytes === printed.bytes
      if (!startsWith(printed.head, read.head) || (isWhole && read.checksum !== printed.checksum)) {
        this.#stopComparing()
        return false
      }
      if (isWhole) this.#comparison = undefined
      chunk = chunk.subarray(repeated.length)
    }
    if (chunk.length === 0) return true
    printed.add(chunk)
    if (this.#seam && this.#seam.after.bytes < EDGE_BYTES) this.#seam.after.add(chunk)
    await this.writer.write(chunk)
    return true
  }

  /** Notes the end of an attempt's stream. Returns whether it must be read again from its start. */
  endAttempt(): boolean {
    // An attempt that has only repeated a part of the output adds nothing, and the next one may get further.
    if (this.#comparison?.point !== 'last-files') return false
    this.#stopComparing()
    return true
  }

  /** Prints any unfinished line after the last attempt. `isMixed` is final afterwards. */
  async end(): Promise<void> {
    this.#stopComparing()
    this.#checkSeam()
    await this.writer.end()
  }

  /** Concludes that the attempt does not repeat what was printed. */
  #stopComparing(): void {
    if (!this.#comparison) return
    const { tail } = this.#printed
    // A program that was stopped in the middle of a line has probably lost the rest of its buffer.
    const lastLine = tail.subarray(tail.lastIndexOf(NEWLINE) + 1)
    const isTorn = lastLine.length > 0 && !lastLine.includes(RETURN)
    if (this.#comparison.point !== 'last-files' || isTorn) this.isMixed = true
    this.#seam = { before: tail, after: new Fingerprint() }
    this.#comparison = undefined
  }

  #checkSeam(): void {
    if (this.#seam && overlaps(this.#seam.before, this.#seam.after.head)) this.isMixed = true
    this.#seam = undefined
  }
}

/** Identifies a stream of any length. */
class Fingerprint {
  bytes = 0
  checksum = 0
  head: Buffer = Buffer.alloc(0)
  tail: Buffer = Buffer.alloc(0)

  add(chunk: Uint8Array): void {
    if (chunk.length === 0) return
    if (this.bytes < EDGE_BYTES) this.head = Buffer.concat([this.head, chunk.subarray(0, EDGE_BYTES - this.bytes)])
    const end = chunk.subarray(-EDGE_BYTES)
    this.tail = Buffer.concat([this.tail.subarray(Math.max(0, this.tail.length + end.length - EDGE_BYTES)), end])
    this.checksum = crc32(chunk, this.checksum)
    this.bytes += chunk.length
  }
}

/** Returns whether `after` starts with the last lines of `before`. Blank lines do not count. */
function overlaps(before: Buffer, after: Buffer): boolean {
  for (let start = 0; before.includes(NEWLINE, start); start = before.indexOf(NEWLINE, start) + 1) {
    const lines = before.subarray(start)
    if (startsWith(after, lines) && /\S/.test(lines.toString('latin1'))) return true
  }
  return false
}

function startsWith(bytes: Buffer, start: Buffer): boolean {
  return bytes.subarray(0, start.length).equals(start)
}
