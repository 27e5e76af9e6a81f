import type { FileMaps } from './file-maps.ts'
import type { CatalogCommand } from './messages.ts'
import { Pins } from './pins.ts'
import { posixError } from './posix.ts'
import { Quota } from './quota.ts'
import type { Rows } from './rows.ts'
import { ROOT, type ExistingPath, type ResolvedPath, type Tree } from './tree.ts'

export type RetentionCommand = Extract<
  CatalogCommand,
  { readonly type: 'pin' | 'unpin' | 'set-lifetime' | 'reserve' | 'unreserve' }
>

/** How soon the expiry of a file that is open for writing is tried again. */
const WRITTEN_DELAY_MS = 10_000

type Named = Pick<ResolvedPath, 'directory' | 'name'>

/**
 * Manages pins, file expiry and space reservations. Deadlines use group time, which does not jump with any node's clock
 * and pauses while the catalog has no leader, so nothing expires early.
 */
export class Retention {
  readonly pins: Pins
  readonly quota: Quota
  readonly #rows: Rows
  readonly #tree: Tree
  readonly #maps: FileMaps

  constructor(rows: Rows, tree: Tree, maps: FileMaps) {
    this.#maps = maps
    this.#rows = rows
    this.#tree = tree
    this.pins = new Pins(rows.pins, tree)
    this.quota = new Quota(rows)
  }

  /** Whether any deadline is pending. */
  get isWaiting(): boolean {
    const { pins, lifetimes, reservations } = this.#rows
    return pins.size + lifetimes.size + reservations.size > 0
  }

  /** Checks permissions, applies a command, and returns the entry that it refers to. */
  apply(command: RetentionCommand, by: number, atMs: number): ExistingPath {
    const tree = this.#tree
    const resolved = tree.findExisting(command.place, by, { isLink: command.type === 'set-lifetime' })
    const { inode, path } = resolved
    const isOfFiles = command.type !== 'reserve' && command.type !== 'unreserve'
    if (isOfFiles && tree.inode(inode).type === 'directory') throw posixError('EISDIR', path)
    switch (command.type) {
      case 'pin':
        tree.require('read', inode, by, path)
        this.#maps.requireUnfreed(tree.inode(inode).map, path)
        this.pins.pin(inode, { member: by, untilMs: atMs + command.forMs }, { atMs, path })
        break
      case 'unpin':
        if (command.isAll) tree.requireOwner(inode, by, path)
        for (const { member } of this.pins.of(inode, atMs))
          if (command.isAll || member === by) this.pins.unpin(inode, member)
        // The next sweep deletes an overdue name, or postpones it again for the remaining pins.
        if (this.#rows.overdue.size > 0) for (const entry of tree.namesOf(inode)) this.setEnd(entry, this.endOf(entry))
        break
      case 'set-lifetime':
        tree.requireRemovable(resolved, by)
        this.setEnd(resolved, command.forMs === undefined ? undefined : atMs + command.forMs)
        break
      case 'reserve':
        tree.require('write', inode, by, path)
        this.quota.reserve({ bytes: command.bytes, untilMs: atMs + command.forMs }, { by, atMs, path })
        break
      case 'unreserve':
        if (command.isAll) tree.requireOwner(ROOT, by, path)
        for (const { member } of this.quota.reservations(atMs))
          if (command.isAll || member === by) this.quota.release(member)
    }
    return resolved
  }

  /** Returns when a name expires, if it does. */
  endOf({ directory, name }: Named): number | undefined {
    const key = `${directory}/${name}`
    return name === undefined ? undefined : (this.#rows.overdue.get(key) ?? this.#rows.lifetimes.get(key))
  }

  setEnd({ directory, name }: Named, untilMs: number | undefined): void {
    this.#rows.overdue.delete(`${directory}/${name}`)
    this.#rows.lifetimes.set(`${directory}/${name}`, untilMs)
  }

  /**
   * Expires up to `countMax` pins and names each, and returns false if more may remain. The expiry of a pinned file is
   * postponed until its pins end, and that of a file among `written` for a while.
   */
  sweep(
    atMs: number,
    countMax: number,
    written: ReadonlySet<number>,
    remove: (resolved: ExistingPath) => void,
  ): boolean {
    this.quota.sweep(atMs)
    const pinsCount = this.#rows.pins.takeEnded(atMs, countMax).length
    const keys = this.#rows.lifetimes.takeEnded(atMs, countMax)
    for (const key of keys) {
      const [directory, name] = key.split('/') as [string, string]
      const resolved = {
        directory: Number(directory),
        name,
        inode: this.#tree.entry(Number(directory), name)!,
        path: name,
      }
      const pins = this.pins.of(resolved.inode, atMs)
      if (pins.length === 0 && !written.has(resolved.inode)) {
        remove(resolved)
        continue
      }
      this.setEnd(resolved, pins.length > 0 ? Math.max(...pins.map(({ untilMs }) => untilMs)) : atMs + WRITTEN_DELAY_MS)
      this.#rows.overdue.set(key, Math.floor(atMs))
    }
    return Math.max(pinsCount, keys.length) < countMax
  }
}
