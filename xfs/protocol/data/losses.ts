import { volumeNameOf, type ObjectName } from '../objects.ts'
import type { Volumes } from './volumes.ts'

/**
 * Reports the objects that this node's store has lost to the catalog's leader. The leader only keeps reports in memory
 * and loses them on failover, so the collector checks again soon after each report.
 */
export class Losses {
  readonly #volumes: Pick<Volumes, 'of'>
  #hasNews = false

  constructor(volumes: Pick<Volumes, 'of'>) {
    this.#volumes = volumes
  }

  /** Reports a lost object. Rejects if the catalog did not receive the report. */
  async tell({ volume, hash }: ObjectName): Promise<void> {
    this.#hasNews = true
    await this.#volumes.of(volumeNameOf(volume)).ask('done', { type: 'damaged', hash })
  }

  /** Returns whether a loss has been reported since the last call. */
  takeNews(): boolean {
    const hasNews = this.#hasNews
    this.#hasNews = false
    return hasNews
  }
}
