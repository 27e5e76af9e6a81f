import { asRoostError, BoundedMap, RoostError, type DefinedValue, type PeerId } from '../../../overlay/index.ts'
import {
  catalogReply,
  staleIsReadOnly,
  type CatalogQuery,
  type CatalogReply,
  type SignedAuthorization,
} from '../catalog/index.ts'
import type { DataHost } from './data-host.ts'

const MEMBERS_COUNT_MAX = 256
/** How many nodes are asked at a time whether they have a replica, and how many in all. */
const BATCH_COUNT = 64
const ASKED_COUNT_MAX = 512

/** A read-only catalog client that needs no quorum. It uses this node's replica, or else the newest that it can reach. */
export class StaleCatalog {
  /** The latest authorisation of each member. Without a quorum the catalog cannot store them, so each query brings one. */
  readonly authorizations = new BoundedMap<PeerId, SignedAuthorization>(MEMBERS_COUNT_MAX)
  readonly #host: Pick<DataHost, 'self' | 'nodes' | 'groups'>
  readonly #group: { readonly kind: string; readonly name: string }
  /** The replica in use. It is kept while it answers, so that successive reads do not go back in time. */
  #replica: PeerId

  constructor(host: Pick<DataHost, 'self' | 'nodes' | 'groups'>, kind: string, name: string) {
    this.#host = host
    this.#group = { kind, name }
    this.#replica = host.self
  }

  async read(query: CatalogQuery): Promise<CatalogReply> {
    try {
      return (await this.#ask(this.#replica, query)).reply
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'GROUP_UNREACHABLE') throw thrown
      this.#replica = await this.#findReplica()
      return (await this.#ask(this.#replica, query)).reply
    }
  }

  execute(): never {
    throw staleIsReadOnly()
  }

  change(): never {
    throw staleIsReadOnly()
  }

  async #findReplica(): Promise<PeerId> {
    const peers = this.#host.nodes.list().flatMap(({ id, state }) => (state === 'alive' ? id : []))
    for (let from = 0; from < Math.min(peers.length, ASKED_COUNT_MAX); from += BATCH_COUNT) {
      const asking = peers.slice(from, from + BATCH_COUNT).map((peer) =>
        this.#ask(peer, { type: 'volume' }).then(
          ({ index }) => [{ peer, index }],
          () => [],
        ),
      )
      const [newest] = (await Promise.all(asking)).flat().sort((one, other) => other.index - one.index)
      if (newest) return newest.peer
    }
    throw this.#notFound()
  }

  async #ask(peer: PeerId, query: CatalogQuery): Promise<{ readonly index: number; readonly reply: CatalogReply }> {
    const { stale } = this.#host.groups
    if (!stale) throw this.#notFound()
    const word = 'by' in query && this.authorizations.get(query.by)
    const { kind, name } = this.#group
    return stale.read(peer, `${kind}.${name}`, { query, ...(word && { word }) } as DefinedValue, catalogReply)
  }

  #notFound(): RoostError {
    return new RoostError(
      'VOLUME_NOT_FOUND',
      `no reachable machine offers a copy of the catalog of volume ${this.#group.name}`,
      {
        hint: 'check the name with `roost fs ls --stale`, or start the machines that are down (see `roost nodes`)',
      },
    )
  }
}
