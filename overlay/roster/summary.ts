import type { Crypto } from '../env/index.ts'
import { hashText } from './statement.ts'

/** A two-level hash tree over statement ids, with which two nodes find the parts of their rosters that differ. */
export class Summary {
  readonly #crypto: Pick<Crypto, 'hash'>
  readonly #buckets = new Map<string, { readonly ids: string[]; hash?: string }>()
  #digest: string | undefined

  constructor(crypto: Pick<Crypto, 'hash'>) {
    this.#crypto = crypto
  }

  add(id: string): void {
    const ids = this.#buckets.get(id.charAt(0))?.ids ?? []
    ids.push(id)
    this.#buckets.set(id.charAt(0), { ids })
    this.#digest = undefined
  }

  /** The hash of the whole set. */
  get digest(): string {
    return (this.#digest ??= hashText(this.buckets, this.#crypto))
  }

  /** For each first character of an id, that character followed by the hash of all such ids. */
  get buckets(): string[] {
    return [...this.#buckets]
      .map(([letter, bucket]) => letter + (bucket.hash ??= hashText(bucket.ids.toSorted(), this.#crypto)))
      .sort()
  }

  /** Returns a test for whether a node with these buckets may lack a statement. */
  mayLack(theirs: readonly string[]): (id: string) => boolean {
    const letters = new Set(this.buckets.filter((bucket) => !theirs.includes(bucket)).map(([letter]) => letter))
    return (id) => letters.has(id.charAt(0))
  }
}
