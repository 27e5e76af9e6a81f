import { RoostError } from '../../../overlay/index.ts'
import { ORPHAN_MS, volumeNameOf, type Acknowledgement } from '../objects.ts'
import type { Attested, CatalogCommand } from './messages.ts'
import type { Volume } from './rows.ts'

/**
 * A store's receipt normally holds for hours. A full store that wants to delete objects sooner first raises the
 * volume's *fence*, which voids all receipts issued so far. Each command that brings receipts names the fence that its
 * sender knew before it asked for them; see data/reclaimer.ts.
 */

/** A part of a command that brings receipts. */
export type Receipts = Attested | { readonly copy: Acknowledgement; readonly fence?: number }

/** Finds the receipts in a command, wherever they are, so that a new kind of command cannot bypass the fence. */
export function receiptsIn(value: unknown): Receipts[] {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return []
  const { type, extents } = value as { readonly type?: unknown; readonly extents?: unknown }
  return type === 'add-copy' || Array.isArray(extents) ? [value as Receipts] : Object.values(value).flatMap(receiptsIn)
}

/** Returns the receipts in a command that may be from before the latest fence. */
export function expiredReceipts({ fence, fencedAtMs }: Volume, command: CatalogCommand, atMs: number): Receipts[] {
  // No writer uses a receipt this old.
  if (fencedAtMs === undefined || atMs - fencedAtMs > ORPHAN_MS) return []
  return receiptsIn(command).filter((one) => one.fence !== fence && ('copy' in one || one.stores.length > 0))
}

/** Throws `RECEIPTS_EXPIRED` if a command brings a receipt from before the latest fence. */
export function requireCurrentReceipts(volume: Volume, command: CatalogCommand, atMs: number): void {
  if (expiredReceipts(volume, command, atMs).length > 0)
    throw new RoostError(
      'RECEIPTS_EXPIRED',
      `a full store of volume ${volumeNameOf(volume.id)} has freed space during this write`,
    )
}
