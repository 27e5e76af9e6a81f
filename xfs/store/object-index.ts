import { Level } from 'level'
import { requireSpaceToReopen } from '../../lib/common/disk/index.ts'
import { Batches, diskFault, KeyedMutex } from '../../overlay/index.ts'
import type { ObjectName, VolumeId } from '../protocol/index.ts'
import type { PackId } from './layout.ts'

/** An object's location and timestamps, in Unix milliseconds. */
export interface ObjectEntry {
  readonly pack: PackId
  readonly from: number
  readonly bytesCount: number
  /** When the object was last put, even if it already existed. */
  readonly putMs: number
  /** When the object's hash was last verified. `dueMs` is the time of the next check. */
  readonly verifiedMs: number
  readonly dueMs: number
  /** The CRC-32 to record for a new object. It has a row of its own. */
  readonly crc?: number
}

export interface PackEntry {
  readonly fileBytes: number
  /** The total size of the objects in the pack that have not been deleted. Shared bytes count for each. */
  readonly liveBytes: number
  readonly liveCount: number
}

export type Change = readonly [name: ObjectName, entry: ObjectEntry | undefined]

/** LevelDB's memory budget: 25% of its defaults. */
const MEMORY = { writeBufferSize: 1_048_576, cacheSize: 2_097_152 }

const DUE_COUNT_MAX = 1_000
/**
 * Lookups are batched because the thread handoff costs more than a lookup. This also keeps concurrent puts in one pack.
 */
const LOOKUPS = { concurrency: 4, countMax: 256 }

/** The suffix that turns a key prefix into the upper bound of its range. It sorts after all letters and digits. */
const BEHIND = '~'

/**
 * The sorted index of a store's objects. An object is only added once it is durable. The packs are authoritative:
 * `recover` reconciles the index with them at every start, and rebuilds it if it is lost or corrupt.
 */
export class ObjectIndex {
  readonly #level: Level<string, string>
  readonly #mutex = new KeyedMutex()
  readonly #lookups = new Batches({
    ...LOOKUPS,
    run: async (keys: readonly string[]) => (await this.#readable()).getMany([...keys]),
  })
  #isTorn = false
  #isClosed = false
  #objectsCount = 0

  private constructor(level: Level<string, string>) {
    this.#level = level
  }

  static async open(path: string): Promise<ObjectIndex> {
    const level = new Level<string, string>(path, MEMORY)
    await level.open()
    const index = new ObjectIndex(level)
    for await (const [, { liveCount }] of index.packs()) index.#objectsCount += liveCount
    return index
  }

  get objectsCount(): number {
    return this.#objectsCount
  }

  async get(name: ObjectName): Promise<ObjectEntry | undefined> {
    return parseObject(await this.#lookups.add(keyOf(name)))
  }

  async pack(id: PackId): Promise<PackEntry | undefined> {
    return parsePack(await this.#lookups.add(PACKS + id))
  }

  /** Returns the CRC-32 of an object, if one was recorded. */
  async crcOf(name: ObjectName): Promise<number | undefined> {
    const text = await this.#lookups.add(CRCS + keyOf(name))
    return text === undefined ? undefined : Number(text)
  }

  /**
   * Applies changes atomically and returns the packs that have become empty. `added` describes a new or grown pack. Most
   * changes can be recovered from the packs after a crash; use `sync` for those that cannot.
   */
  async change(
    changes: readonly Change[],
    {
      added,
      sync = false,
    }: {
      readonly added?: { readonly pack: PackId; readonly fileBytes: number; readonly hasGrown?: boolean }
      readonly sync?: boolean
    } = {},
  ): Promise<ReadonlyMap<PackId, PackEntry>> {
    return this.#mutex.run('', async () => {
      await this.#reopenIfTorn()
      const before = (await this.#level.getMany(changes.map(([name]) => keyOf(name)))).map(parseObject)
      const packs = new Map<PackId, PackEntry>()
      if (added !== undefined) {
        const known = added.hasGrown ? parsePack(await this.#level.get(PACKS + added.pack)) : undefined
        packs.set(added.pack, { liveBytes: 0, liveCount: 0, ...known, fileBytes: added.fileBytes })
      }
      const count = async ({ pack, bytesCount }: ObjectEntry, by: 1 | -1): Promise<void> => {
        const entry = packs.get(pack) ?? parsePack(await this.#level.get(PACKS + pack))
        if (entry === undefined) return
        const { liveBytes, liveCount } = entry
        packs.set(pack, { ...entry, liveBytes: liveBytes + by * bytesCount, liveCount: liveCount + by })
      }
      for (const [index, [, entry]] of changes.entries()) {
        if (before[index] !== undefined) await count(before[index], -1)
        if (entry !== undefined) await count(entry, 1)
      }
      const empty = new Map([...packs].filter(([, { liveCount }]) => liveCount === 0))
      await this.#write(
        [
          ...changes.map(([name, entry]) => [keyOf(name), entry && formatObject(entry)] as const),
          ...changes
            .filter(([, entry]) => entry === undefined || entry.crc !== undefined)
            .map(([name, entry]) => [CRCS + keyOf(name), entry?.crc?.toString()] as const),
          ...[...packs].map(
            ([pack, entry]) => [PACKS + pack, empty.has(pack) ? undefined : formatPack(entry)] as const,
          ),
        ],
        sync,
      )
      const [hadCount, hasCount] = [before, changes.map(([, entry]) => entry)].map(
        (entries) => entries.filter((entry) => entry !== undefined).length,
      ) as [number, number]
      this.#objectsCount += hasCount - hadCount
      return empty
    })
  }

  /** Yields the objects of one volume, or of all volumes, starting after `after`. */
  async *objects(volume?: VolumeId, after?: ObjectName): AsyncGenerator<[ObjectName, ObjectEntry]> {
    const prefix = volume === undefined ? OBJECTS : `${OBJECTS}${volume}/`
    const range = { gt: after === undefined ? prefix : keyOf(after), lt: prefix + BEHIND }
    for await (const [key, value] of (await this.#readable()).iterator(range)) {
      const entry = parseObject(value)
      if (entry !== undefined) yield [nameOf(key), entry]
    }
  }

  /** Yields the packs in one directory, or all packs. */
  async *packs(directory?: string): AsyncGenerator<[PackId, PackEntry]> {
    const prefix = directory === undefined ? PACKS : `${PACKS}${directory}/`
    for await (const [key, value] of (await this.#readable()).iterator({ gt: prefix, lt: prefix + BEHIND })) {
      const entry = parsePack(value)
      if (entry !== undefined) yield [key.slice(PACKS.length), entry]
    }
  }

  /** Lists the volumes that have objects in this store. */
  async volumes(): Promise<readonly VolumeId[]> {
    return this.#firstParts(OBJECTS)
  }

  /** Lists the directories that contain packs. */
  async directories(): Promise<readonly string[]> {
    return this.#firstParts(PACKS)
  }

  /** Returns up to `DUE_COUNT_MAX` objects that are due for verification, starting after `after`. */
  async due(nowMs: number, after?: ObjectName): Promise<{ name: ObjectName; bytesCount: number }[]> {
    const found = []
    for await (const [name, { dueMs, bytesCount }] of this.objects(undefined, after)) {
      if (dueMs <= nowMs) found.push({ name, bytesCount })
      if (found.length === DUE_COUNT_MAX) break
    }
    return found
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#mutex.idle()
    await this.#level.close()
  }

  async #write(changes: readonly (readonly [key: string, value: string | undefined])[], sync: boolean): Promise<void> {
    try {
      await this.#level.batch(
        changes.map(([key, value]) => (value === undefined ? { type: 'del', key } : { type: 'put', key, value })),
        { sync },
      )
    } catch (thrown) {
      this.#isTorn = true
      throw thrown
    }
  }

  /** Returns the database once it is open. Every put starts with a read, so reads must retry a failed reopening. */
  async #readable(): Promise<Level<string, string>> {
    if (this.#level.status !== 'open') await this.#mutex.run('', () => this.#reopenIfTorn())
    return this.#level
  }

  /** Reopens the database after a failed write. Until then it can be read, but not safely written. */
  async #reopenIfTorn(): Promise<void> {
    if (!this.#isTorn) return
    if (this.#isClosed) throw new Error('the index is closed')
    await requireSpaceToReopen(this.#level.location)
    await this.#level.close()
    await this.#level.open()
    this.#isTorn = false
  }

  async #firstParts(prefix: string): Promise<string[]> {
    const parts: string[] = []
    for (let gt = prefix; ;) {
      const [key] = await (await this.#readable()).keys({ gt, lt: prefix + BEHIND, limit: 1 }).all()
      if (key === undefined) return parts
      const [part] = key.slice(prefix.length).split('/') as [string]
      parts.push(part)
      gt = `${prefix}${part}/${BEHIND}`
    }
  }
}

/**
 * Reports whether an error means that the index is corrupt, rather than locked by another process or on a failing disk.
 */
export function isDamage(thrown: unknown): boolean {
  const codes = []
  for (let at = thrown; at instanceof Error; at = at.cause) codes.push(String((at as NodeJS.ErrnoException).code))
  const isOfIndex = codes.some((code) => code.startsWith('LEVEL_')) && !codes.includes('LEVEL_LOCKED')
  return isOfIndex && diskFault(thrown).code === undefined
}

const OBJECTS = 'object/'
const CRCS = 'crc/'
const PACKS = 'pack/'

function keyOf({ volume, hash }: ObjectName): string {
  return `${OBJECTS}${volume}/${hash}`
}

function nameOf(key: string): ObjectName {
  const [, volume, hash] = key.split('/') as [string, string, string]
  return { volume, hash }
}

function formatObject({ pack, from, bytesCount, putMs, verifiedMs, dueMs }: ObjectEntry): string {
  return JSON.stringify([pack, from, bytesCount, putMs, verifiedMs, dueMs])
}

/** Parses an index entry. Treats a corrupt entry as missing. */
function parseObject(text = ''): ObjectEntry | undefined {
  if (!/^\["[0-9a-f]+\/\d+"(,\d+){5}\]$/.test(text)) return undefined
  const [pack, from, bytesCount, putMs, verifiedMs, dueMs] = JSON.parse(text)
  return { pack, from, bytesCount, putMs, verifiedMs, dueMs }
}

function formatPack({ fileBytes, liveBytes, liveCount }: PackEntry): string {
  return JSON.stringify([fileBytes, liveBytes, liveCount])
}

function parsePack(text = ''): PackEntry | undefined {
  if (!/^\[\d+(,\d+){2}\]$/.test(text)) return undefined
  const [fileBytes, liveBytes, liveCount] = JSON.parse(text)
  return { fileBytes, liveBytes, liveCount }
}
