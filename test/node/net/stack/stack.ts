import type { Level } from 'level'
import { onTestFinished } from 'vitest'
import { generateKey, rawPrivateKey } from '../../../../node/keys/index.ts'
import { Gate } from '../../../../node/net/admission/index.ts'
import { PeerVersions } from '../../../../node/net/admission/protocol-version.ts'
import { Counters } from '../../../../node/net/base/index.ts'
import { makeGridNode, type GridNode } from '../../../../node/net/stack/index.ts'
import { MemoryLog, passwordAdmission } from '../grid.ts'

/** Starts libp2p as the daemon configures it, on loopback and without roost's own protocols. */
export async function startStack(store?: Level<string, Uint8Array>): Promise<GridNode> {
  const counters = new Counters()
  const versions = new PeerVersions(() => 0, new MemoryLog())
  const node = await makeGridNode(
    { privateKey: rawPrivateKey(generateKey()), listen: ['/ip4/127.0.0.1/tcp/0'], ...(store && { store }) },
    {
      gate: new Gate({ log: new MemoryLog(), counters, versions, admission: passwordAdmission('friend') }),
      counters,
      validate: () => {},
      prefer: () => false,
      isReachable: () => true,
      isNear: () => true,
      isAlive: () => true,
      aroundDial: (_peer, dial) => dial(),
    },
  )
  onTestFinished(() => node.libp2p.stop())
  await node.libp2p.start()
  return node
}
