import { Absences, asRoostError } from '../../../overlay/index.ts'
import type { Catalog } from '../catalog/index.ts'
import type { Copies } from './copies.ts'
import type { DataHost } from './data-host.ts'
import { tendKeepers } from './keepers.ts'
import type { Repair } from './repair.ts'
import type { Stores } from './stores.ts'
import type { Volume, Volumes } from './volumes.ts'

/** How soon a volume is looked after when this node has come to lead its catalog, and when another node has come, or is gone. */
const SOON_MS = 2_000
/** Between two looks after a volume of which all is well; a large one is given longer, to be forgotten. */
const TEND_MS = 60_000
const REST_FACTOR = 20
/** The same where copies were missing: others may have gone while they were made, and to wait for machines is no work. */
const AGAIN_MS = 5_000

export interface CaretakerDependencies {
  readonly host: DataHost
  readonly volumes: Volumes
  readonly repair: Repair
  readonly copies: Copies
  readonly stores: Stores
}

/** Sees to it that volumes whose catalogs this node leads have their keepers, and files their copies. */
export class Caretaker {
  readonly #dependencies: CaretakerDependencies
  readonly #absences: Absences
  readonly #unwatch: () => void
  /** When it is a volume's turn again, by name: at once, where there is none. */
  #dueMs = new Map<string, number>()
  #isStopped = false

  constructor(dependencies: CaretakerDependencies) {
    this.#dependencies = dependencies
    this.#absences = new Absences(dependencies.host)
    const states = new Map<string, string>()
    this.#unwatch = dependencies.host.nodes.watch(({ id, state }) => {
      if (states.get(id) !== state) this.hurry()
      states.set(id, state)
    })
    void this.#lookAgain()
  }

  /** Looks after all volumes again, soon. */
  hurry(): void {
    this.#dueMs = new Map()
  }

  stop(): void {
    this.#isStopped = true
    this.#unwatch()
  }

  async #lookAgain(): Promise<void> {
    const { sleep } = this.#dependencies.host
    while (!this.#isStopped) {
      await sleep(SOON_MS).catch(() => this.stop())
      await this.#look()
    }
  }

  async #look(): Promise<void> {
    const { runtime } = this.#dependencies.host
    const led = this.#dependencies.volumes.led()
    for (const name of this.#dueMs.keys()) if (!led.some(({ volume }) => volume.name === name)) this.#dueMs.delete(name)
    for (const { volume, catalog } of led) {
      const startMs = runtime.nowMs
      // What changes while it is looked after makes another map.
      const dueMs = this.#dueMs
      if (this.#isStopped || startMs < (dueMs.get(volume.name) ?? 0)) continue
      const restMs = await this.#tend(volume, catalog)
      dueMs.set(volume.name, runtime.nowMs + restMs)
    }
  }

  /** Gives how long the volume may be left alone. */
  async #tend(volume: Volume, catalog: Catalog): Promise<number> {
    const { host, repair, copies, stores } = this.#dependencies
    try {
      // Keepers first: health that names no copy on a node is to mean that the node can go.
      if (await tendKeepers({ host, absences: this.#absences, stores }, volume)) return 0
      if (catalog.hasRemains) await this.#tidy(volume)
      const startMs = host.runtime.nowMs
      const isComplete = await repair.round(volume, catalog)
      const tookMs = host.runtime.nowMs - startMs
      if (isComplete && catalog.volume?.hasSurplus) await copies.trim(volume, catalog)
      const isWell = isComplete && !catalog.volume?.hasSurplus
      return isWell ? Math.max(TEND_MS, REST_FACTOR * tookMs) : Math.max(AGAIN_MS, tookMs)
    } catch (thrown) {
      host.log.warn({ volume: volume.name, error: asRoostError(thrown) }, 'a volume could not be looked after')
      return AGAIN_MS
    }
  }

  /** Has the catalog end what is over, and forget what is gone. */
  async #tidy(volume: Volume): Promise<void> {
    const { self, runtime } = this.#dependencies.host
    for (let isAll = false; !isAll && !this.#isStopped;) {
      const said = { by: self, atMs: Math.floor(runtime.wallMs) }
      isAll = (await volume.tell('tidied', { type: 'tidy', ...said })).isAll
    }
  }
}
