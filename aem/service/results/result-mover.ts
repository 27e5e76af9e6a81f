import type { Host, MovedResults } from '../../../overlay/contract/index.ts'
import { asRoostError, Semaphore, type PeerId } from '../../../overlay/index.ts'
import { hasNoUnits, type JobAgent, type JobId, type Remainder, type UnitId } from '../../protocol/index.ts'
import { countUnits, differenceOf, unitIdsIn, type ResultKeeper } from '../../protocol/index.ts'
import { BackupFile } from './backup-file.ts'
import type { BackupStore } from './backup-store.ts'
import { within } from './first-backups.ts'
import type { HeldBackups } from './held-backups.ts'
import type { HeldLot, OwnResults } from './own-results.ts'

const LOTS_AT_ONCE = 32
const JOBS_SHOWN_MAX = 5
/** How long the check before a revocation waits for a job's log, and for everything. */
const [LOG_MS, CHECK_MS] = [3_000, 8_000]
/** How many nodes are asked for their copies if a job's log cannot tell. */
const ASKED_COUNT_MAX = 32

interface ResultMoverDependencies {
  readonly host: Pick<Host, 'self' | 'nodes' | 'log'>
  readonly agent: Pick<JobAgent, 'running'>
  readonly own: OwnResults
  readonly backups: HeldBackups
  readonly store: BackupStore
  readonly keeper: () => ResultKeeper
}

interface Move extends HeldLot {
  /** Why some of the units could not move. */
  readonly failure?: string | undefined
  /** Whether the second copy has had its turn. */
  readonly isRepeated?: boolean
}

/** Sheds all results on this node before it leaves, or those of one unit for the disk limit. */
export class ResultMover {
  readonly #dependencies: ResultMoverDependencies
  /** The moves that have had their turn in this attempt to leave. */
  #moves: Move[] = []
  #isMoving = false

  constructor(dependencies: ResultMoverDependencies) {
    this.#dependencies = dependencies
  }

  /** Starts moving in the background, and reports the progress. A dry run ends the attempt, and takes back its releases. */
  async move({ isDryRun }: { readonly isDryRun: boolean }): Promise<MovedResults> {
    const { agent, own, backups, keeper } = this.#dependencies
    if (isDryRun) {
      for (const { lot, units } of this.#moves) keeper().note(lot, units)
      this.#moves = []
    }
    const held = [...(await own.list()), ...(await backups.list())]
    const earlier = Map.groupBy(this.#moves, keyOf)
    const pending = held.flatMap((one) => {
      const units = (earlier.get(keyOf(one)) ?? []).reduce((left, move) => differenceOf(left, move.units), one.units)
      return hasNoUnits(units) ? [] : { lot: one.lot, units }
    })
    // Second copies come last, so that they take no room from a first one.
    const isIdle = pending.length === 0 && agent.running().every(({ order }) => order.attached)
    const single = isIdle ? this.#moves.filter(({ failure, isRepeated }) => failure === undefined && !isRepeated) : []
    const due = [...pending, ...single]
    if (!isDryRun && !this.#isMoving && due.length > 0) void this.#moveAll(due, isIdle)
    const failed = this.#moves.filter(({ failure }) => failure !== undefined)
    return {
      pendingCount: due.reduce((count, { units }) => count + countUnits(units), 0) || Number(this.#isMoving),
      losses: describeResults(failed, failed[0]?.failure),
    }
  }

  /** Describes the results that no node outside `revoked` is known to hold, except those of the members in it. */
  async describeOnlyCopies(revoked: ReadonlySet<string>): Promise<string[]> {
    const { own, backups, store, keeper } = this.#dependencies
    const [permits, untilMs] = [new Semaphore(LOTS_AT_ONCE), performance.now() + CHECK_MS]
    const isHeldElsewhere = async (held: HeldLot): Promise<boolean> => {
      if (performance.now() > untilMs) return false
      const logged = await within(LOG_MS, keeper().listOnlyCopies(held.lot, held.units, [...revoked]))
      return this.#isConfirmed({ ...held, units: logged?.units ?? held.units }, revoked)
    }
    const unlessSafe = async (held: HeldLot, isSafeAnyway: () => Promise<boolean> | boolean): Promise<HeldLot[]> => {
      const isSafe = await within(
        CHECK_MS,
        permits.run(() => isHeldElsewhere(held)),
      )
      return isSafe || (await isSafeAnyway()) ? [] : [held]
    }
    const [ownLots, backupLots] = await Promise.all([own.list(), backups.list()])
    const isSecured = ({ lot, units }: HeldLot): boolean =>
      performance.now() > untilMs && [...unitIdsIn(lot.jobId, units)].every((unitId) => own.secured.has(unitId))
    const lost = await Promise.all([
      ...ownLots.filter(({ owner }) => !revoked.has(owner)).map((held) => unlessSafe(held, () => isSecured(held))),
      ...backupLots.map((held) =>
        unlessSafe(held, async () => revoked.has((await BackupFile.open(store.pathOf(held.backups[0]!))).owner)),
      ),
    ])
    return describeResults(lost.flat())
  }

  /** Resolves once everything in a finished unit's directory may be deleted. */
  async handOver(unitId: UnitId): Promise<void> {
    const { own, keeper } = this.#dependencies
    for (const { lot, units } of own.lotsOf(own.unitsIn(unitId))) {
      const rest = await keeper().shed(lot, units)
      if (!hasNoUnits(rest.units)) throw rest.failure
    }
  }

  async #moveAll(moves: readonly Move[], isRepeated: boolean): Promise<void> {
    const { host, keeper } = this.#dependencies
    const [permits, before] = [new Semaphore(LOTS_AT_ONCE), this.#moves]
    const shed = async ({ lot, units }: Move): Promise<Move> => {
      const rest: Remainder = await keeper().shed(lot, units, { copiesCount: isRepeated ? 2 : 1, isLeaving: true })
      const isSafe = await this.#isConfirmed({ lot, units: rest.units })
      return { lot, units, isRepeated, ...(!isSafe && { failure: asRoostError(rest.failure).message }) }
    }
    this.#isMoving = true
    try {
      const done = await Promise.all(moves.map((move) => permits.run(() => shed(move))))
      const replaced = new Set(moves)
      // A dry run may have ended the attempt meanwhile.
      if (this.#moves === before) this.#moves = [...before.filter((move) => !replaced.has(move)), ...done]
      else for (const { lot, units } of done) keeper().note(lot, units)
    } catch (error) {
      host.log.warn({ error }, 'failed to move results')
    } finally {
      this.#isMoving = false
    }
  }

  /** Returns whether other nodes say that they hold these results, for which the log may be down or behind. */
  async #isConfirmed({ lot, units }: HeldLot, without: ReadonlySet<PeerId> = new Set()): Promise<boolean> {
    const { host, keeper } = this.#dependencies
    const others = new Set([lot.worker, ...host.nodes.list().map(({ id }) => id)])
    const asked = [...others].filter((id) => id !== host.self && !without.has(id)).slice(0, ASKED_COUNT_MAX)
    return hasNoUnits(await keeper().listUnconfirmed(lot, units, asked))
  }
}

function keyOf({ lot }: HeldLot): string {
  return `${lot.jobId} ${lot.worker}`
}

function describeResults(lots: readonly HeldLot[], reason?: string): string[] {
  const jobs: JobId[] = [...new Set(lots.map(({ lot }) => lot.jobId))]
  if (jobs.length === 0) return []
  const more = jobs.length > JOBS_SHOWN_MAX ? ` and ${jobs.length - JOBS_SHOWN_MAX} more` : ''
  const names = jobs.slice(0, JOBS_SHOWN_MAX).join(', ') + more
  const why = reason === undefined ? '' : ` (${reason})`
  return [`it has the only copy of results of ${names}${why}; their owners can save them with \`roost get --all\``]
}
