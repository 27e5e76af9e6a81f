import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { RoostError, asRoostError } from '../../../overlay/index.ts'
import type { PeerId, Plain } from '../../../overlay/index.ts'
import {
  abortConnection,
  describeAddress,
  describeDialError,
  SETUP_TIMEOUT_MS,
  type Admission,
  type Counters,
} from '../base/index.ts'
import { Exchange } from '../framing/index.ts'
import type { Log } from '../../../overlay/contract/index.ts'
import { JOIN_PROTOCOL, type PeerVersions } from './protocol-version.ts'

/**
 * The join protocol, which is open to non-members: one request and one reply per connection. `Admission.join` defines
 * the content. This file limits size, duration and concurrency.
 */

/** The size limit for the request (a ticket secret and a key) and the reply (a few certificates). */
export const JOIN_BYTES_MAX = 65_536
/** The maximum number of concurrent joins. Further ones get `BUSY`. */
const JOINS_OPEN_MAX = 16

const LIMITS = { messageBytesMax: JOIN_BYTES_MAX, timeoutMs: SETUP_TIMEOUT_MS }

export class JoinServer {
  readonly #admission: Admission
  readonly #counters: Counters
  readonly #log: Log
  #openCount = 0

  constructor({ admission, counters, log }: { admission: Admission; counters: Counters; log: Log }) {
    this.#admission = admission
    this.#counters = counters
    this.#log = log
  }

  /** Handles a join stream from any peer. Never rejects. */
  async answer(stream: Stream, connection: Connection): Promise<void> {
    const peer = connection.remotePeer.toString()
    const exchange = new Exchange(stream, LIMITS)
    this.#counters.add('join_requests')
    this.#openCount++
    try {
      if (this.#openCount > JOINS_OPEN_MAX) throw new RoostError('BUSY', 'too many nodes are joining at once')
      if (this.#admission.join === undefined)
        throw new RoostError('NOT_ADMITTED', 'this node does not accept join requests')
      const request = await exchange.read()
      exchange.write(await this.#admission.join(peer, request))
      exchange.close()
    } catch (thrown) {
      this.#counters.add('join_refused_requests')
      if (!(thrown instanceof RoostError)) this.#log.error({ err: thrown, peer }, 'join request failed')
      else this.#log.info({ peer, code: thrown.code, err: thrown }, 'join request rejected')
      exchange.refuse(
        thrown instanceof RoostError ? thrown : new RoostError('INTERNAL', 'failed to process the join request'),
      )
    } finally {
      this.#openCount--
    }
  }
}

/** Sends a join request to the first reachable address. See `Network.requestJoin` for the errors. */
export async function askToJoin(
  libp2p: Libp2p,
  versions: PeerVersions,
  addresses: readonly string[],
  request: Plain,
): Promise<{ readonly peer: PeerId; readonly reply: unknown }> {
  const connection = await dialFirst(libp2p, addresses)
  try {
    const stream = await versions.open(connection, JOIN_PROTOCOL)
    return { peer: connection.remotePeer.toString(), reply: await ask(stream, request) }
  } finally {
    // This connection is not admitted. Close it so that the node reconnects as a member.
    abortConnection(connection, new Error('join finished'))
  }
}

async function ask(stream: Stream, request: Plain): Promise<unknown> {
  const exchange = new Exchange(stream, LIMITS)
  try {
    exchange.write(request)
    return await exchange.read()
  } catch (thrown) {
    throw asRoostError(thrown)
  } finally {
    exchange.close()
  }
}

async function dialFirst(libp2p: Libp2p, addresses: readonly string[]): Promise<Connection> {
  const causes: unknown[] = []
  for (const address of addresses) {
    try {
      return await libp2p.dial(multiaddr(address), { signal: AbortSignal.timeout(SETUP_TIMEOUT_MS), force: true })
    } catch (thrown) {
      causes.push(thrown)
    }
  }
  const failures = addresses.map(
    (address, index) => `${describeAddress(address)} (${describeDialError(causes[index])})`,
  )
  throw new RoostError('PEER_UNREACHABLE', `cannot connect to ${failures.join(', ') || 'a node without addresses'}`, {
    cause: causes.length === 1 ? causes[0] : new AggregateError(causes),
    hint: 'check that the inviting machine is up and that no firewall blocks it; if you reach it at a forwarded port, add --connect HOST:PORT; behind NAT it needs the `announce` setting',
  })
}
