import type { Connection, MessageStream } from '@libp2p/interface'
import type { Link, LinkMeter, Links } from '../../../overlay/contract/index.ts'
import { ArrivalMeter, BoundedMap, Mutex, ThroughputEstimate } from '../../../overlay/index.ts'
import type { CallEnv, PeerId, RoundTrips, Throughput } from '../../../overlay/index.ts'
import type { Driver } from '../messaging/index.ts'
import { linkWire, type LinkReply, type LinkRequest } from './messages.ts'
import { probeLink } from './probe.ts'

/** The number of peers with figures. The oldest is evicted. */
const PEERS_COUNT_MAX = 4_096
const CALL_MS = 10_000

/** The members of a libp2p connection that its types omit. Without Noise's buffer, all rates are lower bounds. */
interface ConnectionParts {
  readonly maConn?: MessageStream
  readonly muxer?: {
    ping?(): Promise<unknown>
    readonly maConn?: { readonly decoder?: { readonly buffer?: { readonly byteLength: number } } }
  }
}

interface Traffic {
  readonly arrivals: ArrivalMeter
  readonly send: ThroughputEstimate
  readonly receive: ThroughputEstimate
}

type Paths = Required<Pick<Links, 'viaOf' | 'check'>>

/** Measures what arrives from each peer and tells that peer, which only sees how fast its kernel accepts data. */
export class LinkMonitor implements Links {
  readonly viaOf: Paths['viaOf']
  readonly check: Paths['check']
  readonly #roundTrips: RoundTrips
  readonly #calls: CallEnv<LinkRequest, LinkReply>
  readonly #traffic = new BoundedMap<PeerId, Traffic>(PEERS_COUNT_MAX)
  /** Concurrent probes would share this node's own link. */
  readonly #probing = new Mutex()

  constructor(driver: Pick<Driver, 'serve'>, roundTrips: RoundTrips, { viaOf, check }: Paths) {
    this.viaOf = viaOf
    this.check = check
    this.#roundTrips = roundTrips
    this.#calls = driver.serve(linkWire, { answer: (peer, request) => this.#answer(peer, request) })
  }

  get(peer: PeerId): Link {
    const { send, receive } = this.#traffic.get(peer) ?? {}
    return { peer, roundTripMs: this.#roundTrips.leastMs(peer), send: send?.get(), receive: receive?.get() }
  }

  list(): readonly Link[] {
    return [...new Set([...this.#roundTrips.peers(), ...this.#traffic.keys()])]
      .map((peer) => this.get(peer))
      .filter(({ roundTripMs, send, receive }) => roundTripMs !== undefined || send || receive)
  }

  meter(peer: PeerId): LinkMeter {
    const connection = Symbol()
    return (bytes, isMidMessage) => {
      const sample = this.#trafficOf(peer).arrivals.note(connection, bytes, isMidMessage, performance.now())
      if (sample) this.#record(peer, sample)
    }
  }

  /** Measures a new libp2p connection, from when it is admitted. */
  watch(connection: Connection, isAdmitted: () => boolean): void {
    const { maConn, muxer } = connection as ConnectionParts
    const meter = this.meter(connection.remotePeer.toString())
    maConn?.addEventListener('message', ({ data }) => {
      if (isAdmitted()) meter(data.byteLength, Boolean(muxer?.maConn?.decoder?.buffer?.byteLength))
    })
    // yamux grows a stream's window only once it has measured the round trip itself.
    muxer?.ping?.().catch(() => {})
  }

  /** Measures a link actively, and replaces its figures at both ends. Rejects with the errors of an RPC. */
  probe(peer: PeerId, signal: AbortSignal): Promise<void> {
    return this.#probing.run(async () => {
      const call = (request: LinkRequest): Promise<LinkReply> =>
        this.#calls.call(peer, request, { timeoutMs: CALL_MS, signal: AbortSignal.any([signal]) })
      const { roundTripMs, send, receive } = await probeLink(call)
      await call({ send, receive })
      this.#roundTrips.restart(peer, roundTripMs)
      this.#trafficOf(peer).send.set(send, this.#calls.wallMs)
      this.#trafficOf(peer).receive.set(receive, this.#calls.wallMs)
    })
  }

  #record(peer: PeerId, sample: Throughput): void {
    const { receive } = this.#trafficOf(peer)
    if (!receive.add(sample, this.#calls.wallMs)) return
    const { bitsPerS, isLowerBound } = receive.get() ?? sample
    // If the report is lost, the peer keeps its previous estimate.
    this.#calls.call(peer, { receive: { bitsPerS, isLowerBound } }, { timeoutMs: CALL_MS }).catch(() => {})
  }

  #answer(peer: PeerId, { wantedBytes, send, receive }: LinkRequest): LinkReply {
    if (send) this.#trafficOf(peer).receive.set(send, this.#calls.wallMs)
    if (receive) this.#trafficOf(peer).send.set(receive, this.#calls.wallMs)
    return wantedBytes ? { padding: new Uint8Array(wantedBytes) } : {}
  }

  #trafficOf(peer: PeerId): Traffic {
    const known = this.#traffic.get(peer)
    if (known) return known
    const arrivals = new ArrivalMeter(() => this.#roundTrips.leastMs(peer) ?? 0)
    const traffic = { arrivals, send: new ThroughputEstimate(), receive: new ThroughputEstimate() }
    this.#traffic.set(peer, traffic)
    return traffic
  }
}
