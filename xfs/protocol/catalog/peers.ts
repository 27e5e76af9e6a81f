import { shape, type PeerId, type SortedTable } from '../../../overlay/index.ts'
import { GROUP, type MemberRights } from './access.ts'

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

  /** Converts an ACL's member ids to numbers. */
  numbered(rights: MemberRights): MemberRights {
    const keyOf = (id: string): string | number => (id === GROUP ? id : this.numberOf(shape.peerId(id, 'an ACL entry')))
    return Object.fromEntries(Object.entries(rights).map(([id, bits]) => [keyOf(id), bits]))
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
