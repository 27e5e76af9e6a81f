import { randomUUID } from 'node:crypto'
import { mkdir } from 'node:fs/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import { diskError } from '../../data/disk/index.ts'
import { toMajority, type FolderStore } from '../../data/store/index.ts'
import { Remover, withBaselineInside, withSyncStateInside, type UnitUser } from '../../execution/index.ts'
import { captureSandbox, restoreSandbox, type SandboxEntry } from '../../execution/resume/index.ts'
import {
  spansNodes,
  type JobId,
  type SavedState,
  type Saving,
  type UnitId,
  type UnitOrder,
} from '../../protocol/index.ts'
import { FolderFetcher } from '../folders/index.ts'
import { boundedJson, encodeStatement, locatedSchema } from '../http/index.ts'
import { savedName, type SavedUnit } from './saved-stores.ts'
import type { KeeperDependencies, SnapshotKeeper } from './snapshot-keeper.ts'
import { ChunkWriter } from './chunk-writer.ts'
import type { LocalUnit } from './unit-snapshots.ts'

/** How long a unit keeps trying to fetch its checkpoint without progress, since the keepers may be restarting. */
const FETCH_MS_MAX = 10 * 60_000
const FETCH_AGAIN_MS = 2_000
/** How long a keeper gets to check that it has all of a checkpoint. */
const LOCATE_MS = 60_000
const LOCATED_BYTES_MAX = 1_024

/** Errors that waiting does not cure. */
const PERMANENT_CODES = /^(DENIED|JOB_NOT_FOUND|RECORD_NOT_FOUND|DISK_FULL|STORE_FAILED|MESSAGE_MALFORMED)$/

/** A captured sandbox that has not been given to its keepers yet. */
interface Packed {
  readonly jobId: JobId
  readonly sha256: string
  readonly bytes: number
  readonly pin: string
}

type Source = SavedState & SavedUnit

/** The worker's side of checkpoints: captures the sandboxes of local units, gives them to keepers, and restores them. */
export class Checkpoints {
  readonly #dependencies: KeeperDependencies
  readonly #keeper: SnapshotKeeper
  readonly #packed = new Map<string, Packed>()
  readonly #pins = new Set<string>()

  constructor(dependencies: KeeperDependencies, keeper: SnapshotKeeper) {
    this.#dependencies = dependencies
    this.#keeper = keeper
  }

  isPacked(pin: string): boolean {
    return this.#pins.has(pin)
  }

  /** Stores the sandbox of a frozen unit on this node until `give` or `discard`, and returns its size. */
  pack({ order, directory }: LocalUnit, checkpoint: number): Promise<number> {
    const { jobId, unitId } = order
    return this.#keeper.change(jobId, async (store) => {
      const writer = new ChunkWriter(store)
      const options = { user: directory.readConfinement()?.user, write: writer.add.bind(writer) }
      const captureFiles = (): Promise<SandboxEntry[]> => captureSandbox(directory.work, options)
      const capture = spansNodes(order) ? () => withSyncStateInside(directory, order.count, captureFiles) : captureFiles
      const entries = await (order.folder ? withBaselineInside(directory, capture) : capture())
      const sha256 = await writer.finish(entries)
      const { bytes } = await store.manifest(savedName(sha256))
      const packed = { jobId, sha256, bytes, pin: `packed-${randomUUID()}` }
      this.#keeper.stores.pin(jobId, packed)
      this.#pins.add(packed.pin)
      this.#keeper.stores.addCheckpointBytes(jobId, writer.addedBytes)
      this.#packed.set(keyOf(unitId, checkpoint), packed)
      return bytes
    })
  }

  /** Resolves to a packed sandbox's snapshot once a majority of the keepers has it. The others follow in the background. */
  async give(unitId: UnitId, { checkpoint, place, keepers }: Saving): Promise<string> {
    const packed = this.#packed.get(keyOf(unitId, checkpoint))!
    const { jobId, sha256, bytes } = packed
    const saved = { unitId, checkpoint, place, bytes, sha256, isWhole: true }
    const copies = keepers.map((node) => this.#keeper.offer(jobId, saved, node))
    this.#packed.delete(keyOf(unitId, checkpoint))
    void Promise.allSettled(copies).then(() => this.#release(packed))
    await toMajority(copies)
    return sha256
  }

  /** Never rejects. */
  async discard(unitId: UnitId, checkpoint: number): Promise<void> {
    const packed = this.#packed.get(keyOf(unitId, checkpoint))
    this.#packed.delete(keyOf(unitId, checkpoint))
    if (packed) await this.#release(packed)
  }

  #release({ jobId, pin }: Packed): Promise<void> {
    this.#pins.delete(pin)
    return this.#keeper.collectGarbage(jobId)
  }

  /** Fills a unit's empty sandbox from its checkpoint, which may be another job's. */
  async restore({ order, directory }: LocalUnit, user: UnitUser | undefined, signal: AbortSignal): Promise<void> {
    let giveUpMs = performance.now() + FETCH_MS_MAX
    const onProgress = ({ sentBytes }: { readonly sentBytes: number }): void => {
      if (sentBytes > 0) giveUpMs = performance.now() + FETCH_MS_MAX
    }
    const { host, controllers, folders } = this.#dependencies
    const jobId = order.saved ? order.jobId : order.checkpoint!.from!.job
    const fetch = async (store: FolderStore): Promise<string> => {
      const source = await this.#sourceOf(order)
      const { node, sha256 } = await this.#locate(source, order, signal)
      const sources = [...new Set([node, ...source.keepers])].filter((one) => one !== host.self)
      const options = { jobId, sources, isSaved: true, signal, onProgress }
      await new FolderFetcher(store, controllers, folders.relay).fetch(savedName(sha256), options)
      return sha256
    }
    const fill = async (store: FolderStore, sha256: string): Promise<RoostError | undefined> => {
      const read = (chunk: string): Uint8Array => store.read(savedName(sha256), chunk)
      try {
        await restoreSandbox(directory.work, await store.manifest(savedName(sha256)), { user, read, signal })
        return undefined
      } catch (thrown) {
        const error = diskError(thrown, 'cannot restore the checkpoint', 'UNIT_FAILED')
        if (error.code !== 'OBJECT_CORRUPT') throw error
        // The store has dropped the damaged chunk, so the next try fetches it.
        await new Remover().remove(directory.work)
        await mkdir(directory.work, 0o700)
        return error
      }
    }
    await this.#keeper.change(jobId, async (store) => {
      for (;;) {
        const fetched = await fetch(store).catch(asRoostError)
        signal.throwIfAborted()
        const failure = typeof fetched === 'string' ? await fill(store, fetched) : fetched
        if (!failure) return
        if (PERMANENT_CODES.test(failure.code)) throw failure
        if (performance.now() > giveUpMs)
          throw new RoostError('UNIT_FAILED', `cannot fetch the checkpoint from any replica: ${failure.message}`)
        await pause(FETCH_AGAIN_MS, undefined, { signal })
      }
    })
  }

  /** Returns where a unit's checkpoint is. For that of another job, it asks that job's controller. */
  async #sourceOf({ jobId, index: place, saved, checkpoint }: UnitOrder): Promise<Source> {
    if (saved) return { ...saved, jobId, place }
    const { job, checkpoint: number } = checkpoint!.from!
    const { checkpoints } = await this.#dependencies.lookUp(job)
    const kept = checkpoints?.kept.find((one) => one.number === number)
    if (!kept) throw new RoostError('RECORD_NOT_FOUND', `job ${job} no longer has checkpoint ${number}`)
    const snapshot = kept.sandboxes?.[place]
    return { jobId: job, place, checkpoint: number, keepers: kept.keepers, ...(snapshot && { snapshot }) }
  }

  /** Returns the first keeper that has all of a checkpoint, and its snapshot, which the log does not always name. */
  async #locate(source: Source, order: UnitOrder, signal: AbortSignal): Promise<{ node: PeerId; sha256: string }> {
    const { host, controllers } = this.#dependencies
    const body = order.saved ? undefined : encodeStatement(order.statement!)
    const route = `/jobs/${source.jobId}/checkpoints/${source.checkpoint}/${source.place}`
    const ask = async (node: PeerId): Promise<string> => {
      if (node === host.self)
        return body ? this.#keeper.locateFor(body, source, node) : this.#keeper.locate(source, node)
      const within = AbortSignal.any([signal, AbortSignal.timeout(LOCATE_MS)])
      const response = await controllers.ask(node, route, { signal: within, ...(body && { method: 'POST', body }) })
      return locatedSchema.parse(await boundedJson(response, LOCATED_BYTES_MAX)).snapshot
    }
    const answers = source.keepers.map(async (node) => {
      const sha256 = await ask(node)
      if (sha256 === (source.snapshot ?? sha256)) return { node, sha256 }
      throw new RoostError('TRANSFER_FAILED', 'a replica has another checkpoint than the log names')
    })
    return Promise.any(answers).catch(({ errors }: AggregateError) => {
      const failures = errors.map(asRoostError)
      // `DENIED` is temporary for a job's own checkpoint, because the keeper may not have seen the placement yet.
      const refusal = failures.find(({ code }) => body && code === 'DENIED')
      throw refusal ?? new RoostError('UNIT_FAILED', failures.map(({ message }) => message).join('; '))
    })
  }
}

function keyOf(unitId: UnitId, checkpoint: number): string {
  return `${unitId}/${checkpoint}`
}
