import type { Output } from '../../../overlay/contract/index.ts'
import { printableLine } from '../../../lib/terminal/index.ts'
import type { OutputStream } from '../../protocol/index.ts'
import { unitName } from '../../client/index.ts'
import type { SharedStream } from './shared-stream.ts'

export interface WriterOptions {
  readonly stream: OutputStream
  readonly unit: number
  /** The array element, if several elements are shown together. */
  readonly element?: number | undefined
  /** What to call the unit instead of its number. */
  readonly name?: string | undefined
  /** Prefixes each line with `[name] `. */
  readonly label: boolean
  /** Prefixes each line with this and a tab instead. Long lines stay whole, so no other unit may print meanwhile. */
  readonly tag?: string | undefined
  /** Keeps lines without a prefix whole. Set it if other units print at the same time. */
  readonly shared?: Readonly<Record<OutputStream, SharedStream>> | undefined
  /** With `--json`, prints each chunk as a record: `{ element, unit, stream, offset, base64 }`. */
  readonly record?: boolean
  /** Marks the output for `Output.erase`. */
  readonly author?: object
}

/** Longer lines are printed in parts. With a label, each part is a line of its own. */
const LINE_BYTES_MAX = 64 * 1024
const NEWLINE = 0x0a

/** Copies a unit's output to this process. Prefixed output is buffered by line, so that units never share a line. */
export class OutputWriter {
  readonly #output: Output
  readonly #options: WriterOptions
  readonly #label: Uint8Array
  readonly #shared: SharedStream | undefined
  #rest: Uint8Array = new Uint8Array(0)
  #offset = 0
  #isMidLine = false

  constructor(output: Output, options: WriterOptions) {
    this.#output = output
    this.#options = options
    this.#shared = options.shared?.[options.stream]
    const { tag, name = unitName(options.unit, options.element) } = options
    this.#label = Buffer.from(
      tag === undefined ? `[${printableLine(name)}] ` : `${printableLine(tag.replaceAll('\t', ' '))}\t`,
    )
  }

  /** How much of the unit's output has been written. */
  get bytes(): number {
    return this.#offset
  }

  /** Whether other units' output would split what this one has begun to print. */
  get isMidway(): boolean {
    return this.#shared?.isMidway(this) === true
  }

  async write(bytes: Uint8Array): Promise<void> {
    this.#record(bytes)
    if (this.#shared) return this.#shared.write(this, bytes, this.#options.author)
    if (!this.#options.label && this.#options.tag === undefined) {
      this.#output.write(this.#options.stream, bytes, this.#options.author)
      return
    }
    let rest: Uint8Array = Buffer.concat([this.#rest, bytes])
    for (let end = rest.indexOf(NEWLINE); end !== -1; end = rest.indexOf(NEWLINE)) {
      this.#line(rest.subarray(0, end + 1))
      rest = rest.subarray(end + 1)
    }
    while (rest.length > LINE_BYTES_MAX) {
      const part = rest.subarray(0, LINE_BYTES_MAX)
      this.#line(this.#options.tag === undefined ? Buffer.concat([part, Uint8Array.of(NEWLINE)]) : part)
      rest = rest.subarray(LINE_BYTES_MAX)
    }
    this.#rest = rest
  }

  /** Lets other units print while this one cannot be read. An unfinished line is kept. */
  pause(): void {
    this.#shared?.release(this)
  }

  /** Ends a writer whose output was erased. */
  discard(): void {
    this.#shared?.discard(this)
  }

  /** Flushes any output after the last newline. */
  async end(): Promise<void> {
    if (this.#shared) return this.#shared.end(this)
    if (this.#rest.length > 0) this.#line(Buffer.concat([this.#rest, Uint8Array.of(NEWLINE)]))
    this.#rest = new Uint8Array(0)
  }

  #record(bytes: Uint8Array): void {
    const { element, unit, stream, record } = this.#options
    if (record) {
      const base64 = Buffer.from(bytes).toString('base64')
      this.#output.record({ ...(element !== undefined && { element }), unit, stream, offset: this.#offset, base64 })
    }
    this.#offset += bytes.length
  }

  #line(line: Uint8Array): void {
    const bytes = this.#isMidLine ? line : Buffer.concat([this.#label, line])
    this.#isMidLine = line.at(-1) !== NEWLINE
    this.#output.write(this.#options.stream, bytes, this.#options.author)
  }
}
