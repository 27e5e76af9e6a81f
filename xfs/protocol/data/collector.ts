import { asRoostError } from '../../../overlay/index.ts'
import { CLOCKS_APART_MS } from '../capability.ts'
import { volumeNameOf, type VolumeId } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import type { Losses } from './losses.ts'
import type { ObjectStore } from './object-store.ts'
import type { ReplyOf, Volumes } from './volumes.ts'

/**
 * How long an object stays that no file has, as this node has seen it by its monotonic clock: what the wall clock says may be wrong by days, of all machines at once where
 * they slept together. Whoever writes a file puts its objects first and names them then: within `UNNAMED_MS_MAX`, which is half of this.
 */
export const ORPHAN_MS = 6 * 3_600_000
/** Objects that are waited for so; others are when these have gone. */
const UNWANTED_COUNT_MAX = 100_000
/** How old the news may be that everything has its copies. */
const HEALTH_MS_MAX = 3_600_000
/** How long reading a catalog may take: files that go meanwhile stay in it for longer, so that nothing is missed that has moved. */
const READ_MS_MAX = 30 * 60_000
/** Digits of a hash by which objects are told apart here: 48 bits. Two that begin alike are both kept. */
const DIGITS_COUNT = 12
/** How soon a node that has begun looks, how often after that, and how soon again where it has lost something. */
const SOON_MS = 60_000
const AGAIN_MS = 5 * 60_000
const COLLECT_MS = 3_600_000
/** Missing objects that are told in one go: as many as who mends them remembers. */
const MISSING_COUNT_MAX = 10_000

export interface CollectorDependencies {
  readonly host: Pick<DataHost, 'runtime' | 'log' | 'sleep'>
  readonly store: ObjectStore
  readonly volumes: Pick<Volumes, 'of' | 'list'>
  readonly losses: Losses
}

/**
 * Holds what this node keeps against what catalogs say that it has. What is missing, since its disk is another one or has lost what it said that it had, it says, so that it is
 * brought back before anybody needs it. And it takes away what nobody wants from it: objects of writes that never came to their end, of files that are gone, and copies that others
 * have taken over. Not while anything of the volume lacks copies: any of these might be the last.
 */
export class Collector {
  readonly #dependencies: CollectorDependencies
  /** Since when nobody wants them, by name: whoever puts one again makes it younger than that. */
  readonly #unwanted = new Map<string, { readonly nowMs: number; readonly wallMs: number }>()

  constructor(dependencies: CollectorDependencies) {
    this.#dependencies = dependencies
  }

  /** Until the node stops. */
  async run(): Promise<void> {
    const { host, losses } = this.#dependencies
    await host.sleep(SOON_MS)
    for (;;) {
      await this.collect()
      for (let restedMs = 0; restedMs < COLLECT_MS; restedMs += AGAIN_MS) {
        await host.sleep(AGAIN_MS)
        if (losses.takeNews()) break
      }
    }
  }

  async collect(orphanMs = ORPHAN_MS): Promise<void> {
    const { host } = this.#dependencies
    for (const volume of await this.#volumes())
      try {
        if (await this.#isRemoved(volume)) {
          await this.#dropAll(volume)
          continue
        }
        const { wanted, missing } = await this.#wanted(volume)
        await this.#tell(volume, missing)
        await this.#collectOf(volume, wanted, orphanMs)
      } catch (thrown) {
        host.log.debug({ volume, error: asRoostError(thrown) }, 'it is not known what of a volume is still wanted')
      }
  }

  /** Those of which something is here, and those that can be found: an empty disk knows of none. */
  async #volumes(): Promise<ReadonlySet<VolumeId>> {
    const { store, volumes } = this.#dependencies
    const names = await volumes.list().catch(() => [])
    const found = await Promise.allSettled(names.map((name) => volumes.of(name).ask('volume', { type: 'volume' })))
    const ids = found.flatMap((one) => (one.status === 'fulfilled' ? [one.value.id] : []))
    return new Set([...(await store.volumes()), ...ids])
  }

  async #tell(volume: VolumeId, missing: readonly string[]): Promise<void> {
    const { losses, host } = this.#dependencies
    if (missing.length === 0) return
    host.log.warn({ volume, missingCount: missing.length }, 'this node lacks objects of files; they are fetched again')
    for (const hash of missing) await losses.tell({ volume, hash })
  }

  async #collectOf(volume: VolumeId, wanted: ReadonlySet<number>, orphanMs: number): Promise<void> {
    const { store, host } = this.#dependencies
    const { runtime } = host
    if (!(await this.#isComplete(volume))) return
    let removedCount = 0
    for await (const name of store.names(volume)) {
      const key = `${volume}/${name.hash}`
      const { nowMs, wallMs } = runtime
      const seen = this.#unwanted.get(key)
      // By a clock that was set back, what was put since would look older than that.
      const isSetBack = seen && wallMs - seen.wallMs < nowMs - seen.nowMs - CLOCKS_APART_MS
      const since = seen && !isSetBack ? seen : { nowMs, wallMs }
      this.#unwanted.delete(key)
      if (wanted.has(numberOf(name.hash))) continue
      const isOver = nowMs - since.nowMs >= orphanMs
      if (isOver && (await store.deleteOlder(name, { beforeMs: since.wallMs }))) removedCount++
      else if (this.#unwanted.size < UNWANTED_COUNT_MAX) this.#unwanted.set(key, isOver ? { nowMs, wallMs } : since)
    }
    if (removedCount > 0) host.log.info({ volume, removedCount }, 'objects were removed that no file has here')
  }

  /** Whether somebody has said so: that nothing is known of a volume says nothing. */
  async #isRemoved(volume: VolumeId): Promise<boolean> {
    const catalog = this.#dependencies.volumes.of(volumeNameOf(volume))
    return (await catalog.ask('fate', { type: 'fate', id: volume })).isRemoved
  }

  async #dropAll(volume: VolumeId): Promise<void> {
    const { store, host } = this.#dependencies
    for await (const name of store.names(volume)) await store.delete(name)
    host.log.info({ volume }, 'what was left of a volume that was removed is gone')
  }

  /** Whether every object of a volume had all of its copies a moment ago. */
  async #isComplete(volume: VolumeId): Promise<boolean> {
    const catalog = this.#dependencies.volumes.of(volumeNameOf(volume))
    const [{ id, copiesCount }, { health }] = await Promise.all([
      catalog.ask('volume', { type: 'volume' }),
      catalog.ask('health', { type: 'health' }),
    ])
    const { wallMs } = this.#dependencies.host.runtime
    const isKnown = id === volume && health !== undefined && wallMs - health.atMs < HEALTH_MS_MAX
    return isKnown && health.byCopies.slice(0, copiesCount).every((count) => count === 0)
  }

  /** All that the catalog says this node has; and what of it is not here. */
  async #wanted(
    volume: VolumeId,
  ): Promise<{ readonly wanted: ReadonlySet<number>; readonly missing: readonly string[] }> {
    const { store } = this.#dependencies
    const catalog = this.#dependencies.volumes.of(volumeNameOf(volume))
    const { runtime } = this.#dependencies.host
    const untilMs = runtime.nowMs + READ_MS_MAX
    const wanted = new Set<number>()
    const missing: string[] = []
    for (let from: string | undefined = ''; from !== undefined;) {
      const { hashes, next }: ReplyOf<'held'> = await catalog.ask('held', { type: 'held', from })
      for (const hash of hashes) {
        wanted.add(numberOf(hash))
        if (missing.length < MISSING_COUNT_MAX && !(await store.has({ volume, hash }))) missing.push(hash)
      }
      if (runtime.nowMs > untilMs) throw new Error('reading the catalog takes too long')
      from = next
    }
    return { wanted, missing }
  }
}

function numberOf(hash: string): number {
  return Number.parseInt(hash.slice(0, DIGITS_COUNT), 16)
}
