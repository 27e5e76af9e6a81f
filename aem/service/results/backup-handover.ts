/**
 * A reader accepts a backup only from a node that the unit's worker has chosen. A worker that has left the grid or
 * deleted the results can choose no other, so a holder that cannot keep them signs its backups over to the next one.
 * The receipts form a chain that starts with the worker's.
 */
import { open } from 'node:fs/promises'
import { crc32 } from 'node:zlib'
import type { Host } from '../../../overlay/contract/index.ts'
import { compareAvailability, availabilityOf, mayStoreOn, RoostError, shape } from '../../../overlay/index.ts'
import type { PeerId, ShapeOf } from '../../../overlay/index.ts'
import { submittedIdOf } from '../../protocol/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import { cborRequest, STALLED_MS } from './backup-offer.ts'
import { BATCH_BYTES_MAX, type BackupStore, type StoredBackup } from './backup-store.ts'
import { extendChain, isChainTo, RECEIPTS_COUNT_MAX, receiptChain, type ReceiptChain } from './receipts.ts'

const PART_BYTES = BATCH_BYTES_MAX / 4
const HOLDERS_TRIED_MAX = 3

export const handoverPart = shape.record({
  /** The node that ran the unit. */
  node: shape.peerId,
  chain: receiptChain,
  unitId: shape.text(64),
  keepMs: shape.integer(),
  totalBytes: shape.integer(),
  offset: shape.integer(),
  data: shape.bytes(PART_BYTES),
  crc: shape.integer(),
})
type HandoverPart = ShapeOf<typeof handoverPart>

interface Dependencies {
  readonly host: Pick<Host, 'self' | 'runtime' | 'nodes' | 'groups'>
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly store: BackupStore
}

/** Moves the only copies of results from one holder to the next. */
export class BackupHandover {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Lists the backups on this node whose workers have left, or have deleted the results. */
  async listOnlyCopies(): Promise<StoredBackup[]> {
    const { host, store } = this.#dependencies
    return (await store.find(() => true)).filter(
      (one) => store.isOnlyCopy(one) || host.groups.recovery?.isGivenUp(one.node),
    )
  }

  /** Copies a backup to a node that stays and is not in `except`, and keeps this node's copy. Throws if none stores it. */
  async send(backup: StoredBackup, except: readonly PeerId[] = []): Promise<void> {
    const { self, nodes, groups } = this.#dependencies.host
    const holders = nodes
      .list()
      .filter(({ id, state }) => id !== self && state === 'alive' && !groups.recovery?.retiring.has(id))
      .filter((node) => node.id !== backup.node && !except.includes(node.id) && mayStoreOn(nodes, node))
      .sort((one, other) => compareAvailability(availabilityOf(one), availabilityOf(other)))
    let failure: unknown = new RoostError('PEER_UNREACHABLE', 'no other node is up')
    for (const { id } of holders.slice(0, HOLDERS_TRIED_MAX))
      try {
        return await this.#upload(backup, id)
      } catch (thrown) {
        failure = thrown
      }
    throw failure
  }

  /** Stores a part that `sender` hands over. The last one makes the backup durable. Throws `DENIED` or `DISK_FULL`. */
  async receive(sender: PeerId, { node, chain, keepMs, crc, ...part }: HandoverPart): Promise<void> {
    const { host, store } = this.#dependencies
    const { unitId, offset, data, totalBytes } = part
    const jobId = submittedIdOf(unitId)
    const isEntitled =
      chain.at(-2)?.holder === sender && isChainTo(host.self, chain, { jobId, node }, host.runtime.crypto)
    if (!isEntitled) throw new RoostError('DENIED', `the sender may not hand over the backup of unit ${unitId}`)
    if (crc32(data) !== crc)
      throw new RoostError('TRANSFER_FAILED', `the backup of unit ${unitId} has a wrong checksum`)
    // A smaller backup of the same unit lacks files.
    const isHeld = ((await store.get(node, unitId))?.bytes ?? -1) >= totalBytes
    const receipt = new Uint8Array(Buffer.from(chain[0]!.receipt, 'hex'))
    if (!isHeld) await store.put(node, { keepMs, parts: [{ ...part, receipt }] })
    if (offset + data.length < totalBytes) return
    await store.markOnlyCopies(node, [unitId])
    await store.keepChain(node, jobId, chain)
  }

  async #upload(backup: StoredBackup, holder: PeerId): Promise<void> {
    const { host, controllers, store } = this.#dependencies
    const { node, unitId, bytes: totalBytes } = backup
    const chain = await this.#chainTo(holder, backup)
    const keepMs = Math.max(0, Math.floor(backup.untilMs - host.runtime.wallMs))
    await using file = await open(store.pathOf(backup))
    let offset = 0
    do {
      const data = Buffer.alloc(Math.min(PART_BYTES, totalBytes - offset))
      const { bytesRead } = await file.read(data, 0, data.length, offset)
      if (bytesRead < data.length) throw new RoostError('STORE_FAILED', `the backup of unit ${unitId} is truncated`)
      const part: HandoverPart = { node, chain, unitId, keepMs, totalBytes, offset, data, crc: crc32(data) }
      const request = cborRequest(part, AbortSignal.timeout(STALLED_MS))
      await (await controllers.ask(holder, '/result-backups/handover', request)).body?.cancel()
      offset += data.length
    } while (offset < totalBytes)
  }

  async #chainTo(holder: PeerId, { node, unitId, receipt }: StoredBackup): Promise<ReceiptChain> {
    const { host, store } = this.#dependencies
    const jobId = submittedIdOf(unitId)
    const own = (await store.chainOf(node, jobId)) ?? [{ holder: host.self, receipt }]
    if (own.length >= RECEIPTS_COUNT_MAX)
      throw new RoostError('CONFLICT', `they have moved ${own.length} times already`)
    return extendChain(own, holder, { jobId, node }, host.runtime.crypto)
  }
}
