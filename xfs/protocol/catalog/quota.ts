import { posixError } from './posix.ts'
import type { Reservation, Rows, Volume } from './rows.ts'

/** The maximum number of reservations in a volume. Every write scans all of them. */
export const RESERVATIONS_COUNT_MAX = 64

/** The member, group time and path of a request for space. */
interface Want {
  readonly by: number
  readonly atMs: number
  readonly path: string
}

/**
 * Tracks a volume's usage against its quota. A member can reserve part of the quota for a limited time, as in the
 * Storage Resource Manager (OGF GFD.129). Others cannot use that space, and the member's own writes use it first.
 */
export class Quota {
  readonly #rows: Rows

  constructor(rows: Rows) {
    this.#rows = rows
  }

  /** Returns the unexpired reservations. */
  reservations(atMs: number): readonly (Reservation & { readonly member: number })[] {
    return [...this.#rows.reservations.entriesFrom('')]
      .map(([member, reservation]) => ({ member: Number(member), ...reservation }))
      .filter(({ untilMs }) => untilMs > atMs)
  }

  /** Throws `EDQUOT` unless `moreBytes` are available to the member. */
  require(moreBytes: number, { by, atMs, path }: Want): void {
    const { usedBytes, quotaBytes } = this.#volume
    if (moreBytes <= 0 || quotaBytes === undefined) return
    if (usedBytes + moreBytes > quotaBytes) throw posixError('EDQUOT', path)
    if (usedBytes + moreBytes + this.#reservedBytes(atMs, by) > quotaBytes)
      throw posixError('EDQUOT', path, 'the remaining quota is reserved by other members')
  }

  /** Throws `EDQUOT` if a new quota would be too small for the existing reservations. */
  requireKept(quotaBytes: number, { atMs, path }: Omit<Want, 'by'>): void {
    const reservedBytes = this.#reservedBytes(atMs)
    if (reservedBytes > 0 && this.#volume.usedBytes + reservedBytes > quotaBytes)
      throw posixError('EDQUOT', path, `the new quota is too small for the ${reservedBytes} bytes that are reserved`)
  }

  /** Records a change in usage, and charges any growth to the member's reservation. */
  use(bytes: number, by?: number): void {
    this.#rows.volume.set('', { ...this.#volume, usedBytes: this.#volume.usedBytes + bytes })
    if (by === undefined || bytes <= 0) return
    const own = this.#rows.reservations.get(String(by))
    if (own === undefined || own.bytes <= bytes) this.release(by)
    else this.#rows.reservations.set(String(by), { ...own, bytes: own.bytes - bytes })
  }

  /** Sets a member's reservation, replacing any earlier one. */
  reserve(reservation: Reservation, want: Want): void {
    const { by, atMs, path } = want
    if (this.#volume.quotaBytes === undefined)
      throw posixError('EINVAL', path, 'cannot reserve space in a volume without a quota')
    this.require(reservation.bytes, want)
    if (this.reservations(atMs).filter(({ member }) => member !== by).length >= RESERVATIONS_COUNT_MAX)
      throw posixError('EDQUOT', path, `a volume can have at most ${RESERVATIONS_COUNT_MAX} reservations`)
    this.#rows.reservations.set(String(by), reservation)
  }

  release(member: number): void {
    this.#rows.reservations.delete(String(member))
  }

  /** Removes expired reservations. */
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
