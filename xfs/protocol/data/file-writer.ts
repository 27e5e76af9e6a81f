import {
  asRoostError,
  RoostError,
  Semaphore,
  Throttle,
  type AbortSignalLike,
  type PeerId,
} from '../../../overlay/index.ts'
import { ATTESTED_COUNT_MAX, BLOCK_BYTES, type Attested, type Entry } from '../catalog/index.ts'
import { OBJECT_BYTES_MAX, ORPHAN_MS, SMALL_OBJECT_BYTES_MAX, volumeNameOf, type VolumeId } from '../objects.ts'
import { preferHolders, rankStores, rankStripedStores, type StoreOffer } from '../placement.ts'
import { Chains } from './chains.ts'
import { splitIntoChunks } from './chunking.ts'
import type { DataHost } from './data-host.ts'
import { LinkedAbort } from './linked-abort.ts'
import type { Objects, Parcel, PutOptions } from './objects.ts'
import { isFullError, putWhenFreed } from './reclaimer.ts'
import { Resumption } from './resumption.ts'
import { requireRoom, requireRoomForUpload, type MeasureStore } from './room-check.ts'
import type { Stores } from './stores.ts'
import type { VolumeSession } from './volume-session.ts'

/**
 * The limit on concurrent object uploads from this node, which also bounds their memory in MiB for files of any size.
 */
const IN_FLIGHT_COUNT_MAX = 16
/** The limit on concurrent uploads of small objects, which are counted separately from large ones. */
const SMALL_IN_FLIGHT_COUNT_MAX = 64
/** The timeout for uploading one object to a store, after which the next store is tried. */
const PUT_MS = 30_000
/** The delay before retrying a busy store. Each object gets up to `BUSY_COUNT_MAX` such retries. */
const BUSY_MS = 200
const BUSY_COUNT_MAX = 50
/**
 * The time within which uploaded objects must be registered with the catalog. Stores keep unregistered objects for
 * twice as long.
 */
export const UNREGISTERED_MS_MAX = ORPHAN_MS / 2
/** The size from which an object goes through a chain. Sending a smaller one twice costs less than two round trips. */
const CHAINED_BYTES_MIN = 256 * 1024
/** How often an upload that can do without a slow store checks whether that store has gone silent. */
const SILENT_MS = 1_000
/** How long an object that has no room elsewhere waits for full stores to free space. */
const RECLAIM_MS_MAX = 120_000

export interface FileWriterDependencies {
  readonly host: Pick<DataHost, 'runtime' | 'log' | 'sleep' | 'hash'>
  readonly objects: Objects
  readonly stores: Stores
  /** Without it, a file that cannot fit is found out only once the stores have given up their trash. */
  readonly measure?: MeasureStore
}

export interface WriteOptions {
  /** The mode of a new file. An existing one is closed to the group or to others if this is. */
  readonly mode: number
  /** The version that the file must have. 0 means that it must not exist. */
  readonly ifVersion?: number | undefined
  /** The modification time. Default: now. */
  readonly modifiedMs?: number | undefined
  /** The file's size, if known. A file that would exceed the quota is then rejected before it is uploaded. */
  readonly expectedBytes?: number | undefined
  /** Limits the average rate. Holes, and chunks that the stores already have, do not count. */
  readonly bytesPerS?: number | undefined
  readonly signal: AbortSignalLike
}

/** The candidate stores and the abort signal for an object upload. */
export interface UploadOptions {
  /** The path of the file that the object belongs to. */
  readonly path: string
  readonly offers: readonly StoreOffer[]
  readonly resumption?: Resumption | undefined
  /** Says that the bytes are a parcel of these objects, which are encrypted already. */
  readonly parcel?: Pick<Parcel, 'objects' | 'root'>
  /** Called before waiting for full stores. It throws if that is pointless. */
  readonly checkRoom?: () => Promise<void> | undefined
  readonly signal: AbortSignalLike
}

export interface StreamOptions extends Pick<UploadOptions, 'path' | 'signal'>, Pick<WriteOptions, 'bytesPerS'> {
  /** Called at intervals during a large upload, with the size so far. It throws if the commit would fail. */
  readonly check?: (sizeBytes: number) => Promise<void>
  /** Whether to ask the stores for each chunk before sending it; see `Resumption`. */
  readonly isResumable: boolean
  readonly expectedBytes?: number
}

interface PlannedWrite {
  readonly path: string
  readonly sizeBytes: number
  readonly ifVersion?: number | undefined
}

/** An object, with the signature of each store that has written it to disk. */
export interface StoredObject {
  readonly hash: string
  readonly bytes: number
  readonly stores: ReadonlyMap<PeerId, Uint8Array>
  /** Set if the signatures are those of a parcel that held the object. */
  readonly proof?: Uint8Array | undefined
  /** The volume's fence before the upload; see catalog/fence.ts. */
  readonly fence?: number | undefined
}

/** An object upload in progress. `stores` grows as acknowledgements arrive. */
export interface ObjectUpload extends StoredObject {
  readonly sinceMs: number
  /** Resolves when the write quorum is reached, and rejects if it cannot be. */
  readonly enough: Promise<void>
  /** Resolves when the attempts for all replicas have finished. */
  readonly all: Promise<void>
}

/**
 * Writes whole files. Splits the data into objects, replicates each according to the volume's policy, and then commits
 * the file to the catalog in one command. Any failure before that leaves the file unchanged.
 */
export class FileWriter {
  readonly #dependencies: FileWriterDependencies
  readonly #chains: Chains
  readonly #inFlight = new Semaphore(IN_FLIGHT_COUNT_MAX)
  readonly #smallInFlight = new Semaphore(SMALL_IN_FLIGHT_COUNT_MAX)
  /** The buffers of uploaded chunks, kept for reuse. */
  readonly #free: Uint8Array[] = []
  readonly #watched = new Set<{ readonly isPointless: () => boolean; readonly ending: LinkedAbort }>()
  #isWatching = false

  constructor(dependencies: FileWriterDependencies) {
    this.#dependencies = dependencies
    this.#chains = new Chains(dependencies.host)
  }

  /** Throws if the member lacks the key, or if the catalog would refuse this file. Sends no data. */
  async check(volume: VolumeSession, file: PlannedWrite): Promise<void> {
    await volume.cipher()
    await requireWritable(volume, file)
  }

  /** Throws if an upload of any number of files cannot fit in the quota or on the stores. */
  async checkRoom(volume: VolumeSession, growth: Parameters<typeof requireRoomForUpload>[2]): Promise<void> {
    const { stores, measure } = this.#dependencies
    if (measure) await requireRoomForUpload({ stores, measure }, volume, growth)
  }

  async write(
    volume: VolumeSession,
    path: string,
    body: AsyncIterable<Uint8Array>,
    { mode, ifVersion, modifiedMs, expectedBytes = 0, bytesPerS, signal }: WriteOptions,
  ): Promise<Entry> {
    const check = (sizeBytes: number): Promise<void> =>
      requireWritable(volume, { path, sizeBytes: Math.max(expectedBytes, sizeBytes), ifVersion })
    const uploaded = await this.upload(volume, body, {
      path,
      check,
      expectedBytes,
      isResumable: true,
      bytesPerS,
      signal,
    })
    const { entry } = await volume
      .execute('entry', {
        type: 'write',
        place: { path },
        mode,
        ...uploaded,
        ...(modifiedMs !== undefined && { modifiedMs }),
        ...(ifVersion !== undefined && { ifVersion }),
      })
      .catch((thrown: unknown) => {
        abandon(volume, uploaded.map)
        throw thrown
      })
    return entry
  }

  /** Stores a stream, and returns what a command needs to make it the contents of a file. */
  async upload(
    volume: VolumeSession,
    body: AsyncIterable<Uint8Array>,
    { path, check, expectedBytes = 0, isResumable, bytesPerS, signal }: StreamOptions,
  ): Promise<Attested & { readonly map?: number; readonly sizeBytes: number }> {
    const ending = new LinkedAbort(signal)
    let failure: unknown
    // Fail on a missing encryption key before consuming any input.
    await volume.cipher()
    const stores = this.#dependencies.stores.matching((await volume.known()).where)
    // Use the same candidates for a whole block, because a block can only refer to a limited number of stores.
    let offers = await stores.offers()
    let unregistered: ObjectUpload[] = []
    let map: number | undefined
    let sizeBytes = 0
    let resumption: Resumption | undefined
    let holesBytes = 0
    const { runtime, sleep } = this.#dependencies.host
    const throttle = new Throttle({ nowMs: () => runtime.nowMs, sleep })
    let roomCheck: Promise<void> | undefined
    const checkRoom = (): Promise<void> | undefined => {
      const { measure } = this.#dependencies
      if (measure && expectedBytes > OBJECT_BYTES_MAX)
        roomCheck ??= requireRoom({ stores, measure }, volume, { path, sizeBytes: expectedBytes - holesBytes })
      return roomCheck
    }
    // Uploads continue while the previous objects are registered, or the link would be idle meanwhile.
    let staging = Promise.resolve()
    const stage = async (uploads: readonly ObjectUpload[]): Promise<void> => {
      const staged = { ...(map !== undefined && { map }), ...attestedOf(await this.settle(uploads)) }
      map = (await volume.execute('staged', { type: 'stage', ...staged })).map
    }
    const fail = (thrown: unknown): void => {
      failure ??= thrown
      ending.abort()
    }
    try {
      for await (const bytes of splitIntoChunks(body, () => this.#free.pop() ?? new Uint8Array(OBJECT_BYTES_MAX))) {
        if (unregistered.length === ATTESTED_COUNT_MAX) {
          await staging
          staging = stage(unregistered)
          staging.catch(fail)
          unregistered = []
          if (sizeBytes % BLOCK_BYTES === 0) offers = await stores.offers()
        }
        // Only check large files in advance. For a small one, the check costs as much as the write.
        if (unregistered.length === 0 && bytes.length === OBJECT_BYTES_MAX) {
          await check?.(sizeBytes + bytes.length)
          if (isResumable) resumption ??= new Resumption()
        }
        const mayBeThere = resumption?.isFinding
        const sent = await this.begin(volume, bytes, { path, offers, resumption, checkRoom, signal: ending })
        if (sent.hash === '') holesBytes += bytes.length
        sent.all.then(() => this.#recycleBuffer(bytes)).catch(() => {})
        sent.enough.catch(fail)
        if (failure !== undefined) throw failure
        unregistered.push(sent)
        sizeBytes += bytes.length
        if (!bytesPerS || sent.hash === '') continue
        if (mayBeThere) await sent.enough
        if (!(mayBeThere && resumption?.isFinding)) await throttle.take(sent.bytes, bytesPerS)
      }
      await staging
      return { sizeBytes, ...(map !== undefined && { map }), ...attestedOf(await this.settle(unregistered)) }
    } catch (thrown) {
      fail(thrown)
      void staging.catch(() => {}).then(() => abandon(volume, map))
      throw failure
    }
  }

  /** Queues an object upload, and resolves once it has started. */
  begin(volume: VolumeSession, bytes: Uint8Array, options: UploadOptions): Promise<ObjectUpload> {
    const { promise, resolve, reject } = Promise.withResolvers<ObjectUpload>()
    const send = async (): Promise<void> => {
      const sent = await this.#send(volume, bytes, options)
      resolve(sent)
      await sent.all
    }
    // Go by the buffer's size: the short last chunk of a large file may occupy a full buffer.
    const inFlight = bytes.buffer.byteLength <= SMALL_OBJECT_BYTES_MAX ? this.#smallInFlight : this.#inFlight
    inFlight.run(send).catch(reject)
    return promise
  }

  /** Returns a buffer to the pool once no upload uses it. */
  #recycleBuffer({ buffer }: Uint8Array): void {
    if (buffer.byteLength === OBJECT_BYTES_MAX && this.#free.length < IN_FLIGHT_COUNT_MAX)
      this.#free.push(new Uint8Array(buffer))
  }

  /** Uploads an object to its stores, moving to the next candidate if one fails. An all-zero chunk is not uploaded. */
  async #send(
    volume: VolumeSession,
    bytes: Uint8Array,
    { path, offers: cached, resumption, parcel, checkRoom, signal }: UploadOptions,
  ): Promise<ObjectUpload> {
    const { objects, host } = this.#dependencies
    const sinceMs = host.runtime.nowMs
    const [{ id, copiesCount, quorumCount, isQuorumAuto, stripeCount, fence, where, isOffline }, cipher] =
      await Promise.all([volume.known(), volume.cipher(), volume.capability('write')])
    // Encrypted volumes store zeros too, so that the holes in a file are not revealed.
    if (cipher.isPlain && isZeros(bytes)) {
      const done = Promise.resolve()
      return { hash: '', bytes: bytes.length, sinceMs, stores: new Map(), enough: done, all: done }
    }
    if (isOffline && !parcel) {
      const kept = await this.#keepLocally(volume, id, cipher.encrypt(bytes))
      const done = Promise.resolve()
      return { ...kept, bytes: bytes.length, sinceMs, fence, enough: done, all: done }
    }
    const stores = this.#dependencies.stores.matching(where)
    // The list may date from before a store joined or came back.
    const mayFindMore = (known: readonly PeerId[]): boolean => !isQuorumAuto || stores.mayHaveOthers(known)
    const offers =
      cached.length < quorumCount && mayFindMore(cached.map((offer) => offer.id))
        ? await stores.offersFor(quorumCount)
        : cached
    const object = parcel ? bytes : cipher.encrypt(bytes)
    const hash = parcel?.objects[0]?.hash ?? host.hash(object)
    for (const one of parcel?.objects ?? [{ hash }]) volume.uploads.begin(one.hash, signal)
    const ranked = stripeCount
      ? rankStripedStores(hash, offers, { path, count: stripeCount * copiesCount })
      : rankStores(hash, offers)
    const base = parcel ? undefined : volume.recentChunks.findBase(object)
    const hasBase = (store: PeerId): boolean => base?.stores.includes(store) === true
    const places = stores
      .sortHealthyFirst(base ? preferHolders(ranked, offers, hasBase) : ranked)
      .filter((store) => !isQuorumAuto || stores.mayAnswer(store))
    // A store that is always up is waited for even if the others have made a quorum.
    let awaited = offers.find((offer) => offer.isAlwaysUp && offer.id === places[0])?.id
    const requiredCount = isQuorumAuto ? 1 : quorumCount
    const kept = new Map<PeerId, Uint8Array>()
    const { promise: enough, resolve, reject } = Promise.withResolvers<void>()
    let failure: unknown
    let busyCount = 0
    const full = new Set<PeerId>()
    // A full store is waited for only once the others have proved too few.
    let patientUntilMs = -Infinity
    const patience = { sleep: host.sleep, isOver: () => signal.aborted || host.runtime.nowMs > patientUntilMs }
    const onSettled = (store: PeerId): void => {
      if (store === awaited) awaited = undefined
      if (kept.size >= quorumCount && awaited === undefined) resolve()
    }
    const chain = object.length >= CHAINED_BYTES_MIN && !base && !parcel ? this.#chains.start() : undefined
    const copy = async (): Promise<void> => {
      for (let place = places.shift(); place !== undefined && !signal.aborted; place = places.shift())
        try {
          const signature = await volume.withCapability('write', (capability) => {
            const send = (isThere: boolean, ending: AbortSignalLike) => {
              const transfer = { capability, timeoutMs: PUT_MS, signal: ending }
              if (parcel) return objects.putParcel(place, { volume: id, ...parcel, bytes }, transfer)
              const options = { ...transfer, isThere, isHashed: true }
              const ask = async (more?: Partial<PutOptions>) =>
                (await objects.put(place, { volume: id, hash }, object, { ...options, ...more })).signature
              if (chain && !isThere && stores.canChain(place)) return chain(place, ask)
              return ask({ base: hasBase(place) ? base : undefined })
            }
            const put = (isThere: boolean) =>
              isQuorumAuto || place === awaited
                ? this.#until(
                    () => kept.size >= requiredCount && stores.isSilent(place),
                    signal,
                    (ending) => send(isThere, ending),
                  )
                : send(isThere, signal)
            return putWhenFreed(() => (resumption ? resumption.put(put) : put(false)), patience)
          })
          kept.set(place, signature)
          onSettled(place)
          return
        } catch (thrown) {
          failure = thrown
          if (signal.aborted) return
          if (asRoostError(thrown).code === 'BUSY' && busyCount++ < BUSY_COUNT_MAX) {
            places.unshift(place)
            await host.sleep(BUSY_MS)
            continue
          }
          if (isFullError(asRoostError(thrown))) full.add(place)
          // A store without a working disk also advertises no free space.
          else if (asRoostError(thrown).code === 'STORE_FAILED') full.delete(place)
          stores.failed(place)
          onSettled(place)
          host.log.debug({ store: place, error: asRoostError(thrown) }, 'failed to upload an object to a store')
        }
    }
    const explain = (): RoostError => {
      if (signal.aborted) return cancelled()
      if (failure instanceof RoostError && failure.code === 'DENIED') return failure
      return quorumError(id, { quorumCount, keptCount: kept.size, fullCount: full.size, cause: failure })
    }
    const copyToFull = async (): Promise<void> => {
      for (const store of await stores.full()) if (!kept.has(store)) full.add(store)
      if (full.size > 0) await checkRoom?.()
      // A store may have freed space between the two searches.
      await stores.renew()
      const freed = (await stores.offers()).filter((offer) => !offers.some((tried) => tried.id === offer.id))
      places.push(...new Set([...freed.map((offer) => offer.id), ...full]))
      patientUntilMs = host.runtime.nowMs + RECLAIM_MS_MAX
      await Promise.all(Array.from({ length: copiesCount - kept.size }, copy))
      for (const store of kept.keys()) full.delete(store)
    }
    const all = Promise.all(Array.from({ length: copiesCount }, copy)).then(async () => {
      if (kept.size < quorumCount && !signal.aborted && mayFindMore([...kept.keys()])) await copyToFull().catch(reject)
      // A full store is up, so it does not lower an automatic quorum.
      if (kept.size < (full.size > 0 || signal.aborted ? quorumCount : requiredCount)) reject(explain())
      else resolve()
      if (kept.size > 0 && !parcel) volume.recentChunks.add(object, { hash, stores: [...kept.keys()] }, base)
    })
    return { hash, bytes: bytes.length, sinceMs, stores: kept, fence, enough, all }
  }

  /** Puts an object in this node's store alone, for an offline write. It does not wait for space. */
  async #keepLocally(
    volume: VolumeSession,
    id: VolumeId,
    object: Uint8Array,
  ): Promise<Pick<StoredObject, 'hash' | 'stores'>> {
    const { objects, host } = this.#dependencies
    const [{ self }, hash] = [host.runtime, host.hash(object)]
    try {
      const { signature } = await volume.withCapability('write', (capability) =>
        objects.put(self, { volume: id, hash }, object, { capability, isHashed: true }),
      )
      return { hash, stores: new Map([[self, signature]]) }
    } catch (cause) {
      if (!isFullError(asRoostError(cause))) throw cause
      throw new RoostError('ENOSPC', `volume ${volume.name} is offline, and this machine's store has no room`, {
        cause,
        hint: 'the file was not changed; make room (see `roost fs disks`), or start the machines that are down',
      })
    }
  }

  /** Runs a request, and aborts it once `isPointless` holds. */
  async #until<Result>(
    isPointless: () => boolean,
    signal: AbortSignalLike,
    send: (ending: AbortSignalLike) => Promise<Result>,
  ): Promise<Result> {
    const request = { isPointless, ending: new LinkedAbort(signal) }
    this.#watched.add(request)
    // The loop rejects when the node stops.
    if (!this.#isWatching) this.#watch().catch(() => {})
    try {
      return await send(request.ending)
    } finally {
      this.#watched.delete(request)
      request.ending.abort()
    }
  }

  async #watch(): Promise<void> {
    this.#isWatching = true
    while (this.#watched.size > 0) {
      const endings = new WeakSet(Array.from(this.#watched, ({ ending }) => ending))
      await this.#dependencies.host.sleep(SILENT_MS)
      for (const { isPointless, ending } of this.#watched) if (endings.has(ending) && isPointless()) ending.abort()
    }
    this.#isWatching = false
  }

  /** Waits until each object has reached its write quorum. */
  async settle<Some extends ObjectUpload>(unregistered: readonly Some[]): Promise<readonly Some[]> {
    await Promise.all(unregistered.map(({ enough }) => enough))
    const { runtime, sleep } = this.#dependencies.host
    // Copies that arrive later than this are not recorded in the catalog.
    await Promise.race([sleep(this.#chains.patienceMs), Promise.all(unregistered.map(({ all }) => all))])
    const { nowMs } = runtime
    if (unregistered[0] && nowMs - unregistered[0].sinceMs > UNREGISTERED_MS_MAX)
      throw new RoostError(
        'TIMEOUT',
        `upload too slow: ${ATTESTED_COUNT_MAX} MiB took more than ${UNREGISTERED_MS_MAX / 3_600_000} hours`,
      )
    return unregistered
  }
}

/** Lets full stores free the objects of a failed upload. If this fails, the upload expires after a day. */
export function abandon(volume: VolumeSession, map: number | undefined): void {
  if (map !== undefined) volume.execute('done', { type: 'abandon', map }).catch(() => {})
}

/** Throws the error that committing a file of this size would cause, if any. */
async function requireWritable(volume: VolumeSession, { path, sizeBytes, ifVersion }: PlannedWrite): Promise<void> {
  const query = { type: 'writable', place: { path }, sizeBytes, ...(ifVersion !== undefined && { ifVersion }) } as const
  try {
    await volume.query('done', query)
  } catch (thrown) {
    const { code } = asRoostError(thrown)
    if (code !== 'EBUSY' && code !== 'EDQUOT') throw thrown
    // The pin or reservation may have expired. Only commands advance the catalog's time, so send an empty one and
    // retry.
    await volume.execute('done', { type: 'batch', changes: [] })
    await volume.query('done', query)
  }
}

/** Converts stored objects to the signed extents that the catalog expects. */
export function attestedOf(objects: readonly StoredObject[]): Attested {
  const stores = [...new Set(objects.flatMap((object) => [...object.stores.keys()]))]
  const places = new Map(stores.map((store, place) => [store, place]))
  const extents = objects.map(({ hash, bytes, stores: kept }) => ({
    hash,
    bytes,
    stores: [...kept.keys()].map((store) => places.get(store)!),
  }))
  const fence = Math.min(...objects.map((object) => (object.hash === '' ? Infinity : (object.fence ?? 0))))
  const signatures = objects.map((object) => [...object.stores.values()])
  const proofs = objects.some(({ proof }) => proof) && objects.map(({ proof }) => proof ?? new Uint8Array())
  return { stores, extents, signatures, ...(proofs && { proofs }), ...(fence > 0 && fence < Infinity && { fence }) }
}

function quorumError(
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
      `not enough space for volume ${volumeNameOf(volume)}: the write quorum is ${quorumCount}, and ${fullCount} ${fullCount === 1 ? 'store is' : 'stores are'} full`,
      { cause },
    )
  const last = cause === undefined ? '' : `: ${asRoostError(cause).message}`
  return new RoostError(
    'STORES_UNREACHABLE',
    `write quorum not reached on volume ${volumeNameOf(volume)}: ${keptCount} of ${quorumCount} required replicas acknowledged${last}`,
    { cause, hint: 'the file was not changed; `roost fs df` shows which nodes are up and have free space' },
  )
}

function cancelled(): RoostError {
  return new RoostError('CANCELLED', 'the write was cancelled before it completed')
}

function isZeros(bytes: Uint8Array): boolean {
  for (let at = 0; at < bytes.length; at++) if (bytes[at] !== 0) return false
  return true
}
