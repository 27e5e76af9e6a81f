/**
 * A reader accepts a backup only from a node that the unit's worker has chosen. A worker that has left the grid or
 * deleted the results can choose no other, so a holder that copies backups signs them over to the next one. The receipts
 * form a chain that starts with the worker's.
 */
import { open } from 'node:fs/promises'
import { crc32 } from 'node:zlib'
import type { Host } from '../../../overlay/contract/index.ts'
import { RoostError, shape, type PeerId, type ShapeOf } from '../../../overlay/index.ts'
import {
  extendChain,
  isChainTo,
  RECEIPTS_COUNT_MAX,
  receiptChain,
  submittedIdOf,
  unitIdsIn,
  unitSetOf,
} from '../../protocol/index.ts'
import type { Lot, ReceiptChain, ResultStore, UnitSet } from '../../protocol/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import { BackupFile, isDamage } from './backup-file.ts'
import { cborRequest, STALLED_MS } from './backup-offer.ts'
import { BATCH_BYTES_MAX, markDamaged, type BackupStore, type StoredBackup } from './backup-store.ts'
import { costOf } from './backup-victims.ts'
import type { HeldLot } from './own-results.ts'

const PART_BYTES = BATCH_BYTES_MAX / 4

export const handoverPart = shape.record({
  /** The node that ran the unit. */
  node: shape.peerId,
  chain: receiptChain,
  unitId: shape.text(64),
  keepMs: shape.integer(),
  mayDisplace: shape.boolean,
  totalBytes: shape.integer(),
  offset: shape.integer(),
  data: shape.bytes(PART_BYTES),
  crc: shape.integer(),
})
type HandoverPart = ShapeOf<typeof handoverPart>

interface Dependencies {
  readonly host: Pick<Host, 'self' | 'runtime'>
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly store: BackupStore
  makeRoom(node: PeerId, costBytes: number): Promise<void>
}

export interface BackupLot extends HeldLot {
  readonly backups: readonly StoredBackup[]
}

export function lotsOf(all: readonly StoredBackup[]): BackupLot[] {
  return Array.from(Map.groupBy(all, ({ node, unitId }) => `${node} ${submittedIdOf(unitId)}`).values(), (backups) => ({
    lot: { jobId: submittedIdOf(backups[0]!.unitId), worker: backups[0]!.node },
    units: unitSetOf(backups.map(({ unitId }) => unitId)),
    backups,
  }))
}

/** This node's backups of other nodes' results, as custody sees them. One with gaps can be read, but does not count. */
export class HeldBackups implements Pick<ResultStore, 'held' | 'copy'> {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  async list(): Promise<BackupLot[]> {
    return lotsOf(await this.#wholeAmong(await this.#dependencies.store.find(() => true)))
  }

  async held(lot: Lot, units: UnitSet): ReturnType<ResultStore['held']> {
    const backups = (await this.#find(lot, units)).filter(({ isSynced }) => isSynced)
    if (backups.length === 0) return { units: {} }
    const untilMs = Math.min(...backups.map((backup) => backup.untilMs))
    return { units: unitSetOf(backups.map(({ unitId }) => unitId)), untilMs, chain: await this.#chainOf(backups[0]!) }
  }

  async copy(...[lot, units, to, { mayDisplace }]: Parameters<ResultStore['copy']>): Promise<void> {
    const backups = await this.#find(lot, units)
    if (backups.length === 0) return
    const own = await this.#chainOf(backups[0]!)
    if (own.length >= RECEIPTS_COUNT_MAX)
      throw new RoostError('CONFLICT', `they have moved ${own.length} times already`)
    const chain = extendChain(own, to, { jobId: lot.jobId, node: lot.worker }, this.#dependencies.host.runtime.crypto)
    for (const backup of backups) await this.#upload(backup, to, { chain, mayDisplace })
  }

  /** Stores a part that `sender` hands over. The last one makes the backup durable. Throws `DENIED` or `DISK_FULL`. */
  async receive(sender: PeerId, { node, chain, keepMs, crc, mayDisplace, ...part }: HandoverPart): Promise<void> {
    const { host, store, makeRoom } = this.#dependencies
    const { unitId, offset, data, totalBytes } = part
    const jobId = submittedIdOf(unitId)
    const isEntitled =
      chain.at(-2)?.holder === sender && isChainTo(host.self, chain, { jobId, node }, host.runtime.crypto)
    if (!isEntitled) throw new RoostError('DENIED', `the sender may not hand over the backup of unit ${unitId}`)
    if (crc32(data) !== crc)
      throw new RoostError('TRANSFER_FAILED', `the backup of unit ${unitId} has a wrong checksum`)
    if (offset === 0 && mayDisplace) await makeRoom(node, costOf({ bytes: totalBytes }))
    const receipt = new Uint8Array(Buffer.from(chain[0]!.receipt, 'hex'))
    await store.put(node, { keepMs, parts: [{ ...part, receipt, isWhole: true }] })
    if (offset + data.length < totalBytes) return
    await store.keepChain(node, jobId, chain)
    await store.sync(node, [unitId])
  }

  /** Returns whether a backup has all of its unit's results. After a restart, that takes a reading of its index. */
  async isWhole(backup: StoredBackup): Promise<boolean> {
    if (backup.isPartial) return false
    try {
      return (backup.isWhole ??= !(await (await BackupFile.open(this.#dependencies.store.pathOf(backup))).hasGaps()))
    } catch (thrown) {
      // A backup that only cannot be read now must not be deleted as worthless.
      if (!isDamage(thrown)) throw thrown
      markDamaged(backup)
      return false
    }
  }

  async #find({ jobId, worker }: Lot, units: UnitSet): Promise<StoredBackup[]> {
    const found = await Promise.all(
      Array.from(unitIdsIn(jobId, units), (id) => this.#dependencies.store.get(worker, id)),
    )
    return this.#wholeAmong(found.filter((backup) => backup !== undefined))
  }

  async #wholeAmong(backups: readonly StoredBackup[]): Promise<StoredBackup[]> {
    const whole: StoredBackup[] = []
    for (const backup of backups) if (await this.isWhole(backup)) whole.push(backup)
    return whole
  }

  async #upload(
    backup: StoredBackup,
    holder: PeerId,
    terms: Pick<HandoverPart, 'chain' | 'mayDisplace'>,
  ): Promise<void> {
    const { host, controllers, store } = this.#dependencies
    const { node, unitId, bytes: totalBytes } = backup
    const keepMs = Math.max(0, Math.floor(backup.untilMs - host.runtime.wallMs))
    await using file = await open(store.pathOf(backup))
    let offset = 0
    do {
      const data = Buffer.alloc(Math.min(PART_BYTES, totalBytes - offset))
      const { bytesRead } = await file.read(data, 0, data.length, offset)
      if (bytesRead < data.length) throw new RoostError('STORE_FAILED', `the backup of unit ${unitId} is truncated`)
      const part: HandoverPart = { ...terms, node, unitId, keepMs, totalBytes, offset, data, crc: crc32(data) }
      const request = cborRequest(part, AbortSignal.timeout(STALLED_MS))
      await (await controllers.ask(holder, '/result-backups/handover', request)).body?.cancel()
      offset += data.length
    } while (offset < totalBytes)
  }

  async #chainOf({ node, unitId, receipt }: StoredBackup): Promise<ReceiptChain> {
    const { host, store } = this.#dependencies
    return (await store.chainOf(node, submittedIdOf(unitId))) ?? [{ holder: host.self, receipt }]
  }
}
