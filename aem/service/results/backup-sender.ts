import { crc32 } from 'node:zlib'
import { collect } from '../../../lib/common/streams/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import {
  asRoostError,
  availabilityOf,
  BoundedMap,
  mayStoreOn,
  RoostError,
  Semaphore,
  type PeerId,
} from '../../../overlay/index.ts'
import { submittedIdOf, type JobId, type UnitId, type UnitOrder } from '../../protocol/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import { type FolderService, type Piece } from '../folders/index.ts'
import type { PackedBackup } from './backup-file.ts'
import {
  backupPieces,
  cborRequest,
  SMALL_BYTES_MAX,
  STALLED_MS,
  type BackupOffer,
  type BackupRead,
} from './backup-offer.ts'
import { BATCH_BYTES_MAX, BATCH_PARTS_MAX, type BackupBatch } from './backup-store.ts'
import { RECEIPT_CONTEXT } from './receipts.ts'

/** How long small backups wait for others, and how long empty ones do. */
const [SMALL_DELAY_MS, EMPTY_DELAY_MS] = [200, 2_000]
/** A backup may delay a unit's exit for this long, plus its size at `HOLD_BYTES_PER_MS`. Then it continues alone. */
const HOLD_MS = 3_000
const HOLD_BYTES_PER_MS = 5_000
/** The timeout of a request is this, plus its size at `SLOW_BYTES_PER_MS`. */
const REQUEST_MS = 10_000
const SLOW_BYTES_PER_MS = 50
const RETRY_MS = 30_000
const TRIES_COUNT_MAX = 20
/** The most backups that wait to be sent. Further units get none. */
const PENDING_COUNT_MAX = 10_000
/** How many complete backups are remembered. Older units count as having none. */
const STORED_COUNT_MAX = 20_000
const UPLOADS_COUNT_MAX = 4
const REPLICAS_TRIED_MAX = 3
const FOLLOWERS_COUNT_MAX = 1_000

export interface BackupSenderDependencies {
  readonly host: Pick<Host, 'self' | 'nodes' | 'runtime' | 'log'> & Partial<Pick<Host, 'groups'>>
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly folders: Pick<FolderService, 'inputsOf'>
  readonly keepMs: number
  readonly requiresBackup?: boolean
  pack(order: UnitOrder): Promise<PackedBackup>
}

interface Pending {
  readonly order: UnitOrder
  readonly backup: PackedBackup
  /** Whether it may displace the only copies of older results. */
  readonly isLastResort?: boolean
  /** The nodes that it must not go to. */
  readonly except?: readonly PeerId[]
  triesCount: number
  dueMs: number
  /** Set while the backup is being sent. */
  sending?: Promise<void> | undefined
  /** Set while a node may read the backup. The timer ends the offer if it stops reading. */
  offer?: { readonly replica: PeerId; readonly stalled: NodeJS.Timeout } | undefined
}

/**
 * Backs up each finished unit on one other node: one that follows its output and stays up, or else the submit node, a
 * replica of the job's log, which has the job's inputs anyway, or any node.
 */
export class BackupSender {
  readonly #dependencies: BackupSenderDependencies
  readonly #pending = new Set<Pending>()
  /** The size of each complete backup. */
  readonly #stored = new Map<UnitId, number>()
  readonly #followers = new BoundedMap<UnitId, PeerId>(FOLLOWERS_COUNT_MAX)
  readonly #uploads = new Semaphore(UPLOADS_COUNT_MAX)
  readonly #stopped = new AbortController()
  #timer: NodeJS.Timeout | undefined

  constructor(dependencies: BackupSenderDependencies) {
    this.#dependencies = dependencies
  }

  /** Starts a unit's backup, and resolves when the unit's exit may be reported. A repeat is sent only if it is complete. */
  async send(order: UnitOrder, { isRepeat = false }: { readonly isRepeat?: boolean } = {}): Promise<void> {
    const { host, pack } = this.#dependencies
    if (order.controller === host.self && !order.holders && host.nodes.list().every(({ id }) => id === host.self))
      return
    if (this.#pending.size >= PENDING_COUNT_MAX) throw new RoostError('BUSY', 'too many backups are waiting to be sent')
    const backup = await pack(order)
    if (this.#stopped.signal.aborted) return
    if (isRepeat && (!backup.isComplete || [...this.#pending].some((one) => one.order.unitId === order.unitId))) return
    const dueMs = performance.now() + (backup.isEmpty ? EMPTY_DELAY_MS : SMALL_DELAY_MS)
    const pending: Pending = { order, backup, triesCount: 0, dueMs }
    this.#pending.add(pending)
    this.#timer ??= setInterval(() => this.#sendDue(), SMALL_DELAY_MS).unref()
    if (isBatched(pending)) return
    await waitAtMost(this.#start([pending]), HOLD_MS + backup.bytes / HOLD_BYTES_PER_MS)
  }

  /** Sends a backup in place of any earlier one of its unit, without retries. Throws if no node stores it. */
  async sendNow(
    order: UnitOrder,
    backup: PackedBackup,
    options: Pick<Pending, 'isLastResort' | 'except'> = {},
  ): Promise<void> {
    for (const earlier of this.#pending) {
      if (earlier.order.unitId !== order.unitId) continue
      await earlier.sending
      this.#pending.delete(earlier)
    }
    const pending: Pending = { order, backup, ...options, triesCount: 0, dueMs: Infinity }
    this.#pending.add(pending)
    const delivery = this.#deliver([pending])
    pending.sending = delivery.catch(() => {})
    await pending.sending
    const wasRead = this.#pending.delete(pending)
    await delivery
    if (!wasRead) throw new RoostError('RESULTS_UNAVAILABLE', 'a file could not be read')
  }

  /** Notes that a node that can hold a unit's backup follows its output. The submit node has precedence. */
  noteFollower({ unitId, controller }: UnitOrder, node: PeerId): void {
    const staysUp = availabilityOf(this.#dependencies.host.nodes.get(node))?.kind === 'always'
    if (node === controller || (staysUp && !this.#followers.has(unitId))) this.#followers.set(unitId, node)
  }

  /** Streams a backup to the node that it is being offered to. */
  async read(peer: PeerId, held: BackupRead): Promise<AsyncIterable<Piece>> {
    const pending = [...this.#pending].find(
      ({ order, offer }) => order.unitId === held.unitId && offer?.replica === peer,
    )
    if (!pending?.offer)
      throw new RoostError('DENIED', `the backup of unit ${held.unitId} was not offered to this node`)
    const { order, backup, offer } = pending
    const inputs = held.hasInputs
      ? await this.#dependencies.folders.inputsOf(order.owner, order.folder?.snapshot)
      : undefined
    return (async function* () {
      for await (const piece of backupPieces(backup, held, inputs)) {
        if (pending.offer !== offer) return
        offer.stalled.refresh()
        yield piece
      }
    })()
  }

  /** Sends a job's waiting backups now. Returns how many of them are still not stored after `limitMs`. */
  async flush(jobId: JobId, limitMs: number): Promise<number> {
    const ofJob = (): Pending[] => [...this.#pending].filter(({ order }) => order.jobId.startsWith(jobId))
    await waitAtMost(this.#start(ofJob()), limitMs)
    return ofJob().filter(({ backup }) => !backup.isEmpty).length
  }

  /** Returns whether another node has accepted all of a unit's logs and results since this daemon started. */
  isBackedUp(unitId: UnitId): boolean {
    return this.#stored.has(unitId)
  }

  /** Returns the size of the backup that `isBackedUp` refers to, if there is one. */
  backedUpBytes(unitId: UnitId): number | undefined {
    return this.#stored.get(unitId)
  }

  /** Whether a backup is waiting for its first attempt. */
  get hasUnsent(): boolean {
    return [...this.#pending].some(({ triesCount }) => triesCount === 0)
  }

  async stop(): Promise<void> {
    await waitAtMost(this.#start([...this.#pending].filter(({ triesCount }) => triesCount === 0)), HOLD_MS)
    this.#stopped.abort()
    clearInterval(this.#timer)
  }

  #sendDue(): void {
    const nowMs = performance.now()
    const waiting = [...this.#pending].filter(({ sending }) => !sending)
    if (waiting.some(({ dueMs }) => dueMs <= nowMs))
      void this.#start(waiting.filter(({ dueMs, triesCount }) => dueMs <= nowMs || triesCount === 0))
    if (this.#pending.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  /** Sends the backups that are not under way yet, and resolves when all have had their turn. */
  async #start(backups: readonly Pending[]): Promise<void> {
    const groups = Map.groupBy(
      backups.filter(({ sending }) => !sending),
      ({ order, backup }) => (backup.bytes < SMALL_BYTES_MAX ? order.controller : order.unitId),
    )
    for (const group of groups.values()) {
      // Large uploads take turns, and small ones do not wait behind them.
      const isSmall = group.every(({ backup }) => backup.bytes < SMALL_BYTES_MAX)
      const delivery = isSmall ? this.#deliver(group) : this.#uploads.run(() => this.#deliver(group))
      const sending = delivery.then(
        () => group.forEach((one) => this.#pending.delete(one)),
        (error: unknown) => group.forEach((one) => this.#postpone(one, error)),
      )
      for (const one of group) one.sending = sending
    }
    await Promise.all(backups.flatMap(({ sending }) => sending ?? []))
  }

  #postpone(pending: Pending, error: unknown): void {
    pending.sending = undefined
    pending.dueMs = performance.now() + RETRY_MS
    if (++pending.triesCount >= TRIES_COUNT_MAX) this.#abandon(pending, error)
  }

  #abandon(pending: Pending, error: unknown): void {
    if (this.#pending.delete(pending) && !pending.backup.isEmpty)
      this.#dependencies.host.log.warn({ unit: pending.order.unitId, error }, 'failed to back up the results of a unit')
  }

  async #deliver(group: readonly Pending[]): Promise<void> {
    const { self, nodes, groups } = this.#dependencies.host
    const preferred = group.flatMap(({ order }) => [order.controller, ...(order.holders ?? [])])
    const single = group.length === 1 ? group.find((one) => !isBatched(one)) : undefined
    const follower = single && this.#followers.get(single.order.unitId)
    const extra = follower === undefined || follower === preferred[0] ? [] : [follower]
    const replicas = [...new Set([...extra, ...preferred, ...nodes.list().map(({ id }) => id)])].filter(
      (node) =>
        node !== self &&
        !group.some(({ except }) => except?.includes(node)) &&
        mayStoreOn(nodes, nodes.get(node) ?? { id: node }) &&
        !groups?.recovery?.retiring.has(node) &&
        (nodes.get(node)?.state ?? 'alive') === 'alive',
    )
    let failure: unknown = new RoostError('PEER_UNREACHABLE', 'no other node is up')
    for (const replica of replicas.slice(0, REPLICAS_TRIED_MAX + extra.length))
      try {
        const isStored = single && (await this.#offer(replica, single))
        if (!isStored) await this.#upload(replica, group)
        return this.#noteStored(group)
      } catch (thrown) {
        failure = thrown
      }
    // Nodes without the job plugin store no backups, so there is nothing to wait for.
    if (this.#dependencies.requiresBackup || !(failure instanceof RoostError && failure.code === 'ROUTE_NOT_FOUND'))
      throw failure
  }

  #noteStored(group: readonly Pending[]): void {
    for (const one of group)
      if (one.backup.isComplete && this.#pending.has(one)) this.#stored.set(one.order.unitId, one.backup.bytes)
    for (const oldest of this.#stored.keys()) {
      if (this.#stored.size <= STORED_COUNT_MAX) break
      this.#stored.delete(oldest)
    }
  }

  /** Has a node fetch and store a backup. Returns false if it could not read it, but may still take plain parts. */
  async #offer(replica: PeerId, pending: Pending): Promise<boolean> {
    const { host, controllers, keepMs } = this.#dependencies
    const { order, backup } = pending
    const isSmall = backup.bytes < SMALL_BYTES_MAX
    const data = isSmall ? await collect(backup.chunks()).catch(() => undefined) : undefined
    if (isSmall && data?.length !== backup.bytes) return false
    const offer: BackupOffer = {
      unitId: order.unitId,
      owner: order.owner,
      bytes: backup.bytes,
      keepMs: Math.floor(keepMs),
      receipt: host.runtime.crypto.sign(RECEIPT_CONTEXT, [submittedIdOf(order.jobId), replica]),
      isComplete: backup.isComplete,
      ...(pending.isLastResort && { isLastResort: true }),
      // A backup only names a log that was redirected into a volume.
      ...(!order.mounts && { logs: backup.logs }),
      ...(data && { whole: { data, crc: crc32(data) } }),
    }
    const late = new AbortController()
    using stalled = setTimeout(() => late.abort(), isSmall ? REQUEST_MS : STALLED_MS)
    pending.offer = { replica, stalled }
    try {
      const request = cborRequest(offer, AbortSignal.any([late.signal, this.#stopped.signal]))
      await (await controllers.ask(replica, '/result-backups/offer', request)).body?.cancel()
      return true
    } catch (thrown) {
      if (asRoostError(thrown).code === 'TRANSFER_FAILED') return false
      throw thrown
    } finally {
      pending.offer = undefined
    }
  }

  /** Pushes backups as plain parts: in batches, and to a node that could not fetch them. */
  async #upload(replica: PeerId, group: readonly Pending[]): Promise<void> {
    const { host, controllers, keepMs } = this.#dependencies
    const receipts = new Map<JobId, Uint8Array>()
    const parts: BackupBatch['parts'][number][] = []
    let bytes = 0
    const post = async (): Promise<void> => {
      const late = AbortSignal.timeout(Math.ceil(REQUEST_MS + bytes / SLOW_BYTES_PER_MS))
      const isLastResort = group.every((one) => one.isLastResort)
      const batch = { keepMs: Math.floor(keepMs), ...(isLastResort && { isLastResort }), parts: parts.splice(0) }
      bytes = 0
      const request = cborRequest(batch, AbortSignal.any([late, this.#stopped.signal]))
      await (await controllers.ask(replica, '/result-backups', request)).body?.cancel()
    }
    for (const pending of group) {
      const { unitId, jobId } = pending.order
      const id = submittedIdOf(jobId)
      const receipt = receipts.get(id) ?? host.runtime.crypto.sign(RECEIPT_CONTEXT, [id, replica])
      receipts.set(id, receipt)
      for await (const { offset, data } of this.#partsOf(pending)) {
        if (bytes + data.length > BATCH_BYTES_MAX || parts.length === BATCH_PARTS_MAX) await post()
        parts.push({ unitId, totalBytes: pending.backup.bytes, offset, data, crc: crc32(data), receipt })
        bytes += data.length
      }
    }
    if (parts.length > 0) await post()
  }

  /** Cuts a backup into parts. One that can no longer be read is abandoned, so that the rest of its group is sent. */
  async *#partsOf(pending: Pending): AsyncGenerator<{ offset: number; data: Uint8Array }, void, void> {
    const chunks: Uint8Array[] = []
    let [offset, end] = [0, 0]
    try {
      for await (const chunk of pending.backup.chunks()) {
        chunks.push(chunk)
        end += chunk.length
        if (end - offset < BATCH_BYTES_MAX / 4 && end < pending.backup.bytes) continue
        const data = Buffer.concat(chunks.splice(0))
        for (let at = 0; at < data.length; at += BATCH_BYTES_MAX)
          yield { offset: offset + at, data: data.subarray(at, at + BATCH_BYTES_MAX) }
        offset = end
      }
      if (end < pending.backup.bytes) throw new RoostError('CONFLICT', 'a file was truncated after the unit had ended')
    } catch (error) {
      this.#abandon(pending, error)
    }
  }
}

/** Returns whether a backup shares a request with others, instead of delaying its unit's exit. */
function isBatched({ order, backup }: Pending): boolean {
  return backup.isEmpty || (order.array !== undefined && backup.bytes < SMALL_BYTES_MAX)
}

async function waitAtMost(work: Promise<void>, limitMs: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  const timer = setTimeout(resolve, limitMs)
  await Promise.race([work, promise]).finally(() => clearTimeout(timer))
}
