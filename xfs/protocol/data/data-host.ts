import type { Groups, Log, Nodes, PeerId, Policy, Runtime, Quotas } from '../../../overlay/index.ts'
import type { Cipher } from './cipher.ts'
import type { CatalogHost } from '../catalog/index.ts'

/** The dependencies of the file protocols: a subset of the plugin host, plus sleeping, hashing and encryption. */
export interface DataHost {
  readonly self: PeerId
  readonly runtime: Runtime
  readonly nodes: Nodes
  readonly groups: Groups
  readonly log: Log
  readonly audit?: CatalogHost['audit']
  /** `vo` is the fingerprint of the grid's authority. */
  readonly trust: Pick<CatalogHost, 'vo' | 'handovers' | 'requireSession'> & {
    readonly members?: { list(): readonly { readonly id: PeerId; readonly name: string }[] } | undefined
    readonly isNodeRemoved?: ((node: PeerId) => boolean) | undefined
  }
  readonly policy: Pick<Policy, 'authorize'>
  /** Set on a client, which hosts no catalogs. `statement` is the member's encoded request. */
  readonly createCatalogElsewhere?: ((name: string, statement: string) => Promise<void>) | undefined
  /** Returns false if another node is creating a volume of this name. */
  readonly claimName?: ((name: string) => Promise<boolean>) | undefined
  readonly quotas?: Quotas | undefined
  /** Resolves after the delay. Rejects with `CANCELLED` when the node stops. */
  sleep(delayMs: number): Promise<void>
  /** Returns the hexadecimal SHA-256 hash that names an object. */
  hash(bytes: Uint8Array): string
  /** The cipher for encrypted volumes. */
  readonly cipher: Cipher
}
