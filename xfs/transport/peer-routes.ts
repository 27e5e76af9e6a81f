import type { Host } from '../../overlay/contract/index.ts'
import { errorFromRecord, type PeerId } from '../../overlay/index.ts'
import type { ObjectRequest } from '../protocol/index.ts'
import { readBody, readJson, writeRequest } from './message.ts'
import { CAPABILITY_HEADER } from './routes.ts'

/** A client for other nodes' `objectRoutes`, over libp2p. */
export class PeerRoutes {
  readonly #peerFetch: Host['peerFetch']

  constructor({ peerFetch }: Pick<Host, 'peerFetch'>) {
    this.#peerFetch = peerFetch
  }

  async ask(peer: PeerId, request: ObjectRequest, given: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const { method, volume, hash, capability, base, via, isParcel, permit = '' } = writeRequest(request)
    const query = new URLSearchParams({
      ...(base && { base }),
      ...(via && { via, permit }),
      ...(isParcel && { parcel: 'true' }),
    })
    const response = await this.#fetch(peer, `/objects/${volume}/${hash}${query.size > 0 ? `?${query}` : ''}`, {
      method: method.toUpperCase(),
      headers: { [CAPABILITY_HEADER]: capability },
      signal,
      ...(method === 'put' && { body: given as Uint8Array<ArrayBuffer> }),
    })
    return readBody(response.body)
  }

  async #fetch(peer: PeerId, path: string, init: RequestInit): Promise<Response> {
    const response = await this.#peerFetch(peer)(`http://peer/xfs${path}`, init)
    if (response.ok) return response
    throw errorFromRecord(((await readJson(peer, response.body)) as { readonly error?: unknown } | null)?.error)
  }
}
