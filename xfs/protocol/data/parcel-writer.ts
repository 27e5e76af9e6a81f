import { asRoostError, COMMAND_WEIGHT_MAX, weigh, type AbortSignalLike } from '../../../overlay/index.ts'
import { PARCEL_OVERHEAD_BYTES, PARCELLED_COUNT_MAX, packParcel } from '../parcel.ts'
import { PARCEL_FORMAT } from '../catalog/index.ts'
import { ENCRYPTION_OVERHEAD_BYTES, OBJECT_BYTES_MAX } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import type { FileWriter } from './file-writer.ts'
import type { Stores } from './stores.ts'
import type { ReplyOf } from './volume-client.ts'
import type { VolumeSession } from './volume-session.ts'

/** What a file adds to a command besides its path, and what the command needs besides its files. */
const WEIGHT = { file: 170, rest: 4_096 } as const
/** Fewer files than this are no reason to raise an older volume's format. */
const UPGRADE_COUNT_MIN = 32

export interface SmallFile {
  readonly path: string
  readonly mode: number
  readonly modifiedMs: number
  /** At most `PARCELLED_BYTES_MAX`. */
  readonly bytes: Uint8Array
}

/** Without a mode, the file was not written. */
export type ParcelOutcome = ReplyOf<'written-files'>['files'][number]

export interface ParcelWriterDependencies {
  readonly host: Pick<DataHost, 'hash'>
  readonly writer: FileWriter
  readonly stores: Stores
}

/**
 * Writes small files with one transfer, receipt, sync and catalog command for many. It handles only the common case. A
 * file that it does not write, for example with too few stores or an older one, must be written by itself.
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

  async #writeParcel(
    volume: VolumeSession,
    files: readonly SmallFile[],
    signal: AbortSignalLike,
  ): Promise<readonly ParcelOutcome[] | undefined> {
    const { host, writer } = this.#dependencies
    const [info, cipher] = await Promise.all([volume.known(), volume.cipher()])
    const stores = this.#dependencies.stores.matching(info.where)
    const offers = await stores.offers()
    const reachable = offers.filter(({ id }) => stores.mayAnswer(id))
    // A write that leaves a single copy has to say so.
    const neededCount = Math.max(info.quorumCount, Math.min(2, info.copiesCount))
    if (info.isOffline || reachable.length < neededCount || !offers.every(({ id }) => stores.canParcel(id))) return
    if ((info.format ?? 1) < PARCEL_FORMAT && !(files.length >= UPGRADE_COUNT_MIN && (await upgrade(volume)))) return
    const objects = new Map<string, Uint8Array>()
    const listed = files.map(({ bytes, ...file }) => {
      if (bytes.length === 0) return { ...file, sizeBytes: 0, hash: '' }
      const object = cipher.encrypt(bytes)
      const hash = host.hash(object)
      objects.set(hash, object)
      return { ...file, sizeBytes: bytes.length, hash }
    })
    if (objects.size === 0) return commit(volume, { files: listed, receipts: [] })
    const parcel = Array.from(objects, ([hash, { length }]) => ({ hash, bytesCount: length }))
    const path = files[0]!.path
    const upload = await writer.begin(volume, packParcel([...objects.values()]), { path, offers, parcel, signal })
    try {
      await writer.settle([upload])
      const receipts = Array.from(upload.stores, ([store, signature]) => ({ store, signature }))
      if (receipts.length < neededCount) return undefined
      return await commit(volume, { files: listed, receipts, ...(upload.fence && { fence: upload.fence }) })
    } finally {
      volume.uploads.release([...objects.keys()])
    }
  }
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

/** Raises a volume's format. Returns false if a replica is too old, or the member may not. */
async function upgrade(volume: VolumeSession): Promise<boolean> {
  try {
    await volume.execute('done', { type: 'upgrade', format: PARCEL_FORMAT })
    await volume.info()
    return true
  } catch {
    // Writing the files by themselves reports any problem that matters.
    return false
  }
}

/** Splits files into runs that each fit in one object and one command. */
function* splitIntoParcels(files: readonly SmallFile[]): Generator<readonly SmallFile[], void, void> {
  let parcel: SmallFile[] = []
  let [bytesCount, weight] = [0, 0]
  for (const file of files) {
    const moreBytes = file.bytes.length + ENCRYPTION_OVERHEAD_BYTES + PARCEL_OVERHEAD_BYTES
    const moreWeight = WEIGHT.file + weigh(file.path)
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
