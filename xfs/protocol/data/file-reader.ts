import { asRoostError, RoostError, shuffle, type AbortSignalLike, type PeerId } from '../../../overlay/index.ts'
import { BLOCK_EXTENTS_COUNT, type Entry, type Located, type Place } from '../catalog/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import { Ending } from './ending.ts'
import { Hedging, type HedgingOptions } from './hedging.ts'
import type { Objects } from './objects.ts'
import type { Stores } from './stores.ts'
import type { UsedVolume } from './used-volume.ts'

/** Objects that are fetched before they are wanted: what a reader holds in memory at most, in MiB. */
const AHEAD_COUNT = 8
/** How long a store may take for one object, before another is asked. */
const GET_MS = 10_000

export interface FileReaderDependencies {
  readonly host: Pick<DataHost, 'self' | 'runtime' | 'log' | 'sleep'>
  readonly objects: Objects
  readonly stores: Stores
}

/** A file as it was when it was opened: what is written meanwhile is another one. */
export interface OpenFile {
  readonly entry: Entry
  /** Its bytes from an offset on, up to another. */
  read(from: number, until: number, signal: AbortSignalLike): AsyncGenerator<Uint8Array, void, void>
  /** One of the pieces that it is cut into, by number. */
  piece(number: number, signal: AbortSignalLike): Promise<Uint8Array>
  /** The same for the same bytes there, now and later. */
  tagOf(number: number): Promise<string>
}

/** Reads files from whichever stores have them: this node's own first, and the next where one is slow, fails or gives other bytes. */
export class FileReader {
  readonly hedging: Hedging
  readonly #dependencies: FileReaderDependencies

  constructor(dependencies: FileReaderDependencies, options: HedgingOptions = {}) {
    this.#dependencies = dependencies
    this.hedging = new Hedging(dependencies.host, options)
  }

  open(volume: UsedVolume, path: string): Promise<OpenFile> {
    return this.openAt(volume, { path })
  }

  async openAt(volume: UsedVolume, place: Place): Promise<OpenFile> {
    const { entry, map, ...first } = await volume.ask('file', { type: 'open', place })
    // Before anybody is told that it can be read.
    if (map !== undefined) await volume.sealer()
    const blocks = new Map<number, Promise<Located>>([[0, Promise.resolve(first)]])
    const blockAt = (block: number): Promise<Located> => {
      const known = blocks.get(block)
      if (known || map === undefined) return known ?? Promise.resolve({ stores: [], extents: [] })
      const asked = volume.ask('block', { type: 'block', ...map, block })
      // Read in order, so that one block is enough; the first is there for who begins anew.
      for (const other of blocks.keys()) if (other > 0) blocks.delete(other)
      blocks.set(block, asked)
      return asked
    }
    const piece = async (number: number, signal: AbortSignalLike): Promise<Uint8Array> => {
      const { stores, extents } = await blockAt(Math.floor(number / BLOCK_EXTENTS_COUNT))
      const length = Math.min(OBJECT_BYTES_MAX, entry.sizeBytes - number * OBJECT_BYTES_MAX)
      const extent = extents[number % BLOCK_EXTENTS_COUNT]
      if (!extent || extent.hash === '' || extent.bytes === 0) return new Uint8Array(length)
      const places = extent.stores.map((at) => stores[at]!)
      const bytes = (await this.get(volume, { hash: extent.hash, stores: places }, signal)).subarray(0, extent.bytes)
      if (bytes.length >= length) return bytes.subarray(0, length)
      const padded = new Uint8Array(length)
      padded.set(bytes)
      return padded
    }
    return {
      entry,
      piece,
      read: (from, until, signal) => readAhead(piece, { from, until }, signal),
      async tagOf(number) {
        const { extents } = await blockAt(Math.floor(number / BLOCK_EXTENTS_COUNT))
        const { hash, bytes } = extents[number % BLOCK_EXTENTS_COUNT] ?? { hash: '', bytes: 0 }
        return hash && `${hash}/${bytes}`
      },
    }
  }

  /** A piece of a file, as it was written, from the first store that gives its object. */
  async get(
    volume: UsedVolume,
    { hash, stores: places }: { readonly hash: string; readonly stores: readonly PeerId[] },
    signal: AbortSignalLike,
  ): Promise<Uint8Array> {
    const { objects, stores, host } = this.#dependencies
    const [{ id }] = await Promise.all([volume.known(), volume.capability('read')])
    const name = { volume: id, hash }
    const get = (store: PeerId, ending: AbortSignalLike): Promise<Uint8Array> =>
      volume.withCapability('read', (capability) =>
        objects.get(store, name, { capability, timeoutMs: GET_MS, signal: ending }),
      )
    const onFailure = (store: PeerId, thrown: unknown): void => {
      const error = asRoostError(thrown)
      // One bad object is no reason to send its new copy, and all that is written meanwhile, to another zone.
      if (error.code !== 'OBJECT_CORRUPT' && error.code !== 'OBJECT_NOT_FOUND') stores.failed(store)
      host.log.warn({ volume: volume.name, hash, store, error }, 'a store did not give an object')
    }
    let stored: Uint8Array
    try {
      stored = await this.hedging.first(this.nearestFirst(places), get, { signal, onFailure })
    } catch (cause) {
      if (signal.aborted || asRoostError(cause).code === 'DENIED') throw cause
      throw new RoostError('STORES_UNREACHABLE', `none of ${places.length} stores gives a piece of this file`, {
        cause,
        hint: '`roost fs where` names them; it can be read again when one of them is back',
      })
    }
    return (await volume.sealer()).open(stored)
  }

  /** In the order in which they would be asked now. */
  nearestFirst(places: readonly PeerId[]): PeerId[] {
    const { host, stores } = this.#dependencies
    const others = shuffle([...places], host.runtime.rng).filter((store) => store !== host.self)
    const ownFirst = places.includes(host.self) ? [host.self, ...others] : others
    return stores.goodFirst(this.hedging.quickFirst(ownFirst))
  }
}

/** Pieces in order, some of them fetched while those before are read. */
async function* readAhead(
  piece: (number: number, signal: AbortSignalLike) => Promise<Uint8Array>,
  { from, until }: { readonly from: number; readonly until: number },
  signal: AbortSignalLike,
): AsyncGenerator<Uint8Array, void, void> {
  const ending = new Ending(signal)
  const ahead: Promise<Uint8Array>[] = []
  let next = Math.floor(from / OBJECT_BYTES_MAX)
  const end = Math.ceil(until / OBJECT_BYTES_MAX)
  try {
    for (let number = next; number < end; number++) {
      while (next < end && ahead.length < AHEAD_COUNT) {
        const fetched = piece(next++, ending)
        // Whoever comes to it hears of its failure.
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
