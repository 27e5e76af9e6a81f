import { shape, type SortedTable } from '../../../overlay/index.ts'
import { conflicting, locked, unlocked, type LockedRange } from './lock-ranges.ts'
import { posixError } from './posix.ts'

/** How long locks are kept of a handle that is not heard of, by the group's time: a machine that dies keeps others from its files for as long. */
export const LOCK_MS = 30_000
/** Handles with locks, of the whole volume, and ranges that one of them may have. */
const HANDLES_COUNT_MAX = 10_000
export const RANGES_COUNT_MAX = 256

/** Who has locks: a file that a node has open for a member. */
export interface LockHolder {
  readonly inode: number
  readonly node: number
  readonly member: number
  /** As the node calls it. */
  readonly handle: number
}

export interface HeldLocks {
  /** The group's time. */
  readonly untilMs: number
  readonly ranges: readonly LockedRange[]
}

const integer = shape.integer()
export const heldLocksShape: shape.Shape<HeldLocks> = shape.record({
  untilMs: shape.real,
  ranges: shape.list(shape.record({ from: integer, until: integer, isExclusive: shape.boolean }), RANGES_COUNT_MAX),
})

/**
 * Locks on ranges of files, as `fcntl` has them: they bind who asks for locks, and nobody else. A lock is there as long as its holder says so every now and then, and ends
 * with the first command that finds it over: that stands in the log, so that all replicas see it end at the same place, and whoever writes under a lock is refused from there on.
 */
export class Locks {
  readonly #rows: SortedTable<HeldLocks>

  constructor(rows: SortedTable<HeldLocks>) {
    this.#rows = rows
  }

  /** `EAGAIN` while others have a lock there that does not go with it. */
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
    if (ranges.length > RANGES_COUNT_MAX) throw posixError('ENOLCK', path, `it has ${RANGES_COUNT_MAX} locks already`)
    if (!this.#rows.get(own)) this.#requireRoom(atMs, path)
    this.#rows.set(own, { untilMs: atMs + LOCK_MS, ranges })
  }

  /** Of what is not locked too. */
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

  /** `ENOLCK` where its locks are over, and others may have been there since. */
  require(holder: LockHolder, atMs: number): HeldLocks {
    const held = this.#rows.get(keyOf(holder))
    if (held && atMs < held.untilMs) return held
    throw posixError(
      'ENOLCK',
      `inode ${holder.inode}`,
      'its lock is over: whoever had it was not heard of for too long',
    )
  }

  /** All of a file at a time. */
  *held(inode: number, atMs: number): Generator<{ readonly holder: LockHolder; readonly range: LockedRange }, void> {
    for (const [key, { untilMs, ranges }] of this.#of(inode))
      if (atMs < untilMs) for (const range of ranges) yield { holder: holderOf(key), range }
  }

  *#of(inode: number): Generator<[string, HeldLocks], void> {
    const prefix = `${inode}/`
    for (const row of this.#rows.entriesFrom(prefix)) {
      if (!row[0].startsWith(prefix)) return
      yield row
    }
  }

  #requireRoom(atMs: number, path: string): void {
    if (this.#rows.size < HANDLES_COUNT_MAX) return
    for (const [key, { untilMs }] of [...this.#rows.entriesFrom('')]) if (untilMs <= atMs) this.#rows.delete(key)
    if (this.#rows.size >= HANDLES_COUNT_MAX)
      throw posixError('ENOLCK', path, `${HANDLES_COUNT_MAX} files of this volume are locked already`)
  }
}

function keyOf({ inode, node, member, handle }: LockHolder): string {
  return [inode, node, member, handle].join('/')
}

function holderOf(key: string): LockHolder {
  const [inode, node, member, handle] = key.split('/').map(Number) as [number, number, number, number]
  return { inode, node, member, handle }
}
