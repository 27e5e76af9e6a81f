import { BoundedMap, type PeerId } from '../../../overlay/index.ts'
import { idKey } from './history-rows.ts'
import type { CatalogCommand } from './messages.ts'
import { below } from './path.ts'
import type { Rows } from './rows.ts'

const REMEMBERED_COUNT_MAX = 20_000

interface AuthoredChange {
  readonly path: string
  readonly author: PeerId
  /** Set if the change was a step of this node's merge. */
  readonly mergingNode: PeerId | undefined
}

/**
 * Remembers who made the latest changes to a volume that allows offline work, so that a conflict can name them. It knows
 * only the commands that this replica has applied, so only the leader uses it, to complete a command.
 */
export class RecentAuthors {
  readonly #rows: Rows
  readonly #changes = new BoundedMap<string, AuthoredChange>(REMEMBERED_COUNT_MAX)

  constructor(rows: Rows) {
    this.#rows = rows
  }

  /** Attributes the changes after the one with `lastId` to a command that has just been applied. */
  note(lastId: number, { type, by: author }: CatalogCommand, node: PeerId): void {
    if (!this.#rows.volume.get('')?.allowsOffline) return
    for (const [key, { path }] of this.#rows.history.changes.entriesFrom(idKey(lastId + 1)))
      this.#changes.set(key, { path, author, mergingNode: type === 'merge' ? node : undefined })
  }

  /** Returns who last changed anything at or below a path, apart from the merges of one node. */
  of(top: string, node: PeerId): PeerId | undefined {
    const prefix = below(top, '')
    let latest: PeerId | undefined
    for (const { path, author, mergingNode } of this.#changes.values())
      if (mergingNode !== node && (path === top || path.startsWith(prefix))) latest = author
    return latest
  }
}
