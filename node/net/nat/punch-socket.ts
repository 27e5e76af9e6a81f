import { on } from 'node:events'
import { isIP, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { IdentifyResult } from '@libp2p/interface'
import { RoostError } from '../../../overlay/index.ts'
import type { Gate } from '../admission/index.ts'
import { endpointOf, isPrivate, tcpAddress, type Subnets } from '../base/index.ts'
import { isExternal, type PunchMessage } from '../hole-punch.ts'
import type { GridNode } from '../stack/index.ts'
import { connectTcp, socketOf } from '../transport/index.ts'

/** How long both sides keep sending SYNs. Linux repeats an unanswered one after 1 s and 3 s. */
const PUNCH_MS = 5_000
/** The pause after a NAT has rejected a SYN that came before its own machine's. */
const REJECTED_MS = 200

export interface MappingDependencies {
  readonly node: GridNode
  readonly gate: Gate
  readonly subnets: Subnets
}

/** A local port that the NAT has mapped. It stays mapped until `close`. */
export interface MappedPort {
  readonly external: PunchMessage
  /** Connects from this port to a peer that is connecting to it (TCP simultaneous open). */
  connect(to: PunchMessage): Promise<Socket>
  close(): void
}

/**
 * Connects to a reachable peer from a new local port, and learns from its identify message how the NAT maps that port.
 * Sharing the listening port instead would need SO_REUSEPORT, which would let two daemons listen on it unnoticed.
 */
export async function mapPort(parts: MappingDependencies, family?: number): Promise<MappedPort> {
  const { libp2p, transport } = parts.node
  const { peer, ...observer } = chooseObserver(parts, family)
  const signal = transport.deadline()
  // Binding sets SO_REUSEADDR, which lets a second socket use the same port.
  const localAddress = isIP(observer.host) === 4 ? '0.0.0.0' : '::'
  const socket = await connectTcp({ ...observer, localAddress }, signal)
  const local = { localAddress, localPort: socket.localPort ?? 0 }
  const identified = on(libp2p as EventTarget, 'peer:identify', { signal }) as AsyncIterableIterator<
    [CustomEvent<IdentifyResult>]
  >
  try {
    const address = tcpAddress(observer)
    const probe = await parts.gate.whileProbing(address, () =>
      transport.initiate({ stream: socket, path: 'tcp' }, `${address}/p2p/${peer}`, signal),
    )
    for await (const [{ detail }] of identified) {
      if (detail.connection !== probe) continue
      const { host = '', port = 0 } = endpointOf(String(detail.observedAddr)) ?? {}
      if (!isExternal(host) || port === 0) break
      return {
        external: { host, port },
        connect: (to) => connectUntil({ ...to, ...local }, transport.deadline(PUNCH_MS)),
        close: () => void socket.destroy(),
      }
    }
    throw new RoostError('ADDRESS_UNAVAILABLE', "cannot determine this node's external address")
  } catch (thrown) {
    socket.destroy()
    void identified.return?.()
    throw thrown
  }
}

/** Picks a peer that this node has dialed over TCP and that is most likely outside its NAT, preferring IPv4. */
function chooseObserver({ gate, subnets }: MappingDependencies, family?: number): PunchMessage & { peer: string } {
  const rank = ({ host }: PunchMessage): number =>
    10 * (Number(subnets.isNear(host)) + Number(isPrivate(host))) + isIP(host)
  const [best] = gate
    .connections()
    .filter(({ direction }) => direction === 'outbound')
    .map((connection) => {
      const { remoteAddress: host = '', remotePort: port = 0 } = socketOf(connection) ?? {}
      return { host, port, peer: connection.remotePeer.toString() }
    })
    .filter(({ host }) => isExternal(host) && (family === undefined || isIP(host) === family))
    .sort((one, other) => rank(one) - rank(other))
  if (best === undefined)
    throw new RoostError('ADDRESS_UNAVAILABLE', 'this node has no direct TCP connection to a peer')
  return best
}

async function connectUntil(options: Parameters<typeof connectTcp>[0], signal: AbortSignal): Promise<Socket> {
  for (;;) {
    try {
      return await connectTcp(options, signal)
    } catch {
      await sleep(REJECTED_MS, undefined, { signal })
    }
  }
}
