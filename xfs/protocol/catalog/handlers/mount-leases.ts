import { ALLOWANCE_MS, READ_LEASE_MS } from '../mount-sessions.ts'
import { posixError } from '../posix.ts'
import type { CatalogState } from './state.ts'

/** A mount's leases besides its delegation: allowances of quota, turns to append, and read leases. */

/** The limit on each kind of lease. Every command scans them all. */
const LEASES_COUNT_MAX = 1_024
/** The limit on read leases. Each costs a few commits per second. */
const READERS_COUNT_MAX = 64
/** The most of the remaining quota that a mount gets beyond its need, which others cannot use meanwhile. */
const SPARE_SHARE = 0.125
/** A turn lasts long enough to upload the appended data again. A crashed mount delays other appends for this long. */
const TURN = { msMin: 10_000, msMax: 120_000, bytesPerMs: 2_000 } as const

export function expireMountLeases({ rows: { mounts }, atMs }: CatalogState): void {
  for (const leases of [mounts.delegations, mounts.allowances, mounts.turns, mounts.readLeases, mounts.writers]) {
    if (leases.size === 0) continue
    for (const [key, { untilMs }] of [...leases.entriesFrom('')]) if (untilMs <= atMs) leases.delete(key)
  }
}

/** Records a read lease, unless another mount may have acknowledged changes that the catalog has yet to get. */
export function leaseReads(state: CatalogState, mount: string): boolean {
  const { readLeases, delegations } = state.rows.mounts
  if (delegations.size > (delegations.get(mount) ? 1 : 0)) return false
  if (!readLeases.get(mount) && readLeases.size >= READERS_COUNT_MAX) return false
  readLeases.set(mount, { serial: state.requireVolume().serial ?? 0, untilMs: state.atMs + READ_LEASE_MS })
  return true
}

/** Adds to a mount's allowance. Throws `EDQUOT`, or `EAGAIN` if too many mounts have one. */
export function takeSpace(
  { rows, retention: { quota }, atMs }: CatalogState,
  key: string,
  { bytes, spareBytes }: { readonly bytes: number; readonly spareBytes: number },
  by: number,
): void {
  const { allowances } = rows.mounts
  const held = allowances.get(key)
  if (!held && allowances.size >= LEASES_COUNT_MAX) throw posixError('EAGAIN', '', 'too many mounts are writing')
  quota.require(bytes, { by, atMs, path: '' })
  const leftBytes = Math.max(0, quota.availableBytes({ by, atMs }) - bytes)
  const addedBytes = bytes + Math.min(spareBytes, Math.floor(SPARE_SHARE * leftBytes))
  if (!Number.isSafeInteger(rows.mounts.allowancesBytes + addedBytes)) throw posixError('EDQUOT', '')
  allowances.set(key, { bytes: (held?.bytes ?? 0) + addedBytes, untilMs: atMs + ALLOWANCE_MS })
}

/** Extends a mount's allowance, and returns its size. */
export function renewAllowance({ rows: { mounts }, atMs }: CatalogState, key: string): number {
  const held = mounts.allowances.get(key)
  if (held) mounts.allowances.set(key, { ...held, untilMs: atMs + ALLOWANCE_MS })
  return held?.bytes ?? 0
}

/**
 * Throws `EAGAIN` if it is another mount's turn to append to a file. An append that has lost a race gets the next turn.
 * It has to upload its data again, so a stream of smaller appends would otherwise overtake it forever.
 */
export function requireTurn(
  { rows, tree, atMs }: CatalogState,
  mount: string,
  inode: number,
  { ifVersion, keptBytes, sizeBytes }: Readonly<Record<'ifVersion' | 'keptBytes' | 'sizeBytes', number>>,
): void {
  const { turns } = rows.mounts
  const key = String(inode)
  const turn = turns.get(key)
  if (turn && turn.mount !== mount) throw posixError('EAGAIN', '', 'another mount appends first')
  const turnMs = Math.min(TURN.msMax, TURN.msMin + Math.max(0, sizeBytes - keptBytes) / TURN.bytesPerMs)
  if (tree.inode(inode).version === ifVersion) turns.delete(key)
  else if (!turn && turns.size < LEASES_COUNT_MAX) turns.set(key, { mount, untilMs: atMs + turnMs })
}
