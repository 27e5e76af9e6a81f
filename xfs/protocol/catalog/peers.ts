import type { PeerId, SortedTable } from '../../../overlay/index.ts'

/** Maps the ids of members and stores to the compact numbers used in rows. */
export class Peers {
  readonly #rows: SortedTable<PeerId>
  /** The reverse index, rebuilt on demand after a restore. */
  #numbers: Map<PeerId, number> | undefined

  constructor(rows: SortedTable<PeerId>) {
    this.#rows = rows
  }

  /** Drops the reverse index. Call it when the rows are replaced. */
  forget(): void {
    this.#numbers = undefined
  }

  peerOf(number: number): PeerId {
    return this.#rows.get(String(number))!
  }

  /** Returns a peer's number, or undefined if the catalog has never seen the peer. */
  find(peer: PeerId): number | undefined {
    this.#numbers ??= new Map([...this.#rows.entriesFrom('')].map(([number, known]) => [known, Number(number)]))
    return this.#numbers.get(peer)
  }

  /** Returns a peer's number, assigning one if necessary. */
  numberOf(peer: PeerId): number {
    const known = this.find(peer)
    if (known !== undefined) return known
    const number = this.#rows.size
    this.#rows.set(String(number), peer)
    this.#numbers!.set(peer, number)
    return number
  }
}
