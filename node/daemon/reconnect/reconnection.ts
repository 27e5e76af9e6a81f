import { setTimeout as sleep } from 'node:timers/promises'
import { staggered, repeat } from '../../../lib/common/index.ts'
import { isAway, RoostError, type Discovery, type Log, type PeerId } from '../../../overlay/index.ts'
import { DEFAULT_PORT, parsePeerAddress } from '../../config/index.ts'
import { describeAddress, type Network } from '../../net/index.ts'
import type { NetConnection } from '../../api/index.ts'
import type { Vo } from '../../vo/index.ts'
import type { AddressBook } from '../membership/index.ts'
import type { DaemonOptions } from '../options.ts'

export const RECONNECT_HINT =
  "check that they are up and that this machine's network works; if their addresses have changed, run `roost node net connect HOST[:PORT]`"

const CHECK_MS = 5_000
/** The number of checks in a row without a peer before the first warning, and between warnings (one hour). */
const GRACE_CHECKS_COUNT = 2
const REPEAT_CHECKS_COUNT = 720
/** How long `connect` waits for the peer to be listed as alive. In a large grid, a node lists only some of the others. */
const LISTED_MS = 10_000
const POLL_MS = 100
const NEXT_PORT_MS = 1_000
const NAMES_COUNT_MAX = 16

export interface ReconnectionDependencies {
  readonly options: Pick<DaemonOptions, 'port' | 'connect' | 'mdns' | 'isClient'>
  readonly network: Network
  readonly discovery: Discovery
  readonly vo: Vo
  readonly addressBook: Pick<AddressBook, 'contacts'>
  readonly log: Log
}

/** Notices that a node has lost its grid, and connects it again at an address from the user or from mDNS. */
export class Reconnection {
  readonly #parts: ReconnectionDependencies
  /** The last outcome at each `connect` address. */
  readonly #configured = new Map<string, { readonly peer: PeerId } | 'dialing' | 'failed'>()
  #failedChecksCount = 0

  constructor(parts: ReconnectionDependencies) {
    this.#parts = parts
  }

  /** Starts the warnings, the `connect` addresses and, if it is enabled, mDNS. Returns a function that stops them. */
  async start(): Promise<() => void> {
    const { options, network, vo, log } = this.#parts
    const mdns = options.mdns
      ? new (await import('./mdns.ts')).LocalDiscovery({
          network,
          log,
          grid: vo.fingerprint,
          isAlone: () => this.#isAlone(),
          connect: (address) => this.#introduce(address),
        })
      : undefined
    const search = (): void => {
      mdns?.tick()
      for (const address of options.connect ?? []) void this.#keepConnected(address)
    }
    search()
    const timer = repeat(() => {
      this.#warn()
      search()
    }, CHECK_MS)
    return () => {
      timer.stop()
      mdns?.stop()
    }
  }

  /** Returns up to 16 names of the expected nodes if this one reaches none of them, and otherwise no names. */
  unreached(): string[] {
    return this.#isAlone() ? this.#namesOf(this.expected()) : []
  }

  /** Returns the other nodes that should be up, which excludes those that are away. */
  expected(): PeerId[] {
    const away = new Set(
      this.#parts.discovery
        .list()
        .filter(isAway)
        .map(({ id }) => id),
    )
    return this.others().filter((id) => !away.has(id))
  }

  /** Returns advice if every expected node has announced its shutdown, so that the network is not to blame. */
  shutdownHint(): string | undefined {
    const expected = this.expected()
    if (expected.length === 0 || expected.some((id) => this.#parts.discovery.get(id)?.state !== 'left'))
      return undefined
    return `${this.#namesOf(expected).join(', ')} shut down; run \`roost up\` there, or after a move, \`roost node net connect HOST[:PORT]\` here`
  }

  /** Connects to the node at an address as the user typed it. Throws `USAGE` or the errors of `Network.connectAt`. */
  async connect(text: string): Promise<NetConnection> {
    const { options, discovery } = this.#parts
    const addresses = new Set([options.port, DEFAULT_PORT].flatMap((port) => parsePeerAddress(text.trim(), port) ?? []))
    if (addresses.size === 0)
      throw new RoostError('USAGE', `invalid address ${JSON.stringify(text.slice(0, 60))}`, {
        hint: 'write HOST, HOST:PORT, [IPv6]:PORT or wss://HOST/PATH, or copy an address from `roost status` on that machine',
      })
    const attempts = [...addresses].map((address) => async () => ({ address, id: await this.#introduce(address) }))
    const { id, address } = await staggered(attempts, NEXT_PORT_MS).catch(({ errors }: AggregateError) =>
      Promise.reject(errors[0]),
    )
    for (let ms = 0; ms < LISTED_MS && discovery.get(id)?.state !== 'alive'; ms += POLL_MS) await sleep(POLL_MS)
    return { id, name: this.nameOf(id), address: describeAddress(address) }
  }

  nameOf(id: PeerId): string {
    const { discovery, addressBook, vo } = this.#parts
    const saved = addressBook.contacts.find(({ peer }) => peer === id)
    return discovery.get(id)?.name ?? saved?.name ?? vo.roster.view.nodes.get(id)?.name ?? id
  }

  /** Dials a `connect` address unless its node is connected. That node's descriptor does not list the address. */
  async #keepConnected(address: string): Promise<void> {
    const { network, log } = this.#parts
    const last = this.#configured.get(address)
    if (last === 'dialing' || (typeof last === 'object' && network.connected().includes(last.peer))) return
    this.#configured.set(address, 'dialing')
    try {
      this.#configured.set(address, { peer: await this.#introduce(address) })
    } catch (error) {
      this.#configured.set(address, 'failed')
      if (last !== 'failed') log.warn({ error, address }, 'cannot reach the `connect` address; will retry')
    }
  }

  async #introduce(address: string): Promise<PeerId> {
    const { network, discovery } = this.#parts
    const peer = await network.connectAt(address)
    network.know(peer, [address])
    discovery.introduce({ peer, addresses: [address] })
    return peer
  }

  #isAlone(): boolean {
    const { network, vo } = this.#parts
    return network.connected().every((peer) => vo.roster.view.nodes.get(peer)?.isClient)
  }

  /** Returns the other nodes that still belong to the grid, or may still be enrolled. */
  others(): PeerId[] {
    const { network, addressBook } = this.#parts
    const { view } = this.#parts.vo.roster
    if (view.standingOf('node', network.self) === 'revoked') return []
    return [...new Set([...view.nodes.keys(), ...addressBook.contacts.map(({ peer }) => peer)])].filter(
      (id) =>
        id !== network.self &&
        !view.nodes.get(id)?.isClient &&
        ['active', 'unknown'].includes(view.standingOf('node', id)),
    )
  }

  #namesOf(ids: readonly PeerId[]): string[] {
    return ids
      .slice(0, NAMES_COUNT_MAX)
      .map((id) => this.nameOf(id))
      .sort()
  }

  #warn(): void {
    const { log } = this.#parts
    const nodes = this.unreached()
    if (nodes.length === 0) {
      if (this.#failedChecksCount >= GRACE_CHECKS_COUNT) log.info({}, 'no longer cut off from the grid')
      this.#failedChecksCount = 0
    } else if (++this.#failedChecksCount % REPEAT_CHECKS_COUNT === GRACE_CHECKS_COUNT)
      log.warn({ nodes, hint: RECONNECT_HINT }, 'cannot reach any other node of the grid')
  }
}
