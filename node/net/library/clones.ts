/**
 * Notices a second node with this node's key, in two ways. If the two have different neighbours, gossip brings each the
 * other's descriptors, and they keep outbidding each other. If they share a neighbour, it sends everything to one of them,
 * so the other hears nothing. That neighbour therefore relays a challenge between its two connections, and each end signs
 * the other's nonce with the id of its own run. No peer can fake the result.
 */
import type { Connection, Stream } from '@libp2p/interface'
import { RoostError, shape, type Plain, type Runtime } from '../../../overlay/index.ts'
import { SETUP_TIMEOUT_MS } from '../base/index.ts'
import { Exchange } from '../framing/index.ts'
import type { Reporter } from './callbacks.ts'

/** An earlier run can outbid this one once or twice, if the clock went back. A clone does so again and again. */
const OUTBIDS_COUNT = 3
const OUTBIDS_MS = 600_000
const LIMITS = { messageBytesMax: 256, timeoutMs: SETUP_TIMEOUT_MS }
const CONTEXT = 'discovery-run'

const readChallenge = shape.record({ run: shape.real, nonce: shape.real })
const readSignature = shape.bytes(64)

export class Clones {
  readonly #runtime: Runtime
  readonly #reporter: Reporter
  readonly #run: number
  #outbidAtMs: readonly number[] = []

  constructor(runtime: Runtime, reporter: Reporter) {
    this.#runtime = runtime
    this.#reporter = reporter
    this.#run = runtime.rng.real()
  }

  /** Notes that a descriptor with this node's signature was newer than its own. */
  noteOutbid(): void {
    const { nowMs } = this.#runtime
    this.#outbidAtMs = [...this.#outbidAtMs, nowMs].slice(-OUTBIDS_COUNT)
    if (this.#outbidAtMs.length === OUTBIDS_COUNT && nowMs - this.#outbidAtMs[0]! <= OUTBIDS_MS) this.#report()
  }

  /** Takes part in a challenge. Rejects if the other end does not. */
  async answer(stream: Stream): Promise<void> {
    const { self, crypto, rng } = this.#runtime
    const exchange = new Exchange(stream, LIMITS)
    try {
      const nonce = rng.real()
      exchange.write({ run: this.#run, nonce })
      const other = readChallenge(await exchange.read(), 'challenge')
      if (other.run === this.#run) return
      exchange.write(crypto.sign(CONTEXT, { run: this.#run, nonce: other.nonce }))
      const signature = readSignature(await exchange.read(), 'signature')
      if (crypto.verify(self, CONTEXT, { run: other.run, nonce }, signature)) this.#report()
    } finally {
      exchange.close()
    }
  }

  #report(): void {
    const message = `resourceDiscovery: another node uses the key of ${this.#runtime.self}, so searches confuse the two`
    const hint = 'give each node its own privateKey; a cloned image or datastore may have brought a copy'
    this.#reporter.report('identity', new RoostError('IDENTITY_IN_USE', message, { hint }))
  }
}

/** Relays a challenge between two connections to one peer id. Rejects if one is dead, or both lead to the same run. */
export async function relayChallenge(connections: readonly [Connection, Connection], protocol: string): Promise<void> {
  const options = { runOnLimitedConnection: true, signal: AbortSignal.timeout(SETUP_TIMEOUT_MS) }
  const ends: Exchange[] = []
  try {
    for (const connection of connections) ends.push(new Exchange(await connection.newStream(protocol, options), LIMITS))
    for (const _round of ['challenge', 'signature']) {
      const [one, other] = await Promise.all(ends.map((end) => end.read()))
      ends[0]!.write(other as Plain)
      ends[1]!.write(one as Plain)
    }
  } finally {
    for (const end of ends) end.close()
  }
}
