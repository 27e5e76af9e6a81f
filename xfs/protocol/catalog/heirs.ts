import type { Volume } from './rows.ts'

/**
 * A handover changes no inode. The volume records each member's heir, and ownership checks consult that, so it takes
 * constant time, covers snapshots, and can be undone. The former owner keeps their rights here, which their unfinished
 * jobs need; the roster stops everything else before it reaches a catalog.
 */

/** Returns the member who now owns what is recorded as `owner`'s. */
export function currentOwner({ heirs }: Pick<Volume, 'heirs'>, owner: number): number {
  return heirs?.[owner] ?? owner
}

export function actsAsOwner(volume: Pick<Volume, 'heirs'>, by: number, owner: number): boolean {
  return by === owner || by === currentOwner(volume, owner)
}
