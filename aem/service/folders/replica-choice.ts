import type { Host } from '../../../overlay/contract/index.ts'
import { availabilityOf, BoundedMap, type PeerId } from '../../../overlay/index.ts'
import type { Manifest } from '../../data/folders/index.ts'
import { snapshotKey, type SnapshotName } from '../../data/store/index.ts'
import { isLargeFolder } from '../../protocol/index.ts'

/** How many snapshots' choices are remembered. Forgetting one costs at most a surplus copy. */
const SNAPSHOTS_COUNT_MAX = 1_000

/**
 * Chooses the replicas of a job log that get a folder. A job outlives only a minority of them, and every majority
 * includes one that has the folder, so a large one needs no copy beyond a majority. That holds only among equal replicas that
 * do not sleep. Otherwise the votes can move to a single one, so all get it. The rest also get it once a replica is away
 * (protocol/log/pending-copies.ts).
 */
export class ReplicaChoice {
  readonly #host: Pick<Host, 'self' | 'nodes'>
  readonly #chosen = new BoundedMap<string, readonly PeerId[]>(SNAPSHOTS_COUNT_MAX)

  constructor(host: Pick<Host, 'self' | 'nodes'>) {
    this.#host = host
  }

  /** Returns some of `others`, the replicas besides this node. Prefers an earlier choice, and then likely workers. */
  choose(
    name: SnapshotName,
    { bytes, entries }: Manifest,
    others: readonly PeerId[],
    workers: readonly PeerId[] = [],
  ): readonly PeerId[] {
    const { self, nodes } = this.#host
    const { kind = 'sometimes' } = availabilityOf(nodes.get(self)) ?? {}
    const isEqual = (node: PeerId): boolean =>
      nodes.get(node)?.state === 'alive' && availabilityOf(nodes.get(node))?.kind === kind
    if (!isLargeFolder({ bytes, files: entries.length }) || kind === 'sometimes' || !others.every(isEqual))
      return others
    const preferred = [...(this.#chosen.get(snapshotKey(name)) ?? []), ...workers, ...others]
    const chosen = [...new Set(preferred)].filter((node) => others.includes(node))
    chosen.length = Math.ceil(others.length / 2)
    this.#chosen.renew(snapshotKey(name), chosen)
    return chosen
  }
}
