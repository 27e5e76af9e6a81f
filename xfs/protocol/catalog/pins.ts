import type { Deadlines } from './deadlines.ts'
import { posixError } from './posix.ts'
import type { Tree } from './tree.ts'

/** Members who can have pinned one file at a time. */
export const PINS_COUNT_MAX = 32

export interface Pin {
  readonly member: number
  readonly untilMs: number
}

/**
 * A pin keeps a file as it is and where it is, for a time and for one member (the Storage Resource Manager's pin: OGF GFD.129). Times are the group's. A pinned
 * file has one map all along, so that its pins are kept under that: who gives up copies knows nothing else of it.
 */
export class Pins {
  readonly #ends: Deadlines
  readonly #tree: Tree

  constructor(ends: Deadlines, tree: Tree) {
    this.#ends = ends
    this.#tree = tree
  }

  /** Those of a file that are not over. */
  of(inode: number, atMs: number): Pin[] {
    return this.#below(this.#prefixOf(inode), atMs)
  }

  isOnMap(map: number, atMs: number): boolean {
    return this.#below(`${map}/`, atMs).length > 0
  }

  /** Never shorter than the member has it already: two of their programs may each count on theirs. */
  pin(inode: number, { member, untilMs }: Pin, { atMs, path }: { readonly atMs: number; readonly path: string }): void {
    if (this.of(inode, atMs).filter((pin) => pin.member !== member).length >= PINS_COUNT_MAX)
      throw posixError('EDQUOT', path, `${PINS_COUNT_MAX} members have pinned it already`)
    const key = this.#prefixOf(inode) + member
    this.#ends.set(key, Math.max(untilMs, this.#ends.get(key) ?? 0))
  }

  unpin(inode: number, member: number): void {
    this.#ends.set(this.#prefixOf(inode) + member, undefined)
  }

  /** `EBUSY` where it is pinned. */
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
