import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { isAcknowledged, type Acknowledgement, type ObjectName } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import type { AskObjects, Objects, PutOptions, TransferOptions } from './objects.ts'
import type { OwnObjects } from './own-objects.ts'

export interface GridObjectsDependencies {
  readonly host: Pick<DataHost, 'self' | 'runtime' | 'hash'>
  readonly own: OwnObjects
  readonly ask: AskObjects
}

const NOTHING = new Uint8Array()

/** Believes no other node: its word for what it keeps has to be signed, and what it gives is held against the name. */
export class GridObjects implements Objects {
  readonly #dependencies: GridObjectsDependencies

  constructor(dependencies: GridObjectsDependencies) {
    this.#dependencies = dependencies
  }

  async put(
    store: PeerId,
    name: ObjectName,
    bytes: Uint8Array,
    { capability, isThere, ...options }: PutOptions,
  ): Promise<Acknowledgement> {
    const { host, own, ask } = this.#dependencies
    const body = isThere ? NOTHING : bytes
    if (store === host.self) return own.put(store, capability, name, body)
    const signature = await ask(store, { method: 'put', name, capability }, body, options)
    const { volume, hash } = name
    const acknowledgement = { volume, hash, store, bytesCount: bytes.length, signature }
    if (isAcknowledged(acknowledgement, host.runtime.crypto)) return acknowledgement
    throw new RoostError('SIGNATURE_INVALID', `${store} did not sign for the object ${hash}`)
  }

  async get(store: PeerId, name: ObjectName, { capability, ...options }: TransferOptions): Promise<Uint8Array> {
    const { host, own, ask } = this.#dependencies
    if (store === host.self) return own.get(store, capability, name)
    // To hash it there too would double what a read costs a store. It is asked to where that would tell it something.
    for (const isUnchecked of [true, false]) {
      const bytes = await ask(store, { method: 'get', name, capability, isUnchecked }, NOTHING, options)
      if (host.hash(bytes) === name.hash) return bytes
    }
    throw new RoostError('OBJECT_CORRUPT', `${store} gave other bytes than those of the object ${name.hash}`)
  }
}
