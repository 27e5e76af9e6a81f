import { concat } from 'uint8arrays/concat'
import type { PeerId } from '../../../overlay/index.ts'
import { acknowledge, type Acknowledgement, type ObjectName } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import type { GetOptions, Allocate, ObjectStore, StorePutOptions } from './object-store.ts'
import type { CheckCapability, ObjectRequest } from './objects.ts'
import type { Reclaimer } from './reclaimer.ts'

export interface LocalObjectsDependencies {
  readonly host: Pick<DataHost, 'self' | 'runtime'>
  readonly store: ObjectStore
  readonly check: CheckCapability
  readonly reclaimer?: Pick<Reclaimer, 'guard'> | undefined
}

/** Serves this node's objects. Local and remote callers go through the same capability check. */
export class LocalObjects {
  readonly #dependencies: LocalObjectsDependencies

  constructor(dependencies: LocalObjectsDependencies) {
    this.#dependencies = dependencies
  }

  /** Stores and acknowledges an object. With an empty body, verifies and refreshes the existing object instead. */
  async put(
    caller: PeerId,
    capability: unknown,
    name: ObjectName,
    body: Uint8Array,
    { isHashed = false, base }: StorePutOptions = {},
  ): Promise<Acknowledgement> {
    const { host, store, check, reclaimer } = this.#dependencies
    await check(capability, caller, name, 'write')
    const isRefresh = body.length === 0 && (await store.has(name))
    let bytes = body
    if (isRefresh) bytes = await store.get(name)
    else if (base !== undefined) bytes = concat([await store.get({ ...name, hash: base }, { isQuick: true }), body])
    const put = (): Promise<void> =>
      store.put(name, bytes, { isHashed: isRefresh || (isHashed && bytes === body), base })
    await (reclaimer ? reclaimer.guard(name, put) : put())
    return acknowledge(name, bytes.length, { self: host.self, crypto: host.runtime.crypto })
  }

  async get(caller: PeerId, capability: unknown, name: ObjectName, options?: GetOptions): Promise<Uint8Array> {
    const { store, check } = this.#dependencies
    await check(capability, caller, name, 'read')
    return store.get(name, options)
  }

  /** Handles a request from another node and returns the body of the reply. */
  async answer(
    caller: PeerId,
    { method, name, capability, isUnchecked, base }: ObjectRequest,
    { body, allocate }: { readonly body: Uint8Array; readonly allocate?: Allocate },
  ): Promise<Uint8Array> {
    if (method === 'get') return this.get(caller, capability, name, { allocate, isUnchecked })
    return (await this.put(caller, capability, name, body, { base })).signature
  }
}
