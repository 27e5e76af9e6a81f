import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import { decode } from 'cborg'
import { Flusher } from '../../../lib/common/disk/index.ts'
import type { Caller, Host } from '../../../overlay/contract/index.ts'
import { RoostError, type PeerId } from '../../../overlay/index.ts'
import {
  discardBaseline,
  flushUnit,
  hasBaseline,
  sealResults,
  type UnitDirectory,
  type Waiter,
} from '../../execution/index.ts'
import { KEEP_MS, submittedIdOf, type JobId, type UnitId, type UnitOrder } from '../../protocol/index.ts'
import type { ApiDependencies, ApiRequest } from '../api/index.ts'
import { backupStatusSchema, boundedJson } from '../http/index.ts'
import type { FolderService, Piece } from '../folders/index.ts'
import { AbsentHolders } from '../peers/index.ts'
import { awaitedResults } from './awaited-results.ts'
import { packUnit } from './backup-file.ts'
import { BackupFinder } from './backup-finder.ts'
import { BackupHandover, handoverPart } from './backup-handover.ts'
import { backupOffer, backupRead, onlyCopies } from './backup-offer.ts'
import { BackupReceiver } from './backup-receiver.ts'
import { BackupSender } from './backup-sender.ts'
import { backupBatch, BackupStore, type StoredBackup } from './backup-store.ts'
import { HeldResults } from './held-results.ts'
import { inheritResults } from './inherited-results.ts'
import { LostResults } from './lost-results.ts'
import { OutputCopies } from './output-copies.ts'
import { RemoteResults } from './remote-results.ts'
import { ResultEviction } from '../../data/results/index.ts'
import { ResultMover } from './result-mover.ts'
import { ResultPlans, type ResultPlansDependencies } from './result-plans.ts'
import { ResultRouter } from './result-router.ts'
import type { ResultSettings } from './settings.ts'
import { TimeSlice } from '../../data/folders/index.ts'

/** The largest share of the lent disk space that other nodes' backups may take. */
const LENT_DISK_SHARE = 0.1

/** How long a client waits for backups that are still under way. */
const FLUSH_MS = 20_000
const STATUS_BYTES_MAX = 1_024
const BACKUP_FAILED = 'failed to back up the results of a unit'

export interface ResultServiceDependencies
  extends
    Omit<ResultPlansDependencies, 'store'>,
    Pick<ApiDependencies, 'launcher' | 'controllers' | 'check'>,
    ResultSettings {
  readonly host: Host
  readonly folders: Pick<FolderService, 'inputsOf' | 'inputsOfJob'>
  readonly keepMs?: number
}

/** Connects the parts that list, serve and back up results. */
export class ResultService {
  readonly plans: ResultPlans
  readonly router: ResultRouter
  readonly held: HeldResults
  readonly finder: BackupFinder
  readonly mover: ResultMover
  readonly #dependencies: ResultServiceDependencies
  readonly #store: BackupStore
  readonly #sender: BackupSender
  readonly #receiver: BackupReceiver
  readonly #handover: BackupHandover
  readonly #copies: OutputCopies
  readonly #lost: LostResults
  readonly #eviction: ResultEviction
  readonly #flusher = new Flusher()
  /** The only copies that a lowered disk limit has no room for. */
  #excess = new Map<UnitId, StoredBackup>()

  constructor(dependencies: ResultServiceDependencies) {
    const { host, launcher, controllers, folders, logGroups, storeBytes, backupBytes, keepMs = KEEP_MS } = dependencies
    const wallMs = (): number => host.runtime.wallMs
    const store = new BackupStore(join(host.dataDir, 'backups'), {
      get bytesMax() {
        return Math.min(storeBytes, LENT_DISK_SHARE * (host.lending?.limits.diskBytes ?? Infinity))
      },
      keepMs,
      wallMs,
      onLoss: (backup) => this.#warnOfLoss(backup),
    })
    const likelyHolders = (jobId: JobId): readonly PeerId[] => {
      const origin = logGroups.view(jobId)?.controller ?? controllers.known(jobId) ?? host.self
      return [origin, ...logGroups.replicasOf(origin)]
    }
    this.#dependencies = dependencies
    this.#store = store
    this.#sender = new BackupSender({
      folders,
      host,
      controllers,
      keepMs,
      requiresBackup: dependencies.requiresBackup,
      pack: (order) => packUnit(order, launcher, backupBytes),
    })
    this.plans = new ResultPlans({ ...dependencies, store })
    this.#lost = new LostResults(host)
    this.held = new HeldResults({ ...dependencies, store, lost: this.#lost })
    this.finder = new BackupFinder({ host, controllers, store, likelyHolders })
    const hasRoomFor = (bytes: number): boolean => store.hasRoomFor(bytes)
    const copies = (this.#copies = new OutputCopies({ directory: host.dataDir, bytesMax: backupBytes, hasRoomFor }))
    const receiver = (this.#receiver = new BackupReceiver({ store, copies, controllers, folders }))
    const holdsBackups = !host.isClient && storeBytes > 0
    const remote = new RemoteResults({ ...dependencies, held: this.held, receiver, copies, holdsBackups })
    this.router = new ResultRouter({ host, controllers, remote, held: this.held, finder: this.finder })
    const running = (): UnitId[] => dependencies.agent.running().map(({ order }) => order.unitId)
    const handover = (this.#handover = new BackupHandover({ host, controllers, store }))
    this.mover = new ResultMover({
      host,
      controllers,
      launcher,
      handover,
      running,
      sender: this.#sender,
      finder: this.finder,
    })
    this.#eviction = new ResultEviction({
      handOver: async (unitId) => {
        const backup = this.#excess.get(unitId)
        if (!backup) throw new RoostError('CONFLICT', 'the backup no longer has to move')
        await handover.send(backup)
        store.remove(backup)
      },
      onMoved: () => {},
      nowMs: () => performance.now(),
      log: host.log,
    })
  }

  /** Removes expired backups and copies of output. */
  async sweep(): Promise<void> {
    this.#copies.sweep()
    await this.#store.sweep()
    if (this.#excess.size > 0) await this.trim()
  }

  isBackedUp(unitId: UnitId): boolean {
    for (const id of this.#dependencies.launcher.journals?.unitsIn(unitId) ?? [unitId])
      if (!this.#sender.isBackedUp(id)) return false
    return true
  }

  /** Lists the jobs of which this node holds backups. */
  async backedUpIds(): Promise<JobId[]> {
    return (await this.#store.find(() => true)).map(({ unitId }) => submittedIdOf(unitId))
  }

  get hasUnsentBackups(): boolean {
    return this.#sender.hasUnsent
  }

  /** Applies a lowered disk limit to the stored backups. Only copies move to other nodes in the background. */
  async trim(): Promise<void> {
    this.#copies.sweep(Infinity)
    this.#excess = new Map((await this.#store.trim()).map((backup) => [backup.unitId, backup]))
    this.#eviction.retain(new Set(this.#excess.keys()))
    for (const [unitId, backup] of this.#excess) {
      if (this.#eviction.request(unitId) !== 'abandoned') continue
      this.#warnOfLoss(backup)
      this.#store.remove(backup)
    }
  }

  #warnOfLoss({ unitId: unit, node }: StoredBackup): void {
    this.#dependencies.host.log.warn({ unit, node }, 'deleting the only copy of results, which no machine has room for')
  }

  /**
   * Records, flushes and backs up what a unit wrote. Never rejects, because a failure here must not change the unit's
   * outcome. An element in a journal is flushed with its batch of outcomes.
   */
  async keep(order: UnitOrder): Promise<void> {
    const { host, launcher, backupBytes, requiresBackup } = this.#dependencies
    const warn = (message: string) => (error: unknown) => host.log.warn({ unit: order.unitId, error }, message)
    try {
      const directory = launcher.journals?.find(order.unitId) ? undefined : launcher.directoryOf(order.unitId)
      if (directory && hasBaseline(directory)) {
        await sealResults(directory)
        if (!order.checkpoint) discardBaseline(directory)
      }
      await Promise.all([
        directory && flushUnit(order, directory, this.#flusher).catch(warn('failed to flush the results of a unit')),
        backupBytes > 0 && !requiresBackup && this.#sender.send(order).catch(warn(BACKUP_FAILED)),
      ])
    } catch (error) {
      warn(BACKUP_FAILED)(error)
    }
  }

  /** Stores a unit's backup on another node, or throws. Returns whether it has all of the unit's logs and results. */
  async secure(order: UnitOrder): Promise<boolean> {
    const { launcher, backupBytes } = this.#dependencies
    const backup = await packUnit(order, launcher, backupBytes)
    await this.#sender.sendNow(order, backup)
    return backup.isComplete
  }

  /** Repeats the backup of a finished unit, so that its sandbox may be deleted. Never rejects. */
  async backUpAgain(unitId: UnitId): Promise<void> {
    const { host, launcher, backupBytes } = this.#dependencies
    try {
      const slice = new TimeSlice()
      for (const id of launcher.journals?.unitsIn(unitId) ?? [unitId]) {
        const order = launcher.orderOf(id)
        if (order && backupBytes > 0 && !this.isBackedUp(id)) await this.#sender.send(order, { isRepeat: true })
        if (slice.isOver) await slice.next()
      }
    } catch (error) {
      host.log.warn({ unit: unitId, error }, BACKUP_FAILED)
    }
  }

  /** Records that the disk limit is about to delete a unit's directory without a backup. Never rejects. */
  async noteLoss(unitId: UnitId): Promise<void> {
    try {
      await this.#lost.add(this.mover.unitsIn(unitId))
    } catch (error) {
      this.#dependencies.host.log.warn({ unit: unitId, error }, 'failed to record the loss of results')
    }
  }

  /** Applies the results of earlier jobs to a new sandbox, and writes any warnings to the unit's stderr. */
  async inherit(order: UnitOrder, directory: UnitDirectory, signal: AbortSignal, waiter: Waiter): Promise<void> {
    const earlier = awaitedResults(this, new AbsentHolders(this.#dependencies.host), waiter, signal)
    const warnings =
      order.folder?.shared || order.folder?.mounted
        ? ['this job runs in place, so it sees the results of earlier jobs only after `roost get`']
        : await inheritResults(earlier, order, directory, signal)
    await appendFile(directory.stream('stderr'), warnings.map((text) => `roost: ${text}\n`).join(''))
  }

  /** Stores a CBOR-encoded batch of backups under the name of the peer that sent it. */
  async receive(request: Request, caller: Caller): Promise<void> {
    await this.#receiver.put(requirePeer(caller), backupBatch(await readCbor(request), 'backups'))
  }

  /** Stores a part of a backup that its holder hands over before it leaves. */
  async takeOver(request: Request, caller: Caller): Promise<void> {
    const [sender, part] = [requirePeer(caller), handoverPart(await readCbor(request), 'handover')]
    // Otherwise two holders could each rely on the other's copy, and remove their own.
    if (this.#excess.has(part.unitId)) throw new RoostError('DISK_FULL', 'this node has no room for the backup either')
    await this.#handover.receive(sender, part)
  }

  /** Protects the backups of units whose results the calling peer is about to delete. */
  async markOnlyCopies(request: Request, caller: Caller): Promise<void> {
    await this.#store.markOnlyCopies(requirePeer(caller), onlyCopies(await readCbor(request), 'notice').unitIds)
  }

  /** Fetches and stores the backup that a peer offers. */
  async accept(request: Request, caller: Caller): Promise<void> {
    await this.#receiver.accept(requirePeer(caller), backupOffer(await readCbor(request), 'offer'), request.signal)
  }

  /** Streams a backup that this node is offering to the caller. */
  async readOffered(request: Request, caller: Caller): Promise<AsyncIterable<Piece>> {
    return this.#sender.read(requirePeer(caller), backupRead(await readCbor(request), 'request'))
  }

  /** Notes that a unit's owner follows its output through a node that can hold its backup. */
  noteFollower(unitId: UnitId, { peer }: Caller): void {
    const order = this.#dependencies.launcher.orderOf(unitId)
    if (order && peer !== undefined) this.#sender.noteFollower(order, peer)
  }

  /** Makes a job's nodes send their waiting backups. Returns how many units are known to have none yet. */
  async flush(jobId: JobId, { caller, signal }: ApiRequest): Promise<number> {
    const { self, host, controllers } = this.#dependencies
    const flushOwn = (): Promise<number> => this.#sender.flush(submittedIdOf(jobId), FLUSH_MS)
    if (caller.via === 'peer') return flushOwn()
    const nodes = await this.plans.nodesOf(jobId, signal)
    const init = { method: 'POST', signal: AbortSignal.any([signal, AbortSignal.timeout(FLUSH_MS + 2_000)]) }
    const flushing = [...nodes].map(async (node) => {
      if (node === self) return flushOwn()
      if ((host.nodes.get(node)?.state ?? 'alive') !== 'alive') return 0
      const response = await controllers.ask(node, `/jobs/${jobId}/results/backup`, init)
      return backupStatusSchema.parse(await boundedJson(response, STATUS_BYTES_MAX)).pendingCount
    })
    const counts = await Promise.all(flushing.map((count) => count.catch(() => 0)))
    return counts.reduce((sum, count) => sum + count, 0)
  }

  async stop(): Promise<void> {
    this.#receiver.stop()
    this.#copies.sweep(Infinity)
    await this.#sender.stop()
  }
}

function requirePeer({ peer }: Caller): PeerId {
  if (peer === undefined) throw new RoostError('DENIED', 'only other nodes may exchange backups with this one')
  return peer
}

async function readCbor(request: Request): Promise<unknown> {
  const body = new Uint8Array(await request.arrayBuffer())
  try {
    return decode(body)
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', 'the body is not valid CBOR', { cause })
  }
}
