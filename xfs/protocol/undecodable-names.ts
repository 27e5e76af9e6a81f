import { RoostError } from '../../overlay/index.ts'

/** How many paths the error lists. Further paths are only counted. */
const LISTED_COUNT_MAX = 20

/** Collects the entries that a copy skips because their name or link target is not valid UTF-8. */
export class UndecodableNames {
  readonly #paths: string[] = []
  #count = 0

  add(path: string): void {
    if (++this.#count <= LISTED_COUNT_MAX) this.#paths.push(path)
  }

  /** Throws `TRANSFER_FAILED` if any entry was skipped. Call it after everything else has been copied. */
  requireNone(): void {
    if (this.#count === 0) return
    const more = this.#count > LISTED_COUNT_MAX ? ` and ${this.#count - LISTED_COUNT_MAX} more` : ''
    throw new RoostError(
      'TRANSFER_FAILED',
      `skipped because the name or link target is not valid UTF-8: ${this.#paths.join(', ')}${more}`,
      {
        hint: 'the other files were copied; rename these (`convmv` converts whole trees) and copy again',
        data: { paths: this.#paths, count: this.#count },
      },
    )
  }
}

/** Formats a name for a message, with every byte outside ASCII escaped: `caf\xe9`. */
export function escapeName(name: Uint8Array): string {
  return Array.from(name, (byte) => (byte < 0x80 ? String.fromCodePoint(byte) : `\\x${byte.toString(16)}`)).join('')
}
