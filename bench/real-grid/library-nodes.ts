import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { Libp2p, Stream } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { decodeEnvelope, FRAME_BYTES_MAX, FrameReader } from '../../node/net/framing/index.ts'
import type { ResourceDiscovery, ResourceDiscoveryComponents } from '../../node/net/library/index.ts'
import type { Attributes } from '../../overlay/index.ts'
import { DISCOVERY_PACKAGE } from '../../scripts/build/discovery-package.ts'
import { FIND_TIMEOUT_MS, whereOf, type Answer, type Trace, type TracedNode, type TracedQuery } from './trace.ts'

type Library = typeof import('../../node/net/library/index.ts')

export interface LibraryNode {
  readonly node: TracedNode
  readonly libp2p: Libp2p<{ resources: ResourceDiscovery }>
}

/** Imports the packed package. It is unpacked inside the checkout, where it finds libp2p. */
export async function importPackage(): Promise<Library> {
  mkdirSync('.cache', { recursive: true })
  const directory = mkdtempSync(resolve('.cache/library-'))
  try {
    execFileSync('tar', ['-xzf', DISCOVERY_PACKAGE, '-C', directory])
    return (await import(join(directory, 'package/index.js'))) as Library
  } finally {
    rmSync(directory, { recursive: true })
  }
}

/** libp2p nodes in this process. Each has its own loopback address, so that libp2p's limits per host can stay on. */
export class LibraryNodes {
  readonly up: LibraryNode[] = []
  /** The encoded messages sent so far, in bytes by protocol name. */
  readonly bytes: Record<string, number> = {}
  dialsCount = 0
  /** The most connections that the bootstrap node has had. */
  bootstrapConnectionsCount = 0
  readonly #library: Library
  readonly #trace: Trace
  readonly #maxConnections: number
  readonly #startedMs = performance.now()
  #addedCount = 0

  constructor(library: Library, trace: Trace, maxConnections: number) {
    this.#library = library
    this.#trace = trace
    this.#maxConnections = maxConnections
  }

  get nowMs(): number {
    return performance.now() - this.#startedMs
  }

  /** Starts a node. The first is the bootstrap node of all others. */
  async add(attributes: Attributes): Promise<void> {
    const index = this.#addedCount++
    const host = `127.1.${Math.floor(index / 250)}.${1 + (index % 250)}`
    const bootstrap = this.up[0]?.libp2p.getMultiaddrs() ?? []
    const create = this.#library.resourceDiscovery({ attributes, bootstrap, cellSize: this.#trace.settings.cellSize! })
    let node: TracedNode | undefined
    const isDead = (): boolean => node?.diedMs !== undefined
    const libp2p = await createLibp2p({
      start: false,
      addresses: { listen: [`/ip4/${host}/tcp/0`] },
      transports: [tcp({ dialOpts: { localAddress: host } as object })],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
      connectionManager: { maxConnections: this.#maxConnections },
      connectionGater: { denyDialPeer: isDead, denyInboundConnection: isDead, denyOutboundConnection: isDead },
      services: { resources: (components: ResourceDiscoveryComponents) => create(this.#countTraffic(components)) },
    })
    await libp2p.start()
    const addresses = libp2p.getMultiaddrs().map((address) => address.toString().split('/p2p/')[0]!)
    const id = libp2p.peerId.toString()
    node = { id, name: id.slice(-8), addresses, attributes, joinedMs: this.nowMs }
    this.#trace.nodes.push(node)
    this.up.push({ node, libp2p })
  }

  /** Ends a node as if its process were killed: its connections close, and it says no goodbye. */
  async kill(victim: LibraryNode): Promise<void> {
    this.up.splice(this.up.indexOf(victim), 1)
    victim.node.diedMs = this.nowMs
    for (const connection of victim.libp2p.getConnections()) connection.abort(new Error('killed'))
    await victim.libp2p.stop()
  }

  /** Runs a query. Returns undefined if the node was killed meanwhile. */
  async find({ node, libp2p }: LibraryNode, terms: Pick<TracedQuery, 'ranges' | 'count'>): Promise<Answer | undefined> {
    const query = { ...terms, atMs: this.nowMs, asker: node.id }
    this.#trace.queries.push(query)
    let statistics = { contactCount: NaN, elapsedMs: NaN }
    try {
      const peers = libp2p.services.resources.find(whereOf(query), {
        count: query.count,
        timeoutMs: FIND_TIMEOUT_MS,
        onEnd: ({ contactCount, elapsedMs }) => (statistics = { contactCount, elapsedMs }),
      })
      const found: string[] = []
      for await (const { id } of peers) found.push(id.toString())
      return { query, found, ...statistics }
    } catch (thrown) {
      if (node.diedMs !== undefined) return undefined
      if (!(thrown instanceof this.#library.RoostError)) throw thrown
      // The node has not joined, which counts as finding nothing.
      return { query, found: [], contactCount: 0, elapsedMs: this.nowMs - query.atMs }
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.up.map(async ({ libp2p }) => libp2p.stop()))
  }

  /** Observes the streams that the service opens and accepts. */
  #countTraffic(components: ResourceDiscoveryComponents): ResourceDiscoveryComponents {
    const { registrar, events } = components
    const handle = registrar.handle.bind(registrar)
    registrar.handle = (protocol, handler, options) =>
      handle(protocol, (stream, connection) => handler(this.#countSent(stream), connection), options)
    events.addEventListener('connection:open', ({ detail: connection }) => {
      if (connection.direction === 'outbound') this.dialsCount++
      const count = this.up[0]?.libp2p.getConnections().length ?? 0
      this.bootstrapConnectionsCount = Math.max(this.bootstrapConnectionsCount, count)
      const open = connection.newStream.bind(connection)
      connection.newStream = async (...args) => this.#countSent(await open(...args))
    })
    return components
  }

  #countSent(stream: Stream): Stream {
    if (!stream.protocol.includes('/discovery/')) return stream
    const reader = new FrameReader(FRAME_BYTES_MAX)
    const send = stream.send.bind(stream)
    stream.send = (data) => {
      reader.push(data.subarray(), (frame) => {
        const { channel, body } = decodeEnvelope(frame)
        const protocol = channel.split('/')[2]!
        this.bytes[protocol] = (this.bytes[protocol] ?? 0) + body.length
      })
      return send(data)
    }
    return stream
  }
}
