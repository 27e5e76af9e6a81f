import { statfsSync } from 'node:fs'
import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import { decode } from 'cborg'
import { Flusher } from '../../../lib/common/disk/index.ts'
import type { Caller, Host } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import {
  discardBaseline,
  flushUnit,
  hasBaseline,
  sealResults,
  type UnitDirectory,
  type Waiter,
} from '../../execution/index.ts'
import { countUnits, differenceOf, KEEP_MS, submittedIdOf, unitIdsIn, unitSetOf } from '../../protocol/index.ts'
import type { JobId, KeptResults, Lot, ResultKeeper, ResultStore, UnitId, UnitOrder } from '../../protocol/index.ts'
import type { ApiDependencies, ApiRequest } from '../api/index.ts'
import { backupStatusSchema, boundedJson, forwardedInit } from '../http/index.ts'
import type { FolderService, Piece } from '../folders/index.ts'
import { matchesStatement } from '../logged-submission.ts'
import { AbsentHolders } from '../peers/index.ts'
import { awaitedResults } from './awaited-results.ts'
import { BackupFinder } from './backup-finder.ts'
import { backupOffer, backupRead, roomRequest } from './backup-offer.ts'
import { BackupReceiver } from './backup-receiver.ts'
import { BackupRoom } from './backup-room.ts'
import { BackupSender } from './backup-sender.ts'
import { backupBatch, BackupStore, markDamaged } from './backup-store.ts'
import { costOf } from './backup-victims.ts'
import { FirstBackups, within } from './first-backups.ts'
import { handoverPart, HeldBackups } from './held-backups.ts'
import { HeldResults } from './held-results.ts'
import { inheritResults } from './inherited-results.ts'
import { LostResults } from './lost-results.ts'
import { OutputCopies } from './output-copies.ts'
import { OwnResults, type HeldLot } from './own-results.ts'
import { RemoteResults } from './remote-results.ts'
import { ResultMover } from './result-mover.ts'
import { ResultPlans, type ResultPlansDependencies } from './result-plans.ts'
import { ResultRouter } from './result-router.ts'
import type { ResultSettings } from './settings.ts'

/** The largest share of the lent disk space that other nodes' backups may take, and by default of the whole disk. */
const DISK_SHARE = 0.1
/** What they may take by default on a small disk. */
const STORE_BYTES_MIN = 10 * 1024 ** 3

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
  /** What the scheduler's custody of results needs of this node. */
  readonly port: ResultStore
  readonly #dependencies: ResultServiceDependencies
  readonly #store: BackupStore
  readonly #own: OwnResults
  readonly #backups: HeldBackups
  readonly #first: FirstBackups
  readonly #sender: BackupSender
  readonly #receiver: BackupReceiver
  readonly #room: BackupRoom
  readonly #copies: OutputCopies
  readonly #lost: LostResults
  readonly #flusher = new Flusher()
  readonly #keeper = (): ResultKeeper => this.#dependencies.agent.results.keeper

  constructor(dependencies: ResultServiceDependencies) {
    const { host, controllers, folders, logGroups, backupBytes, keepMs = KEEP_MS } = dependencies
    const { blocks, bsize } = statfsSync(host.dataDir)
    const storeBytes = dependencies.storeBytes ?? Math.max(STORE_BYTES_MIN, DISK_SHARE * blocks * bsize)
    const keeper = this.#keeper
    const wallMs = (): number => host.runtime.wallMs
    const store = new BackupStore(join(host.dataDir, 'backups'), {
      get bytesMax() {
        return Math.min(storeBytes, DISK_SHARE * (host.lending?.limits.diskBytes ?? Infinity))
      },
      keepMs,
      wallMs,
    })
    const likelyHolders = (jobId: JobId): readonly PeerId[] => {
      const origin = logGroups.view(jobId)?.controller ?? controllers.known(jobId) ?? host.self
      return [origin, ...logGroups.replicasOf(origin)]
    }
    this.#dependencies = dependencies
    this.#store = store
    const sender = (this.#sender = new BackupSender({ folders, host, controllers, keepMs }))
    const isBeingRead = (jobId: JobId): boolean => this.held.isBeingRead(jobId)
    const own = (this.#own = new OwnResults({ ...dependencies, sender, keepMs, isBeingRead }))
    const makeRoom = (node: PeerId, costBytes: number): Promise<void> => this.#room.make(node, costBytes)
    const backups = (this.#backups = new HeldBackups({ host, controllers, store, makeRoom }))
    this.#room = new BackupRoom({ store, backups, keeper, log: host.log })
    this.#first = new FirstBackups({ ...dependencies, own, keeper, keepMs })
    this.plans = new ResultPlans({ ...dependencies, store })
    this.#lost = new LostResults(host)
    this.held = new HeldResults({ ...dependencies, store, lost: this.#lost, onDamage: this.#noteDamage })
    this.finder = new BackupFinder({ ...dependencies, store, backups, keeper, likelyHolders })
    const hasRoomFor = (bytes: number): boolean => store.hasRoomFor(bytes)
    const copies = (this.#copies = new OutputCopies({ directory: host.dataDir, bytesMax: backupBytes, hasRoomFor }))
    const receiver = (this.#receiver = new BackupReceiver({ store, copies, controllers, folders, makeRoom }))
    const holdsBackups = !host.isClient && storeBytes > 0
    const remote = new RemoteResults({ ...dependencies, held: this.held, receiver, copies, holdsBackups })
    this.router = new ResultRouter({ host, controllers, remote, held: this.held, finder: this.finder })
    this.mover = new ResultMover({ ...dependencies, own, backups, store, keeper })
    const sideOf = ({ worker }: Lot): OwnResults | HeldBackups => (worker === host.self ? own : backups)
    this.port = {
      held: (lot, units) => sideOf(lot).held(lot, units),
      copy: (lot, ...rest) => sideOf(lot).copy(lot, ...rest),
      findController: async (jobId) => {
        controllers.forget(jobId)
        return (await controllers.resolve(jobId)).controller
      },
      matchesStatement: (event) => matchesStatement(event, host.runtime.crypto),
    }
  }

  /** Takes a damaged backup out of its job's log, whose controller then has it replaced. */
  readonly #noteDamage = async (worker: PeerId, unitId: UnitId): Promise<void> => {
    const { log } = this.#dependencies.host
    const backup = await this.#store.get(worker, unitId)
    if (!backup || backup.isDamaged) return
    markDamaged(backup)
    log.warn({ unit: unitId, node: worker }, 'a backup of results is damaged')
    this.#keeper()
      .drop({ jobId: submittedIdOf(unitId), worker }, unitSetOf([unitId]))
      .catch((error: unknown) => log.warn({ unit: unitId, error }, 'failed to report the loss of results'))
  }

  /** Removes expired backups and copies of output. */
  async sweep(): Promise<void> {
    this.#copies.sweep()
    await this.#store.sweep()
    if (this.#room.hasExcess) await this.trim()
  }

  isBackedUp(unitId: UnitId): boolean {
    for (const id of this.#dependencies.launcher.journals?.unitsIn(unitId) ?? [unitId])
      if (!this.#own.secured.has(id)) return false
    return true
  }

  /** Lists the jobs of which this node holds backups. */
  async backedUpIds(): Promise<JobId[]> {
    return (await this.#store.find(() => true)).map(({ unitId }) => submittedIdOf(unitId))
  }

  get hasUnsentBackups(): boolean {
    return this.#first.hasUnsent
  }

  /** Applies a lowered disk limit to the stored backups. Only copies move to other nodes in the background. */
  async trim(): Promise<void> {
    this.#copies.sweep(Infinity)
    await this.#room.trim()
  }

  /**
   * Records, flushes and backs up what a unit wrote. Never rejects, because a failure here must not change the unit's
   * outcome. An element in a journal is flushed with its batch of outcomes.
   */
  async keep(order: UnitOrder): Promise<KeptResults> {
    const { host, launcher, requiresBackup } = this.#dependencies
    const warn = (message: string) => (error: unknown) => host.log.warn({ unit: order.unitId, error }, message)
    try {
      const directory = launcher.journals?.find(order.unitId) ? undefined : launcher.directoryOf(order.unitId)
      if (directory && hasBaseline(directory)) {
        await sealResults(directory)
        if (!order.checkpoint) discardBaseline(directory)
      }
      const [kept] = await Promise.all([
        requiresBackup ? undefined : this.#first.start(order).catch(warn(BACKUP_FAILED)),
        directory && flushUnit(order, directory, this.#flusher).catch(warn('failed to flush the results of a unit')),
      ])
      return kept ?? {}
    } catch (error) {
      warn(BACKUP_FAILED)(error)
      return {}
    }
  }

  /** Stores a unit's backup on another node, or throws. Returns whether it has all of the unit's logs and results. */
  secure(order: UnitOrder): Promise<boolean> {
    return this.#first.require(order)
  }

  /** Finds or makes a second holder for a finished unit's directory, which the disk limit may then delete. Never rejects. */
  async backUpAgain(unitId: UnitId): Promise<void> {
    try {
      await this.#secureAll(this.#own.lotsOf(this.#own.unitsIn(unitId)))
    } catch (error) {
      this.#dependencies.host.log.warn({ unit: unitId, error }, BACKUP_FAILED)
    }
  }

  /** Returns how many of the units still have no second holder, although some node may read them. */
  async #secureAll(lots: readonly HeldLot[]): Promise<number> {
    const { secured } = this.#own
    let count = 0
    for (const { lot, units } of lots) {
      const open = unitSetOf([...unitIdsIn(lot.jobId, units)].filter((unitId) => !secured.has(unitId)))
      const rest = await this.#keeper().secure(lot, open, { mayDisplace: true })
      for (const unitId of unitIdsIn(lot.jobId, differenceOf(open, rest.units))) secured.add(unitId)
      if (!asRoostError(rest.failure).data?.['isAlone']) count += countUnits(rest.units)
    }
    return count
  }

  /** Records that a unit's directory is about to be deleted without a release. Never rejects. */
  async noteLoss(unitId: UnitId): Promise<void> {
    const warn = (error: unknown): void =>
      this.#dependencies.host.log.warn({ unit: unitId, error }, 'failed to record the loss of results')
    try {
      const unitIds = this.#own.unitsIn(unitId)
      for (const { lot, units } of this.#own.lotsOf(unitIds)) this.#keeper().drop(lot, units).catch(warn)
      await this.#lost.add(unitIds)
    } catch (error) {
      warn(error)
    }
  }

  /** Has a job's controller log that the owner has its results. A user's request does not wait for that. */
  async noteFetched(jobId: JobId, call: ApiRequest): Promise<void> {
    const { host, agent, readers, remoteJobs } = this.#dependencies
    const view = agent.view(jobId)
    if (view) readers.require(view, call)
    if (call.caller.via === 'peer' && view) return agent.results.noteFetched(jobId)
    if (call.caller.via === 'peer') throw new RoostError('JOB_NOT_FOUND', `this node does not control job ${jobId}`)
    const init = { ...forwardedInit({ ...call, signal: AbortSignal.timeout(FLUSH_MS) }), method: 'POST' }
    const noting = view
      ? agent.results.noteFetched(jobId)
      : remoteJobs.ask(jobId, `/jobs/${jobId}/results/fetched`, init).then(({ body }) => body?.cancel())
    // Results that do not count as fetched are only kept more carefully.
    noting.catch((error: unknown) => host.log.debug({ job: jobId, error }, 'failed to log a fetch'))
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
    const [node, batch] = [requirePeer(caller), backupBatch(await readCbor(request), 'backups')]
    await this.#receiver.put(node, batch)
    this.#noteStored(
      node,
      batch.parts.flatMap(({ unitId, offset, data, totalBytes }) =>
        offset + data.length === totalBytes ? unitId : [],
      ),
    )
  }

  /** Stores a part of a backup that another holder passes on. That holder then has it reported. */
  async takeOver(request: Request, caller: Caller): Promise<void> {
    await this.#backups.receive(requirePeer(caller), handoverPart(await readCbor(request), 'handover'))
  }

  /** Throws `DISK_FULL` unless a backup that the calling peer is about to send would fit. */
  async requireRoom(request: Request, caller: Caller): Promise<void> {
    const { mayDisplace, ...backup } = roomRequest(await readCbor(request), 'request')
    if (mayDisplace) await this.#room.make(requirePeer(caller), costOf(backup))
    if (!this.#store.hasRoomFor(costOf(backup))) throw new RoostError('DISK_FULL', 'no other machine has room for them')
  }

  #noteStored(worker: PeerId, unitIds: readonly UnitId[]): void {
    const { self, agent } = this.#dependencies
    for (const [jobId, ids] of Map.groupBy(unitIds, submittedIdOf))
      this.#keeper().note({ jobId, worker, controller: agent.view(jobId) ? self : worker }, unitSetOf(ids))
  }

  /** Fetches and stores the backup that a peer offers. */
  async accept(request: Request, caller: Caller): Promise<void> {
    const [node, offer] = [requirePeer(caller), backupOffer(await readCbor(request), 'offer')]
    await this.#receiver.accept(node, offer, request.signal)
    this.#noteStored(node, [offer.unitId])
  }

  /** Streams a backup that this node is offering to the caller. */
  async readOffered(request: Request, caller: Caller): Promise<AsyncIterable<Piece>> {
    return this.#sender.read(requirePeer(caller), backupRead(await readCbor(request), 'request'))
  }

  /** Notes that a unit's owner follows its output through a node that can hold its backup. */
  noteFollower(unitId: UnitId, { peer }: Caller): void {
    const order = this.#dependencies.launcher.orderOf(unitId)
    if (order && peer !== undefined) this.#first.noteFollower(order, peer)
  }

  /** Makes a job's nodes send their waiting backups. Returns how many units are known to have none yet. */
  async flush(jobId: JobId, { caller, signal }: ApiRequest): Promise<number> {
    const { self, host, controllers, backupBytes } = this.#dependencies
    const secureOwn = async (): Promise<number> => {
      await this.#first.flush(submittedIdOf(jobId))
      const isAlone = host.nodes.list().length < 2
      return isAlone || backupBytes === 0 ? 0 : this.#secureAll(await this.#own.list(submittedIdOf(jobId)))
    }
    const flushOwn = async (): Promise<number> => (await within(FLUSH_MS, secureOwn())) ?? 1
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
    await this.#first.stop()
    this.#sender.stop()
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
