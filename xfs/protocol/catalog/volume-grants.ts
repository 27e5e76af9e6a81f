import {
  RoostError,
  VOLUME_GRANT_MS,
  type GrantEnd,
  type VolumeGrant,
  type PeerId,
  type SortedTable,
} from '../../../overlay/index.ts'
import { AUTHORIZATION_MS, authorizationKey, type Authorization } from './node-authorizations.ts'
import type { Rows } from './rows.ts'
import type { GrantRows, OpenGrant } from './grant-rows.ts'

const DAY_MS = 24 * 3_600_000
/** The maximum number of distinct signing days among one member's valid grants. */
const DAYS_COUNT_MAX = 64
/** How many expired grants a command forgets on the side. */
const FORGOTTEN_COUNT_MAX = 8

interface Presentation {
  readonly by: PeerId
  readonly to: PeerId
  readonly atMs: number
  /** Whether the leader has verified a renewal for the node `to`. */
  readonly isRenewed: boolean
}

/**
 * Accepts volume grants, which let a job use a volume on its owner's behalf. Any node that has the grant may present it
 * repeatedly, because the member is not available to sign when the job runs. A job's controller ends its grant.
 *
 * Grants must also expire, but the group has no wall clock. All grants signed on the same day therefore expire together, `VOLUME_GRANT_MS` after the group saw
 * the first of them. The group remembers the last expired day and rejects new grants from that day or earlier.
 */
export class VolumeGrants {
  readonly #rows: SortedTable<Authorization>
  readonly #jobs: GrantRows

  /** Shares the table of node authorisations, using keys that cannot be node ids. */
  constructor({ authorizations, grants }: Pick<Rows, 'authorizations' | 'grants'>) {
    this.#rows = authorizations
    this.#jobs = grants
  }

  /** Authorises a node by a grant whose signature has been verified. */
  take({ volume, scope, atMs: signedMs }: VolumeGrant, { by, to, atMs, isRenewed }: Presentation): void {
    if (scope && this.#jobs.known.get(`${by}/${scope.id}`)?.type === 'ended')
      throw new RoostError('DENIED', `the job has ended, and with it its access to volume ${volume}`, {
        hint: 'submit it again, for example with `roost rerun`',
      })
    const grantUntilMs = isRenewed ? Infinity : this.#untilMs(by, Math.floor(signedMs / DAY_MS), atMs)
    if (atMs >= grantUntilMs)
      throw new RoostError('STATEMENT_STALE', `the grant from member ${by} for volume ${volume} has expired`, {
        hint: `a job may use volumes for ${VOLUME_GRANT_MS / DAY_MS} days; submit it again`,
      })
    const key = authorizationKey(to, by, scope?.id)
    const { untilMs, saidMs } = this.#rows.get(key) ?? { untilMs: 0, saidMs: 0 }
    const nextMs = Math.min(atMs + AUTHORIZATION_MS, grantUntilMs)
    this.#rows.set(key, { untilMs: Math.max(untilMs, nextMs), saidMs })
  }

  /** Returns a job's grant, if it has been presented and has not ended. */
  openGrant(member: PeerId, id: string): OpenGrant | undefined {
    const row = this.#jobs.known.get(`${member}/${id}`)
    return row?.type === 'open' ? row : undefined
  }

  /** Withdraws a job's grant from all nodes, and refuses it from now on. */
  end(member: PeerId, { ends: id, atMs: signedMs }: GrantEnd, atMs: number): void {
    // This starts the time of a grant that was never presented, so that it expires before its end is forgotten.
    this.#untilMs(member, Math.floor(signedMs / DAY_MS), atMs)
    this.#dropNodes(member, id)
    this.keep(member, id, { type: 'ended' }, atMs)
  }

  /** Remembers a job's grant until it has certainly expired, and forgets some that have. */
  keep(member: PeerId, id: string, row: OpenGrant | { readonly type: 'ended' }, atMs: number): void {
    const { known, expiries } = this.#jobs
    known.set(`${member}/${id}`, row)
    expiries.set(`${member}/${id}`, atMs + VOLUME_GRANT_MS)
    for (const key of expiries.takeEnded(atMs, FORGOTTEN_COUNT_MAX)) {
      known.delete(key)
      this.#dropNodes(...(key.split('/') as [PeerId, string]))
    }
  }

  #dropNodes(member: PeerId, id: string): void {
    const prefix = authorizationKey('', member, id)
    for (const [key] of [...this.#rowsFrom(prefix, prefix)]) this.#rows.delete(key)
  }

  /** Returns when the grants signed on a day expire, or 0 if that day has already been retired. */
  #untilMs(by: PeerId, day: number, atMs: number): number {
    const prefix = `lent/${by}/`
    const known = this.#rows.get(prefix + day)
    if (known) return known.untilMs
    let { saidMs: lastOver } = this.#rows.get(prefix) ?? { saidMs: -1 }
    let daysCount = 0
    for (const [key, { untilMs, saidMs }] of [...this.#rowsFrom(`${prefix}0`, prefix)]) {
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

  *#rowsFrom(first: string, prefix: string): Generator<[string, Authorization], void, void> {
    for (const [key, row] of this.#rows.entriesFrom(first)) {
      if (!key.startsWith(prefix)) return
      yield [key, row]
    }
  }
}
