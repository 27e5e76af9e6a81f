import { asRoostError, RoostError, shuffle, type AbortSignalLike, type PeerId } from '../../../overlay/index.ts'
import { BLOCK_EXTENTS_COUNT, type Entry, type Extent, type Located, type Place } from '../catalog/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import { nodeName } from './availability.ts'
import type { DataHost } from './data-host.ts'
import { LinkedAbort } from './linked-abort.ts'
import { Hedging, type HedgingOptions } from './hedging.ts'
import type { Objects } from './objects.ts'
import type { Stores } from './stores.ts'
import type { VolumeSession } from './volume-session.ts'
import type { ReplyOf } from './volume-client.ts'

/** The number of chunks read ahead, which is also a reader's memory limit in MiB. */
const AHEAD_COUNT = 8
/** The timeout for fetching one object from a store, after which the next store is tried. */
const GET_MS = 10_000

export interface FileReaderDependencies {
  readonly host: Pick<DataHost, 'self' | 'runtime' | 'log' | 'sleep' | 'trust' | 'nodes'>
  readonly objects: Objects
  readonly stores: Stores
}

/** A file as it was when it was opened. Later writes are not visible. */
export interface OpenFile {
  readonly entry: Entry
  /** Streams the bytes from `from` up to, but excluding, `until`. */
  read(from: number, until: number, signal: AbortSignalLike): AsyncGenerator<Uint8Array, void, void>
  /** Fetches one chunk by its index. */
  chunk(number: number, signal: AbortSignalLike): Promise<Uint8Array>
  /** Throws if a range has a chunk that is known to be damaged, so that a response can fail before it starts. */
  checkRange(from: number, until: number, signal: AbortSignalLike): Promise<void>
  /** Returns a tag that identifies a chunk's contents, and is comparable across versions of the file. */
  tagOf(number: number): Promise<string>
}

/**
 * Reads files from stores. Prefers the local store, and tries another if one is slow, fails or returns corrupt data.
 */
export class FileReader {
  readonly hedging: Hedging
  readonly #dependencies: FileReaderDependencies

  constructor(dependencies: FileReaderDependencies, options: HedgingOptions = {}) {
    this.#dependencies = dependencies
    this.hedging = new Hedging(dependencies.host, options)
  }

  open(volume: VolumeSession, path: string): Promise<OpenFile> {
    return this.openAt(volume, { path })
  }

  async openAt(volume: VolumeSession, place: Place): Promise<OpenFile> {
    return this.fromReply(volume, await volume.query('file', { type: 'open', place }), place.path)
  }

  /**
   * Reads small files of known versions with one query. Returns undefined for one that is large, has another version or
   * cannot be read; opening it by itself says why.
   */
  async readSmall(
    volume: VolumeSession,
    files: readonly { readonly path: string; readonly version: number }[],
    signal: AbortSignalLike,
  ): Promise<(Uint8Array | undefined)[]> {
    const { stores, extents } = await volume.query('block', { type: 'open-files', files })
    const read = async ({ hash, bytes, stores: places }: Extent): Promise<Uint8Array | undefined> => {
      if (hash === '') return undefined
      const object = await this.get(volume, { hash, stores: places.map((at) => stores[at]!) }, signal)
      return object.length >= bytes ? object.subarray(0, bytes) : undefined
    }
    return Promise.all(extents.map((extent) => read(extent).catch(() => undefined)))
  }

  /** Opens the file that the catalog has described. Errors name it by `path`. */
  async fromReply(volume: VolumeSession, { entry, map, ...first }: ReplyOf<'file'>, path = ''): Promise<OpenFile> {
    // Fail on a missing encryption key now, before the caller starts a response.
    if (map !== undefined) await volume.cipher()
    const blocks = new Map<number, Promise<Located>>([[0, Promise.resolve(first)]])
    const blockAt = (block: number): Promise<Located> => {
      const known = blocks.get(block)
      if (known || map === undefined) return known ?? Promise.resolve({ stores: [], extents: [] })
      const asked = volume.query('block', { type: 'block', ...map, block })
      // Reads are sequential, so cache only the current block, plus the first for a reader that starts again.
      for (const other of blocks.keys()) if (other > 0) blocks.delete(other)
      blocks.set(block, asked)
      return asked
    }
    const chunk = async (number: number, signal: AbortSignalLike): Promise<Uint8Array> => {
      const { stores, extents } = await blockAt(Math.floor(number / BLOCK_EXTENTS_COUNT))
      const length = Math.min(OBJECT_BYTES_MAX, entry.sizeBytes - number * OBJECT_BYTES_MAX)
      const extent = extents[number % BLOCK_EXTENTS_COUNT]
      if (!extent || extent.hash === '' || extent.bytes === 0) return new Uint8Array(length)
      const places = extent.stores.map((at) => stores[at]!)
      const address = { hash: extent.hash, stores: places, path }
      const object = await this.get(volume, address, signal).catch(async (thrown: unknown) => {
        if (map === undefined || !asRoostError(thrown).data?.['isDamaged']) throw thrown
        // Stores also lack a chunk that has moved, or whose file was deleted, since the file was opened.
        const now = await volume.query('block', {
          type: 'block',
          ...map,
          block: Math.floor(number / BLOCK_EXTENTS_COUNT),
        })
        const others = now.stores.filter(
          (store, at) => !places.includes(store) && now.extents[number % BLOCK_EXTENTS_COUNT]?.stores.includes(at),
        )
        if (others.length === 0) throw thrown
        return this.get(volume, { ...address, stores: others }, signal)
      })
      const bytes = object.subarray(0, extent.bytes)
      if (bytes.length >= length) return bytes.subarray(0, length)
      const padded = new Uint8Array(length)
      padded.set(bytes)
      return padded
    }
    return {
      entry,
      chunk,
      read: (from, until, signal) => readAhead(chunk, { from, until }, signal),
      async checkRange(from, until, signal) {
        const { damagedAt = Infinity } = entry
        // The chunk may have been repaired since the leader last looked.
        if (from <= damagedAt && damagedAt < until) await chunk(damagedAt / OBJECT_BYTES_MAX, signal)
      },
      async tagOf(number) {
        const { extents } = await blockAt(Math.floor(number / BLOCK_EXTENTS_COUNT))
        const { hash, bytes } = extents[number % BLOCK_EXTENTS_COUNT] ?? { hash: '', bytes: 0 }
        return hash && `${hash}/${bytes}`
      },
    }
  }

  /** Fetches and decrypts a chunk from the first store that returns it. Throws `OBJECT_CORRUPT` if all have lost it. */
  async get(
    volume: VolumeSession,
    {
      hash,
      stores: places,
      path,
    }: { readonly hash: string; readonly stores: readonly PeerId[]; readonly path?: string },
    signal: AbortSignalLike,
  ): Promise<Uint8Array> {
    const { objects, stores, host } = this.#dependencies
    const [{ id }] = await Promise.all([volume.known(), volume.capability('read')])
    const name = { volume: id, hash }
    const get = (store: PeerId, ending: AbortSignalLike): Promise<Uint8Array> =>
      volume.withCapability('read', (capability) =>
        objects.get(store, name, { capability, timeoutMs: GET_MS, signal: ending }),
      )
    const lost = new Set<PeerId>()
    const onFailure = (store: PeerId, thrown: unknown): void => {
      const error = asRoostError(thrown)
      // One bad object should not mark the store as failed, which would divert its repair and new writes to another
      // zone.
      if (error.code === 'OBJECT_CORRUPT' || error.code === 'OBJECT_NOT_FOUND') lost.add(store)
      else stores.failed(store)
      host.log.warn({ volume: volume.name, hash, store, error }, 'failed to fetch an object from a store')
    }
    let stored: Uint8Array
    try {
      stored = await this.hedging.first(this.nearestFirst(places), get, { signal, onFailure })
    } catch (cause) {
      const { code, message } = asRoostError(cause)
      if (signal.aborted || code === 'DENIED') throw cause
      const file = path ? `${volume.name}:${path}` : `a file in volume ${volume.name}`
      if (places.every((store) => lost.has(store) || host.trust.isNodeRemoved?.(store)))
        throw new RoostError('OBJECT_CORRUPT', `${file} is damaged: no good copy of one of its chunks is left`, {
          cause,
          data: { isDamaged: true },
          hint: `write the file again from a good copy; \`roost fs scrub ${volume.name}\` lists all damaged files`,
        })
      throw new RoostError(
        'STORES_UNREACHABLE',
        `cannot read a file in volume ${volume.name}: 0 of ${places.length} stores returned one of its chunks${code === 'STORE_FAILED' ? `; ${message}` : ''}`,
        {
          cause,
          hint: `try again when ${places
            .map((store) => nodeName(host, store))
            .sort()
            .join(' or ')} is back; \`roost fs where\` lists the stores`,
        },
      )
    }
    volume.recentChunks.add(stored, { hash, stores: places })
    return (await volume.cipher()).decrypt(stored)
  }

  /** Sorts stores into the order in which a read would try them now. */
  nearestFirst(places: readonly PeerId[]): PeerId[] {
    const { host, stores } = this.#dependencies
    const others = shuffle([...places], host.runtime.rng).filter((store) => store !== host.self)
    const ownFirst = places.includes(host.self) ? [host.self, ...others] : others
    return stores.sortHealthyFirst(this.hedging.sortFastestFirst(ownFirst))
  }
}

/** Yields chunks in order while prefetching the following ones. */
async function* readAhead(
  chunk: (number: number, signal: AbortSignalLike) => Promise<Uint8Array>,
  { from, until }: { readonly from: number; readonly until: number },
  signal: AbortSignalLike,
): AsyncGenerator<Uint8Array, void, void> {
  const ending = new LinkedAbort(signal)
  const ahead: Promise<Uint8Array>[] = []
  let next = Math.floor(from / OBJECT_BYTES_MAX)
  const end = Math.ceil(until / OBJECT_BYTES_MAX)
  try {
    for (let number = next; number < end; number++) {
      while (next < end && ahead.length < AHEAD_COUNT) {
        const fetched = chunk(next++, ending)
        // A failure is reported when the reader reaches this chunk.
        fetched.catch(() => {})
        ahead.push(fetched)
      }
      const bytes = await ahead.shift()!
      const start = number * OBJECT_BYTES_MAX
      yield bytes.subarray(Math.max(0, from - start), Math.min(bytes.length, until - start))
    }
  } finally {
    ending.abort()
  }
}
