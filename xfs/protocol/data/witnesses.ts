import type { PeerId } from '../../../overlay/index.ts'
import { volumeNameOf, type VolumeId } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import { VOLUMES_KIND } from './volume-client.ts'

/** A durable map. Changes may return a promise. */
export interface WitnessRecords {
  get(volume: VolumeId): readonly PeerId[] | undefined
  set(volume: VolumeId, replicas: readonly PeerId[]): unknown
  delete(volume: VolumeId): unknown
}

/**
 * Remembers the catalog replicas of each volume in this node's store, as the catalog last listed them. Once the catalog
 * has been dissolved, only their tombstones show that the volume was removed.
 */
export class Witnesses {
  readonly #host: Pick<DataHost, 'self' | 'groups' | 'log'>
  readonly #records: WitnessRecords

  constructor(host: Pick<DataHost, 'self' | 'groups' | 'log'>, records: WitnessRecords) {
    this.#host = host
    this.#records = records
  }

  /** Records a volume's replicas. It never fails, because a store with a full disk must still serve reads. */
  async remember(volume: VolumeId, replicas: readonly PeerId[]): Promise<void> {
    const sorted = replicas.toSorted()
    try {
      if (this.#records.get(volume)?.join() !== sorted.join()) await this.#records.set(volume, sorted)
    } catch (error) {
      this.#host.log.warn({ volume, error }, 'could not record the catalog replicas of a volume')
    }
  }

  async forget(volume: VolumeId): Promise<void> {
    await this.#records.delete(volume)
  }

  /** Reports whether this node itself has applied the dissolution of the volume's catalog. */
  hasSeenRemoval(volume: VolumeId): Promise<boolean> {
    return this.#ask([this.#host.self], volume)
  }

  /** Reports whether a remembered replica has. */
  confirmRemoval(volume: VolumeId): Promise<boolean> {
    return this.#ask(this.#records.get(volume) ?? [], volume)
  }

  async #ask(peers: readonly PeerId[], volume: VolumeId): Promise<boolean> {
    return (
      this.#host.groups.dissolution?.isConfirmedBy(peers, `${VOLUMES_KIND}.${volumeNameOf(volume)}`, volume) ?? false
    )
  }
}
