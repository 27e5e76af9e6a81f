/**
 * Finds out why other nodes cannot find this one, which it would otherwise never notice: its own searches still work.
 * After joining, and whenever its addresses change, it has a member compare their clocks and dial those addresses.
 */
import { DESCRIPTOR_CLOCK_TOLERANCE_MS, RateLimit, readAddresses, RoostError, shape } from '../../../overlay/index.ts'
import { shuffle, type CallEnv, type CallWire, type GossipDiscovery, type PeerId } from '../../../overlay/index.ts'
import { isRelayed, SETUP_TIMEOUT_MS } from '../base/index.ts'
import type { Reporter } from './callbacks.ts'
import type { EmbeddedNetwork } from './embedded-network.ts'

interface VisibilityRequest {
  readonly addresses: readonly string[]
}

interface VisibilityReply {
  readonly wallMs: number
  readonly isReached: boolean
}

/** A problem is reported after this many checks in a row, because libp2p refuses some dials when it is busy. */
const FAILURES_COUNT = 3
const RETRY_MS = 3_000
/** The further wait after a check without an answer. The peer may be a client, whose connection should become idle. */
const UNANSWERED_MS = 20_000
const AGAIN_MS = 600_000

const readRequest = shape.record({ addresses: readAddresses })
const readReply = shape.record({ wallMs: shape.integer(), isReached: shape.boolean })

export const visibilityWire: CallWire<VisibilityRequest, VisibilityReply> = {
  id: '/roost/visibility/1',
  messageBytesMax: 8_192,
  parseRequest: (value) => readRequest(value, 'request'),
  parseReply: (value) => readReply(value, 'reply'),
}

export interface VisibilityDependencies {
  readonly network: EmbeddedNetwork
  readonly discovery: GossipDiscovery
  readonly reporter: Reporter
}

export class Visibility {
  readonly #parts: VisibilityDependencies
  readonly #env: CallEnv<VisibilityRequest, VisibilityReply>
  readonly #rateLimit = new RateLimit({ intervalMs: RETRY_MS, burstCount: FAILURES_COUNT })
  #checkedAddresses: string | undefined
  #checkedAtMs = -Infinity
  #isChecking = false
  #failuresCount = 0

  constructor(parts: VisibilityDependencies) {
    this.#parts = parts
    const { network } = parts
    const { runtime } = network.host
    this.#env = network.host.serve(visibilityWire, {
      answer: async (from, { addresses }) => {
        if (!this.#rateLimit.allows(from, runtime.nowMs)) throw new RoostError('BUSY', 'too many checks')
        return { isReached: await network.canDial(from, addresses), wallMs: Math.round(runtime.wallMs) }
      },
    })
  }

  /** Starts a check if one is due. Call it every second. */
  tick(): void {
    const { network, discovery } = this.#parts
    const { addresses } = discovery.own()
    const isDoubtful = this.#failuresCount > 0 && this.#failuresCount < FAILURES_COUNT
    const isNew = addresses.join() !== this.#checkedAddresses
    const waitMs = isNew || isDoubtful ? RETRY_MS : AGAIN_MS
    if (this.#isChecking || this.#env.nowMs < this.#checkedAtMs + waitMs) return
    const peer = this.#chooseChecker()
    if (peer === undefined) return
    if (isNew) this.#failuresCount = 0
    this.#isChecking = true
    this.#checkedAtMs = this.#env.nowMs
    void this.#check(peer, addresses)
      .catch((error: unknown) => {
        this.#checkedAtMs += UNANSWERED_MS
        network.log.debug({ peer, error }, 'cannot check whether this node is visible')
      })
      .finally(() => (this.#isChecking = false))
  }

  /** Prefers a member that listens, since a browser cannot dial most addresses. With a wrong clock, none may be known. */
  #chooseChecker(): PeerId | undefined {
    const { network, discovery } = this.#parts
    const peers = shuffle(network.connectedPeers(), network.host.runtime.rng)
    return peers.find((peer) => discovery.addressesOf(peer)?.some((address) => !isRelayed(address))) ?? peers[0]
  }

  async #check(peer: PeerId, addresses: readonly string[]): Promise<void> {
    const { wallMs, isReached } = await this.#env.call(peer, { addresses }, { timeoutMs: 2 * SETUP_TIMEOUT_MS })
    this.#checkedAddresses = addresses.join()
    const aheadMs = this.#env.wallMs - wallMs
    if (Math.abs(aheadMs) > DESCRIPTOR_CLOCK_TOLERANCE_MS) {
      const hours = Math.round(Math.abs(aheadMs) / 3_600_000)
      const problem = `this node's clock is ${hours} hours ${aheadMs > 0 ? 'ahead of' : 'behind'} that of ${peer}`
      const message = `resourceDiscovery: ${problem}, so they cannot find each other`
      this.#parts.reporter.report('clock', new RoostError('USAGE', message, { hint: 'correct the wrong clock' }))
    }
    if (addresses.length === 0) this.#conclude('it has no address, so only the members that it dials can ask it')
    else this.#conclude(isReached ? undefined : `members cannot dial it at ${addresses.join(', ')}`)
  }

  #conclude(problem: string | undefined): void {
    this.#failuresCount = problem === undefined ? 0 : this.#failuresCount + 1
    if (this.#failuresCount < FAILURES_COUNT) return
    const hint =
      "check libp2p's addresses.listen and addresses.announce and any firewall, or use a circuit relay or clientMode"
    const message = `resourceDiscovery: some searches will miss this node, because ${problem}`
    this.#parts.reporter.report('reachability', new RoostError('PEER_UNREACHABLE', message, { hint }))
  }
}
