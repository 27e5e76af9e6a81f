import { join } from 'node:path'
import type { Host, MovedResults } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, Semaphore, type PeerId } from '../../../overlay/index.ts'
import { listMergedElements, UnitDirectory, type BackEnd } from '../../execution/index.ts'
import { submittedIdOf, type UnitId } from '../../protocol/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import { packUnit } from './backup-file.ts'
import type { BackupFinder } from './backup-finder.ts'
import type { BackupHandover } from './backup-handover.ts'
import { cborRequest, ONLY_COPIES_COUNT_MAX, STALLED_MS } from './backup-offer.ts'
import type { BackupSender } from './backup-sender.ts'
import type { StoredBackup } from './backup-store.ts'

const UNITS_AT_ONCE = 4
/** How many nodes get a leaving node's results, so that they survive the loss of one. */
const HOLDERS_COUNT = 2
const JOBS_SHOWN_MAX = 5
/** How long to search for backups before a revocation. After that, this node's own records decide. */
const SEARCH_MS = 8_000
/** Stands for no limit, and keeps sums of sizes exact. */
const WHOLE_BYTES = 2 ** 50

interface ResultMoverDependencies {
  readonly host: Pick<Host, 'self' | 'dataDir' | 'log'>
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly launcher: Pick<BackEnd, 'orderOf' | 'directoryOf' | 'journals'>
  readonly sender: BackupSender
  readonly finder: BackupFinder
  readonly handover: BackupHandover
  running(): readonly UnitId[]
}

/** The results of a unit that `node` ran, and why they could not be copied. */
interface Move {
  readonly node: PeerId
  readonly unitId: UnitId
  /** The size of the backup, if this node holds one for `node`. */
  readonly bytes?: number
  readonly copy: () => Promise<void>
  /** Sends a further copy to a node that is not among `holders`. */
  readonly copyAgain: (holders: readonly PeerId[]) => Promise<void>
  readonly failure?: string | undefined
  /** Whether the second copy has had its turn. */
  readonly isRepeated?: boolean
}

/**
 * Copies the logs and results of all finished units to other nodes, whatever their size, before this one leaves. That
 * includes the backups that are the only copies of other nodes' results. Each goes to two nodes if two can take it,
 * but one is enough. The disk limit moves single units, to one node.
 */
export class ResultMover {
  readonly #dependencies: ResultMoverDependencies
  /** The units that have had their turn. */
  readonly #tried = new Map<UnitId, Move>()
  #isMoving = false

  constructor(dependencies: ResultMoverDependencies) {
    this.#dependencies = dependencies
  }

  /** Starts copying in the background, and reports the progress. A dry run makes the next call start afresh. */
  async move({ isDryRun }: { readonly isDryRun: boolean }): Promise<MovedResults> {
    const { host, handover } = this.#dependencies
    if (isDryRun) this.#tried.clear()
    const own = (await this.#listFinished()).map((unitId): Move => ({
      node: host.self,
      unitId,
      copy: () => this.#copy(unitId),
      copyAgain: (holders) => this.#copyAgain(unitId, holders),
    }))
    const held = (await handover.listOnlyCopies()).map((backup): Move => ({
      ...backup,
      copy: () => handover.send(backup),
      copyAgain: (holders) => handover.send(backup, holders),
    }))
    const pending = [...own, ...held].filter(({ unitId }) => !this.#tried.has(unitId))
    const single = pending.length > 0 ? [] : this.#listSingleCopies()
    if (!isDryRun && !this.#isMoving) {
      if (pending.length > 0) void this.#copyAll(pending)
      else if (single.length > 0) void this.#repeatAll(single)
    }
    const failed = [...this.#tried.values()].filter(({ failure }) => failure !== undefined)
    return {
      pendingCount: Math.max(pending.length, single.length, Number(this.#isMoving)),
      losses: describeLoss(failed.filter(({ node }) => node === host.self)),
      orphans: describeLoss(failed.filter(({ node }) => node !== host.self)),
    }
  }

  /**
   * Describes the results that no reachable node outside `revoked` has a whole backup of. It leaves out those of the
   * members in `revoked`, and copies nothing.
   */
  async describeOnlyCopies(revoked: ReadonlySet<string>): Promise<string[]> {
    const { host, launcher, sender, finder, handover } = this.#dependencies
    const untilMs = performance.now() + SEARCH_MS
    const sizesElsewhere = async (node: PeerId, unitId: UnitId): Promise<number[]> =>
      (await finder.largest(node, unitId)).flatMap((replica) => (revoked.has(replica.node) ? [] : replica.bytes))
    const isOwnSafe = async (unitId: UnitId): Promise<boolean> => {
      const order = launcher.orderOf(unitId)
      if (!order || revoked.has(order.owner)) return true
      if (performance.now() > untilMs) return sender.isBackedUp(unitId)
      const sizes = await sizesElsewhere(host.self, unitId)
      const sentBytes = sender.backedUpBytes(unitId)
      if (sentBytes !== undefined && sizes.some((bytes) => bytes >= sentBytes)) return true
      // A backup may lack large files, and a restart forgets which are whole.
      const whole = await packUnit(order, launcher, WHOLE_BYTES)
      return whole.isEmpty || sizes.some((bytes) => bytes >= whole.bytes)
    }
    const isHeldSafe = async ({ node, unitId, bytes }: StoredBackup): Promise<boolean> =>
      performance.now() <= untilMs && (await sizesElsewhere(node, unitId)).some((other) => other >= bytes)

    const permits = new Semaphore(UNITS_AT_ONCE)
    const unlessSafe = async (unitId: UnitId, isSafe: () => Promise<boolean>): Promise<UnitId[]> =>
      // Results that cannot be checked count as lost.
      (await permits.run(isSafe).catch(() => false)) ? [] : [unitId]
    const [own, held] = await Promise.all([this.#listFinished(), handover.listOnlyCopies()])
    finder.forget()
    const lost = await Promise.all([
      ...own.map((unitId) => unlessSafe(unitId, () => isOwnSafe(unitId))),
      ...held.map((backup) => unlessSafe(backup.unitId, () => isHeldSafe(backup))),
    ])
    return describeResults(lost.flat())
  }

  /** Resolves once another node has confirmed that it will keep everything in a finished unit's directory. */
  async handOver(unitId: UnitId): Promise<void> {
    const unitIds = this.unitsIn(unitId)
    for (const id of unitIds) await this.#copy(id, { mayDisplace: true })
    this.#dependencies.finder.forget()
    await this.#entrust(unitIds, 1)
  }

  /** Lists the units whose files are in a unit's directory, which can be an array's journal or hold merged elements. */
  unitsIn(unitId: UnitId): UnitId[] {
    const { launcher } = this.#dependencies
    const journaled = launcher.journals?.unitsIn(unitId)
    if (journaled) return [...journaled]
    const merged = (): UnitId[] =>
      unitId.includes('_') ? listMergedElements(unitId, launcher.directoryOf(unitId).path) : []
    try {
      return launcher.orderOf(unitId) ? [unitId, ...merged()] : []
    } catch (thrown) {
      // A power cut has damaged the unit's order, without which nothing of it can be served.
      if (asRoostError(thrown).code === 'UNIT_NOT_FOUND') return merged()
      throw thrown
    }
  }

  async #listFinished(): Promise<UnitId[]> {
    const { host, running } = this.#dependencies
    const listed = await Promise.all(
      ['units', 'batch'].map((name) => UnitDirectory.list(join(host.dataDir, name)).catch(() => [])),
    )
    const unfinished = new Set(running())
    return [...new Set(listed.flat().flatMap(({ unitId }) => this.unitsIn(unitId)))].filter(
      (unitId) => !unfinished.has(unitId),
    )
  }

  async #copyAll(moves: readonly Move[]): Promise<void> {
    const permits = new Semaphore(UNITS_AT_ONCE)
    const attempt = (move: Move, step: () => Promise<void>): Promise<void> =>
      permits.run(async () => {
        const failure = await step().then(
          () => undefined,
          (thrown: unknown) => asRoostError(thrown).message,
        )
        this.#tried.set(move.unitId, { ...move, failure })
      })
    this.#isMoving = true
    await Promise.all(moves.map((move) => attempt(move, move.copy)))
    // A full store makes room for a backup by deleting earlier ones.
    this.#dependencies.finder.forget()
    const copied = [...this.#tried.values()].filter(({ failure }) => failure === undefined)
    await Promise.all(copied.map((move) => attempt(move, () => this.#confirm(move))))
    this.#isMoving = false
  }

  /** Lists the moves that are due for a second copy. Those come last, so that they take no room from a first one. */
  #listSingleCopies(): Move[] {
    const { launcher, running } = this.#dependencies
    if (running().some((unitId) => !launcher.orderOf(unitId)?.attached)) return []
    return [...this.#tried.values()].filter(({ failure, isRepeated }) => failure === undefined && !isRepeated)
  }

  async #repeatAll(moves: readonly Move[]): Promise<void> {
    const { host, finder } = this.#dependencies
    const permits = new Semaphore(UNITS_AT_ONCE)
    const failures = new Map<UnitId, unknown>()
    const forEach = async (step: (move: Move) => Promise<void>): Promise<void> => {
      finder.forget()
      const attempt = (move: Move) => step(move).catch((error: unknown) => failures.set(move.unitId, error))
      await Promise.all(moves.map((move) => permits.run(() => attempt(move))))
    }
    this.#isMoving = true
    await forEach(async ({ node, unitId, bytes, copyAgain }) => {
      const holders = await this.#requireHolders(node, unitId, bytes)
      if (holders.length < HOLDERS_COUNT) await copyAgain(holders)
    })
    // A handover tells its holder by itself.
    await forEach(async ({ node, unitId }) => {
      if (node === host.self && !failures.has(unitId)) await this.#entrust([unitId], HOLDERS_COUNT)
    })
    // A dry run may have cleared the record meanwhile.
    for (const move of moves)
      if (this.#tried.has(move.unitId)) this.#tried.set(move.unitId, { ...move, isRepeated: true })
    const [error] = failures.values()
    if (failures.size > 0) host.log.warn({ count: failures.size, error }, 'some moved results have only one copy')
    this.#isMoving = false
  }

  async #copyAgain(unitId: UnitId, holders: readonly PeerId[]): Promise<void> {
    const { launcher, sender } = this.#dependencies
    const order = launcher.orderOf(unitId)
    if (order) await sender.sendNow(order, await packUnit(order, launcher, WHOLE_BYTES), { except: holders })
  }

  async #copy(unitId: UnitId, { mayDisplace = false } = {}): Promise<void> {
    const { launcher, sender } = this.#dependencies
    const order = launcher.orderOf(unitId)
    if (!order || (sender.isBackedUp(unitId) && (await this.#hasCopy(unitId)))) return
    const backup = await packUnit(order, launcher, WHOLE_BYTES).catch(async (thrown: unknown) => {
      // If the files here are damaged, an earlier backup is the best copy.
      if (asRoostError(thrown).code === 'UNIT_NOT_FOUND' && (await this.#hasCopy(unitId))) return undefined
      throw thrown
    })
    if (!backup) return
    await sender.sendNow(order, backup).catch((thrown: unknown) => {
      if (!mayDisplace) throw thrown
      return sender.sendNow(order, backup, { isLastResort: true })
    })
  }

  async #confirm({ node, unitId, bytes }: Move): Promise<void> {
    if (node === this.#dependencies.host.self) await this.#entrust([unitId], 1)
    else await this.#requireHolders(node, unitId, bytes)
  }

  /** Tells up to `count` holders of each unit's backup that they are about to have the only copies. */
  async #entrust(unitIds: readonly UnitId[], count: number): Promise<void> {
    const { host, controllers } = this.#dependencies
    const holders = await Promise.all(unitIds.map((unitId) => this.#requireHolders(host.self, unitId)))
    const chosen = holders.map((nodes) => nodes.slice(0, count))
    for (const holder of new Set(chosen.flat())) {
      const held = unitIds.filter((_, at) => chosen[at]!.includes(holder))
      while (held.length > 0) {
        const request = cborRequest({ unitIds: held.splice(0, ONLY_COPIES_COUNT_MAX) }, AbortSignal.timeout(STALLED_MS))
        const response = await controllers.ask(holder, '/result-backups/only', request)
        await response.body?.cancel()
      }
    }
  }

  async #requireHolders(node: PeerId, unitId: UnitId, heldBytes?: number): Promise<PeerId[]> {
    const holders = await this.#holdersOf(node, unitId, heldBytes)
    if (holders.length === 0) throw new RoostError('DISK_FULL', 'no other machine has kept a backup')
    return holders
  }

  async #hasCopy(unitId: UnitId): Promise<boolean> {
    return (await this.#holdersOf(this.#dependencies.host.self, unitId)).length > 0
  }

  /** Lists the other nodes with a unit's backup, unless theirs is smaller than the one that this node holds or has sent. */
  async #holdersOf(node: PeerId, unitId: UnitId, heldBytes?: number): Promise<PeerId[]> {
    const { finder, sender } = this.#dependencies
    const wholeBytes = heldBytes ?? sender.backedUpBytes(unitId) ?? 0
    const replicas = await finder.largest(node, unitId)
    return replicas.filter(({ bytes }) => bytes >= wholeBytes).map((replica) => replica.node)
  }
}

function describeLoss(failed: readonly Move[]): string[] {
  return describeResults(
    failed.map(({ unitId }) => unitId),
    failed[0]?.failure,
  )
}

function describeResults(unitIds: readonly UnitId[], reason?: string): string[] {
  const jobs = [...new Set(unitIds.map((unitId) => submittedIdOf(unitId)))]
  if (jobs.length === 0) return []
  const more = jobs.length > JOBS_SHOWN_MAX ? ` and ${jobs.length - JOBS_SHOWN_MAX} more` : ''
  const names = jobs.slice(0, JOBS_SHOWN_MAX).join(', ') + more
  const why = reason === undefined ? '' : ` (${reason})`
  return [`it has the only copy of results of ${names}${why}; their owners can save them with \`roost get\``]
}
