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
  /** The allowance of the mount whose write is being applied. */
  #creditBytes = 0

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
    if (moreBytes <= this.#creditBytes || quotaBytes === undefined) return
    if (usedBytes + moreBytes > quotaBytes) throw posixError('EDQUOT', path)
    if (usedBytes + moreBytes + this.#reservedBytes(atMs, by) > quotaBytes)
      throw posixError('EDQUOT', path, 'the remaining quota is reserved by other members')
    if (moreBytes > this.availableBytes({ by, atMs }) + this.#creditBytes)
      throw posixError('EDQUOT', path, 'the remaining quota is reserved for files that mounts are writing')
  }

  /** Returns the part of the quota that is neither used, nor reserved by other members or by mounts. */
  availableBytes({ by, atMs }: Omit<Want, 'path'>): number {
    const { usedBytes, quotaBytes = Infinity } = this.#volume
    return quotaBytes - usedBytes - this.#reservedBytes(atMs, by) - this.#rows.mounts.allowancesBytes
  }

  /** Applies a mount's write and charges it to the mount's allowance, which holds even if the quota was lowered. */
  withAllowance<Result>(key: string, write: () => Result): Result {
    const { allowances } = this.#rows.mounts
    const [held, { usedBytes }] = [allowances.get(key), this.#volume]
    if (!held) return write()
    this.#creditBytes = held.bytes
    try {
      return write()
    } finally {
      this.#creditBytes = 0
      const bytes = held.bytes - Math.max(0, this.#volume.usedBytes - usedBytes)
      if (bytes > 0) allowances.set(key, { ...held, bytes })
      else allowances.delete(key)
    }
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
