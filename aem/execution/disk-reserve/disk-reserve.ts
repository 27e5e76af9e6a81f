import { statfsSync, type StatsFs } from 'node:fs'
import type { Log } from '../../../overlay/contract/index.ts'
import { Mutex } from '../../../overlay/index.ts'
import { bytesIn, inodesIn } from '../disk-quotas.ts'
import type { Unit } from '../unit.ts'
import { UnlinkedFiles } from '../unlinked-files.ts'
import { Consumption } from './consumption.ts'

/**
 * Keeps the end of the owner's disk free of other members' work. While less than the reserve is free, the machine is
 * paused for those members. If their units have caused the shortage, the one that grew the most is stopped, and its files
 * are deleted. Kernel quotas would need root and a prepared file system, so this polls, faster as the reserve nears.
 */
const RESERVE = { share: 0.1, bytesMax: 2 * 1024 ** 3, inodesMax: 50_000 }
/** With less than this share of the reserve left, a unit's size is evidence enough. */
const CRITICAL_SHARE = 0.25
/** The assumed top speed of a writer, that of the page cache. */
const PER_MS = { bytes: 2_000_000, inodes: 200 }
const POLL_MS = { min: 10, max: 1_000 }
/** How long a reading serves the scheduler. On a network file system, each one is a round trip. */
const READING_MS = 250

interface Dependencies {
  /** A directory on the disk of the sandboxes. */
  readonly root: string
  readonly log: Log
  /** Sets aside the space that a daemon needs to start. */
  readonly holdSpareSpace?: (() => Promise<void>) | undefined
  /** Lists other members' units that have not ended. */
  readonly guests: () => readonly Unit[]
  /** Stops a unit, and has its files deleted. */
  readonly stop: (unit: Unit) => Promise<void>
}

/** A unit's directory, or the path of a member's cache. */
type Item = Unit | string

interface Resource {
  readonly consumption: Consumption<Item>
  /** Returns how much is free and how much must be. A file system without such a limit reports a total of 0. */
  readonly read: (disk: StatsFs) => { readonly free: number; readonly reserve: number }
  readonly measure: (guests: readonly Unit[]) => Promise<Map<Item, number>>
  readonly perMs: number
}

export class DiskReserve {
  readonly #dependencies: Dependencies
  readonly #resources: readonly Resource[] = [
    {
      consumption: new Consumption(),
      read: ({ bavail, blocks, bsize }) => ({
        free: bavail * bsize,
        reserve: Math.min(RESERVE.bytesMax, RESERVE.share * blocks * bsize),
      }),
      measure: measureBytes,
      perMs: PER_MS.bytes,
    },
    {
      consumption: new Consumption(),
      read: ({ ffree, files }) => ({ free: ffree, reserve: Math.min(RESERVE.inodesMax, RESERVE.share * files) }),
      measure: (guests) => measureAll(guests, inodesIn),
      perMs: PER_MS.inodes,
    },
  ]
  readonly #blaming = new Mutex()
  #shortSinceMs: number | undefined
  #readAtMs = -Infinity
  #timer: NodeJS.Timeout | undefined
  #hasSpareSpace = false
  #isMeasuring = false
  #isClosed = false
  /** Is called when a shortage begins. */
  onShortage: (() => void) | undefined

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** The Unix time since which less than the reserve has been free, if that is so. */
  get shortSinceMs(): number | undefined {
    if (performance.now() - this.#readAtMs >= READING_MS) this.#poll()
    return this.#shortSinceMs
  }

  /** Watches the disk while there are guests. Everything that this one stores from now on counts as its growth. */
  watch(newcomer: Unit): void {
    for (const { consumption } of this.#resources) consumption.add(newcomer)
    if (this.#timer === undefined) this.#poll()
  }

  /**
   * Takes over the guests of an earlier daemon. If most of the reserve has gone while nothing held them back, all of their
   * files count as growth.
   */
  recover(): void {
    const { root, guests } = this.#dependencies
    const unchecked = guests().filter(({ directory }) => directory?.suspendedAtS === undefined)
    for (const { consumption, read } of unchecked.length > 0 ? this.#resources : []) {
      const { free, reserve } = read(statfsSync(root))
      if (free < CRITICAL_SHARE * reserve) for (const unit of unchecked) consumption.add(unit)
    }
    this.#shortSinceMs = undefined
    this.#poll()
  }

  /** Resolves once any shortage has been blamed. A unit can fill the disk and exit between two polls. */
  settle(): Promise<void> {
    this.#poll()
    return this.#blaming.idle()
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
  }

  #poll(): void {
    if (this.#isClosed) return
    const { root, log, guests } = this.#dependencies
    const wasWatching = this.#timer !== undefined
    clearTimeout(this.#timer)
    this.#readAtMs = performance.now()
    let pollMs = POLL_MS.max
    try {
      pollMs = this.#check(statfsSync(root), wasWatching)
    } catch (cause) {
      log.debug({ cause }, 'failed to read the free space of the disk; will retry')
    }
    const items = new Set(guests().flatMap(itemsOf))
    for (const { consumption } of this.#resources) consumption.retain(items)
    this.#timer = items.size > 0 ? setTimeout(() => this.#poll(), pollMs).unref() : undefined
  }

  /** Acts on a reading, and returns when the next is due. */
  #check(disk: StatsFs, wasWatching: boolean): number {
    const readings = this.#resources.map((resource) => ({ resource, ...resource.read(disk) }))
    const limited = readings.filter(({ reserve }) => reserve > 0)
    if (!wasWatching) for (const { resource, free } of limited) resource.consumption.restart(free)
    const short = limited.find(({ free, reserve }) => free < reserve)
    if (short) {
      if (this.#shortSinceMs === undefined) this.#beginShortage(short.resource, short)
      return READING_MS
    }
    this.#shortSinceMs = undefined
    const { holdSpareSpace, guests } = this.#dependencies
    if (holdSpareSpace && !this.#hasSpareSpace && guests().length > 0) {
      this.#hasSpareSpace = true
      this.#inBackground(holdSpareSpace())
    }
    const stale = limited.find((reading) => reading.resource.consumption.isStale(reading))
    if (stale && !this.#isMeasuring) this.#inBackground(this.#remeasure(stale.resource))
    const fullInMs = Math.min(...limited.map(({ resource, free, reserve }) => (free - reserve) / resource.perMs))
    return Math.max(POLL_MS.min, Math.min(POLL_MS.max, fullInMs))
  }

  async #remeasure({ consumption, measure, read }: Resource): Promise<void> {
    this.#isMeasuring = true
    try {
      const { root, guests } = this.#dependencies
      const before = read(statfsSync(root))
      const sizes = await measure(guests())
      consumption.note(before, sizes, read(statfsSync(root)))
    } finally {
      this.#isMeasuring = false
    }
  }

  #beginShortage({ consumption, measure }: Resource, reading: ReturnType<Resource['read']>): void {
    const { guests, stop } = this.#dependencies
    this.#shortSinceMs = Date.now()
    // The listener may read `shortSinceMs`, and the caller may be in the middle of a decision.
    queueMicrotask(() => this.onShortage?.())
    const blame = async (): Promise<void> => {
      const sizes = await measure(guests())
      const suspects = new Map(guests().map((unit) => [unit, itemsOf(unit)]))
      const culprit = consumption.blame(reading, sizes, suspects)
      if (culprit && !this.#isClosed) await stop(culprit)
    }
    this.#inBackground(this.#blaming.run(blame))
  }

  #inBackground(work: Promise<void>): void {
    work.catch((cause: unknown) => this.#dependencies.log.warn({ cause }, "failed to keep the disk's reserve free"))
  }
}

function itemsOf(unit: Unit): Item[] {
  return unit.cache ? [unit, unit.cache.source] : [unit]
}

async function measureAll(
  units: readonly Unit[],
  measure: (directories: readonly string[]) => Promise<number>,
): Promise<Map<Item, number>> {
  const sizes = new Map<Item, number>()
  for (const unit of units) {
    const { directory, cache } = unit
    if (directory) sizes.set(unit, await measure([directory.path]))
    if (cache && !sizes.has(cache.source)) sizes.set(cache.source, await measure([cache.source]))
  }
  return sizes
}

async function measureBytes(units: readonly Unit[]): Promise<Map<Item, number>> {
  const sizes = await measureAll(units, bytesIn)
  if (sizes.size === 0) return sizes
  const unlinked = new UnlinkedFiles(units.flatMap(({ directory }) => directory ?? []))
  for (const unit of units)
    if (unit.directory) sizes.set(unit, (sizes.get(unit) ?? 0) + (await unlinked.bytesOf(unit.directory)))
  return sizes
}
