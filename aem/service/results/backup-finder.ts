import type { Host } from '../../../overlay/contract/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import { hasUnit, isChainTo, submittedIdOf, viewOf } from '../../protocol/index.ts'
import type { JobId, ResultKeeper, UnitId } from '../../protocol/index.ts'
import type { StaleJobs } from '../api/index.ts'
import { backupListSchema, boundedJson, type BackupList } from '../http/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import type { BackupStore, StoredBackup } from './backup-store.ts'
import { within } from './first-backups.ts'
import type { HeldBackups } from './held-backups.ts'

const ASK_TIMEOUT_MS = 5_000
const LIST_BYTES_MAX = 8 * 1024 ** 2
/** How long a search is reused. `roost logs` asks twice for each element of an array. */
const CACHE_MS = 2_000

export interface BackupFinderDependencies {
  readonly host: Pick<Host, 'self' | 'runtime'>
  readonly controllers: Pick<ControllerClient, 'everyNode' | 'askEach'>
  readonly store: BackupStore
  readonly backups: Pick<HeldBackups, 'isWhole'>
  readonly keeper: () => Pick<ResultKeeper, 'locate'>
  readonly stale: Pick<StaleJobs, 'events'>
  /** Returns the nodes that are most likely to have a job's backups. */
  likelyHolders(jobId: JobId): readonly PeerId[]
}

interface Replica {
  readonly node: PeerId
  /** The size of its backup. */
  readonly bytes: number
}

/** What is known about the results of one worker and job. */
interface Search {
  /** The nodes that have a backup of each unit, the largest first. */
  readonly replicas: ReadonlyMap<UnitId, readonly Replica[]>
  readonly answered: ReadonlySet<PeerId>
  /** Asks the job's log, once. Without a controller, the local replica can still tell which units are blank. */
  locate(): Promise<Pick<Awaited<ReturnType<ResultKeeper['locate']>>, 'holders' | 'blank'>>
}

/**
 * Finds backups. It asks the nodes themselves, so that results stay readable without their log, and so does a backup with
 * gaps, which the log does not list. A claim counts only with receipts that start at the node that ran the unit.
 */
export class BackupFinder {
  readonly #dependencies: BackupFinderDependencies
  readonly #searches = new Map<string, Promise<Search>>()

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
    const sizes = backups.map(usableBytesOf)
    return { receipt: backups[0]?.receipt ?? '', unitIds, sizes, ...(chain && { chain: [...chain] }) }
  }

  /** Returns a reachable node outside `except` that has the best backup of a unit that ran on `node`, if there is one. */
  async replicaOf(node: PeerId, unitId: UnitId, except: readonly PeerId[] = []): Promise<PeerId | undefined> {
    const { host, store, backups } = this.#dependencies
    const own = except.includes(host.self) ? undefined : await store.get(node, unitId)
    // Reading a backup that cannot be examined reports the cause.
    if (own && (await backups.isWhole(own).catch(() => true))) return host.self
    const { replicas } = await this.#searchFor(node, unitId)
    const other = replicas.get(unitId)?.find((replica) => !except.includes(replica.node))
    return own && usableBytesOf(own) > (other?.bytes ?? -1) ? host.self : other?.node
  }

  /** Returns whether the log says that a unit left neither output nor files, which therefore have no backup. */
  async isBlank(node: PeerId, unitId: UnitId): Promise<boolean> {
    const { locate } = await this.#searchFor(node, unitId)
    return hasUnit((await locate()).blank, unitId)
  }

  /** Lists the logged holders, other than the worker, that did not answer. Returns undefined if the log cannot tell. */
  async silentHoldersOf(node: PeerId, unitId: UnitId): Promise<PeerId[] | undefined> {
    const { answered, locate } = await this.#searchFor(node, unitId)
    return (await locate()).holders?.filter((holder) => holder !== node && !answered.has(holder))
  }

  #searchFor(node: PeerId, unitId: UnitId): Promise<Search> {
    const jobId = submittedIdOf(unitId)
    const key = `${jobId} ${node}`
    const search =
      this.#searches.get(key) ??
      this.#search(jobId, node).finally(() => setTimeout(() => this.#searches.delete(key), CACHE_MS).unref())
    this.#searches.set(key, search)
    return search
  }

  async #search(jobId: JobId, node: PeerId): Promise<Search> {
    const { host, controllers, keeper, stale, likelyHolders } = this.#dependencies
    const living = await controllers.everyNode()
    const others = [...new Set([...likelyHolders(jobId), ...living])].filter((id) => id !== node && id !== host.self)
    const replicas = new Map<UnitId, readonly Replica[]>()
    const answered = new Set([host.self])
    const read = async (response: Response, replica: PeerId): Promise<void> => {
      const { receipt, chain, unitIds, sizes } = backupListSchema.parse(await boundedJson(response, LIST_BYTES_MAX))
      answered.add(replica)
      if (!isChainTo(replica, chain ?? [{ holder: replica, receipt }], { jobId, node }, host.runtime.crypto)) return
      for (const [at, unitId] of unitIds.entries()) {
        const known = [{ node: replica, bytes: sizes[at] ?? 0 }, ...(replicas.get(unitId) ?? [])]
        replicas.set(
          unitId,
          known.sort((one, other) => other.bytes - one.bytes),
        )
      }
    }
    await controllers.askEach(others, `/result-backups/${jobId}?node=${node}`, read, { timeoutMs: ASK_TIMEOUT_MS })
    let located: ReturnType<Search['locate']> | undefined
    const ask = async (): ReturnType<Search['locate']> => {
      const answer = await within(ASK_TIMEOUT_MS, keeper().locate({ jobId, worker: node })).catch(() => undefined)
      return answer ?? { blank: viewOf(await stale.events(jobId))?.results?.blank ?? {} }
    }
    return { replicas, answered, locate: () => (located ??= ask()) }
  }
}

function usableBytesOf({ bytes, isDamaged }: StoredBackup): number {
  return isDamaged ? 0 : bytes
}
