import { asRoostError, COMMAND_WEIGHT_MAX, weigh, type AbortSignalLike } from '../../../overlay/index.ts'
import { ParcelTree } from '../parcel-tree.ts'
import { PARCEL_OVERHEAD_BYTES, PARCELLED_BYTES_MAX, PARCELLED_COUNT_MAX, packParcel } from '../parcel.ts'
import type { Note } from '../catalog/index.ts'
import { ENCRYPTION_OVERHEAD_BYTES, OBJECT_BYTES_MAX } from '../objects.ts'
import type { StoreOffer } from '../placement.ts'
import type { ChunkCipher } from './cipher.ts'
import type { DataHost } from './data-host.ts'
import type { FileWriter, StoredObject, UploadOptions } from './file-writer.ts'
import type { Stores } from './stores.ts'
import type { ReplyOf } from './volume-client.ts'
import type { VolumeSession } from './volume-session.ts'

/** What a file adds to a command besides its path, and what the command needs besides its files. */
const WEIGHT = { file: 170, rest: 4_096 } as const

export interface SmallFile {
  readonly path: string
  readonly mode: number
  readonly modifiedMs: number
  /** At most `PARCELLED_BYTES_MAX`. */
  readonly bytes: Uint8Array
  /** Makes the file an S3 key, whose directories are created. */
  readonly note?: Note
}

/** Without a mode, the file was not written. */
export type ParcelOutcome = ReplyOf<'written-files'>['files'][number]

export interface ParcelWriterDependencies {
  readonly host: Pick<DataHost, 'hash' | 'runtime'>
  readonly writer: FileWriter
  readonly stores: Stores
}

/**
 * Writes small files with one transfer, receipt, sync and catalog command for many. It handles only the common case. A
 * file that it does not write, for example with too few stores, must be written by itself.
 */
export class ParcelWriter {
  readonly #dependencies: ParcelWriterDependencies

  constructor(dependencies: ParcelWriterDependencies) {
    this.#dependencies = dependencies
  }

  /** Returns an outcome for each file. After an error, any of the files may have been written. */
  async write(volume: VolumeSession, files: readonly SmallFile[], signal: AbortSignalLike): Promise<ParcelOutcome[]> {
    const outcomes: ParcelOutcome[] = []
    for (const parcel of splitIntoParcels(files))
      outcomes.push(...((await this.#writeParcel(volume, parcel, signal)) ?? parcel.map(() => ({}))))
    return outcomes
  }

  /**
   * Stores chunks under one receipt from each store, and returns them ready for any command. A chunk that is left out
   * must be stored by itself: it is large, it extends one that the stores have, or a parcel is not possible.
   */
  async store(
    volume: VolumeSession,
    chunks: readonly Uint8Array[],
    { path, signal }: Pick<UploadOptions, 'path' | 'signal'>,
  ): Promise<(StoredObject | undefined)[]> {
    const { host } = this.#dependencies
    const stored = chunks.map((): StoredObject | undefined => undefined)
    const target = chunks.length > 1 && (await this.#targetOf(volume))
    if (!target) return stored
    let parcelBytes = 0
    const taken = chunks.flatMap((bytes, at) => {
      if (bytes.length > PARCELLED_BYTES_MAX || parcelBytes + costOf(bytes) > OBJECT_BYTES_MAX) return []
      const object = target.cipher.encrypt(bytes)
      if (volume.recentChunks.findBase(object)) return []
      parcelBytes += costOf(bytes)
      return [{ at, object, hash: host.hash(object) }]
    })
    const upload = taken.length > 1 && (await this.#send(volume, taken, { ...target, path, signal }))
    if (!upload) return stored
    const { tree, ...receipts } = upload
    for (const [position, { at, object, hash }] of taken.entries()) {
      volume.recentChunks.add(object, { hash, stores: [...upload.stores.keys()] })
      stored[at] = { ...receipts, hash, bytes: chunks[at]!.length, proof: tree.proofOf(position) }
    }
    return stored
  }

  async #writeParcel(
    volume: VolumeSession,
    files: readonly SmallFile[],
    signal: AbortSignalLike,
  ): Promise<readonly ParcelOutcome[] | undefined> {
    const target = await this.#targetOf(volume)
    if (!target) return undefined
    const objects = new Map<string, Uint8Array>()
    const listed = files.map(({ bytes, ...file }) => {
      if (bytes.length === 0) return { ...file, sizeBytes: 0, hash: '' }
      const object = target.cipher.encrypt(bytes)
      const hash = this.#dependencies.host.hash(object)
      objects.set(hash, object)
      return { ...file, sizeBytes: bytes.length, hash }
    })
    if (objects.size === 0) return commit(volume, { files: listed, receipts: [] })
    const distinct = Array.from(objects, ([hash, object]) => ({ hash, object }))
    const upload = await this.#send(volume, distinct, { ...target, path: files[0]!.path, signal })
    if (!upload) return undefined
    try {
      const receipts = Array.from(upload.stores, ([store, signature]) => ({ store, signature }))
      return await commit(volume, { files: listed, receipts, ...(upload.fence && { fence: upload.fence }) })
    } finally {
      volume.uploads.release([...objects.keys()])
    }
  }

  /** Returns where a parcel can go, or undefined if the volume or its stores cannot take one now. */
  async #targetOf(volume: VolumeSession): Promise<Target | undefined> {
    const [info, cipher] = await Promise.all([volume.known(), volume.cipher()])
    const stores = this.#dependencies.stores.matching(info.where)
    const offers = await stores.offers()
    const reachable = offers.filter(({ id }) => stores.mayAnswer(id))
    // A write that leaves a single copy has to say so.
    const neededCount = Math.max(info.quorumCount, Math.min(2, info.copiesCount))
    if (info.isOffline || reachable.length < neededCount) return
    return { cipher, offers, neededCount }
  }

  /** Returns a parcel's receipts, or undefined if they are too few. With receipts, the objects stay protected. */
  async #send(
    volume: VolumeSession,
    objects: readonly { readonly hash: string; readonly object: Uint8Array }[],
    { offers, neededCount, path, signal }: Target & Pick<UploadOptions, 'path' | 'signal'>,
  ): Promise<(Pick<StoredObject, 'stores' | 'fence'> & { readonly tree: ParcelTree }) | undefined> {
    const { writer, host } = this.#dependencies
    const listed = objects.map(({ hash, object }) => ({ hash, bytesCount: object.length }))
    const tree = new ParcelTree(listed, host.runtime.crypto)
    const parcel = { objects: listed, root: tree.root }
    const bytes = packParcel(objects.map(({ object }) => object))
    const upload = await writer.begin(volume, bytes, { path, offers, parcel, signal })
    let isStored = false
    try {
      await writer.settle([upload])
      isStored = upload.stores.size >= neededCount
      return isStored ? { stores: upload.stores, fence: upload.fence, tree } : undefined
    } finally {
      if (!isStored) volume.uploads.release(listed.map(({ hash }) => hash))
    }
  }
}

interface Target {
  readonly cipher: ChunkCipher
  readonly offers: readonly StoreOffer[]
  /** The number of receipts that a parcel needs. */
  readonly neededCount: number
}

type WriteFiles = Omit<Extract<Parameters<VolumeSession['execute']>[1], { type: 'write-files' }>, 'type'>

/** Returns undefined if single writes may fare better: some may fit a quota, and an offline volume takes them. */
async function commit(volume: VolumeSession, command: WriteFiles): Promise<readonly ParcelOutcome[] | undefined> {
  try {
    return (await volume.execute('written-files', { type: 'write-files', ...command })).files
  } catch (thrown) {
    const { code, certain } = asRoostError(thrown)
    if ((certain && code !== 'GROUP_UNREACHABLE') || (await volume.known()).allowsOffline) return undefined
    throw thrown
  }
}

/** Splits files into runs that each fit in one object and one command. */
function* splitIntoParcels(files: readonly SmallFile[]): Generator<readonly SmallFile[], void, void> {
  let parcel: SmallFile[] = []
  let [bytesCount, weight] = [0, 0]
  for (const file of files) {
    const moreBytes = costOf(file.bytes)
    const moreWeight = WEIGHT.file + weigh(file.path) + (file.note ? weigh(file.note) : 0)
    const isFull = bytesCount + moreBytes > OBJECT_BYTES_MAX || weight + moreWeight > COMMAND_WEIGHT_MAX - WEIGHT.rest
    if (isFull || parcel.length === PARCELLED_COUNT_MAX) {
      yield parcel
      parcel = []
      bytesCount = weight = 0
    }
    parcel.push(file)
    bytesCount += moreBytes
    weight += moreWeight
  }
  if (parcel.length > 0) yield parcel
}

/** Returns the most that a chunk can add to a parcel. */
function costOf({ length }: Uint8Array): number {
  return length + ENCRYPTION_OVERHEAD_BYTES + PARCEL_OVERHEAD_BYTES
}
