import {
  verifyVolumeGrant,
  RoostError,
  VOLUME_GRANT_MS,
  type Crypto,
  type VolumeGrant,
  type PeerId,
  type SortedTable,
} from '../../../overlay/index.ts'
import { AUTHORIZATION_MS, type Authorization } from './node-authorizations.ts'

const DAY_MS = 24 * 3_600_000
/** The maximum number of distinct signing days among one member's valid grants. */
const DAYS_COUNT_MAX = 64

interface Presentation {
  readonly by: PeerId
  readonly to: PeerId
  readonly atMs: number
  /** Whether the leader has verified a renewal for the node `to`. */
  readonly isRenewed: boolean
}

export interface GrantContext {
  /** The name of the volume. */
  readonly name: string
  readonly vo: string
  readonly crypto: Pick<Crypto, 'verify'>
}

/**
 * Accepts volume grants, which let a job use a volume on its owner's behalf. Any node that has the grant may present it
 * repeatedly, because the member is not available to sign when the job runs. Grants must still expire, but the group
 * has no wall clock. All grants signed on the same day therefore expire together, `VOLUME_GRANT_MS` after the group saw
 * the first of them. The group remembers the last expired day and rejects new grants from that day or earlier.
 */
export class VolumeGrants {
  readonly #rows: SortedTable<Authorization>

  /** Shares the table of node authorisations, using keys that cannot be node ids. */
  constructor(rows: SortedTable<Authorization>) {
    this.#rows = rows
  }

  take(loan: VolumeGrant, { by, to, atMs, isRenewed }: Presentation, ports: GrantContext): void {
    if (loan.volume !== ports.name || !verifyVolumeGrant(by, loan, ports))
      throw new RoostError('SIGNATURE_INVALID', `member ${by} has not granted access to volume ${ports.name}`)
    const grantUntilMs = isRenewed ? Infinity : this.#untilMs(by, Math.floor(loan.atMs / DAY_MS), atMs)
    if (atMs >= grantUntilMs)
      throw new RoostError('STATEMENT_STALE', `the grant from member ${by} for volume ${ports.name} has expired`, {
        hint: `a job may use volumes for ${VOLUME_GRANT_MS / DAY_MS} days; submit it again`,
      })
    const { untilMs, saidMs } = this.#rows.get(`${to}/${by}`) ?? { untilMs: 0, saidMs: 0 }
    const nextMs = Math.min(atMs + AUTHORIZATION_MS, grantUntilMs)
    this.#rows.set(`${to}/${by}`, { untilMs: Math.max(untilMs, nextMs), saidMs })
  }

  /** Returns when the grants signed on a day expire, or 0 if that day has already been retired. */
  #untilMs(by: PeerId, day: number, atMs: number): number {
    const prefix = `lent/${by}/`
    const known = this.#rows.get(prefix + day)
    if (known) return known.untilMs
    let { saidMs: lastOver } = this.#rows.get(prefix) ?? { saidMs: -1 }
    let daysCount = 0
    for (const [key, { untilMs, saidMs }] of [...this.#daysOf(prefix)]) {
      if (atMs < untilMs) daysCount++
      else if (this.#rows.delete(key)) lastOver = Math.max(lastOver, saidMs)
    }
    if (lastOver >= 0) this.#rows.set(prefix, { untilMs: 0, saidMs: lastOver })
    if (day <= lastOver) return 0
    if (daysCount >= DAYS_COUNT_MAX)
      throw new RoostError('BUSY', `member ${by} has too many active grants for this volume`)
    this.#rows.set(prefix + day, { untilMs: atMs + VOLUME_GRANT_MS, saidMs: day })
    return atMs + VOLUME_GRANT_MS
  }

  *#daysOf(prefix: string): Generator<[string, Authorization], void, void> {
    for (const [key, row] of this.#rows.entriesFrom(`${prefix}0`)) {
      if (!key.startsWith(prefix)) return
      yield [key, row]
    }
  }
}
