import { randomUUID } from 'node:crypto'
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  statfsSync,
  statSync,
  symlinkSync,
  utimesSync,
} from 'node:fs'
import { join } from 'node:path'
import { runProgram } from '../../lib/common/index.ts'
import type { Log } from '../../overlay/contract/index.ts'
import { Mutex } from '../../overlay/index.ts'
import { sizesBelow } from './disk-quotas.ts'
import { HOME_NAME } from './unit-directory.ts'
import { Remover } from './system/index.ts'
import { hasEnded, noteInOutput, type Unit } from './unit.ts'
import { trustDomainOf } from '../protocol/index.ts'

/** Where an isolated unit sees its cache. Cached files may contain this path, so it does not depend on the user id. */
const ISOLATED_PATH = '/run/roost-cache'
const BYTES_MAX_DEFAULT = 64 * 1024 ** 3
/** Unused caches are removed if the disk has less space left. */
const FREE_BYTES_MIN = 1024 ** 3
/** The shortest interval between measurements while caches are in use, and the share of time that they may take. */
const TRIM_INTERVAL_MS = 15_000
const TRIM_SHARE_MAX = 0.01

export interface CacheSettings {
  /** The parent of the caches, which only the daemon's user may enter. */
  readonly root: string
  /** The owner's limit on all caches together, or 0 for no caches. The default limit spares those in use. */
  readonly bytesMax?: number | undefined
}

/**
 * Keeps a cache directory for each member. It is called `MEMBER` for units that are not isolated, which must not run
 * what isolated ones have stored, and `DOMAIN.UID.GID` for the others (`trustDomainOf`). Only that domain's units have
 * it mounted, so a reassigned user id gives no access.
 *
 * A cache is removed whole, because programs do not expect gaps in one.
 */
export class MemberCaches {
  readonly #settings: CacheSettings
  readonly #units: () => Iterable<Unit>
  readonly #log: Log
  readonly #creating = new Mutex()
  readonly #remover = new Remover()
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  constructor(settings: CacheSettings, units: () => Iterable<Unit>, log: Log) {
    this.#settings = settings
    this.#units = units
    this.#log = log
  }

  /** Gives a unit its member's cache. On failure the unit runs without one. */
  async provide(unit: Unit): Promise<void> {
    if (!this.#isEligible(unit)) return
    const { source, path } = this.#assign(unit)
    try {
      if (!existsSync(source)) await this.#creating.run(() => this.#create(unit, source))
      // An earlier unit may have changed the mode. The time orders eviction.
      chmodSync(source, 0o700)
      utimesSync(source, new Date(), new Date())
      if (unit.order.folder?.here && unit.directory) symlinkSync(path, join(unit.directory.tmp, HOME_NAME, '.cache'))
    } catch (cause) {
      unit.cache = undefined
      this.#log.warn({ unit: unit.order.unitId, cause }, 'failed to provide the cache directory of a unit')
    }
  }

  /** Marks the cache of a unit that survived a daemon restart as in use. */
  rejoin(unit: Unit): void {
    if (this.#isEligible(unit) && existsSync(this.#pathOf(unit))) this.#assign(unit)
  }

  /** Frees `wantedBytes` if unused caches allow it, and `neededBytes` of those in any case. */
  async shrink(wantedBytes: number, neededBytes: number): Promise<void> {
    const freedBytes = wantedBytes - (await this.#evict(wantedBytes))
    if (neededBytes > freedBytes) await this.#empty(neededBytes - freedBytes)
  }

  /** Frees `bytes` by removing unused caches, least recently used first. Returns how much is still to be freed. */
  async #evict(bytes: number): Promise<number> {
    const usedAtMs = (path: string): number => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
    for (const [path, size] of (await this.#measure()).toSorted(([one], [other]) => usedAtMs(one) - usedAtMs(other))) {
      await this.#creating.idle()
      if (bytes <= 0 || this.#usersOf(path).length > 0 || !existsSync(path)) continue
      // A unit that starts now gets a new cache instead of a partly removed one.
      const removed = this.#temporaryPath()
      renameSync(path, removed)
      await this.#remover.remove(removed)
      bytes -= size
    }
    return bytes
  }

  /** Frees `bytes` by emptying caches, largest first, even if they are in use. */
  async #empty(bytes: number): Promise<void> {
    for (const [path, size] of (await this.#measure()).toSorted(([, one], [, other]) => other - one)) {
      if (bytes <= 0) return
      await this.emptyOne(path)
      bytes -= size
    }
  }

  /** Empties the cache at `path`, and tells the units that use it. */
  async emptyOne(path: string): Promise<void> {
    // find(1) follows no link, even if a unit puts one in place of a directory meanwhile.
    const words = [path, '-mindepth', '1', '-delete', '-print']
    const { stdout } = await runProgram('find', words, { timeoutMs: Infinity, truncates: true })
    if (stdout.length === 0) return
    for (const unit of this.#usersOf(path))
      noteInOutput(unit, 'warning: $ROOST_CACHE was emptied, because this machine lends no more disk space')
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
  }

  /** A process checkpoint must be able to reopen its files on another node. */
  #isEligible({ order }: Unit): boolean {
    return this.#settings.bytesMax !== 0 && !order.attached && order.checkpoint?.tool === undefined
  }

  #assign(unit: Unit): NonNullable<Unit['cache']> {
    const source = this.#pathOf(unit)
    unit.cache = { source, path: unit.confinement ? ISOLATED_PATH : source, isWritable: true }
    this.#scheduleTrim(TRIM_INTERVAL_MS)
    return unit.cache
  }

  #pathOf({ order, confinement }: Unit): string {
    const { uid = process.getuid?.(), gid = process.getgid?.() } = confinement?.user ?? {}
    return join(this.#settings.root, confinement ? `${trustDomainOf(order)}.${uid}.${gid}` : order.owner)
  }

  /** Creates a cache, from the one that the member had under another user id if no unit can change that meanwhile. */
  async #create({ order, confinement }: Unit, path: string): Promise<void> {
    if (existsSync(path)) return
    const { root } = this.#settings
    mkdirSync(root, { recursive: true, mode: 0o700 })
    const user = confinement?.user
    const earlier = readdirSync(root)
      .filter((name) => name.startsWith(`${trustDomainOf(order)}.`))
      .map((name) => join(root, name))
      .find((other) => this.#usersOf(other).length === 0)
    const temporary = this.#temporaryPath()
    if (user && earlier !== undefined) {
      renameSync(earlier, temporary)
      const { failure } = await runProgram('chown', ['-hR', `${user.uid}:${user.gid}`, temporary], {
        timeoutMs: Infinity,
      })
      if (failure !== undefined) throw new Error(`chown ${failure}`)
    } else {
      mkdirSync(temporary, 0o700)
      if (user) chownSync(temporary, user.uid, user.gid)
    }
    renameSync(temporary, path)
  }

  #scheduleTrim(delayMs: number): void {
    if (this.#isClosed) return
    this.#timer ??= setTimeout(async () => {
      const beganMs = performance.now()
      await this.#trim().catch((cause: unknown) => this.#log.warn({ cause }, "failed to trim members' caches"))
      this.#timer = undefined
      if ([...this.#units()].some((unit) => unit.cache && !hasEnded(unit)))
        this.#scheduleTrim(Math.max(TRIM_INTERVAL_MS, (performance.now() - beganMs) / TRIM_SHARE_MAX))
    }, delayMs).unref()
  }

  async #trim(): Promise<void> {
    const { root, bytesMax } = this.#settings
    const totalBytes = (await this.#measure()).reduce((sum, [, size]) => sum + size, 0)
    const excessBytes = totalBytes - (bytesMax ?? BYTES_MAX_DEFAULT)
    const { bavail, bsize } = statfsSync(root)
    const wantedBytes = Math.max(excessBytes, FREE_BYTES_MIN - bavail * bsize)
    if (wantedBytes > 0) await this.shrink(wantedBytes, bytesMax === undefined ? 0 : excessBytes)
  }

  async #measure(): Promise<[path: string, bytes: number][]> {
    const { root } = this.#settings
    if (!existsSync(root)) return []
    const sizes = await sizesBelow(root, 1)
    return readdirSync(root).map((name) => [join(root, name), sizes.get(join(root, name)) ?? 0])
  }

  #usersOf(path: string): Unit[] {
    return [...this.#units()].filter((unit) => unit.cache?.source === path && !hasEnded(unit))
  }

  /** Returns a path that no unit uses, so that what a crash leaves there is evicted like a cache. */
  #temporaryPath(): string {
    return join(this.#settings.root, `.${randomUUID()}`)
  }
}
