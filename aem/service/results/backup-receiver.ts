import { closeSync, openSync, statSync } from 'node:fs'
import { crc32 } from 'node:zlib'
import { asRoostError, BoundedMap, RoostError, type PeerId } from '../../../overlay/index.ts'
import { parseUnitId, type UnitId } from '../../protocol/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import { decodeResponse, type FolderService } from '../folders/index.ts'
import { readRange } from '../../data/results/index.ts'
import { cborRequest, STALLED_MS, type BackupOffer, type BackupRead } from './backup-offer.ts'
import type { BackupBatch, BackupStore } from './backup-store.ts'
import { costOf } from './backup-victims.ts'
import type { LogName, OutputCopies } from './output-copies.ts'

/** How many verified backups are remembered. The results of older units are read from their workers. */
const ARRIVALS_COUNT_MAX = 5_000
/** How long a backup is read in place of its unit's files. Such reads are not verified again, and disks decay. */
const FRESH_MS = 10 * 60_000
/** Flushing starts in the background after this much, so that little is left at the end. */
const UNSYNCED_BYTES_MAX = 8 * 1024 ** 2

interface Dependencies {
  readonly store: BackupStore
  readonly copies: OutputCopies
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly folders: Pick<FolderService, 'inputsOfJob'>
  makeRoom(node: PeerId, costBytes: number): Promise<void>
}

/** A backup that is arriving, or that this daemon has verified. */
export interface Arrival extends Pick<BackupOffer, 'unitId' | 'owner' | 'bytes' | 'isComplete' | 'logs'> {
  readonly node: PeerId
  readonly startedMs: number
  writtenBytes: number
  /** Aborted if the transfer fails, or another backup replaces this one. */
  readonly failure: AbortController
  /** Resolved when either of the above changes. */
  change: PromiseWithResolvers<void>
}

/** Stores the backups that workers send, and lets this node's users read them while they arrive. */
export class BackupReceiver {
  readonly #dependencies: Dependencies
  readonly #arrivals = new BoundedMap<string, Arrival>(ARRIVALS_COUNT_MAX)

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Resolves once an offered backup is verified and durable. `TRANSFER_FAILED` asks the worker for plain parts. */
  async accept(node: PeerId, offer: BackupOffer, signal: AbortSignal): Promise<void> {
    const { store, makeRoom } = this.#dependencies
    const { unitId, owner, bytes, isComplete, isWhole, logs } = offer
    if ((await store.get(node, unitId)) && store.covers(node, { unitId, totalBytes: bytes, isWhole }))
      return store.sync(node, [unitId])
    if (offer.mayDisplace) await makeRoom(node, costOf(offer))
    const [failure, change] = [new AbortController(), Promise.withResolvers<void>()]
    const arrival: Arrival = {
      node,
      unitId,
      owner,
      bytes,
      isComplete,
      ...(logs && { logs }),
      startedMs: performance.now(),
      writtenBytes: 0,
      failure,
      change,
    }
    this.#forget(node, unitId)
    this.#arrivals.set(`${node} ${unitId}`, arrival)
    try {
      await this.#write(node, offer, arrival, AbortSignal.any([signal, failure.signal]))
    } catch (cause) {
      failure.abort()
      const { code, message } = asRoostError(cause)
      if (code === 'DISK_FULL' || code === 'STORE_FAILED') throw cause
      throw new RoostError('TRANSFER_FAILED', `cannot read the backup of unit ${unitId}: ${message}`, { cause })
    } finally {
      arrival.change.resolve()
    }
  }

  /** Verifies and stores plain parts. Resolves once the backups that they complete are durable. */
  async put(node: PeerId, batch: BackupBatch): Promise<void> {
    const { store, makeRoom } = this.#dependencies
    const damaged = batch.parts.find(({ data, crc }) => crc32(data) !== crc)
    if (damaged) throw new RoostError('TRANSFER_FAILED', `the backup of unit ${damaged.unitId} has a wrong checksum`)
    const costs = batch.parts.map(({ offset, totalBytes: bytes }) => (offset === 0 ? costOf({ bytes }) : 0))
    if (batch.mayDisplace)
      await makeRoom(
        node,
        costs.reduce((sum, bytes) => sum + bytes, 0),
      )
    for (const { unitId } of batch.parts) this.#forget(node, unitId)
    const completed = batch.parts.filter(({ offset, data, totalBytes }) => offset + data.length === totalBytes)
    try {
      await store.put(node, batch)
    } finally {
      // The backups before one that does not fit are kept.
      await store.sync(
        node,
        completed.map(({ unitId }) => unitId).filter((unitId) => store.currentPath(node, unitId)),
      )
    }
  }

  /** Returns the backup that may be read in place of a unit's own files, if there is one. */
  find(node: PeerId, unitId: UnitId): Arrival | undefined {
    const arrival = this.#arrivals.get(`${node} ${unitId}`)
    if (!arrival || arrival.failure.signal.aborted) return undefined
    if (arrival.writtenBytes < arrival.bytes) return arrival
    if (performance.now() - arrival.startedMs > FRESH_MS) return undefined
    const path = this.#dependencies.store.currentPath(node, unitId)
    return path && statSync(path, { throwIfNoEntry: false })?.size === arrival.bytes ? arrival : undefined
  }

  /** Yields a log from an offset that the backup has. */
  async *readLog({ node, unitId, stream }: LogName, from: number): AsyncGenerator<Uint8Array, void, void> {
    const arrival = this.find(node, unitId)
    if (!arrival?.logs) throw interrupted(unitId)
    const { offset, stdout, [stream]: log } = arrival.logs
    const start = offset + (stream === 'stderr' ? stdout.to - stdout.from : 0)
    yield* this.read(arrival, start + from - log.from, log.to - from)
  }

  /** Yields a range of a backup as it arrives. Throws `CONNECTION_LOST` if it does not. */
  async *read(arrival: Arrival, offset: number, bytes: number): AsyncGenerator<Uint8Array, void, void> {
    const { node, unitId, failure } = arrival
    let fd: number | undefined
    try {
      for (let position = offset; position < offset + bytes;) {
        if (position >= arrival.bytes) throw interrupted(unitId)
        while (!failure.signal.aborted && arrival.writtenBytes <= position) await arrival.change.promise
        const path = this.#dependencies.store.currentPath(node, unitId)
        if (failure.signal.aborted || path === undefined) throw interrupted(unitId)
        fd ??= openSync(path, 'r')
        const end = Math.min(offset + bytes, arrival.writtenBytes)
        for await (const data of readRange(fd, position, end)) {
          position += data.length
          yield data
        }
        if (position < end) throw interrupted(unitId)
      }
    } finally {
      if (fd !== undefined) closeSync(fd)
    }
  }

  stop(): void {
    for (const { failure } of this.#arrivals.values()) failure.abort()
  }

  #forget(node: PeerId, unitId: UnitId): void {
    this.#arrivals.get(`${node} ${unitId}`)?.failure.abort()
    this.#arrivals.delete(`${node} ${unitId}`)
  }

  async #write(node: PeerId, offer: BackupOffer, arrival: Arrival, signal: AbortSignal): Promise<void> {
    const { store } = this.#dependencies
    const { unitId, keepMs, receipt, whole, isWhole, bytes: totalBytes } = offer
    if (whole && crc32(whole.data) !== whole.crc) throw new RoostError('TRANSFER_FAILED', 'its checksum is wrong')
    using stalled = setTimeout(() => arrival.failure.abort(), STALLED_MS)
    let [syncing, syncedBytes] = [Promise.resolve(), 0]
    for await (const data of whole ? [whole.data] : this.#fetch(node, unitId, signal)) {
      signal.throwIfAborted()
      stalled.refresh()
      await store.put(node, {
        keepMs,
        parts: [{ unitId, totalBytes, isWhole, receipt, data, offset: arrival.writtenBytes }],
      })
      arrival.writtenBytes += data.length
      arrival.change.resolve()
      arrival.change = Promise.withResolvers()
      if (arrival.writtenBytes - syncedBytes < UNSYNCED_BYTES_MAX) continue
      syncedBytes = arrival.writtenBytes
      syncing = syncing.then(() => store.sync(node, [unitId]))
      syncing.catch(() => {})
    }
    if (arrival.writtenBytes < totalBytes) throw new RoostError('TRANSFER_FAILED', 'it ended early')
    await syncing
    await store.sync(node, [unitId])
  }

  async *#fetch(node: PeerId, unitId: UnitId, signal: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
    const { copies, controllers, folders } = this.#dependencies
    using stdout = copies.take({ node, unitId, stream: 'stdout' })
    using stderr = copies.take({ node, unitId, stream: 'stderr' })
    // References would let any other node copy a folder into a backup of its own.
    const inputs = await folders.inputsOfJob(parseUnitId(unitId)?.jobId ?? '', ({ units }) =>
      units.some((unit) => unit.node === node),
    )
    const held: BackupRead = {
      unitId,
      hasInputs: inputs !== undefined,
      ...(stdout && { stdout: { from: stdout.from, to: stdout.to } }),
      ...(stderr && { stderr: { from: stderr.from, to: stderr.to } }),
    }
    const response = await controllers.ask(node, '/result-backups/read', cborRequest(held, signal))
    yield* decodeResponse(response, (piece) =>
      piece.type === 'input'
        ? inputs?.read(piece.sha256)
        : { stdout, stderr }[piece.stream]?.read(piece.from, piece.length),
    )
  }
}

function interrupted(unitId: UnitId): RoostError {
  return new RoostError('CONNECTION_LOST', `the transfer from unit ${unitId} was interrupted`)
}
