import { runTask, type Quotas } from '../../../overlay/index.ts'
import type { Catalog } from '../catalog/index.ts'
import type { VolumeId } from '../objects.ts'
import { Allowance } from './allowance.ts'
import type { DataHost } from './data-host.ts'
import type { Volumes } from './volumes.ts'

/** How often to look for changes that no command announces, such as a new leader or a new owner. */
const CHECK_MS = 1_000

/** Keeps an `Allowance` for each volume whose catalog this node leads. It does nothing until the grid has quotas. */
export class Allowances {
  readonly #host: DataHost
  readonly #quotas: Quotas
  readonly #volumes: Pick<Volumes, 'ofId' | 'catalogs'>
  readonly #allowances = new Map<VolumeId, Allowance>()

  constructor(host: DataHost, quotas: Quotas, volumes: Pick<Volumes, 'ofId' | 'catalogs'>) {
    this.#host = host
    this.#quotas = quotas
    this.#volumes = volumes
    let checking: Promise<void> | undefined
    const unwatch = quotas.watch(() => {
      this.#reportAll()
      checking ??= runTask(host, { name: 'storage quota reports', intervalMs: CHECK_MS }, () => this.#reportAll()).then(
        () => unwatch(),
      )
    })
  }

  /** Returns the allowance of a catalog that this node leads, or of its trashed volume, if the owner has a quota. */
  of(catalog: Catalog, id: VolumeId = catalog.volume?.id ?? ''): Allowance | undefined {
    const account = catalog.accountOf(id)
    return account && this.#quotas.rules.storageAccounts(account.owner).length > 0 ? this.#get(id, catalog) : undefined
  }

  isSettled(catalog: Catalog): boolean {
    return !this.#quotas.rules.ledger || catalog.volumeIds.every((id) => this.#get(id, catalog).isReleased)
  }

  /** Also reports removed volumes and those without a quota, in case the previous leader failed before it could. */
  #reportAll(): void {
    for (const [id, allowance] of this.#allowances) if (!allowance.isCurrent) this.#allowances.delete(id)
    const ids = this.#volumes.catalogs.flatMap((catalog) => catalog.volumeIds.map((id) => [id, catalog] as const))
    // A reopened replica comes later in the list, and replaces its predecessor.
    for (const [id, catalog] of new Map(ids))
      if (this.#volumes.ofId(id).group?.role === 'leader') this.#get(id, catalog).report()
  }

  #get(id: VolumeId, catalog: Catalog): Allowance {
    const known = this.#allowances.get(id)
    if (known?.isCurrent && known.catalog === catalog) return known
    known?.retire()
    const allowance = new Allowance(
      { host: this.#host, quotas: this.#quotas, volume: this.#volumes.ofId(id), catalog },
      id,
    )
    this.#allowances.set(id, allowance)
    return allowance
  }
}
