import { volumeNameOf, type ObjectName } from '../objects.ts'
import type { Volumes } from './volumes.ts'

/**
 * Reports the objects that this node's store has lost to the catalog's leader. The leader only keeps reports in memory
 * and loses them on failover, so the collector checks again soon after each report.
 */
export class Losses {
  readonly #volumes: Pick<Volumes, 'of'>
  #hasReports = false

  constructor(volumes: Pick<Volumes, 'of'>) {
    this.#volumes = volumes
  }

  /** Reports a lost object. Rejects if the catalog did not receive the report. */
  async report({ volume, hash }: ObjectName): Promise<void> {
    this.#hasReports = true
    await this.#volumes.of(volumeNameOf(volume)).query('done', { type: 'damaged', hash })
  }

  /** Returns whether a loss has been reported since the last call. */
  takeHasReports(): boolean {
    const hasReports = this.#hasReports
    this.#hasReports = false
    return hasReports
  }
}
