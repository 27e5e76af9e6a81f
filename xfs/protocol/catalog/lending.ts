import {
  verifyVolumeGrant,
  RoostError,
  type Crypto,
  type VolumeGrant,
  type PeerId,
  type SortedTable,
} from '../../../overlay/index.ts'
import { VOUCHED_MS, type Vouched } from './vouching.ts'

const DAY_MS = 24 * 3_600_000
/** How long a loan is good, by the group's time: what it is for may have to wait, and then runs. */
export const LENT_MS = 30 * DAY_MS
/** Days of one member with loans that are still good. */
const DAYS_COUNT_MAX = 64

export interface LendingPorts {
  /** The name of the volume. */
  readonly name: string
  readonly vo: string
  readonly crypto: Pick<Crypto, 'verify'>
}

/**
 * Lets those act for a member to whom he has lent the volume: any node that has the loan, again and again, since the member is not there when it is
 * needed. It has to end all the same, and a group has no calendar: so loans that were signed on one day end together, `LENT_MS` after the group saw the
 * first of them. Of days that are over it remembers the last, and takes nothing from before.
 */
export class Lending {
  readonly #rows: SortedTable<Vouched>

  /** Its rows are among those that say who may act for whom, under names that no node has. */
  constructor(rows: SortedTable<Vouched>) {
    this.#rows = rows
  }

  take(
    loan: VolumeGrant,
    { by, to, atMs }: { readonly by: PeerId; readonly to: PeerId; readonly atMs: number },
    ports: LendingPorts,
  ): void {
    if (loan.volume !== ports.name || !verifyVolumeGrant(by, loan, ports))
      throw new RoostError('SIGNATURE_INVALID', `member ${by} has not lent volume ${ports.name}`)
    const lentUntilMs = this.#untilMs(by, Math.floor(loan.atMs / DAY_MS), atMs)
    if (atMs >= lentUntilMs)
      throw new RoostError('STATEMENT_STALE', `what member ${by} has lent of ${ports.name} was lent too long ago`, {
        hint: `a job may use volumes for ${LENT_MS / DAY_MS} days; submit it again`,
      })
    const { untilMs, saidMs } = this.#rows.get(`${to}/${by}`) ?? { untilMs: 0, saidMs: 0 }
    const nextMs = Math.min(atMs + VOUCHED_MS, lentUntilMs)
    this.#rows.set(`${to}/${by}`, { untilMs: Math.max(untilMs, nextMs), saidMs })
  }

  /** Until when the loans of one day are good; 0 where that is over. */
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
    if (daysCount >= DAYS_COUNT_MAX) throw new RoostError('BUSY', `member ${by} has lent this volume too often`)
    this.#rows.set(prefix + day, { untilMs: atMs + LENT_MS, saidMs: day })
    return atMs + LENT_MS
  }

  *#daysOf(prefix: string): Generator<[string, Vouched], void, void> {
    for (const [key, row] of this.#rows.entriesFrom(`${prefix}0`)) {
      if (!key.startsWith(prefix)) return
      yield [key, row]
    }
  }
}
