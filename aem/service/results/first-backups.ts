import type { Host } from '../../../overlay/contract/index.ts'
import { availabilityOf, BoundedMap, mayStoreOn, type PeerId } from '../../../overlay/index.ts'
import type { BackEnd } from '../../execution/index.ts'
import { KEEP_MS, submittedIdOf, UNIT_SET_COUNT_MAX, unitSetOf } from '../../protocol/index.ts'
import type { JobId, KeptResults, ResultKeeper, UnitId, UnitOrder } from '../../protocol/index.ts'
import { packUnit, type PackedBackup } from './backup-file.ts'
import { isBatched } from './backup-sender.ts'
import { PROMPT_BYTES_MAX, type OwnResults } from './own-results.ts'

/** How long small backups wait for others, and how long empty ones do. */
const [SMALL_DELAY_MS, EMPTY_DELAY_MS] = [200, 2_000]
/** A backup may delay a unit's exit for this long, plus its size at `HOLD_BYTES_PER_MS`. Then it continues alone. */
const HOLD_MS = 3_000
const HOLD_BYTES_PER_MS = 5_000
/** How long large results wait for a fetch to start, which would make their backup unnecessary. */
const FETCH_START_MS = 3_000
/** The most backups that wait to be sent. Further ones are left to the controllers' repair. */
const WAITING_COUNT_MAX = 10_000
const FOLLOWERS_COUNT_MAX = 1_000

interface Dependencies {
  readonly host: Pick<Host, 'self' | 'nodes' | 'log'>
  readonly launcher: Pick<BackEnd, 'directoryOf' | 'journals'>
  readonly own: OwnResults
  readonly keeper: () => ResultKeeper
  readonly backupBytes: number
  readonly keepMs: number
}

/**
 * Backs up each unit as it ends, without waiting for a plan: on a node through which its owner follows its output, or else on
 * the submit node. It tries once. Whatever is still missing shows in the job's log, and its controller has it repaired.
 */
export class FirstBackups {
  readonly #dependencies: Dependencies
  readonly #followers = new BoundedMap<UnitId, PeerId>(FOLLOWERS_COUNT_MAX)
  /** The small elements of arrays that wait for each other. */
  readonly #waiting: PackedBackup[] = []
  readonly #sending = new Map<Promise<unknown>, JobId>()
  #due: { readonly atMs: number; readonly timer: NodeJS.Timeout } | undefined

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Starts a unit's backup, and resolves when the unit's exit may be reported. */
  async start(order: UnitOrder): Promise<KeptResults> {
    const { host, launcher, own, keeper, backupBytes, keepMs } = this.#dependencies
    // The log assumes the default.
    if (keepMs !== KEEP_MS) keeper().note(own.lotOf(order), unitSetOf([order.unitId]))
    const isWanted = backupBytes > 0 && (order.controller !== host.self || host.nodes.list().length > 1)
    if (!isWanted && launcher.journals?.find(order.unitId)) return {}
    const backup = await packUnit(order, launcher, isWanted ? Math.min(backupBytes, PROMPT_BYTES_MAX) : 0)
    const kept = { ...(!backup.hasFiles && { hasNoFiles: true }) }
    const isBlank = backup.isEmpty && !order.array
    if (isBlank) own.secured.add(order.unitId)
    if (isBlank || !isWanted) return kept
    if (isBatched(backup) && backup.isWhole) {
      this.#enqueue(backup)
      return kept
    }
    const sending = this.#sendQuietly([backup])
    if (!backup.isWhole && backup.wholeBytes <= backupBytes) void sending.then(() => this.#completeSoon(order))
    const holder = await within(HOLD_MS + backup.bytes / HOLD_BYTES_PER_MS, sending)
    return { ...kept, ...(holder !== undefined && backup.isWhole && { backedUpOn: holder }) }
  }

  /** Stores a unit's backup on another node, or throws. Returns whether it has all of the unit's logs and results. */
  async require(order: UnitOrder): Promise<boolean> {
    const backup = await packUnit(order, this.#dependencies.launcher, this.#dependencies.backupBytes)
    await this.#send([backup])
    return backup.isComplete
  }

  /** Notes that a node that can hold a unit's backup follows its output. The submit node has precedence. */
  noteFollower({ unitId, controller }: UnitOrder, node: PeerId): void {
    const staysUp = availabilityOf(this.#dependencies.host.nodes.get(node))?.kind === 'always'
    if (node === controller || (staysUp && !this.#followers.has(unitId))) this.#followers.set(unitId, node)
  }

  /** Sends the waiting backups now, and resolves when those of a job, or all, have had their turn. */
  async flush(jobId?: JobId): Promise<void> {
    this.#sendWaiting()
    await Promise.all([...this.#sending].flatMap(([sending, id]) => (id === (jobId ?? id) ? sending : [])))
  }

  get hasUnsent(): boolean {
    return this.#waiting.length + this.#sending.size > 0
  }

  async stop(): Promise<void> {
    await within(HOLD_MS, this.flush())
  }

  #enqueue(backup: PackedBackup): void {
    if (this.#dependencies.own.packed.size + this.#waiting.length >= WAITING_COUNT_MAX) return
    this.#waiting.push(backup)
    const delayMs = backup.isEmpty ? EMPTY_DELAY_MS : SMALL_DELAY_MS
    const atMs = performance.now() + delayMs
    if (this.#due && this.#due.atMs <= atMs) return
    clearTimeout(this.#due?.timer)
    this.#due = { atMs, timer: setTimeout(() => this.#sendWaiting(), delayMs).unref() }
  }

  #sendWaiting(): void {
    clearTimeout(this.#due?.timer)
    this.#due = undefined
    for (const backups of Map.groupBy(this.#waiting.splice(0), ({ order }) => submittedIdOf(order.jobId)).values())
      while (backups.length > 0) void this.#sendQuietly(backups.splice(0, UNIT_SET_COUNT_MAX))
  }

  /** Resolves to the holder, if a node has taken the backups. */
  #sendQuietly(backups: readonly PackedBackup[]): Promise<PeerId | undefined> {
    const { unitId: unit, jobId } = backups[0]!.order
    const sending = this.#send(backups)
      .catch((error: unknown) => void this.#dependencies.host.log.debug({ unit, error }, 'results have no backup yet'))
      .finally(() => this.#sending.delete(sending))
    this.#sending.set(sending, submittedIdOf(jobId))
    return sending
  }

  async #send(backups: readonly PackedBackup[]): Promise<PeerId> {
    const { host, own, keeper } = this.#dependencies
    const { order } = backups[0]!
    const follower = isBatched(backups[0]!) ? undefined : this.#followers.get(order.unitId)
    const preferred = [follower ?? [], order.controller].flat()
    const able = preferred.filter((id) => mayStoreOn(host.nodes, host.nodes.get(id) ?? { id }))
    const unitIds = backups.map((backup) => backup.order.unitId)
    for (const backup of backups) own.packed.set(backup.order.unitId, backup)
    try {
      return await keeper().copyNew(own.lotOf(order), unitSetOf(unitIds), able)
    } finally {
      for (const unitId of unitIds) own.packed.delete(unitId)
    }
  }

  /** Replaces a backup of the logs and the smallest files with a whole one. */
  #completeSoon(order: UnitOrder): void {
    const { host, own, keeper } = this.#dependencies
    const complete = (): Promise<unknown> =>
      keeper()
        .secure(own.lotOf(order), unitSetOf([order.unitId]), { mayDisplace: true })
        .catch((error: unknown) => host.log.debug({ unit: order.unitId, error }, 'results have no whole backup yet'))
    setTimeout(() => void complete(), FETCH_START_MS).unref()
  }
}

/** Resolves to undefined if the work takes longer. It then continues alone. */
export async function within<Result>(limitMs: number, work: Promise<Result>): Promise<Result | undefined> {
  const { promise, resolve } = Promise.withResolvers<undefined>()
  using _timer = setTimeout(() => resolve(undefined), limitMs)
  return await Promise.race([work, promise])
}
