import { RoostError, type AbortSignalLike, type PeerId, type Plain } from '../../../overlay/index.ts'
import type { Acknowledgement, ObjectName } from '../objects.ts'

/** Objects at any node of the grid; at this one without the network. */
export interface Objects {
  /**
   * Resolves once the store has the object on its disk, with its signed word for it. Rejects as `ObjectStore.put` does, with `DENIED` where the
   * capability does not allow it, or as every request to a peer.
   */
  put(store: PeerId, name: ObjectName, bytes: Uint8Array, options: PutOptions): Promise<Acknowledgement>
  /** Checked against the name; rejects as `ObjectStore.get` does, and as above. */
  get(store: PeerId, name: ObjectName, options: TransferOptions): Promise<Uint8Array>
}

export interface TransferOptions {
  /** What the catalog has given for this: opaque here. */
  readonly capability: Plain
  /** How long another node may take; as long as it takes to give up a line where it is left out. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignalLike
}

export interface PutOptions extends TransferOptions {
  /** The bytes are not sent: the store says that it has them, and keeps them as if they had just come. `OBJECT_CORRUPT` where it has not. */
  readonly isThere?: boolean
}

/** From the first of these stores that gives it; `STORES_UNREACHABLE` where none does. */
export async function firstCopy(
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
  throw new RoostError('STORES_UNREACHABLE', `none of ${stores.length} stores gives object ${name.hash}`, { cause })
}

export type ObjectRight = 'read' | 'write'

/** Throws where `caller` may not do this with a capability, which may be anything. */
export type CheckCapability = (
  capability: unknown,
  caller: PeerId,
  name: ObjectName,
  right: ObjectRight,
) => void | Promise<void>

/** What nodes ask of each other, whichever way it goes. */
export interface ObjectRequest {
  /** `get` is answered with the bytes of the object, `put` with the signature of the store's acknowledgement. */
  readonly method: 'get' | 'put'
  readonly name: ObjectName
  readonly capability: Plain
  /** As in `GetOptions`. */
  readonly isUnchecked?: boolean
}

/** Asks another node: `body` is what is put, or empty where that has it already. */
export type AskObjects = (
  store: PeerId,
  request: ObjectRequest,
  body: Uint8Array,
  options: Omit<TransferOptions, 'capability'>,
) => Promise<Uint8Array>
