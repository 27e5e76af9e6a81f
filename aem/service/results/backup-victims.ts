import type { PeerId } from '../../../overlay/index.ts'

/** The least that a backup counts towards the size limit, which therefore also limits their number. */
const BACKUP_BYTES_MIN = 64 * 1024

interface Sized {
  readonly node: PeerId
  readonly bytes: number
}

/** One sender's backups that may be removed, oldest first, and what they cost together. */
export interface Candidates<Backup> {
  readonly node: PeerId
  readonly bytes: number
  readonly backups: Iterable<Backup>
}

/**
 * Chooses backups that free `neededBytes` for a new one, or fewer if there are no more. The sender that uses the most
 * loses its oldest, but never to a sender that would then use more.
 */
export function chooseVictims<Backup extends Sized>(
  candidates: readonly Candidates<Backup>[],
  arriving: Sized,
  neededBytes: number,
): Backup[] {
  const senders = candidates.map(({ node, bytes, backups }) => ({ node, bytes, rest: backups[Symbol.iterator]() }))
  const own = senders.find(({ node }) => node === arriving.node)
  const victims: Backup[] = []
  while (neededBytes > 0 && senders.length > 0) {
    const largest = senders.reduce((one, other) => (other.bytes > one.bytes ? other : one))
    const loser = largest.bytes >= (own?.bytes ?? 0) + costOf(arriving) ? largest : own
    const oldest = loser?.rest.next()
    if (!loser || !oldest || oldest.done) break
    victims.push(oldest.value)
    loser.bytes -= costOf(oldest.value)
    neededBytes -= costOf(oldest.value)
  }
  return victims
}

export function costOf({ bytes }: Pick<Sized, 'bytes'>): number {
  return Math.max(bytes, BACKUP_BYTES_MIN)
}

export function totalCostOf(backups: readonly Sized[]): number {
  return backups.reduce((sum, backup) => sum + costOf(backup), 0)
}
