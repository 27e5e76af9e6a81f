import type { Host } from '../../../overlay/contract/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import { submittedIdOf, type JobId, type UnitId } from '../../protocol/index.ts'
import { backupListSchema, boundedJson, type BackupList } from '../http/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import { BackupFile } from './backup-file.ts'
import type { BackupStore } from './backup-store.ts'
import { isChainTo } from './receipts.ts'

const ASK_TIMEOUT_MS = 5_000
const LIST_BYTES_MAX = 8 * 1024 ** 2
/** How long a search is reused. `roost logs` asks twice for each element of an array. */
const CACHE_MS = 2_000

export interface BackupFinderDependencies {
  readonly host: Pick<Host, 'self' | 'runtime'>
  readonly controllers: Pick<ControllerClient, 'everyNode' | 'askEach'>
  readonly store: BackupStore
  /** Returns the nodes that are most likely to have a job's backups. */
  likelyHolders(jobId: JobId): readonly PeerId[]
}

interface Replica {
  readonly node: PeerId
  /** The size of its backup. */
  readonly bytes: number
}

/** The nodes that have the largest backup of each unit. */
type Replicas = ReadonlyMap<UnitId, readonly Replica[]>

/**
 * Finds backups. A node's claim to have one counts only with receipts that start at the node that ran the unit. The
 * largest wins, because a node that had no room for all results keeps its earlier backup of some.
 */
export class BackupFinder {
  readonly #dependencies: BackupFinderDependencies
  readonly #searches = new Map<string, Promise<Replicas>>()

  constructor(dependencies: BackupFinderDependencies) {
    this.#dependencies = dependencies
  }

  /** Lists the backups on this node of the units that `node` ran for a job. */
  async listOwn(jobId: JobId, node: PeerId): Promise<BackupList> {
    const { store } = this.#dependencies
    const found = await store.find((unitId) => submittedIdOf(unitId) === jobId)
    const backups = found.filter((backup) => backup.node === node)
    const chain = await store.chainOf(node, jobId)
    const unitIds = backups.map(({ unitId }) => unitId)
    const sizes = backups.map(({ bytes }) => bytes)
    return { receipt: backups[0]?.receipt ?? '', unitIds, sizes, ...(chain && { chain: [...chain] }) }
  }

  /** Returns the node that has the backup of a unit that ran on `node`, if one is reachable. */
  async replicaOf(node: PeerId, unitId: UnitId): Promise<PeerId | undefined> {
    const { host, store } = this.#dependencies
    const own = await store.get(node, unitId)
    if (!own) return (await this.largest(node, unitId))[0]?.node
    // Reading a damaged backup reports the damage.
    const hasGaps = await BackupFile.open(store.pathOf(own))
      .then((file) => file.hasGaps())
      .catch(() => false)
    const [other] = hasGaps ? await this.largest(node, unitId) : []
    return other && other.bytes > own.bytes ? other.node : host.self
  }

  /** Lists the other reachable nodes that have the largest backup of a unit that ran on `node`. */
  async largest(node: PeerId, unitId: UnitId): Promise<readonly Replica[]> {
    const jobId = submittedIdOf(unitId)
    const key = `${jobId} ${node}`
    const search =
      this.#searches.get(key) ??
      this.#search(jobId, node).finally(() => setTimeout(() => this.#searches.delete(key), CACHE_MS).unref())
    this.#searches.set(key, search)
    return (await search).get(unitId) ?? []
  }

  /** Drops the cached searches. */
  forget(): void {
    this.#searches.clear()
  }

  async #search(jobId: JobId, node: PeerId): Promise<Replicas> {
    const { host, controllers, likelyHolders } = this.#dependencies
    const living = await controllers.everyNode()
    const others = [...new Set([...likelyHolders(jobId), ...living])].filter((id) => id !== node && id !== host.self)
    const replicas = new Map<UnitId, readonly Replica[]>()
    const read = async (response: Response, replica: PeerId): Promise<void> => {
      const { receipt, chain, unitIds, sizes } = backupListSchema.parse(await boundedJson(response, LIST_BYTES_MAX))
      if (!isChainTo(replica, chain ?? [{ holder: replica, receipt }], { jobId, node }, host.runtime.crypto)) return
      for (const [at, unitId] of unitIds.entries()) {
        const bytes = sizes[at] ?? 0
        const known = replicas.get(unitId) ?? []
        if (bytes < (known[0]?.bytes ?? 0)) continue
        const equals = known.filter((one) => one.bytes === bytes && one.node !== replica)
        replicas.set(unitId, [{ node: replica, bytes }, ...equals])
      }
    }
    await controllers.askEach(others, `/result-backups/${jobId}?node=${node}`, read, { timeoutMs: ASK_TIMEOUT_MS })
    return replicas
  }
}
