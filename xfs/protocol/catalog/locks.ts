import { shape, type SortedTable } from '../../../overlay/index.ts'
import { conflicting, locked, unlocked, type LockedRange } from './lock-ranges.ts'
import { posixError } from './posix.ts'

/** The lease of a lock, in group time. A crashed node blocks other users of its locked files for this long. */
export const LOCK_MS = 30_000
/** The maximum number of handles with locks in a volume. Each may lock up to `RANGES_COUNT_MAX` ranges. */
const HANDLES_COUNT_MAX = 10_000
export const RANGES_COUNT_MAX = 256

/** The owner of locks: a file handle that a node has opened for a member. */
export interface LockHolder {
  readonly inode: number
  readonly node: number
  readonly member: number
  /** The handle's number, chosen by the node. */
  readonly handle: number
}

export interface HeldLocks {
  /** When the lease expires, in group time. */
  readonly untilMs: number
  readonly ranges: readonly LockedRange[]
}

const integer = shape.integer()
export const heldLocksShape: shape.Shape<HeldLocks> = shape.record({
  untilMs: shape.real,
  ranges: shape.list(shape.record({ from: integer, until: integer, isExclusive: shape.boolean }), RANGES_COUNT_MAX),
})

/**
 * Advisory byte-range locks with `fcntl` semantics. A lock lasts as long as its holder renews it, and ends at the first
 * command that finds it expired. All replicas therefore see it end at the same log position, and reject writes made
 * under it from then on.
 */
export class Locks {
  readonly #rows: SortedTable<HeldLocks>

  constructor(rows: SortedTable<HeldLocks>) {
    this.#rows = rows
  }

  /** Acquires a lock. Throws `EAGAIN` if another handle has a conflicting one. */
  lock(
    holder: LockHolder,
    wanted: LockedRange,
    { atMs, path }: { readonly atMs: number; readonly path: string },
  ): void {
    const own = keyOf(holder)
    for (const [key, { untilMs, ranges }] of [...this.#of(holder.inode)]) {
      if (untilMs <= atMs) this.#rows.delete(key)
      else if (key !== own && conflicting(ranges, wanted)) throw posixError('EAGAIN', path)
    }
    const ranges = locked(this.#rows.get(own)?.ranges ?? [], wanted)
    if (ranges.length > RANGES_COUNT_MAX)
      throw posixError('ENOLCK', path, `a handle can lock at most ${RANGES_COUNT_MAX} ranges`)
    if (!this.#rows.get(own)) this.#requireCapacity(atMs, path)
    this.#rows.set(own, { untilMs: atMs + LOCK_MS, ranges })
  }

  /** Unlocks a range, which need not be locked. */
  unlock(holder: LockHolder, range: Pick<LockedRange, 'from' | 'until'>): void {
    const own = keyOf(holder)
    const held = this.#rows.get(own)
    const ranges = unlocked(held?.ranges ?? [], range)
    if (ranges.length > 0) this.#rows.set(own, { ...held!, ranges })
    else this.#rows.delete(own)
  }

  renew(holder: LockHolder, atMs: number): void {
    this.#rows.set(keyOf(holder), { ...this.require(holder, atMs), untilMs: atMs + LOCK_MS })
  }

  /**
   * Returns a handle's locks. Throws `ENOLCK` if they have expired, since another handle may have used the file since.
   */
  require(holder: LockHolder, atMs: number): HeldLocks {
    const held = this.#rows.get(keyOf(holder))
    if (held && atMs < held.untilMs) return held
    throw posixError('ENOLCK', `inode ${holder.inode}`, 'the lock expired because it was not renewed in time')
  }

  /** Yields the locks on a file that are valid at the given time. */
  *held(inode: number, atMs: number): Generator<{ readonly holder: LockHolder; readonly range: LockedRange }, void> {
    for (const [key, { untilMs, ranges }] of this.#of(inode))
      if (atMs < untilMs) for (const range of ranges) yield { holder: parseHolderKey(key), range }
  }

  *#of(inode: number): Generator<[string, HeldLocks], void> {
    const prefix = `${inode}/`
    for (const row of this.#rows.entriesFrom(prefix)) {
      if (!row[0].startsWith(prefix)) return
      yield row
    }
  }

  #requireCapacity(atMs: number, path: string): void {
    if (this.#rows.size < HANDLES_COUNT_MAX) return
    for (const [key, { untilMs }] of [...this.#rows.entriesFrom('')]) if (untilMs <= atMs) this.#rows.delete(key)
    if (this.#rows.size >= HANDLES_COUNT_MAX)
      throw posixError('ENOLCK', path, `too many locked files in this volume (limit: ${HANDLES_COUNT_MAX})`)
  }
}

function keyOf({ inode, node, member, handle }: LockHolder): string {
  return [inode, node, member, handle].join('/')
}

function parseHolderKey(key: string): LockHolder {
  const [inode, node, member, handle] = key.split('/').map(Number) as [number, number, number, number]
  return { inode, node, member, handle }
}
