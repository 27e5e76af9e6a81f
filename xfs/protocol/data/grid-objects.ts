import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import { isParcelSigned } from '../parcel.ts'
import { isAcknowledged, type Acknowledgement, type ObjectName } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import {
  PERMIT_CONTEXT,
  type AskObjects,
  type Parcel,
  type Objects,
  type PutOptions,
  type TransferOptions,
} from './objects.ts'
import type { LocalObjects } from './local-objects.ts'

export interface GridObjectsDependencies {
  readonly host: Pick<DataHost, 'self' | 'runtime' | 'hash'>
  readonly own: LocalObjects
  readonly ask: AskObjects
}

const NOTHING = new Uint8Array()
/** The errors of a store that has lost the base of an append, or ignores it. */
const BASE_UNUSABLE: ReadonlySet<string> = new Set(['OBJECT_NOT_FOUND', 'OBJECT_CORRUPT', 'STORE_FAILED'])

/**
 * Accesses objects on any node without trusting it: verifies the signature of each upload and the hash of each
 * download.
 */
export class GridObjects implements Objects {
  readonly #dependencies: GridObjectsDependencies

  constructor(dependencies: GridObjectsDependencies) {
    this.#dependencies = dependencies
  }

  async put(
    store: PeerId,
    name: ObjectName,
    bytes: Uint8Array,
    { base, ...options }: PutOptions,
  ): Promise<Acknowledgement> {
    if (base && !options.isThere)
      try {
        return await this.#put(store, name, bytes, { ...options, base })
      } catch (thrown) {
        if (!BASE_UNUSABLE.has(asRoostError(thrown).code)) throw thrown
      }
    return this.#put(store, name, bytes, options)
  }

  async #put(
    store: PeerId,
    name: ObjectName,
    bytes: Uint8Array,
    { capability, isThere, isHashed, base, source, ...options }: PutOptions,
  ): Promise<Acknowledgement> {
    const { host, own, ask } = this.#dependencies
    const body = isThere || source ? NOTHING : bytes.subarray(base?.bytesCount)
    const appended = base && { base: base.hash }
    if (store === host.self)
      return own.put(store, capability, name, body, { isHashed: isHashed === true && !isThere, ...appended })
    const { volume, hash } = name
    const indirect = source && { via: source, permit: host.runtime.crypto.sign(PERMIT_CONTEXT, [volume, hash, store]) }
    const signature = await ask(store, { method: 'put', name, capability, ...appended, ...indirect }, body, options)
    const acknowledgement = { volume, hash, store, bytesCount: bytes.length, signature }
    if (isAcknowledged(acknowledgement, host.runtime.crypto)) return acknowledgement
    throw new RoostError('SIGNATURE_INVALID', `store ${store} sent an invalid acknowledgement for object ${hash}`)
  }

  async putParcel(store: PeerId, parcel: Parcel, { capability, ...options }: TransferOptions): Promise<Uint8Array> {
    const { host, own, ask } = this.#dependencies
    const { volume, objects, root, bytes } = parcel
    const request = { method: 'put', name: { volume, hash: objects[0]!.hash }, capability, isParcel: true } as const
    if (store === host.self) return own.putParcel(store, request, bytes, parcel)
    const signature = await ask(store, request, bytes, options)
    if (isParcelSigned({ volume, store, root }, signature, host.runtime.crypto)) return signature
    throw new RoostError('SIGNATURE_INVALID', `store ${store} sent an invalid acknowledgement for a parcel`)
  }

  async get(store: PeerId, name: ObjectName, { capability, ...options }: TransferOptions): Promise<Uint8Array> {
    const { host, own, ask } = this.#dependencies
    if (store === host.self) return own.get(store, capability, name, { isQuick: true })
    // Hashing on the store too would double its cost per read. Only ask for that after a mismatch, so that it detects
    // the damage.
    for (const isUnchecked of [true, false]) {
      const bytes = await ask(store, { method: 'get', name, capability, isUnchecked }, NOTHING, options)
      if (host.hash(bytes) === name.hash) return bytes
    }
    throw new RoostError('OBJECT_CORRUPT', `store ${store} returned corrupt data for object ${name.hash}`)
  }
}
