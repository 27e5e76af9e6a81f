import { concat } from 'uint8arrays/concat'
import { free, RoostError, type PeerId } from '../../../overlay/index.ts'
import { ParcelTree } from '../parcel-tree.ts'
import { signParcel, unpackParcel } from '../parcel.ts'
import { acknowledge, type Acknowledgement, type ObjectName } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import type { GetOptions, Allocate, ObjectStore, StorePutOptions } from './object-store.ts'
import { PERMIT_CONTEXT, type AskObjects, type CheckCapability, type ObjectRequest, type Parcel } from './objects.ts'
import type { Reclaimer } from './reclaimer.ts'

/** The limit on fetches from other stores. It leaves buffers for serving theirs, so two stores cannot deadlock. */
const FETCHES_COUNT_MAX = 16
const FETCH_MS = 30_000

export interface LocalObjectsDependencies {
  readonly host: Pick<DataHost, 'self' | 'runtime' | 'hash'>
  readonly store: ObjectStore
  readonly check: CheckCapability
  readonly ask: AskObjects
  readonly reclaimer?: Pick<Reclaimer, 'guard'> | undefined
}

/** Serves this node's objects. Local and remote callers go through the same capability check. */
export class LocalObjects {
  readonly #dependencies: LocalObjectsDependencies
  #fetchesCount = 0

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
    request: ObjectRequest,
    { body, allocate }: { readonly body: Uint8Array; readonly allocate?: Allocate },
  ): Promise<Uint8Array> {
    const { method, name, capability, isUnchecked, base, via } = request
    if (method === 'get') return this.get(this.#holderOf(caller, request), capability, name, { allocate, isUnchecked })
    if (request.isParcel) return this.putParcel(caller, request, body)
    if (via === undefined) return (await this.put(caller, capability, name, body, { base })).signature
    const bytes = await this.#fetch(caller, via, request)
    const { signature } = await this.put(caller, capability, name, bytes)
    free(bytes)
    return signature
  }

  /** Stores the objects of a parcel under their hashes, and signs for them all. This node's writer has `hashed` them. */
  async putParcel(
    caller: PeerId,
    { name, capability }: ObjectRequest,
    body: Uint8Array,
    hashed?: Pick<Parcel, 'objects' | 'root'>,
  ): Promise<Uint8Array> {
    const { host, store, check, reclaimer } = this.#dependencies
    const { volume } = name
    await check(capability, caller, name, 'write')
    const parts = unpackParcel(body).map((bytes, at) => ({
      hash: hashed?.objects[at]!.hash ?? host.hash(bytes),
      bytesCount: bytes.length,
      bytes,
    }))
    // The caller reuses the buffer, so no put may outlast this call.
    const outcomes = await Promise.allSettled(
      parts.map(({ hash, bytes }) => {
        const put = (): Promise<void> => store.put({ volume, hash }, bytes, { isHashed: true })
        return reclaimer ? reclaimer.guard({ volume, hash }, put) : put()
      }),
    )
    const failure = outcomes.find((outcome) => outcome.status === 'rejected')
    if (failure) throw failure.reason
    const { crypto } = host.runtime
    return signParcel({ volume, store: host.self, root: hashed?.root ?? new ParcelTree(parts, crypto).root }, crypto)
  }

  /** Returns the node whose capability a reader may use. */
  #holderOf(caller: PeerId, { name: { volume, hash }, via, permit }: ObjectRequest): PeerId {
    if (via === undefined) return caller
    const { crypto } = this.#dependencies.host.runtime
    if (permit && crypto.verify(via, PERMIT_CONTEXT, [volume, hash, caller], permit)) return via
    throw new RoostError('DENIED', `node ${via} has not permitted node ${caller} to read object ${hash}`)
  }

  /** Fetches an object for a writer. The store verifies its hash, as for any upload. */
  async #fetch(writer: PeerId, source: PeerId, request: ObjectRequest): Promise<Uint8Array> {
    const { check, ask } = this.#dependencies
    await check(request.capability, writer, request.name, 'write')
    if (this.#fetchesCount >= FETCHES_COUNT_MAX) throw new RoostError('BUSY', 'this store is fetching too many objects')
    this.#fetchesCount++
    const get = { ...request, method: 'get', via: writer, isUnchecked: true } as const
    return ask(source, get, new Uint8Array(), { timeoutMs: FETCH_MS }).finally(() => this.#fetchesCount--)
  }
}
