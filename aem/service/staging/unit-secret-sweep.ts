import { asRoostError, type ReportFailure } from '../../../overlay/index.ts'
import { removeSecrets, type BackEnd } from '../../execution/index.ts'
import type { UnitId } from '../../protocol/index.ts'
import type { UnitLogs } from '../../store/index.ts'

/**
 * Deletes the secrets and volume keys that a worker stores for units that have ended. A later attempt gets its own. The
 * unit logs decide, so it also covers units that ended before a restart.
 */
export class UnitSecretSweep {
  readonly #units: UnitLogs
  readonly #launcher: Pick<BackEnd, 'directoryOf'>
  /** The units that had ended in the last round. They get that long for readers to open a log in an encrypted volume. */
  #ended = new Set<UnitId>()

  constructor(units: UnitLogs, launcher: Pick<BackEnd, 'directoryOf'>) {
    this.#units = units
    this.#launcher = launcher
  }

  async run(fail: ReportFailure): Promise<void> {
    const earlier = this.#ended
    this.#ended = new Set(await this.#units.endedWithSecrets())
    const cleared: UnitId[] = []
    for (const unitId of [...this.#ended].filter((id) => earlier.has(id)))
      await this.#clearDirectory(unitId).then(() => cleared.push(unitId), fail)
    await this.#units.removeKeys(cleared)
  }

  async #clearDirectory(unitId: UnitId): Promise<void> {
    try {
      await removeSecrets(this.#launcher.directoryOf(unitId))
    } catch (thrown) {
      // The unit never started, or its files have expired.
      if (asRoostError(thrown).code !== 'UNIT_NOT_FOUND') throw thrown
    }
  }
}
