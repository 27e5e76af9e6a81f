import { crc32 } from 'node:zlib'
import { unreadableFile } from './frames.ts'

/** The part of a file that has been passed on, so that another reading of the file can continue it. */
export class FilePrefix {
  #bytes = 0
  #crc = 0

  /**
   * Yields what follows the prefix, and adds it. Throws if the file starts otherwise, but only at its end, where the next
   * one starts.
   */
  async *continueFrom(file: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
    const expected = this.#crc
    let [left, crc] = [this.#bytes, 0]
    for await (const data of file) {
      const [skipped, rest] = [data.subarray(0, left), data.subarray(left)]
      if (skipped.length > 0) crc = crc32(skipped, crc)
      left -= skipped.length
      if (rest.length === 0 || crc !== expected) continue
      this.#bytes += rest.length
      this.#crc = crc32(rest, this.#crc)
      yield rest
    }
    if (left > 0 || crc !== expected) throw unreadableFile('the file changed while it was being read')
  }
}
