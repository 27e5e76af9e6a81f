import { hash } from 'node:crypto'
import { BlockList } from 'node:net'
import { networkInterfaces } from 'node:os'
import multicastDns, { type MulticastDNS, type ResponsePacket } from 'multicast-dns'
import type { Log, PeerId } from '../../../overlay/index.ts'
import type { Network } from '../../net/index.ts'

const SERVICE = '_roost._tcp.local'
/** The number of ticks between unsolicited announcements. They merge groups of nodes that have lost each other. */
const ANNOUNCE_TICKS_COUNT = 12
const ANNOUNCE_PAUSE_MS = 1_000
const RECORD_TTL_SECONDS = 120
/** Anyone on the network can send announcements, so they cause only this many dials per tick. */
const DIALS_PER_TICK_MAX = 4
/** A node with this many peers ignores announcements, or a large network would become a full mesh. */
const PEERS_COUNT_MAX = 32

export interface LocalDiscoveryDependencies {
  readonly network: Pick<Network, 'self' | 'runtime' | 'connected' | 'peerPort'>
  /** The grid's fingerprint. */
  readonly grid: string
  readonly isAlone: () => boolean
  /** Connects to a multiaddr, and returns the node that was admitted there. */
  readonly connect: (address: string) => Promise<PeerId>
  readonly log: Log
}

interface LocalInterface {
  readonly address: string
  readonly cidr: string
  /** The peer port at this address. A client has none. */
  readonly port: number | undefined
}

/**
 * Finds the grid's nodes on the local IPv4 networks by multicast DNS. An announcement is only a hint: it makes this node
 * dial its sender, which must then pass admission. It contains hashes instead of the ids of the grid and the node.
 */
export class LocalDiscovery {
  readonly #parts: LocalDiscoveryDependencies
  /** The DNS-SD subtype of this grid. */
  readonly #subtype: string
  readonly #links = new Map<string, { readonly socket: MulticastDNS; readonly announce: () => void }>()
  /** The hosts and ports dialed since the last tick. */
  readonly #dialed = new Set<string>()
  #ticksCount = 0

  constructor(parts: LocalDiscoveryDependencies) {
    this.#parts = parts
    this.#subtype = `_${this.#labelOf('')}._sub.${SERVICE}`
  }

  /** Follows changes of the interfaces, and sends what is due. Call it every few seconds. */
  tick(): void {
    this.#dialed.clear()
    this.#follow(this.#interfaces())
    const isDue = ++this.#ticksCount % ANNOUNCE_TICKS_COUNT === 0
    for (const { socket, announce } of this.#links.values()) {
      if (isDue) announce()
      if (this.#parts.isAlone()) socket.query(this.#subtype, 'PTR')
    }
  }

  stop(): void {
    this.#follow([])
  }

  /** Returns the interfaces that `listen` covers. A client uses all of them. */
  #interfaces(): LocalInterface[] {
    const endpoints = this.#parts.network.peerPort.endpoints()
    return Object.values(networkInterfaces())
      .flatMap((addresses) => addresses ?? [])
      .flatMap(({ family, address, cidr }) => {
        const port = endpoints.find(({ host }) => host === address || host === '0.0.0.0')?.port
        return family === 'IPv4' && cidr && (port || endpoints.length === 0) ? [{ address, cidr, port }] : []
      })
  }

  #follow(interfaces: readonly LocalInterface[]): void {
    for (const [cidr, { socket }] of this.#links) {
      if (interfaces.some((local) => local.cidr === cidr)) continue
      socket.destroy()
      this.#links.delete(cidr)
    }
    for (const local of interfaces) if (!this.#links.has(local.cidr)) this.#open(local)
  }

  #open({ address, cidr, port }: LocalInterface): void {
    const { network, log } = this.#parts
    const subnet = new BlockList()
    subnet.addSubnet(address, Number(cidr.split('/')[1]))
    // Only a wildcard socket receives multicast. It gets the packets of every interface, hence the subnet checks.
    const socket = multicastDns({ interface: address, bind: '0.0.0.0' })
    const label = this.#labelOf(network.self)
    const [instance, target, ttl] = [`${label}.${SERVICE}`, `${label}.local`, RECORD_TTL_SECONDS]
    let announcedMs = -Infinity
    const announce = (): void => {
      if (port === undefined || network.runtime.nowMs - announcedMs < ANNOUNCE_PAUSE_MS) return
      announcedMs = network.runtime.nowMs
      socket.respond([
        { type: 'PTR', name: this.#subtype, ttl, data: instance },
        { type: 'SRV', name: instance, ttl, data: { port, target } },
        { type: 'A', name: target, ttl, data: address },
      ])
    }
    socket.on('error', () => {})
    socket.once('error', (error) => log.warn({ error, address }, 'cannot use mDNS; check UDP port 5353'))
    socket.on('query', ({ questions = [] }, from) => {
      if (subnet.check(from.address) && questions.some(({ name }) => name === this.#subtype)) announce()
    })
    socket.on('response', (packet, from) => {
      if (subnet.check(from.address)) this.#consider(packet, from.address)
    })
    this.#links.set(cidr, { socket, announce })
    announce()
  }

  #consider({ answers = [] }: ResponsePacket, host: string): void {
    const { network, connect, log } = this.#parts
    const service = answers.find((answer) => answer.type === 'SRV')
    if (service === undefined || !answers.some(({ name }) => name === this.#subtype)) return
    const address = `/ip4/${host}/tcp/${service.data.port}`
    const peers = network.connected()
    if (peers.length >= PEERS_COUNT_MAX || this.#dialed.size >= DIALS_PER_TICK_MAX || this.#dialed.has(address)) return
    if ([network.self, ...peers].some((peer) => service.name === `${this.#labelOf(peer)}.${SERVICE}`)) return
    this.#dialed.add(address)
    connect(address).then(
      (peer) => log.info({ peer, address }, 'found a node by mDNS'),
      (error: unknown) => log.debug({ error, address }, 'cannot connect to a node that mDNS announced'),
    )
  }

  #labelOf(peer: string): string {
    return hash('sha256', `mdns ${this.#parts.grid} ${peer}`).slice(0, 20)
  }
}
