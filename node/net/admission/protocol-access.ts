import type { Libp2p } from '@libp2p/interface'
import { ADMISSION_PROTOCOL, JOIN_PROTOCOL } from './protocol-version.ts'

/** The access level of a protocol: open to any peer, or to admitted nodes only. */
export type ProtocolAccess = 'anyone' | 'admitted'

/**
 * Access rules by libp2p protocol. A protocol that is missing here is not served. Message and RPC protocols, including
 * those of plugins, need no entry, because they travel inside `/roost/grid/1`.
 */
export const PROTOCOL_ACCESS: Readonly<Record<string, ProtocolAccess>> = {
  '/ipfs/id/1.0.0': 'anyone',
  '/ipfs/ping/1.0.0': 'anyone',
  // These check the credentials that they carry.
  [ADMISSION_PROTOCOL]: 'anyone',
  [JOIN_PROTOCOL]: 'anyone',
  // These check the peer against the roster.
  '/roost/roster-pull/1': 'anyone',
  '/roost/upgrade/1': 'anyone',
  // See `JoinRelay` for the limits on outsiders.
  '/libp2p/circuit/relay/0.2.0/hop': 'anyone',

  '/libp2p/circuit/relay/0.2.0/stop': 'admitted',
  '/meshsub/1.0.0': 'admitted',
  '/meshsub/1.1.0': 'admitted',
  '/meshsub/1.2.0': 'admitted',
  '/roost/direct/1': 'admitted',
  '/roost/forward/1': 'admitted',
  '/roost/grid/1': 'admitted',
  '/roost/http/1': 'admitted',
  '/roost/kad/1': 'admitted',
  '/roost/tunnel/1': 'admitted',
}

/** Removes the handlers of protocols that the table does not list, and returns their ids. */
export async function dropUndeclaredProtocols(node: Pick<Libp2p, 'getProtocols' | 'unhandle'>): Promise<string[]> {
  const undeclared = node.getProtocols().filter((protocol) => !(protocol in PROTOCOL_ACCESS))
  if (undeclared.length > 0) await node.unhandle(undeclared)
  return undeclared
}
