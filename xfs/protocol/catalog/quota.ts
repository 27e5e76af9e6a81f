import { posixError } from './posix.ts'
import type { Reservation, Rows, Volume } from './rows.ts'

/** Members who can have room reserved in one volume: each write looks at all of them. */
export const RESERVATIONS_COUNT_MAX = 64

/** For whom room is wanted, when by the group's time, and for which path. */
interface Want {
  readonly by: number
  readonly atMs: number
  readonly path: string
}

/**
 * What the files of a volume have together, and what is left of its quota. A member may reserve some of that for a time (the Storage Resource Manager's space
 * reservation: OGF GFD.129): nobody else gets it, and what they write comes out of it first.
 */
export class Quota {
  readonly #rows: Rows

  constructor(rows: Rows) {
    this.#rows = rows
  }

  /** Those that are not over, by member. */
  reservations(atMs: number): readonly (Reservation & { readonly member: number })[] {
    return [...this.#rows.reservations.entriesFrom('')]
      .map(([member, reservation]) => ({ member: Number(member), ...reservation }))
      .filter(({ untilMs }) => untilMs > atMs)
  }

  /** `EDQUOT` where so much more is not there for this member. */
  require(moreBytes: number, { by, atMs, path }: Want): void {
    const { usedBytes, quotaBytes } = this.#volume
    if (moreBytes <= 0 || quotaBytes === undefined) return
    if (usedBytes + moreBytes > quotaBytes) throw posixError('EDQUOT', path)
    if (usedBytes + moreBytes + this.#reservedBytes(atMs, by) > quotaBytes)
      throw posixError('EDQUOT', path, 'the room that the volume has left is reserved for others')
  }

  /** `EDQUOT` where with this quota reservations could not be kept. */
  requireKept(quotaBytes: number, { atMs, path }: Omit<Want, 'by'>): void {
    const reservedBytes = this.#reservedBytes(atMs)
    if (reservedBytes > 0 && this.#volume.usedBytes + reservedBytes > quotaBytes)
      throw posixError('EDQUOT', path, `${reservedBytes} bytes are reserved, which that would not leave`)
  }

  /** Files have so many bytes more, or fewer, by what a member did. */
  use(bytes: number, by?: number): void {
    this.#rows.volume.set('', { ...this.#volume, usedBytes: this.#volume.usedBytes + bytes })
    if (by === undefined || bytes <= 0) return
    const own = this.#rows.reservations.get(String(by))
    if (own === undefined || own.bytes <= bytes) this.release(by)
    else this.#rows.reservations.set(String(by), { ...own, bytes: own.bytes - bytes })
  }

  /** In the place of what the member had. */
  reserve(reservation: Reservation, want: Want): void {
    const { by, atMs, path } = want
    if (this.#volume.quotaBytes === undefined)
      throw posixError('EINVAL', path, 'room is reserved out of a quota, and the volume has none')
    this.require(reservation.bytes, want)
    if (this.reservations(atMs).filter(({ member }) => member !== by).length >= RESERVATIONS_COUNT_MAX)
      throw posixError('EDQUOT', path, `${RESERVATIONS_COUNT_MAX} members have reserved room already`)
    this.#rows.reservations.set(String(by), reservation)
  }

  release(member: number): void {
    this.#rows.reservations.delete(String(member))
  }

  /** Forgets those that are over. */
  sweep(atMs: number): void {
    for (const { member, untilMs } of this.reservations(0)) if (untilMs <= atMs) this.release(member)
  }

  #reservedBytes(atMs: number, except?: number): number {
    return this.reservations(atMs).reduce((sum, { member, bytes }) => sum + (member === except ? 0 : bytes), 0)
  }

  get #volume(): Volume {
    return this.#rows.volume.get('')!
  }
}
