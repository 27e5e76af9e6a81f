import { asRoostError, RoostError, Semaphore, type AbortSignalLike, type PeerId } from '../../../overlay/index.ts'
import { ATTESTED_COUNT_MAX, BLOCK_BYTES, type Attested, type Entry } from '../catalog/index.ts'
import { OBJECT_BYTES_MAX, SMALL_OBJECT_BYTES_MAX, type VolumeId } from '../objects.ts'
import { placesFor, stripedPlacesFor, type StoreOffer } from '../placement.ts'
import { ORPHAN_MS } from './collector.ts'
import { cut } from './cut.ts'
import type { DataHost } from './data-host.ts'
import { Ending } from './ending.ts'
import type { Objects } from './objects.ts'
import { Resumption } from './resumption.ts'
import type { Stores } from './stores.ts'
import type { UsedVolume } from './used-volume.ts'

/** Objects that are under way at once, of all files that this node writes: what they take in memory, in MiB, whatever their sizes. */
const UNDER_WAY_COUNT_MAX = 16
/** Small ones beside these. */
const SMALL_UNDER_WAY_COUNT_MAX = 64
/** How long a store may take for one object, before another gets it. */
const PUT_MS = 30_000
/** How long a store is given that has too much to do, and how often for one object. */
const BUSY_MS = 200
const BUSY_COUNT_MAX = 50
/**
 * How long objects may wait to be named to the catalog. Stores keep what nobody has named for `ORPHAN_MS`:
 * twice as long.
 */
const UNNAMED_MS_MAX = ORPHAN_MS / 2
/** How long the last copies are waited for, once as many are there as must be. What comes later is not known to the catalog. */
const LATE_COPIES_MS = 2_000

const FULL_CODES: ReadonlySet<string> = new Set(['STORE_FULL', 'DISK_FULL'])

export interface FileWriterDependencies {
  readonly host: Pick<DataHost, 'runtime' | 'log' | 'sleep' | 'hash'>
  readonly objects: Objects
  readonly stores: Stores
}

export interface WriteOptions {
  /** Of a new file. */
  readonly mode: number
  /** The version that it must have now; 0 where it must not be there. */
  readonly ifVersion?: number | undefined
  /** How long it is going to be, where that is known: what cannot fit is refused before it is sent. */
  readonly expectedBytes?: number | undefined
  readonly signal: AbortSignalLike
}

/** Where objects may go, and until when. */
export interface Way {
  /** Of their file. */
  readonly path: string
  readonly offers: readonly StoreOffer[]
  readonly resumption?: Resumption | undefined
  readonly signal: AbortSignalLike
}

/** An object, and those that have it on their disks, with their signatures for that. */
export interface Kept {
  readonly hash: string
  readonly bytes: number
  readonly stores: ReadonlyMap<PeerId, Uint8Array>
}

/** One that is on its way to its stores: those that have it so far. */
export interface Sent extends Kept {
  readonly sinceMs: number
  /** Enough have it; rejects where too few can. */
  readonly enough: Promise<void>
  /** All have it that were to. */
  readonly all: Promise<void>
}

/**
 * Writes whole files: cuts them into objects, has each kept by as many stores as the volume wants, and then tells the catalog, once. Whatever
 * goes wrong before that leaves the file as it was.
 */
export class FileWriter {
  readonly #dependencies: FileWriterDependencies
  readonly #underWay = new Semaphore(UNDER_WAY_COUNT_MAX)
  readonly #smallUnderWay = new Semaphore(SMALL_UNDER_WAY_COUNT_MAX)
  /** Memory of pieces that are on their stores, for those that come. */
  readonly #free: Uint8Array[] = []

  constructor(dependencies: FileWriterDependencies) {
    this.#dependencies = dependencies
  }

  async write(
    volume: UsedVolume,
    path: string,
    body: AsyncIterable<Uint8Array>,
    { mode, ifVersion, expectedBytes = 0, signal }: WriteOptions,
  ): Promise<Entry> {
    const ending = new Ending(signal)
    let failure: unknown
    // Before anything is read of what is to be written.
    await volume.sealer()
    const { stores } = this.#dependencies
    // The same for a whole block: it may name only so many stores.
    let offers = await stores.offers()
    let unnamed: Sent[] = []
    let map: number | undefined
    let sizeBytes = 0
    let resumption: Resumption | undefined
    try {
      for await (const bytes of cut(body, () => this.#free.pop() ?? new Uint8Array(OBJECT_BYTES_MAX))) {
        if (unnamed.length === ATTESTED_COUNT_MAX) {
          const staged = { ...(map !== undefined && { map }), ...attestedOf(await this.settle(unnamed)) }
          map = (await volume.tell('staged', { type: 'stage', ...staged })).map
          unnamed = []
          if (sizeBytes % BLOCK_BYTES === 0) offers = await stores.offers()
        }
        // For a small file to ask first costs as much as to try.
        if (unnamed.length === 0 && bytes.length === OBJECT_BYTES_MAX) {
          await requireWritable(volume, {
            path,
            sizeBytes: Math.max(expectedBytes, sizeBytes + bytes.length),
            ifVersion,
          })
          resumption ??= new Resumption()
        }
        const sent = await this.begin(volume, bytes, { path, offers, resumption, signal: ending })
        sent.all.then(() => this.#takeBack(bytes)).catch(() => {})
        sent.enough.catch((thrown: unknown) => {
          failure ??= thrown
          ending.abort()
        })
        if (failure !== undefined) throw failure
        unnamed.push(sent)
        sizeBytes += bytes.length
      }
      const written = { ...(map !== undefined && { map }), ...attestedOf(await this.settle(unnamed)) }
      const { entry } = await volume.tell('entry', {
        type: 'write',
        place: { path },
        mode,
        sizeBytes,
        ...written,
        ...(ifVersion !== undefined && { ifVersion }),
      })
      return entry
    } catch (thrown) {
      ending.abort()
      throw thrown
    }
  }

  /** Resolves when it is the object's turn to be sent. */
  begin(volume: UsedVolume, bytes: Uint8Array, way: Way): Promise<Sent> {
    const { promise, resolve, reject } = Promise.withResolvers<Sent>()
    const send = async (): Promise<void> => {
      const sent = await this.#send(volume, bytes, way)
      resolve(sent)
      await sent.all
    }
    // The short end of a long file may hold the memory of a whole piece.
    const underWay = bytes.buffer.byteLength <= SMALL_OBJECT_BYTES_MAX ? this.#smallUnderWay : this.#underWay
    underWay.run(send).catch(reject)
    return promise
  }

  /** No store reads it any more. */
  #takeBack({ buffer }: Uint8Array): void {
    if (buffer.byteLength === OBJECT_BYTES_MAX && this.#free.length < UNDER_WAY_COUNT_MAX)
      this.#free.push(new Uint8Array(buffer))
  }

  /** Gives an object to its stores, the next ones in turn where some fail. What is nothing but zeros needs none. */
  async #send(volume: UsedVolume, bytes: Uint8Array, { path, offers, resumption, signal }: Way): Promise<Sent> {
    const { objects, stores, host } = this.#dependencies
    const sinceMs = host.runtime.nowMs
    const [{ id, copiesCount, quorumCount, stripeCount }, sealer] = await Promise.all([
      volume.known(),
      volume.sealer(),
      volume.capability('write'),
    ])
    // Of an encrypted file nobody learns where it is empty.
    if (sealer.isPlain && isZeros(bytes)) {
      const done = Promise.resolve()
      return { hash: '', bytes: bytes.length, sinceMs, stores: new Map(), enough: done, all: done }
    }
    const object = sealer.seal(bytes)
    const hash = host.hash(object)
    const places = stores.goodFirst(
      stripeCount
        ? stripedPlacesFor(hash, offers, { path, count: stripeCount * copiesCount })
        : placesFor(hash, offers),
    )
    const kept = new Map<PeerId, Uint8Array>()
    const { promise: enough, resolve, reject } = Promise.withResolvers<void>()
    let failure: unknown
    let busyCount = 0
    const full = new Set<PeerId>()
    const copy = async (): Promise<void> => {
      for (let place = places.shift(); place !== undefined && !signal.aborted; place = places.shift())
        try {
          const { signature } = await volume.withCapability('write', (capability) => {
            const put = (isThere: boolean) =>
              objects.put(place, { volume: id, hash }, object, { capability, isThere, timeoutMs: PUT_MS, signal })
            return resumption ? resumption.put(put) : put(false)
          })
          kept.set(place, signature)
          if (kept.size >= quorumCount) resolve()
          return
        } catch (thrown) {
          failure = thrown
          if (signal.aborted) return
          if (asRoostError(thrown).code === 'BUSY' && busyCount++ < BUSY_COUNT_MAX) {
            places.unshift(place)
            await host.sleep(BUSY_MS)
            continue
          }
          if (FULL_CODES.has(asRoostError(thrown).code)) full.add(place)
          stores.failed(place)
          host.log.debug({ store: place, error: asRoostError(thrown) }, 'a store did not take an object')
        }
    }
    const explain = async (): Promise<RoostError> => {
      if (signal.aborted) return cancelled()
      if (failure instanceof RoostError && failure.code === 'DENIED') return failure
      for (const store of await stores.full()) if (!kept.has(store)) full.add(store)
      return tooFew(id, { quorumCount, keptCount: kept.size, fullCount: full.size, cause: failure })
    }
    const all = Promise.all(Array.from({ length: copiesCount }, copy)).then(() => {
      if (kept.size < quorumCount) explain().then(reject, reject)
    })
    return { hash, bytes: bytes.length, sinceMs, stores: kept, enough, all }
  }

  /** Resolves once enough stores have each of them. */
  async settle<Some extends Sent>(unnamed: readonly Some[]): Promise<readonly Some[]> {
    await Promise.all(unnamed.map(({ enough }) => enough))
    const { runtime, sleep } = this.#dependencies.host
    await Promise.race([sleep(LATE_COPIES_MS), Promise.all(unnamed.map(({ all }) => all))])
    const { nowMs } = runtime
    if (unnamed[0] && nowMs - unnamed[0].sinceMs > UNNAMED_MS_MAX)
      throw new RoostError(
        'TIMEOUT',
        `${ATTESTED_COUNT_MAX} MiB of a file may take ${UNNAMED_MS_MAX / 3_600_000} hours, and took longer`,
      )
    return unnamed
  }
}

/** Fails as the file would at its end, if it were as long as this. */
async function requireWritable(
  volume: UsedVolume,
  {
    path,
    sizeBytes,
    ifVersion,
  }: { readonly path: string; readonly sizeBytes: number; readonly ifVersion: number | undefined },
): Promise<void> {
  const query = { type: 'writable', place: { path }, sizeBytes, ...(ifVersion !== undefined && { ifVersion }) } as const
  try {
    await volume.ask('done', query)
  } catch (thrown) {
    const { code } = asRoostError(thrown)
    // A catalog of an earlier version does not know the question.
    if (code === 'MESSAGE_MALFORMED') return
    if (code !== 'EBUSY' && code !== 'EDQUOT') throw thrown
    // The pin or the reservation may be over: a catalog's time goes on with commands alone.
    await volume.tell('done', { type: 'batch', changes: [] })
    await volume.ask('done', query)
  }
}

/** Where objects lie, as a catalog is told. */
export function attestedOf(objects: readonly Kept[]): Attested {
  const stores = [...new Set(objects.flatMap((object) => [...object.stores.keys()]))]
  const places = new Map(stores.map((store, place) => [store, place]))
  const extents = objects.map(({ hash, bytes, stores: kept }) => ({
    hash,
    bytes,
    stores: [...kept.keys()].map((store) => places.get(store)!),
  }))
  return { stores, extents, signatures: objects.map((object) => [...object.stores.values()]) }
}

function tooFew(
  volume: VolumeId,
  {
    quorumCount,
    keptCount,
    fullCount,
    cause,
  }: { quorumCount: number; keptCount: number; fullCount: number; cause: unknown },
): RoostError {
  if (keptCount + fullCount >= quorumCount)
    return new RoostError(
      'ENOSPC',
      `${quorumCount} stores are to have what is written to ${volume}, and ${fullCount} have no room left`,
      { cause },
    )
  const last = cause === undefined ? '' : `: ${asRoostError(cause).message}`
  return new RoostError(
    'STORES_UNREACHABLE',
    `${keptCount} stores have taken an object that ${quorumCount} are to have in ${volume}${last}`,
    { cause, hint: 'nothing was changed; `roost fs df` shows who has room' },
  )
}

function cancelled(): RoostError {
  return new RoostError('CANCELLED', 'the file was given up before it was whole')
}

function isZeros(bytes: Uint8Array): boolean {
  for (let at = 0; at < bytes.length; at++) if (bytes[at] !== 0) return false
  return true
}
