import { asRoostError, BoundedMap, RoostError, Semaphore, runTask } from '../../../overlay/index.ts'
import { RETENTION_MS_MAX } from '../catalog/index.ts'
import { hashPrefixOf, OBJECT_BYTES_MAX, type ObjectName, type VolumeId } from '../objects.ts'
import type { Collector } from './collector.ts'
import type { DataHost } from './data-host.ts'
import type { ObjectStore } from './object-store.ts'
import { totalBytes } from './store-space.ts'
import { chooseOldest, findReleasable, releaseTrash, releaseVolume, type ReleasableTrash } from './trash-release.ts'
import { REPORT_MS } from './uploads.ts'
import type { ReplyOf, Volume } from './volume-client.ts'
import type { Volumes } from './volumes.ts'

/** How long writers get to report their uploads. A write that needs the space waits this long too. */
const NOTICE_MS = 5 * REPORT_MS
/** How often a full store looks for garbage while no write asks for space. A slow pass rests in proportion. */
const IDLE = { intervalMs: 60_000, restFactor: 10, keptMs: 5 * 60_000 } as const
/** The pause between passes that writes have asked for. */
const REST_MS = 250
/** The least share of its trash that a store gives up for a write. Less would keep more, but make writes wait more often. */
const RELEASED_SHARE_MIN = 1 / 8
/** Trash that is given up within this time of the last round counts as being for the same writes. */
const STREAK_MS = 15_000
/** The number of refusals of one object that shows that its writer is waiting, and has not just been run again. */
const WAITING_COUNT = 4
const REFUSED_COUNT_MAX = 4_096
const VOLUMES_CONCURRENCY = 8
const DELETES_CONCURRENCY = 64

export interface ReclaimerDependencies {
  readonly host: Pick<DataHost, 'self' | 'runtime' | 'nodes' | 'log' | 'sleep'>
  readonly store: ObjectStore
  readonly volumes: Pick<Volumes, 'ofId'>
  readonly collector: Collector
  /** Returns how far the store is over what the machine's owner lends. Default: 0. */
  excessBytes?(): number
}

/** Reports whether an error means that a store has no room. */
export function isFullError({ code }: RoostError): boolean {
  return code === 'STORE_FULL' || code === 'DISK_FULL'
}

/**
 * Frees space in a full store without the six hours' wait of the `Collector`. An unreferenced object may belong to a
 * write in progress, so a pass has these steps:
 *
 * 1. From now on, every object that is put is spared.
 * 2. The store raises the volume's fence. The catalog then accepts no receipt from before step 1.
 * 3. After `NOTICE_MS`, the store reads which objects files, snapshots and unfinished writes use, and deletes the rest.
 *
 * The fence alone keeps files intact, whatever the timing. The writers' reports in step 3 keep their writes from failing.
 *
 * If that makes no room for a waiting write, or the store still holds more than its owner lends, it gives up its copies
 * of the oldest trash, which includes removed volumes, and repeats steps 2 and 3.
 */
export class Reclaimer {
  readonly #dependencies: ReclaimerDependencies
  /** The hash prefixes of the objects put during the current pass. */
  #spared: Set<number> | undefined
  /** When objects were last refused. A writer repeats a put only if the other stores are too few. */
  readonly #refusals = new BoundedMap<string, { readonly atMs: number; readonly count: number }>(REFUSED_COUNT_MAX)
  #released = { atMs: -Infinity, bytes: 0 }
  #isWriteWaiting = false
  #passesCount = 0
  #isRequested = false
  /** A failure of the store in the current round. Writes start passes too, so a pass does not throw it. */
  #storeError: unknown
  #running: Promise<void> | undefined

  constructor(dependencies: ReclaimerDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Runs a put. If the store is full, starts a pass. The error then says how many passes had ended, and how many must
   * end before it is certain that there is no garbage left to free.
   */
  async guard<Result>({ hash }: ObjectName, put: () => Promise<Result>): Promise<Result> {
    const passesCount = this.#passesCount
    this.#spared?.add(hashPrefixOf(hash))
    try {
      return await put()
    } catch (cause) {
      const error = asRoostError(cause)
      if (!isFullError(error)) throw cause
      const awaitedCount = this.#passesCount + (this.#spared ? 2 : 1)
      const { nowMs } = this.#dependencies.host.runtime
      const last = this.#refusals.get(hash)
      const count = last && nowMs - last.atMs < IDLE.intervalMs ? last.count + 1 : 1
      this.#refusals.renew(hash, { atMs: nowMs, count })
      void this.reclaim({ isWriteWaiting: count >= WAITING_COUNT })
      throw new RoostError(error.code, error.message, { cause, data: { passesCount, awaitedCount } })
    }
  }

  /** Frees all that can be freed, including the files that were deleted while readers may still have them open. */
  reclaim({ isWriteWaiting = true } = {}): Promise<void> {
    this.#isWriteWaiting ||= isWriteWaiting
    this.#isRequested = true
    return (this.#running ??= this.#runPasses())
  }

  /** Runs until the node stops. Writers avoid a full store while others have room, so no put would start a pass. */
  run(): Promise<void> {
    const { host, store } = this.#dependencies
    let tookMs = 0
    const intervalMs = (): number => Math.max(IDLE.intervalMs, IDLE.restFactor * tookMs)
    return runTask(host, { name: 'space reclaiming', intervalMs, keepsPace: true }, async () => {
      this.#storeError = undefined
      const [startMs, { freeBytes, objectsCount }] = [host.runtime.nowMs, store.usage]
      if (freeBytes < OBJECT_BYTES_MAX && objectsCount > 0) await (this.#running ??= this.#runPasses())
      tookMs = host.runtime.nowMs - startMs
      if (this.#storeError) throw this.#storeError
    })
  }

  async #runPasses(): Promise<void> {
    const { host } = this.#dependencies
    do {
      const keptMs = this.#isRequested || this.#excessBytes > 0 ? 0 : IDLE.keptMs
      this.#isRequested = false
      this.#spared = new Set()
      const hasTrash = await this.#pass(keptMs, this.#spared).catch((thrown: unknown) => this.#logFailure(thrown))
      this.#spared = undefined
      this.#isWriteWaiting = false
      // While trash remains, a write must not give up. It asks again if the room that was made is not enough.
      if (hasTrash) this.#isRequested = false
      else this.#passesCount++
      await host.sleep(REST_MS).catch(() => (this.#isRequested = false))
    } while (this.#isRequested)
    this.#running = undefined
  }

  /** Frees garbage, and then trash if its space is needed. Returns whether a write may still get room from the trash. */
  async #pass(keptMs: number, spared: ReadonlySet<number>): Promise<boolean> {
    const { store, volumes, collector } = this.#dependencies
    const wantedBytes = store.usage.freeBytes + OBJECT_BYTES_MAX
    const ids = new Set(await store.volumes())
    const withTrash = new Set<VolumeId>()
    await this.#forEach(ids, async (id) => {
      const isRemoved = await collector.dropIfRemoved(id)
      if (isRemoved || volumes.ofId(id).mayHoldSetAside()) return
      const { trashed } = await volumes.ofId(id).query('fate', { type: 'fate', id })
      if (trashed?.bytes === 0) return this.#deleteTrashed(id, spared, { keepsLast: true })
      if (trashed) return void withTrash.add(id)
      const { trashAgeMs } = await this.#purge(id, keptMs)
      await this.#deleteUnreferenced(id, spared)
      if (trashAgeMs !== undefined) withTrash.add(id)
    })
    await store.compact?.()
    const isNeeded = this.#excessBytes > 0 || (this.#isWriteWaiting && store.usage.freeBytes < wantedBytes)
    return keptMs === 0 && isNeeded ? this.#giveUpTrash(withTrash, spared) : withTrash.size > 0
  }

  /** Gives up the oldest trash, unless not even all of it would make room. Returns whether it gave up any. */
  async #giveUpTrash(withTrash: ReadonlySet<VolumeId>, spared: ReadonlySet<number>): Promise<boolean> {
    const { host, store } = this.#dependencies
    const found: ReleasableTrash[][] = []
    await this.#forEach(new Set(withTrash), async (id) => {
      found.push(await findReleasable(this.#dependencies, id))
    })
    const trash = found.flat()
    const [{ deficitBytes = 0 }, excessBytes] = [store, this.#excessBytes]
    if (excessBytes === 0 && totalBytes(trash) <= deficitBytes) return false
    // Each round takes `NOTICE_MS`, so the rounds grow while writes keep asking.
    const recentBytes = host.runtime.nowMs - this.#released.atMs < STREAK_MS ? this.#released.bytes : 0
    const roundBytes = Math.max(OBJECT_BYTES_MAX, recentBytes, RELEASED_SHARE_MIN * totalBytes(trash))
    const chosen = chooseOldest(trash, excessBytes || deficitBytes + roundBytes)
    const byVolume = Map.groupBy(chosen, ({ volume }) => volume)
    const ids = new Set(byVolume.keys())
    await this.#forEach(ids, async (id) => {
      if (byVolume.get(id)?.[0]?.id === 'volume') return this.#deleteTrashed(id, spared, { keepsLast: excessBytes > 0 })
      await releaseTrash(this.#dependencies, id, byVolume.get(id) ?? [], { isDraining: excessBytes > 0 })
      await this.#purge(id, 0)
      await this.#deleteUnreferenced(id, spared)
    })
    await store.compact?.()
    this.#released = { atMs: host.runtime.nowMs, bytes: recentBytes + totalBytes(chosen) }
    return ids.size > 0 && this.#excessBytes === 0
  }

  get #excessBytes(): number {
    return Math.max(0, this.#dependencies.excessBytes?.() ?? 0)
  }

  /** Runs a step for each volume, and takes those for which it fails out of the set. */
  async #forEach(ids: Set<VolumeId>, step: (id: VolumeId) => Promise<void>): Promise<void> {
    const slots = new Semaphore(VOLUMES_CONCURRENCY)
    const run = (id: VolumeId): Promise<void> =>
      step(id).catch((thrown: unknown) => {
        ids.delete(id)
        this.#logFailure(thrown, id)
      })
    await Promise.all([...ids].map((id) => slots.run(() => run(id))))
  }

  /** Has a catalog drop the maps of the files that were deleted at least `keptMs` ago and are not in the trash. */
  async #purge(id: VolumeId, keptMs: number): Promise<ReplyOf<'tidied'>> {
    const { host, volumes } = this.#dependencies
    const sender = { id, by: host.self, atMs: Math.floor(host.runtime.wallMs) }
    const command = { type: 'purge', ...sender, keptMs, trashKeptMs: RETENTION_MS_MAX } as const
    for (;;) {
      const reply = await volumes.ofId(id).execute('tidied', command)
      if (reply.isAll) return reply
    }
  }

  async #deleteUnreferenced(id: VolumeId, spared: ReadonlySet<number>): Promise<void> {
    const { host, volumes, collector } = this.#dependencies
    const volume = volumes.ofId(id)
    const sender = { id, by: host.self, atMs: Math.floor(host.runtime.wallMs) }
    // A fence costs every writer a round of probes.
    if (!(await collector.hasUnreferenced(id))) return
    const { fence } = await volume.execute('fenced', { type: 'fence', ...sender })
    await volume.query('done', { type: 'open-references', fence })
    await host.sleep(NOTICE_MS)
    // While the volume lacks copies, one that the catalog does not list for this store may be the last.
    const used = await readReferences(volume, { id, fence, isAnyStore: !(await collector.isFullyReplicated(id)) })
    if (!volume.mayHoldSetAside()) await this.#deleteExcept(id, used, spared)
  }

  async #deleteTrashed(id: VolumeId, spared: ReadonlySet<number>, options: { keepsLast: boolean }): Promise<void> {
    if (await releaseVolume(this.#dependencies, id, options)) await this.#deleteExcept(id, new Set(), spared)
  }

  async #deleteExcept(id: VolumeId, used: ReadonlySet<number>, spared: ReadonlySet<number>): Promise<void> {
    const { host, store } = this.#dependencies
    const garbage: ObjectName[] = []
    let removedCount = 0
    const removeGarbage = async (): Promise<void> => {
      // The store orders a later put behind the deletion, provided that nothing is awaited after this check.
      const names = garbage.splice(0).filter(({ hash }) => !spared.has(hashPrefixOf(hash)))
      await Promise.all(names.map((name) => store.deleteOlder(name, { beforeMs: Infinity })))
      removedCount += names.length
    }
    for await (const name of store.names(id))
      if (!used.has(hashPrefixOf(name.hash)) && garbage.push(name) === DELETES_CONCURRENCY) await removeGarbage()
    await removeGarbage()
    if (removedCount > 0) host.log.info({ volume: id, removedCount }, 'deleted unreferenced objects to make room')
  }

  #logFailure(thrown: unknown, volume?: VolumeId): void {
    if (asRoostError(thrown).code === 'STORE_FAILED') this.#storeError = thrown
    this.#dependencies.host.log.warn({ volume, error: asRoostError(thrown) }, 'could not free space')
  }
}

async function readReferences(
  volume: Volume,
  scan: { id: VolumeId; fence: number; isAnyStore: boolean },
): Promise<Set<number>> {
  const used = new Set<number>()
  for (let from: string | undefined = ''; from !== undefined;) {
    const page: ReplyOf<'references'> = await volume.query('references', { type: 'references', ...scan, from })
    for (const prefix of page.prefixes) used.add(prefix)
    from = page.next
  }
  return used
}

/** How often a write retries a store that is reclaiming space. */
const RETRY_MS = 500

/** Repeats a put until it succeeds, the store has freed all that it can, or `isOver` returns true. */
export async function putWhenFreed<Result>(
  put: () => Promise<Result>,
  { sleep, isOver }: Pick<DataHost, 'sleep'> & { isOver(): boolean },
): Promise<Result> {
  for (let awaitedCount: number | undefined; ; await sleep(RETRY_MS))
    try {
      return await put()
    } catch (thrown) {
      const error = asRoostError(thrown)
      awaitedCount ??= Number(error.data?.['awaitedCount'])
      if (!isFullError(error) || !(Number(error.data?.['passesCount']) < awaitedCount) || isOver()) throw thrown
    }
}
