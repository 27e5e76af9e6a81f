import { join } from 'node:path'
import type { Host, MovedResults } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, Semaphore } from '../../../overlay/index.ts'
import { UnitDirectory, type BackEnd } from '../../execution/index.ts'
import { submittedIdOf, type UnitId } from '../../protocol/index.ts'
import { packUnit } from './backup-file.ts'
import type { BackupFinder } from './backup-finder.ts'
import type { BackupSender } from './backup-sender.ts'
import type { BackupStore } from './backup-store.ts'

const UNITS_AT_ONCE = 4
const JOBS_SHOWN_MAX = 5
/** Stands for no limit, and keeps sums of sizes exact. */
const WHOLE_BYTES = 2 ** 50

interface ResultMoverDependencies {
  readonly host: Pick<Host, 'self' | 'dataDir' | 'groups'>
  readonly launcher: Pick<BackEnd, 'orderOf' | 'directoryOf' | 'journals'>
  readonly sender: BackupSender
  readonly finder: BackupFinder
  readonly store: BackupStore
  running(): readonly UnitId[]
}

/** Copies the logs and results of all finished units to other nodes, whatever their size, before this one leaves. */
export class ResultMover {
  readonly #dependencies: ResultMoverDependencies
  /** The units that have had their turn, each with the reason if it failed. */
  readonly #tried = new Map<UnitId, string | undefined>()
  #isMoving = false

  constructor(dependencies: ResultMoverDependencies) {
    this.#dependencies = dependencies
  }

  /** Starts copying in the background, and reports the progress. A dry run makes the next call start afresh. */
  async move({ isDryRun }: { readonly isDryRun: boolean }): Promise<MovedResults> {
    const { host, store } = this.#dependencies
    if (isDryRun) this.#tried.clear()
    const pending = (await this.#listFinished()).filter((unitId) => !this.#tried.has(unitId))
    if (!isDryRun && !this.#isMoving && pending.length > 0) void this.#copyAll(pending)
    // Only the node that ran a unit can sign the receipt that a new holder of its backup would need.
    const orphans = (await store.find(() => true)).filter(({ node }) => host.groups.recovery?.isGivenUp(node))
    const failed = [...this.#tried].filter(([, failure]) => failure !== undefined)
    return {
      pendingCount: Math.max(pending.length, Number(this.#isMoving)),
      losses: describeLoss(
        failed.map(([unitId]) => unitId),
        failed[0]?.[1],
      ),
      orphans: describeLoss(
        orphans.map(({ unitId }) => unitId),
        'the machine that produced them has left',
      ),
    }
  }

  async #listFinished(): Promise<UnitId[]> {
    const { host, launcher, running } = this.#dependencies
    const listed = await Promise.all(
      ['units', 'batch'].map((name) => UnitDirectory.list(join(host.dataDir, name)).catch(() => [])),
    )
    const unfinished = new Set(running())
    const unitsIn = (id: UnitId): Iterable<UnitId> =>
      launcher.journals?.unitsIn(id) ?? (launcher.orderOf(id) ? [id] : [])
    return [...new Set(listed.flat().flatMap(({ unitId }) => [...unitsIn(unitId)]))].filter(
      (unitId) => !unfinished.has(unitId),
    )
  }

  async #copyAll(units: readonly UnitId[]): Promise<void> {
    const permits = new Semaphore(UNITS_AT_ONCE)
    const attempt = (unitId: UnitId, step: () => Promise<void>): Promise<void> =>
      permits.run(
        async () =>
          void this.#tried.set(
            unitId,
            await step().then(
              () => undefined,
              (thrown: unknown) => asRoostError(thrown).message,
            ),
          ),
      )
    this.#isMoving = true
    await Promise.all(units.map((unitId) => attempt(unitId, () => this.#copy(unitId))))
    // A full store makes room for a backup by deleting earlier ones.
    this.#dependencies.finder.forget()
    const copied = [...this.#tried].flatMap(([unitId, failure]) => (failure === undefined ? unitId : []))
    await Promise.all(copied.map((unitId) => attempt(unitId, () => this.#requireCopy(unitId))))
    this.#isMoving = false
  }

  async #copy(unitId: UnitId): Promise<void> {
    const { launcher, sender } = this.#dependencies
    const order = launcher.orderOf(unitId)
    if (!order || (sender.isBackedUp(unitId) && (await this.#hasCopy(unitId)))) return
    const backup = await packUnit(order, launcher, WHOLE_BYTES)
    await sender.sendNow(order, backup)
  }

  async #requireCopy(unitId: UnitId): Promise<void> {
    if (!(await this.#hasCopy(unitId))) throw new RoostError('DISK_FULL', 'no other machine has kept a backup')
  }

  async #hasCopy(unitId: UnitId): Promise<boolean> {
    const { host, finder } = this.#dependencies
    return (await finder.replicaOf(host.self, unitId)) !== undefined
  }
}

function describeLoss(units: readonly UnitId[], reason: string | undefined): string[] {
  const jobs = [...new Set(units.map(submittedIdOf))]
  if (jobs.length === 0) return []
  const more = jobs.length > JOBS_SHOWN_MAX ? ` and ${jobs.length - JOBS_SHOWN_MAX} more` : ''
  const names = jobs.slice(0, JOBS_SHOWN_MAX).join(', ') + more
  return [`it has the only copy of results of ${names} (${reason}); their owners can save them with \`roost get\``]
}
