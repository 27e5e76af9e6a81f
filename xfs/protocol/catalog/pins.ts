import type { Deadlines } from './deadlines.ts'
import { posixError } from './posix.ts'
import type { Tree } from './tree.ts'

/** The maximum number of members that can pin one file at the same time. */
export const PINS_COUNT_MAX = 32

export interface Pin {
  readonly member: number
  readonly untilMs: number
}

/**
 * A pin protects a file's contents and replicas for one member until a deadline in group time, as in the Storage
 * Resource Manager (OGF GFD.129). Pins are keyed by the file's map, which cannot change while the file is pinned and is
 * all that the code that drops replicas knows about a file.
 */
export class Pins {
  readonly #ends: Deadlines
  readonly #tree: Tree

  constructor(ends: Deadlines, tree: Tree) {
    this.#ends = ends
    this.#tree = tree
  }

  /** Returns a file's unexpired pins. */
  of(inode: number, atMs: number): Pin[] {
    return this.#below(this.#prefixOf(inode), atMs)
  }

  isOnMap(map: number, atMs: number): boolean {
    return this.#below(`${map}/`, atMs).length > 0
  }

  /** Adds or extends a pin. Never shortens one, because another of the member's programs may rely on it. */
  pin(inode: number, { member, untilMs }: Pin, { atMs, path }: { readonly atMs: number; readonly path: string }): void {
    if (this.of(inode, atMs).filter((pin) => pin.member !== member).length >= PINS_COUNT_MAX)
      throw posixError('EDQUOT', path, `a file can be pinned by at most ${PINS_COUNT_MAX} members`)
    const key = this.#prefixOf(inode) + member
    this.#ends.set(key, Math.max(untilMs, this.#ends.get(key) ?? 0))
  }

  unpin(inode: number, member: number): void {
    this.#ends.set(this.#prefixOf(inode) + member, undefined)
  }

  /** Throws `EBUSY` if the file is pinned. */
  requireNone(inode: number, atMs: number, path: string): void {
    if (this.of(inode, atMs).length > 0) throw posixError('EBUSY', path)
  }

  #prefixOf(inode: number): string {
    return `${this.#tree.inode(inode).map ?? `empty-${inode}`}/`
  }

  #below(prefix: string, atMs: number): Pin[] {
    const pins = this.#ends.below(prefix).map(([member, untilMs]) => ({ member: Number(member), untilMs }))
    return pins.filter(({ untilMs }) => untilMs > atMs)
  }
}
