import { RoostError, type AbortSignalLike, type PeerId, type Plain } from '../../../overlay/index.ts'
import type { ParcelledObject } from '../parcel-tree.ts'
import type { Acknowledgement, ObjectName, VolumeId } from '../objects.ts'

/** Accesses objects on any node. Requests to this node bypass the network. */
export interface Objects {
  /**
   * Stores an object durably and returns the store's signed acknowledgement. Rejects with the errors of
   * `ObjectStore.put`, with `DENIED` if the capability is insufficient, or with a network error.
   */
  put(store: PeerId, name: ObjectName, bytes: Uint8Array, options: PutOptions): Promise<Acknowledgement>
  /** Like `put`, for the objects in a parcel. Returns the store's signature for them all. */
  putParcel(store: PeerId, parcel: Parcel, options: TransferOptions): Promise<Uint8Array>
  /**
   * Fetches an object and verifies its hash. Rejects with the errors of `ObjectStore.get`, `DENIED` or a network error.
   */
  get(store: PeerId, name: ObjectName, options: TransferOptions): Promise<Uint8Array>
}

export interface Parcel {
  readonly volume: VolumeId
  readonly objects: readonly ParcelledObject[]
  /** The root of their `ParcelTree`. */
  readonly root: Uint8Array
  readonly bytes: Uint8Array
}

export interface TransferOptions {
  /** The capability issued by the catalog. This layer does not interpret it. */
  readonly capability: Plain
  /** The timeout for a remote request. By default, the request waits until its connection times out. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignalLike
}

export interface PutOptions extends TransferOptions {
  /**
   * Sends no data, and asks the store to refresh the object that it already has. Fails with `OBJECT_CORRUPT` if it has
   * none.
   */
  readonly isThere?: boolean
  /** Says that the caller has just hashed the data, so that this node's own store need not. */
  readonly isHashed?: boolean
  /** An object with which this one begins. If the store has it, only the rest is sent and stored. */
  readonly base?: { readonly hash: string; readonly bytesCount: number } | undefined
  /** Sends no data, and asks the store to fetch the object from this other store. */
  readonly source?: PeerId
}

/** Fetches an object from the first store that returns it. Throws `STORES_UNREACHABLE` if none does. */
export async function fetchFromAny(
  objects: Objects,
  stores: readonly PeerId[],
  name: ObjectName,
  options: TransferOptions,
): Promise<Uint8Array> {
  let cause: unknown
  for (const store of stores)
    try {
      return await objects.get(store, name, options)
    } catch (thrown) {
      cause = thrown
    }
  throw new RoostError('STORES_UNREACHABLE', `0 of ${stores.length} stores returned object ${name.hash}`, { cause })
}

export type ObjectRight = 'read' | 'write'

/** Throws unless the capability, which is untrusted input, gives `caller` this right. */
export type CheckCapability = (
  capability: unknown,
  caller: PeerId,
  name: ObjectName,
  right: ObjectRight,
) => void | Promise<void>

/** A request from one node to another node's store, independent of the transport. */
export interface ObjectRequest {
  /** The reply to `get` is the object's data. The reply to `put` is the signature of the store's acknowledgement. */
  readonly method: 'get' | 'put'
  readonly name: ObjectName
  readonly capability: Plain
  /** Skips hash verification on the store; see `GetOptions`. */
  readonly isUnchecked?: boolean
  /** For a put, the hash of a stored object. The new object consists of that one followed by the body. */
  readonly base?: string
  /** For a put, says that the body is a parcel. `name` is then that of its first object. */
  readonly isParcel?: boolean
  /** For a put, the store to fetch the object from. For the get that follows, the writer, who holds the capability. */
  readonly via?: PeerId
  /** With `via`, the writer's signature that lets the new store read this one object. */
  readonly permit?: Uint8Array
}

/** The signing context of `ObjectRequest.permit`, which covers the volume, the hash and the reader. */
export const PERMIT_CONTEXT = 'roost/xfs/permit/1'

/** Sends a request to another node. `body` is the object to put, or empty if the store already has it. */
export type AskObjects = (
  store: PeerId,
  request: ObjectRequest,
  body: Uint8Array,
  options: Omit<TransferOptions, 'capability'>,
) => Promise<Uint8Array>
