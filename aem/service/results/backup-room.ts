import type { Log } from '../../../overlay/contract/index.ts'
import { Mutex, RoostError, type PeerId } from '../../../overlay/index.ts'
import { ResultEviction } from '../../data/results/index.ts'
import { hasNoUnits, hasUnit, type ResultKeeper } from '../../protocol/index.ts'
import type { BackupStore, StoredBackup } from './backup-store.ts'
import { within } from './first-backups.ts'
import { lotsOf, type BackupLot, type HeldBackups } from './held-backups.ts'

/** How long a sender or the disk limit waits for releases. Those that come later still make room. */
const RELEASE_MS = 5_000
/** How long a backup that was not released is left alone. */
const REFUSED_MS = 10 * 60_000

interface Dependencies {
  readonly store: BackupStore
  readonly backups: Pick<HeldBackups, 'isWhole'>
  readonly keeper: () => ResultKeeper
  readonly log: Log
}

/** Frees space in the store of backups. A whole backup goes only once its job's log has released it. */
export class BackupRoom {
  readonly #dependencies: Dependencies
  readonly #mutex = new Mutex()
  readonly #refusedMs = new WeakMap<StoredBackup, number>()
  /** The backups that a lowered disk limit has no room for, and that no other node has yet. */
  #excess = new Map<string, BackupLot>()
  readonly #eviction: ResultEviction

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
    this.#eviction = new ResultEviction({
      handOver: async (key) => {
        const lot = this.#excess.get(key)
        if (!lot) throw new RoostError('CONFLICT', 'the backup no longer has to move')
        await this.#shed(lot, { mayCopy: true })
      },
      onMoved: () => {},
      nowMs: () => performance.now(),
      log: dependencies.log,
    })
  }

  get hasExcess(): boolean {
    return this.#excess.size > 0
  }

  /** Gives up spare backups until new ones of `costBytes` fit, if that is possible. */
  async make(node: PeerId, costBytes: number): Promise<void> {
    const { store } = this.#dependencies
    const choose = (): Promise<StoredBackup[]> => store.victimsFor(node, costBytes, (one) => !this.#isRefused(one))
    if ((await choose()).length === 0) return
    const freeing = this.#mutex.run(async () => {
      for (let victims = await choose(); victims.length > 0; victims = await choose()) await this.#release(victims)
    })
    await within(RELEASE_MS, freeing)
  }

  /** Applies a lowered size limit. Backups without another holder move in the background, and after a day are deleted. */
  async trim(): Promise<void> {
    const { store, keeper, log } = this.#dependencies
    const releasing = this.#mutex.run(async () => {
      for (;;) {
        const spare = (await store.excess((one) => this.#isRefused(one))).filter((one) => !this.#isRefused(one))
        if (spare.length === 0) return
        await this.#release(spare)
      }
    })
    await within(RELEASE_MS, releasing)
    const lots = lotsOf(await store.excess((one) => this.#isRefused(one)))
    this.#excess = new Map(lots.map((one) => [`${one.lot.jobId} ${one.lot.worker}`, one]))
    this.#eviction.retain(new Set(this.#excess.keys()))
    for (const [key, { lot, units, backups }] of this.#excess) {
      if (this.#eviction.request(key) !== 'abandoned') continue
      log.warn({ job: lot.jobId, node: lot.worker }, 'deleting the only copy of results, which no machine has room for')
      for (const backup of backups) store.remove(backup)
      keeper()
        .drop(lot, units)
        .catch((error: unknown) => log.warn({ job: lot.jobId, error }, 'failed to report the loss of results'))
    }
  }

  /** Deletes the backups that have another holder, and marks the rest as refused. */
  async #release(victims: readonly StoredBackup[]): Promise<void> {
    for (const victim of victims) this.#refusedMs.set(victim, performance.now())
    // The mark is all that a refusal needs.
    await Promise.allSettled(lotsOf(victims).map((lot) => this.#shed(lot, { mayCopy: false })))
  }

  /** Deletes what the log releases, and the backups with gaps, which it does not count. Throws if any must stay. */
  async #shed({ backups: all }: BackupLot, options: { readonly mayCopy: boolean }): Promise<void> {
    const { store, backups, keeper } = this.#dependencies
    const whole: StoredBackup[] = []
    for (const backup of all)
      if (await backups.isWhole(backup)) whole.push(backup)
      else store.remove(backup)
    for (const { lot, units } of lotsOf(whole)) {
      const rest = await keeper().shed(lot, units, options)
      for (const backup of whole) if (!hasUnit(rest.units, backup.unitId)) store.remove(backup)
      if (!hasNoUnits(rest.units)) throw rest.failure
    }
  }

  #isRefused(backup: StoredBackup): boolean {
    return performance.now() - (this.#refusedMs.get(backup) ?? -Infinity) < REFUSED_MS
  }
}
