import { crc32 } from 'node:zlib'
import { collect } from '../../../lib/common/streams/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, Semaphore, type PeerId } from '../../../overlay/index.ts'
import { RECEIPT_CONTEXT, submittedIdOf, type UnitId } from '../../protocol/index.ts'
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

/** The timeout of a request is this, plus its size at `SLOW_BYTES_PER_MS`. */
const REQUEST_MS = 10_000
const SLOW_BYTES_PER_MS = 50
const UPLOADS_COUNT_MAX = 4

export interface BackupSenderDependencies {
  readonly host: Pick<Host, 'runtime'>
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly folders: Pick<FolderService, 'inputsOf'>
  readonly keepMs: number
}

export interface Delivery {
  readonly to: PeerId
  readonly mayDisplace: boolean
}

/** A backup that a node may read. The timer ends the offer if it stops reading. */
interface Offered {
  readonly backup: PackedBackup
  readonly stalled: NodeJS.Timeout
}

/** Sends the backups of this node's units to the node that the caller has chosen. */
export class BackupSender {
  readonly #dependencies: BackupSenderDependencies
  readonly #offers = new Map<`${PeerId} ${UnitId}`, Offered>()
  readonly #uploads = new Semaphore(UPLOADS_COUNT_MAX)
  readonly #stopped = new AbortController()

  constructor(dependencies: BackupSenderDependencies) {
    this.#dependencies = dependencies
  }

  /** Resolves once the node has all these backups of one job on its disk. Small elements of an array share requests. */
  async send(backups: readonly PackedBackup[], delivery: Delivery): Promise<void> {
    await this.#upload(backups.filter(isBatched), delivery)
    for (const backup of backups.filter((one) => !isBatched(one))) {
      const send = async (): Promise<void> => {
        if (!(await this.#offer(backup, delivery))) await this.#upload([backup], delivery)
      }
      // Large uploads take turns, and small ones do not wait behind them.
      await (backup.bytes < SMALL_BYTES_MAX ? send() : this.#uploads.run(send))
    }
  }

  /** Throws `DISK_FULL` unless a node has room for a backup of this size, which saves reading it in vain. */
  requireRoom(bytes: number, { to, mayDisplace }: Delivery): Promise<void> {
    return this.#post(to, '/result-backups/room', { bytes, mayDisplace }, AbortSignal.timeout(REQUEST_MS))
  }

  /** Streams a backup to the node that it is being offered to. */
  async read(peer: PeerId, held: BackupRead): Promise<AsyncIterable<Piece>> {
    const find = (): Offered | undefined => this.#offers.get(`${peer} ${held.unitId}`)
    const offer = find()
    if (!offer) throw new RoostError('DENIED', `the backup of unit ${held.unitId} was not offered to this node`)
    const { owner, folder } = offer.backup.order
    const inputs = held.hasInputs ? await this.#dependencies.folders.inputsOf(owner, folder?.snapshot) : undefined
    return (async function* () {
      for await (const piece of backupPieces(offer.backup, held, inputs)) {
        if (find() !== offer) return
        offer.stalled.refresh()
        yield piece
      }
    })()
  }

  stop(): void {
    this.#stopped.abort()
  }

  /** Has a node fetch and store a backup. Returns false if it could not read it, but may still take plain parts. */
  async #offer(backup: PackedBackup, { to, mayDisplace }: Delivery): Promise<boolean> {
    const { order, bytes, isComplete, isWhole } = backup
    const isSmall = bytes < SMALL_BYTES_MAX
    const data = isSmall ? await collect(backup.chunks()).catch(() => undefined) : undefined
    if (isSmall && data?.length !== bytes) return false
    const offer: BackupOffer = {
      unitId: order.unitId,
      owner: order.owner,
      bytes,
      keepMs: Math.floor(this.#dependencies.keepMs),
      receipt: this.#receiptFor(backup, to),
      isComplete,
      isWhole,
      mayDisplace,
      // A backup only names a log that was redirected into a volume.
      ...(!order.mounts && { logs: backup.logs }),
      ...(data && { whole: { data, crc: crc32(data) } }),
    }
    const late = new AbortController()
    using stalled = setTimeout(() => late.abort(), isSmall ? REQUEST_MS : STALLED_MS)
    this.#offers.set(`${to} ${order.unitId}`, { backup, stalled })
    try {
      await this.#post(to, '/result-backups/offer', offer, late.signal)
      return true
    } catch (thrown) {
      if (asRoostError(thrown).code === 'TRANSFER_FAILED') return false
      throw thrown
    } finally {
      this.#offers.delete(`${to} ${order.unitId}`)
    }
  }

  /** Pushes backups as plain parts. One that can no longer be read fails the call only after the others have been sent. */
  async #upload(backups: readonly PackedBackup[], { to, mayDisplace }: Delivery): Promise<void> {
    const receipt = backups[0] && this.#receiptFor(backups[0], to)
    const parts: BackupBatch['parts'][number][] = []
    const failures: unknown[] = []
    let bytes = 0
    const post = (): Promise<void> => {
      const late = AbortSignal.timeout(Math.ceil(REQUEST_MS + bytes / SLOW_BYTES_PER_MS))
      const batch: BackupBatch = { keepMs: Math.floor(this.#dependencies.keepMs), mayDisplace, parts: parts.splice(0) }
      bytes = 0
      return this.#post(to, '/result-backups', batch, late)
    }
    for (const backup of backups) {
      const { order, bytes: totalBytes, isWhole } = backup
      for await (const { offset, data } of partsOf(backup, (error) => failures.push(error))) {
        if (bytes + data.length > BATCH_BYTES_MAX || parts.length === BATCH_PARTS_MAX) await post()
        parts.push({ unitId: order.unitId, totalBytes, isWhole, offset, data, crc: crc32(data), receipt: receipt! })
        bytes += data.length
      }
    }
    if (parts.length > 0) await post()
    if (failures.length > 0)
      throw new RoostError('RESULTS_UNAVAILABLE', 'a file could not be read', { cause: failures[0] })
  }

  #receiptFor({ order }: PackedBackup, holder: PeerId): Uint8Array {
    return this.#dependencies.host.runtime.crypto.sign(RECEIPT_CONTEXT, [submittedIdOf(order.jobId), holder])
  }

  async #post(to: PeerId, path: string, message: object, late: AbortSignal): Promise<void> {
    const request = cborRequest(message, AbortSignal.any([late, this.#stopped.signal]))
    await (await this.#dependencies.controllers.ask(to, path, request)).body?.cancel()
  }
}

/** Returns whether a backup shares a request with others. */
export function isBatched({ order, bytes }: PackedBackup): boolean {
  return order.array !== undefined && bytes < SMALL_BYTES_MAX
}

async function* partsOf(
  backup: PackedBackup,
  onFailure: (error: unknown) => void,
): AsyncGenerator<{ offset: number; data: Uint8Array }, void, void> {
  const chunks: Uint8Array[] = []
  let [offset, end] = [0, 0]
  try {
    for await (const chunk of backup.chunks()) {
      chunks.push(chunk)
      end += chunk.length
      if (end - offset < BATCH_BYTES_MAX / 4 && end < backup.bytes) continue
      const data = Buffer.concat(chunks.splice(0))
      for (let at = 0; at < data.length; at += BATCH_BYTES_MAX)
        yield { offset: offset + at, data: data.subarray(at, at + BATCH_BYTES_MAX) }
      offset = end
    }
    if (end < backup.bytes) throw new RoostError('CONFLICT', 'a file was truncated after the unit had ended')
  } catch (error) {
    onFailure(error)
  }
}
