import { constants, copyFile, open, rm, unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { StateFile } from '../../../lib/common/disk/index.ts'
import { shape, RoostError, type PeerId } from '../../../overlay/index.ts'
import {
  NOT_SAVED_NAME,
  packSandbox,
  SAVED_NAME,
  withBaselineInside,
  withSyncStateInside,
  type BackEnd,
  type StepService,
} from '../../execution/index.ts'
import { spansNodes, type JobId, type Saver, type Saving, type UnitId } from '../../protocol/index.ts'
import type { SavedSandbox } from '../http/index.ts'
import { fileAnswer, type ControllerClient, type WantedPart } from '../peers/index.ts'
import { toMajority } from '../../data/store/index.ts'

export interface SandboxCopiesDependencies {
  readonly self: PeerId
  readonly launcher: BackEnd
  readonly steps: Pick<StepService, 'findRanks' | 'isCopyingFiles'>
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly saveChanges: Saver['saveChanges']
  /** Returns whether a node is up and can take part in a chain. */
  canRelay(node: PeerId): boolean
  /** Stores an archive on this node. `write` must create it at the given path. */
  keep(jobId: JobId, saved: SavedSandbox, write: (path: string) => Promise<void>): Promise<void>
}

/** A smaller archive is sent to each replica directly, which saves round trips. */
const CHAINED_BYTES_MIN = 256 * 1024

/** A sandbox archive that the listed replicas may fetch. */
interface Offer {
  readonly path: string
  readonly bytes: number
  readonly sha256: string
  keepers: readonly PeerId[]
}

/** Archives the sandboxes of local units, and serves the archives until the checkpoint replicas have fetched them. */
export class SandboxCopies implements Saver {
  readonly #dependencies: SandboxCopiesDependencies
  readonly #offers = new Map<string, Offer>()
  /** The processes that got each unit's last checkpoint signal, by its directory. */
  readonly #signalled = new WeakMap<object, { haveSaved(): boolean }>()

  constructor(dependencies: SandboxCopiesDependencies) {
    this.#dependencies = dependencies
  }

  readonly saveChanges: Saver['saveChanges'] = (unitId, saving) => this.#dependencies.saveChanges(unitId, saving)

  async findUnreadyRank(unitId: UnitId, signal: string): Promise<string | undefined> {
    const { launcher, steps } = this.#dependencies
    const order = launcher.orderOf(unitId)
    if (!order || !spansNodes(order)) return undefined
    return (await steps.findRanks(order, launcher.directoryOf(unitId), signal)).unready
  }

  async signal(unitId: UnitId, signal: string): Promise<boolean> {
    const { launcher, steps } = this.#dependencies
    const order = launcher.orderOf(unitId)
    // The processes of a unit in a batch system are on another host.
    if (order && order.checkpoint?.tool === undefined && launcher.capabilities) {
      const directory = launcher.directoryOf(unitId)
      const ranks = await steps.findRanks(order, directory, signal)
      this.#signalled.set(directory, ranks)
      const isSent = ranks.signal()
      if (isSent || spansNodes(order)) return isSent
    }
    await launcher.signal(unitId, signal)
    return true
  }

  hasSaved(unitId: UnitId): boolean {
    return this.#signalled.get(this.#dependencies.launcher.directoryOf(unitId))?.haveSaved() ?? false
  }

  recordRound(unitId: UnitId, checkpoint: number): void {
    this.#roundFileOf(unitId).writeSync({ checkpoint })
  }

  lastRoundOf(unitId: UnitId): number {
    return this.#roundFileOf(unitId).read()?.checkpoint ?? 0
  }

  #roundFileOf(unitId: UnitId): StateFile<{ readonly checkpoint: number }> {
    return new StateFile({
      path: join(this.#dependencies.launcher.directoryOf(unitId).path, 'round'),
      version: 1,
      parse: (value) => shape.record({ checkpoint: shape.integer(1) })(value, 'round'),
      onDamage: { type: 'refuse', remedy: 'restart the job' },
    })
  }

  async freeze(unitId: UnitId): Promise<void> {
    const { launcher } = this.#dependencies
    const directory = launcher.directoryOf(unitId)
    if (directory.suspendedAtS !== undefined) return
    directory.isBeingPacked = true
    await launcher.suspend(unitId)
  }

  async thaw(unitId: UnitId): Promise<void> {
    const { launcher } = this.#dependencies
    const directory = launcher.directoryOf(unitId)
    // This releases the ranks that have exited with 85. If it fails, they time out.
    await unlink(join(directory.tmp, SAVED_NAME)).catch(() => {})
    if (!directory.isBeingPacked) return
    await launcher.resume(unitId)
    directory.isBeingPacked = false
  }

  isCopyingFiles(unitId: UnitId): boolean {
    return this.#dependencies.steps.isCopyingFiles(unitId)
  }

  async hasToolFailed(unitId: UnitId): Promise<boolean> {
    const { work } = this.#dependencies.launcher.directoryOf(unitId)
    return unlink(join(work, NOT_SAVED_NAME)).then(
      () => true,
      () => false,
    )
  }

  async pack(unitId: UnitId, checkpoint: number): Promise<number> {
    const { launcher } = this.#dependencies
    const directory = launcher.directoryOf(unitId)
    const path = directory.archive(checkpoint)
    const isHeld = directory.suspendedAtS !== undefined
    try {
      await this.freeze(unitId)
      const order = launcher.orderOf(unitId)
      const packFiles = (): ReturnType<typeof packSandbox> =>
        packSandbox(directory.work, path, directory.readConfinement()?.user)
      const pack = order && spansNodes(order) ? () => withSyncStateInside(directory, order.count, packFiles) : packFiles
      const archive = await (order?.folder ? withBaselineInside(directory, pack) : pack())
      this.#offers.set(keyOf(unitId, checkpoint), { path, ...archive, keepers: [] })
      return archive.bytes
    } catch (thrown) {
      await rm(path, { force: true })
      throw thrown
    } finally {
      if (!isHeld) await this.thaw(unitId)
    }
  }

  async discard(unitId: UnitId, checkpoint: number): Promise<void> {
    const offer = this.#offers.get(keyOf(unitId, checkpoint))
    if (!offer || offer.keepers.length > 0) return
    this.#offers.delete(keyOf(unitId, checkpoint))
    await rm(offer.path, { force: true })
  }

  async give(unitId: UnitId, { checkpoint, place, keepers: replicas }: Saving): Promise<void> {
    const key = keyOf(unitId, checkpoint)
    const offer = this.#offers.get(key)!
    offer.keepers = replicas
    const { path, bytes, sha256 } = offer
    const { self, canRelay } = this.#dependencies
    const chain = bytes < CHAINED_BYTES_MIN ? [] : replicas.filter((node) => node !== self && canRelay(node))
    const uploads = replicas.map((replica) => {
      const at = chain.indexOf(replica)
      const neighbours = at >= 0 && { relay: chain[at - 1], next: chain[at + 1] }
      return this.#uploadTo(replica, path, { unitId, checkpoint, place, bytes, sha256, ...neighbours })
    })
    void Promise.allSettled(uploads).then(async () => {
      this.#offers.delete(key)
      await rm(path, { force: true })
    })
    await toMajority(uploads)
  }

  async #uploadTo(replica: PeerId, path: string, saved: SavedSandbox): Promise<void> {
    const { launcher, self, controllers, keep } = this.#dependencies
    const { jobId } = launcher.orderOf(saved.unitId)!
    if (replica === self) return keep(jobId, saved, (file) => copyFile(path, file, constants.COPYFILE_FICLONE))
    const headers = { 'content-type': 'application/json' }
    const init = { method: 'POST', headers, body: JSON.stringify(saved) }
    await (await controllers.ask(replica, `/jobs/${jobId}/checkpoints`, init)).body?.cancel()
  }

  /** Serves an archive to one of the replicas that were asked to store it. */
  async answer(unitId: UnitId, checkpoint: number, part: WantedPart, peer: PeerId | undefined): Promise<Response> {
    const offer = this.#offers.get(keyOf(unitId, checkpoint))
    if (!offer?.keepers.includes(peer!))
      throw new RoostError(
        'RECORD_NOT_FOUND',
        `checkpoint ${checkpoint} of unit ${unitId} is not available from this node`,
      )
    return fileAnswer(await open(offer.path), part, offer.sha256)
  }
}

function keyOf(unitId: UnitId, checkpoint: number): string {
  return `${unitId}/${checkpoint}`
}
