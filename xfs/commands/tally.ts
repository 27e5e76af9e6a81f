import type { Output } from '../../overlay/contract/index.ts'
import type { TransferReport } from '../service/index.ts'
import { sizeText, wholeText } from './format.ts'
import { barText, ProgressLine } from './progress-line.ts'

/** What a command has copied so far, said on stderr where it takes long. */
export class Tally {
  readonly #output: Output
  readonly #line: ProgressLine
  #filesCount = 0
  #skippedCount = 0
  #bytes = 0
  #expectedBytes = 0

  constructor(output: Output) {
    this.#output = output
    this.#line = new ProgressLine(output)
  }

  /** A file of this size begins: until the first is whole there is a bar. */
  expect(sizeBytes: number): void {
    this.#expectedBytes += sizeBytes
  }

  /** Bytes on their way through here are counted. */
  async *counting(body: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
    for await (const bytes of body) {
      this.bytes(bytes.length)
      yield bytes
    }
  }

  bytes(count: number): void {
    this.#bytes += count
    this.#say()
  }

  /** One more is whole. */
  file(): void {
    this.#filesCount++
    this.#say()
  }

  /** What the daemon has copied, and whoever waited has said. */
  add({ filesCount, bytes, passed }: TransferReport): void {
    this.#skippedCount += passed?.count ?? 0
    this.#filesCount += filesCount
    this.#bytes += bytes
  }

  /** Reports a socket, pipe or device that is not copied. */
  skip(path: string): void {
    this.#skippedCount++
    this.#line.end()
    this.#output.progress(`${path} is passed by: it is a socket, a pipe or a device`)
  }

  /** The command is over. */
  end(): void {
    this.#line.end()
    this.#output.document({
      filesCount: this.#filesCount,
      bytes: this.#bytes,
      ...(this.#skippedCount > 0 && { skippedCount: this.#skippedCount }),
    })
  }

  #say(): void {
    this.#line.say(() =>
      this.#filesCount === 0 && this.#expectedBytes > 0
        ? barText(this.#bytes, this.#expectedBytes, this.#line.tookMs)
        : `${sizeText(this.#bytes)} so far, ${wholeText(this.#filesCount)}`,
    )
  }
}
