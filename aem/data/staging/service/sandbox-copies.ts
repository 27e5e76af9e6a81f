import { constants, copyFile, open, rm, unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { RoostError, type PeerId } from '../../../../overlay/index.ts'
import { NOT_SAVED_NAME, packSandbox, withBaselineInside, type BackEnd } from '../../../execution/index.ts'
import type { JobId, Saver, Saving, UnitId } from '../../../protocol/index.ts'
import type { SavedSandbox } from '../../../service/http/index.ts'
import { fileAnswer, type ControllerClient, type WantedPart } from '../../../service/peers/index.ts'
import { toMajority } from '../../store/index.ts'

export interface SandboxCopiesDependencies {
  readonly self: PeerId
  readonly launcher: BackEnd
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly saveChanges: Saver['saveChanges']
  /** Stores an archive on this node. `write` must create it at the given path. */
  keep(jobId: JobId, saved: SavedSandbox, write: (path: string) => Promise<void>): Promise<void>
}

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

  constructor(dependencies: SandboxCopiesDependencies) {
    this.#dependencies = dependencies
  }

  readonly saveChanges: Saver['saveChanges'] = (unitId, saving) => this.#dependencies.saveChanges(unitId, saving)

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
      if (!isHeld) {
        directory.isBeingPacked = true
        await launcher.suspend(unitId)
      }
      const pack = (): ReturnType<typeof packSandbox> =>
        packSandbox(directory.work, path, directory.readConfinement()?.user)
      const archive = await (launcher.orderOf(unitId)?.folder ? withBaselineInside(directory, pack) : pack())
      this.#offers.set(keyOf(unitId, checkpoint), { path, ...archive, keepers: [] })
      return archive.bytes
    } catch (thrown) {
      await rm(path, { force: true })
      throw thrown
    } finally {
      if (!isHeld) {
        await launcher.resume(unitId)
        directory.isBeingPacked = false
      }
    }
  }

  async give(unitId: UnitId, { checkpoint, place, keepers: replicas }: Saving): Promise<void> {
    const key = keyOf(unitId, checkpoint)
    const offer = this.#offers.get(key)!
    offer.keepers = replicas
    const { path, bytes, sha256 } = offer
    const uploads = replicas.map((replica) =>
      this.#uploadTo(replica, path, { unitId, checkpoint, place, bytes, sha256 }),
    )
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
