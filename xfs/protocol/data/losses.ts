import { volumeNameOf, type ObjectName } from '../objects.ts'
import type { Volumes } from './volumes.ts'

/**
 * What this node's store has lost, on its way to who mends it. That is the leader of a catalog, which keeps it in memory and takes it along when it goes: so
 * whatever was told is looked for again soon.
 */
export class Losses {
  readonly #volumes: Pick<Volumes, 'of'>
  #hasNews = false

  constructor(volumes: Pick<Volumes, 'of'>) {
    this.#volumes = volumes
  }

  /** Rejects where the catalog has not heard it. */
  async tell({ volume, hash }: ObjectName): Promise<void> {
    this.#hasNews = true
    await this.#volumes.of(volumeNameOf(volume)).ask('done', { type: 'damaged', hash })
  }

  /** Whether something was told since this was asked last. */
  takeNews(): boolean {
    const hasNews = this.#hasNews
    this.#hasNews = false
    return hasNews
  }
}
