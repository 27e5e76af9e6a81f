import type { Groups, Log, Nodes, PeerId, Policy, Runtime } from '../../../overlay/index.ts'
import type { Cipher } from './sealer.ts'

/** What those who decide about files know of the world: a part of what a plugin is given, and a way to wait. */
export interface DataHost {
  readonly self: PeerId
  readonly runtime: Runtime
  readonly nodes: Nodes
  readonly groups: Groups
  readonly log: Log
  /** `vo`: fingerprint of the grid's authority. */
  readonly trust: { readonly vo: string }
  readonly policy: Pick<Policy, 'authorize'>
  /** Resolves after so long; rejects with `CANCELLED` when the node stops. */
  sleep(delayMs: number): Promise<void>
  /** SHA-256 in hexadecimal digits, as it stands in names of objects. */
  hash(bytes: Uint8Array): string
  /** For volumes that are encrypted. */
  readonly cipher: Cipher
}
