import type { Connection, Libp2p } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { Gate } from '../admission/index.ts'
import { describeAddress, describeDialError, SETUP_TIMEOUT_MS } from '../base/index.ts'

/** Implements `Network.connectAt`. */
export async function connectAt(libp2p: Libp2p, gate: Gate, address: string): Promise<PeerId> {
  const open = gate
    .connections()
    .find(({ direct, remoteAddr }) => direct && `${String(remoteAddr)}/`.startsWith(`${address}/`))
  const connection = open ?? (await dial(libp2p, address))
  await gate.admitted(connection).catch((cause: unknown) => {
    const { code, message, hint } = asRoostError(cause)
    throw new RoostError(code, `admission failed with the daemon at ${describeAddress(address)}: ${message}`, {
      cause,
      hint:
        code === 'CREDENTIAL_INVALID'
          ? 'compare the grid in `roost status` on both machines; to add a machine to this grid, use `roost invite`'
          : hint,
    })
  })
  return connection.remotePeer.toString()
}

async function dial(libp2p: Libp2p, address: string): Promise<Connection> {
  try {
    return await libp2p.dial(multiaddr(address), { signal: AbortSignal.timeout(SETUP_TIMEOUT_MS), force: true })
  } catch (cause) {
    const where = describeAddress(address)
    if (String(cause).includes('dial self'))
      throw new RoostError('USAGE', `${where} is this node's own address`, { hint: 'give the address of another node' })
    throw new RoostError('PEER_UNREACHABLE', `cannot connect to ${where}: ${describeDialError(cause)}`, {
      cause,
      hint: 'run `roost status` on that machine to see its address and port, and check that no firewall blocks them',
    })
  }
}
