import { shape, type ApplyContext, type Shape, type ShapeOf } from '../../overlay/index.ts'
import {
  Catalog,
  catalogCommand,
  expiredReceipts,
  type CatalogCommand,
  type CatalogReply,
  type CatalogState,
} from '../../xfs/protocol/catalog/index.ts'
import { formatNeededBy, formatOf } from './formats.ts'
import { FormerState } from './former-state.ts'

const sender = { by: shape.peerId, atMs: shape.integer() }
const removedCommand = shape.union({
  /** Raises the volume's format. */
  upgrade: shape.record({ ...sender, format: shape.integer(3, 6) }),
  /** Comes from a store that did not know of the trash. */
  purge: shape.record({ ...sender, id: shape.text(4_096), keptMs: shape.integer() }),
})
type RemovedCommand = ShapeOf<typeof removedCommand>

/** A command in a log of formats 1 to 7. */
export type FormerCommand = CatalogCommand | RemovedCommand

export const formerCommand: Shape<FormerCommand> = (value, path) => {
  const { type, trashKeptMs } = Object(value) as Readonly<Record<string, unknown>>
  const isRemoved = type === 'upgrade' || (type === 'purge' && trashKeptMs === undefined)
  return isRemoved ? removedCommand(value, path) : catalogCommand(value, path)
}

/**
 * Applies commands to a catalog's rows exactly as formats 1 to 7 did. Replicas take snapshots at different positions, so
 * any other result would make them diverge.
 */
export class FormerCatalog extends Catalog {
  constructor({ host, rows }: CatalogState) {
    super(host, new FormerState(host, rows))
  }

  replay(command: FormerCommand, context: ApplyContext): CatalogReply {
    const { by, atMs } = command
    if (command.type === 'upgrade')
      // No upload has the number 0, so this does only what every command does.
      return this.#applyIn(command.format, { type: 'abandon', by, atMs, map: 0 }, context)
    if (command.type === 'purge' && !('trashKeptMs' in command && command.trashKeptMs !== undefined))
      return this.#purge(command, context)
    return this.#applyIn(formatNeededBy(command), command, context)
  }

  #applyIn(neededFormat: number, command: CatalogCommand, context: ApplyContext): CatalogReply {
    const { rows, volume } = this
    const isChange = command.type !== 'found' && command.type !== 'dissolve'
    const isAccepted = volume && isChange && expiredReceipts(volume, command, context.atMs).length === 0
    if (isAccepted && neededFormat > formatOf(rows)) rows.volume.set('', { ...volume, format: neededFormat })
    try {
      const reply = this.apply(command, context)
      if (command.type === 'put-key' && reply.type === 'entry')
        this.#keepSentTime(reply.entry.inode, command.modifiedMs)
      return reply
    } finally {
      this.#dropLaterRecords()
    }
  }

  /** Before format 6, a key got the time that was sent even if its size and time then looked unchanged. */
  #keepSentTime(number: number, modifiedMs: number | undefined): void {
    if (formatOf(this.rows) < 6 && modifiedMs !== undefined)
      this.tree.setInode(number, { ...this.tree.inode(number), modifiedMs })
  }

  /** Drops what a command has recorded although the volume's format had no place for it. No command reads its own. */
  #dropLaterRecords(): void {
    const { rows, volume } = this
    if (formatOf(rows) < 4) for (const table of [rows.history.changes, rows.history.marks, rows.overdue]) table.clear()
    if (formatOf(rows) < 3 && volume?.goal) {
      const { goal: _goal, ...rest } = volume
      rows.volume.set('', rest)
    }
  }

  /** A store sent a `keptMs` of 0 after it had refused a write. That evicted an eighth of the trash. */
  #purge(command: Extract<RemovedCommand, { readonly type: 'purge' }>, context: ApplyContext): CatalogReply {
    const reply = this.#applyIn(3, { ...command, trashKeptMs: Number.MAX_SAFE_INTEGER }, context)
    const isAll = reply.type === 'tidied' && reply.isAll
    if (isAll && command.keptMs === 0) {
      const { trash, maps, peers, atMs } = this.state
      const wantedBytes = Math.max(1024 ** 2, trash.sizeBytes / 8)
      const store = peers.find(context.peer) ?? -1
      if (trash.evict({ keptMs: 0, countMax: 1_000, wantedBytes, store }).evictedBytes) maps.sweep(atMs, 1_000, 0)
    }
    return { type: 'tidied', isAll }
  }
}
