import { asRoostError, GROUP_COUNT_MAX, splitGroupId, runTask } from '../../../overlay/index.ts'
import type { Catalog } from '../catalog/index.ts'
import type { DataHost } from './data-host.ts'
import { VOLUMES_KIND } from './volume-client.ts'
import type { Volumes } from './volumes.ts'

const CHECK_MS = 2_000
/** How long an empty catalog stays at least, so that requests in progress can finish. */
const KEPT_MS_MIN = 15_000
const KEPT_MS_MAX = 7 * 86_400_000
const RETRY_MS = 30_000
const PENDING_COUNT_MAX = 128

export interface DissolverOptions {
  /** How many empty catalogs a node keeps. They make it quicker to reuse a name. */
  readonly keptCount?: number | undefined
  /** The number of replica groups above which a node is close to its limit. */
  readonly crowdedCount?: number
}

/**
 * Dissolves the empty catalogs that removed volumes leave on this node, oldest first; see `GroupDissolution`. If that
 * leaves the node close to its limit of replica groups, it purges the oldest trashed volumes too.
 */
export class Dissolver {
  readonly #host: DataHost
  readonly #volumes: Volumes
  readonly #options: DissolverOptions
  readonly #retryAtMs = new WeakMap<Catalog, number>()
  #pendingCount = 0

  constructor(host: DataHost, volumes: Volumes, options: DissolverOptions = {}) {
    this.#host = host
    this.#volumes = volumes
    this.#options = options
  }

  /** Runs until the node stops. */
  async run(): Promise<void> {
    const { dissolution } = this.#host.groups
    if (!dissolution) return
    await runTask(this.#host, { name: 'empty catalog removal', intervalMs: CHECK_MS }, () => {
      dissolution.sweep(VOLUMES_KIND)
      for (const { name, catalog } of this.#listDue().slice(0, PENDING_COUNT_MAX - this.#pendingCount))
        void this.#dissolve(name, catalog)
    })
  }

  #listDue(): { readonly name: string; readonly catalog: Catalog }[] {
    const { groups, runtime } = this.#host
    const { keptCount = 32, crowdedCount = 0.75 * GROUP_COUNT_MAX } = this.#options
    const empty = new Map(this.#volumes.catalogs.map((catalog) => [catalog.removedName, catalog]))
    empty.delete(undefined)
    if (empty.size === 0) return []
    const hosted = groups.list()
    const removed = hosted
      .flatMap(({ id, kind, name, leader }) => {
        const catalog = kind === VOLUMES_KIND && leader !== undefined && empty.get(name)
        if (!catalog || catalog.remains() || splitGroupId(id).isRebuilt) return []
        // The remover's clock may have been ahead.
        return { name, catalog, ageMs: Math.abs(runtime.wallMs - catalog.removedAtMs) }
      })
      .sort((one, other) => other.ageMs - one.ageMs)
    const candidates = removed.filter(({ catalog }) => catalog.rows.trashed.size === 0)
    const isReady = ({ catalog }: { catalog: Catalog }): boolean => runtime.nowMs >= (this.#retryAtMs.get(catalog) ?? 0)
    if (hosted.length > crowdedCount) {
      const trashed = removed.filter(({ catalog }) => catalog.rows.trashed.size > 0)
      const leavingCount = hosted.filter(({ name }) => empty.get(name)?.rows.trashed.size === 0).length
      const purged = trashed.slice(0, Math.max(0, hosted.length - crowdedCount - leavingCount))
      return [...candidates.filter(isReady).slice(0, hosted.length - crowdedCount), ...purged.filter(isReady)]
    }
    const surplusCount = candidates.length - keptCount
    return candidates
      .filter(({ ageMs }, at) => ageMs >= (at < surplusCount ? KEPT_MS_MIN : KEPT_MS_MAX))
      .filter(isReady)
  }

  async #dissolve(name: string, catalog: Catalog): Promise<void> {
    const { self, runtime, log } = this.#host
    this.#retryAtMs.set(catalog, runtime.nowMs + RETRY_MS)
    this.#pendingCount++
    try {
      const [volume, sender] = [this.#volumes.ofReplica(name), { by: self, atMs: Math.floor(runtime.wallMs) }]
      const { removed, trashed } = catalog.rows
      const removedCount = removed.size + trashed.size
      if (trashed.size > 0) {
        await volume.execute('done', { type: 'tidy-volumes', ...sender, isCrowded: true })
        log.warn({ volume: name }, 'purged a removed volume early, because this node has too many replica groups')
      }
      await volume.execute('done', { type: 'dissolve', ...sender, removedCount })
    } catch (thrown) {
      log.debug({ volume: name, error: asRoostError(thrown) }, 'could not dissolve an empty catalog yet')
    } finally {
      this.#pendingCount--
    }
  }
}
