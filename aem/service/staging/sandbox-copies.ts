import { unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { StateFile } from '../../../lib/common/disk/index.ts'
import { shape } from '../../../overlay/index.ts'
import { NOT_SAVED_NAME, SAVED_NAME, type BackEnd, type StepService } from '../../execution/index.ts'
import { spansNodes, type Saver, type Saving, type UnitId } from '../../protocol/index.ts'
import type { LazySavedFiles } from '../resume/index.ts'

export interface SandboxCopiesDependencies {
  readonly launcher: BackEnd
  readonly steps: Pick<StepService, 'findRanks' | 'isCopyingFiles'>
  readonly savedFiles: Pick<LazySavedFiles, 'load'>
}

/** Signals and freezes local units for their checkpoints, and has their sandboxes stored. */
export class SandboxCopies implements Saver {
  readonly #dependencies: SandboxCopiesDependencies
  /** The processes that got each unit's last checkpoint signal, by its directory. */
  readonly #signalled = new WeakMap<object, { haveSaved(): boolean }>()

  constructor(dependencies: SandboxCopiesDependencies) {
    this.#dependencies = dependencies
  }

  readonly saveChanges: Saver['saveChanges'] = async (unitId, saving) =>
    (await this.#dependencies.savedFiles.load()).save(unitId, saving)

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
    const { launcher, savedFiles } = this.#dependencies
    const { checkpoints } = await savedFiles.load()
    const directory = launcher.directoryOf(unitId)
    const isHeld = directory.suspendedAtS !== undefined
    try {
      await this.freeze(unitId)
      return await checkpoints.pack({ order: launcher.orderOf(unitId)!, directory }, checkpoint)
    } finally {
      if (!isHeld) await this.thaw(unitId)
    }
  }

  async discard(unitId: UnitId, checkpoint: number): Promise<void> {
    await (await this.#dependencies.savedFiles.load()).checkpoints.discard(unitId, checkpoint)
  }

  async give(unitId: UnitId, saving: Saving): Promise<string> {
    return (await this.#dependencies.savedFiles.load()).checkpoints.give(unitId, saving)
  }
}
