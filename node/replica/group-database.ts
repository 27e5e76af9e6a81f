import { rename } from 'node:fs/promises'
import type { Log } from '../../overlay/contract/index.ts'
import {
  GROUP_COUNT_MAX,
  RoostError,
  shape,
  type Plain,
  type ReplicaStorage,
  type StoredReplica,
} from '../../overlay/index.ts'
import { mapDiskError, openLevel, SMALL_MEMORY, type RecoveringLevel } from '../data/index.ts'
import { BatchRing, type Operation } from './batch-ring.ts'
import { GroupCommit } from './group-commit.ts'
import { GroupStorage } from './group-storage.ts'
import {
  damaged,
  groupKey,
  GROUPS,
  isDamage,
  rangeKeys,
  rangeOf,
  RANGES,
  encodeChecked,
  decodeChecked,
} from './records.ts'
import { recover } from './recovery.ts'
import { quarantinePath, purgeQuarantine, QUARANTINE_DEFAULTS, type QuarantineOptions } from './quarantine.ts'
import { Sweeper } from './sweeper.ts'

/**
 * Where a group is stored. `place` is the number of its key range. `damagedPlace` is its most recent corrupt range,
 * which is quarantined for manual recovery.
 */
interface GroupRecord {
  readonly group: string
  /** The kind of service that the group replicates. */
  readonly kind: string
  readonly place: number
  readonly damagedPlace?: number
  /** The wall clock time at which `damagedPlace` was quarantined. */
  readonly damagedAtMs?: number
}

export interface LoadedGroup {
  readonly storage: ReplicaStorage
  /** Undefined if the replica starts empty. */
  readonly stored: StoredReplica | undefined
}

const readRecord = shape.record({
  group: shape.text(64),
  kind: shape.text(64),
  place: shape.integer(),
  damagedPlace: shape.optional(shape.integer()),
  damagedAtMs: shape.optional(shape.integer()),
}) as shape.Shape<GroupRecord>

/** Matches a valid group id. The characters are restricted because ids appear unescaped in database keys. */
const GROUP = /^[a-z0-9._~-]{1,64}$/

/**
 * Stores all of a node's replicas in one database, so that they share syncs. Acknowledged writes survive any crash. A
 * corrupt log is never patched: the replica restarts empty in a new key range, and its group treats it as a new member.
 */
export class GroupDatabase {
  readonly #level: RecoveringLevel
  readonly #log: Log
  readonly #quarantine: QuarantineOptions
  readonly #ring = new BatchRing()
  readonly #commit: GroupCommit
  readonly #sweeper: Sweeper
  readonly #records = new Map<string, GroupRecord>()
  /** Groups with an unreadable snapshot. They start empty when they are next loaded. */
  readonly #damaged = new Map<string, RoostError>()
  /** Groups whose record is being updated. The purge skips them until its next run. */
  readonly #changing = new Set<string>()
  #nextRange = 1
  #purging: Promise<unknown> = Promise.resolve()

  private constructor(level: RecoveringLevel, log: Log, quarantine: QuarantineOptions) {
    this.#level = level
    this.#log = log
    this.#quarantine = quarantine
    this.#commit = new GroupCommit(level, this.#ring)
    this.#sweeper = new Sweeper(level)
  }

  /**
   * Opens the database, creating its directory if necessary. A corrupt database is quarantined under another name, and
   * all groups start empty. Expired quarantined data is purged now and then daily. Throws `DISK_FULL`,
   * `DIRECTORY_UNWRITABLE` or `STORE_FAILED`.
   */
  static async open(path: string, log: Log, options: Partial<QuarantineOptions> = {}): Promise<GroupDatabase> {
    const quarantine = { ...QUARANTINE_DEFAULTS, ...options }
    const opened = async (): Promise<GroupDatabase> => {
      const level = await openLevel(path, SMALL_MEMORY)
      try {
        const database = new GroupDatabase(level, log, quarantine)
        await database.#ring.read(level)
        await database.#readRecords()
        database.purge().catch((error: unknown) => log.warn({ error }, 'failed to purge quarantined replica data'))
        return database
      } catch (error) {
        await level.end()
        throw error
      }
    }
    try {
      return await opened()
    } catch (error) {
      if (!isDamage(error)) throw mapDiskError(error, path)
      const aside = quarantinePath(path, Date.now())
      log.error(
        { path, aside, error },
        'replica database is damaged and was quarantined; each group restores this node if a majority of its members is intact',
      )
      await rename(path, aside)
      return opened()
    }
  }

  list(): readonly { readonly group: string; readonly kind: string }[] {
    return [...this.#records.values()].map(({ group, kind }) => ({ group, kind }))
  }

  has(group: string): boolean {
    return this.#records.has(group)
  }

  /** The number of synced batches and of the writes in them. */
  get counts(): { readonly batches: number; readonly writes: number } {
    return this.#commit.counts
  }

  /** Allocates storage for a new group. Throws `CONFLICT` if it exists, and `BUSY` at `GROUP_COUNT_MAX` groups. */
  async add(group: string, kind: string): Promise<void> {
    if (!GROUP.test(group)) throw new RoostError('INTERNAL', `invalid group id: ${group}`)
    if (this.#records.has(group)) throw new RoostError('CONFLICT', `this node already has a replica of group ${group}`)
    if (this.#records.size >= GROUP_COUNT_MAX)
      throw new RoostError('BUSY', `this node has reached its limit of ${GROUP_COUNT_MAX} replica groups`)
    const record = { group, kind, place: this.#nextRange++ }
    // Register the group before the write, to prevent duplicates. Its own writes are ordered after this record.
    this.#records.set(group, record)
    try {
      await this.#saveRecord(record)
    } catch (error) {
      this.#records.delete(group)
      throw error
    }
  }

  /**
   * Loads a group's stored state. Only one replica per group may be open, and it must be reloaded after a failed write.
   */
  async load(group: string): Promise<LoadedGroup> {
    const record = this.#records.get(group)
    if (record === undefined) throw new RoostError('INTERNAL', `this node has no replica of group ${group}`)
    // A failed write may have torn the log. Another write forces the database to reopen before it is read.
    if (this.#commit.hasFailed) await this.#saveRecord(record)
    try {
      const known = this.#damaged.get(group)
      if (known) throw known
      return await this.#read(record)
    } catch (error) {
      if (!isDamage(error)) throw mapDiskError(error, this.#level.location)
      const { place } = record
      this.#log.error(
        { group, place, path: this.#level.location, error },
        'replica log is damaged and was quarantined; the group restores this node if a majority of its members is intact',
      )
      if (record.damagedPlace !== undefined) this.#sweeper.sweep(rangeKeys(record.damagedPlace).all)
      const moved = { ...record, place: this.#nextRange++, damagedPlace: place, damagedAtMs: Date.now() }
      await this.#change(group, () => this.#saveRecord(moved))
      this.#damaged.delete(group)
      return await this.#read(this.#records.get(group)!)
    }
  }

  /** Sets a closed replica's log aside because it is not part of its group's history. The replica restarts empty. */
  async quarantine(group: string): Promise<void> {
    this.#damaged.set(group, damaged('the log has diverged from its group'))
    await this.load(group)
  }

  /** Permanently deletes a group's local data. */
  async forget(group: string): Promise<void> {
    const record = this.#records.get(group)
    if (record === undefined) return
    await this.#change(group, async () => {
      await this.#commit.written([{ type: 'del', key: groupKey(group) }])
      this.#records.delete(group)
    })
    this.#damaged.delete(group)
    this.#sweeper.sweep(rangeKeys(record.place).all)
    if (record.damagedPlace !== undefined) this.#sweeper.sweep(rangeKeys(record.damagedPlace).all)
  }

  async close(): Promise<void> {
    await this.#purging
    await this.#sweeper.end()
    await this.#level.end()
  }

  /** Deletes quarantined data that has expired. */
  async purgeQuarantine(nowMs = Date.now()): Promise<void> {
    await purgeQuarantine(this.#level.location, this.#quarantine, { nowMs, log: this.#log })
    // Saving from a copy of the map would bring back a record that has since been deleted or changed.
    for (const record of this.#records.values()) {
      const { damagedPlace, damagedAtMs = 0, ...rest } = record
      if (damagedPlace === undefined || this.#changing.has(record.group)) continue
      if (nowMs - damagedAtMs < this.#quarantine.keepMs) continue
      await this.#saveRecord(rest)
      this.#sweeper.sweep(rangeKeys(damagedPlace).all)
      this.#log.info({ group: record.group, atMs: damagedAtMs }, 'deleted a quarantined replica log')
    }
  }

  async #change(group: string, act: () => Promise<void>): Promise<void> {
    this.#changing.add(group)
    try {
      await act()
    } finally {
      this.#changing.delete(group)
    }
  }

  /** Runs `purgeQuarantine`, and makes `close` wait for it. */
  purge(): Promise<void> {
    const purging = this.purgeQuarantine()
    this.#purging = Promise.allSettled([purging])
    return purging
  }

  async #read({ group, place }: GroupRecord): Promise<LoadedGroup> {
    const keys = rangeKeys(place)
    const { head, lastIndex, stored, garbage } = await recover(this.#level, keys)
    this.#sweeper.sweep(...garbage)
    const storage = new GroupStorage(
      {
        keys,
        commit: this.#commit,
        sweeper: this.#sweeper,
        level: this.#level,
        onDamage: (error) => this.#damaged.set(group, error),
      },
      { head, lastIndex },
    )
    return { storage, stored }
  }

  async #saveRecord(record: GroupRecord): Promise<void> {
    const key = groupKey(record.group)
    const operation: Operation = { type: 'put', key, value: encodeChecked(key, record as unknown as Plain) }
    await this.#commit.written([operation])
    this.#records.set(record.group, record)
  }

  async #readRecords(): Promise<void> {
    let isIntact = true
    for await (const [key, checked] of this.#level.iterator(GROUPS)) {
      try {
        const record = readRecord(decodeChecked(key, checked), key)
        this.#records.set(record.group, record)
      } catch (error) {
        if (!isDamage(error)) throw error
        isIntact = false
        this.#log.error({ key, error }, 'replica group record is damaged; leaving its data untouched')
      }
    }
    await this.#sweepOrphanedRanges(isIntact)
  }

  /** Deletes key ranges that a crash left without a group, unless a group record is corrupt and might own one. */
  async #sweepOrphanedRanges(isIntact: boolean): Promise<void> {
    const used = new Set([...this.#records.values()].flatMap(({ place, damagedPlace }) => [place, damagedPlace]))
    let from = RANGES.gte
    for (;;) {
      const [key] = await this.#level.keys({ gte: from, lt: RANGES.lt, limit: 1 }).all()
      if (key === undefined) break
      const place = rangeOf(key)
      const { all } = rangeKeys(place)
      if (isIntact && !used.has(place)) this.#sweeper.sweep(all)
      used.add(place)
      from = all.lt
    }
    this.#nextRange = Math.max(0, ...[...used].map((place) => place ?? 0)) + 1
  }
}
