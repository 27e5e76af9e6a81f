import type { JobEvent } from '../aem/protocol/index.ts'
import type { Network } from '../node/net/index.ts'
import type { Log } from '../overlay/contract/index.ts'
import { APPLICATION_TTL_MS_DEFAULT, Applications, applicationsWire, isGone, type PeerId } from '../overlay/index.ts'
import type { Job, JobListener, Machine, NodeCounts, TestbedNode } from '../sim/scenario/directory/testbed.ts'
import { JobPlugin } from './job-plugin.ts'

export const VO: string = 'f'.repeat(64)
export const SILENT_LOG: Log = { debug() {}, info() {}, warn() {}, error() {} }

/** The daemon's timeout for resolving a name in a grid of several cells. */
const RESOLVE_MS = 10_000

/** Connects a network to discovery, the application directory and the job plugin as a daemon does, without fallbacks. */
export class DirectoryNode implements TestbedNode {
  readonly #network: Network
  readonly #applications: Applications
  readonly #jobs: JobPlugin
  readonly #unplug: () => void
  #isUp = true

  constructor(network: Network, machine: Machine, unplug: () => void) {
    const { discovery } = machine
    this.#network = network
    this.#unplug = unplug
    network.useTopology(discovery)
    network.useAddresses((peer) => discovery.addressesOf(peer))
    network.providers.configure({ nodes: discovery, hasFallback: false })
    network.onLost((peer) => this.#isUp && discovery.requestProbe(peer))
    discovery.watch(({ id, state }) => {
      if (state === 'suspect' || state === 'dead') network.requestProbe(id)
    })
    const hasGone = (peer: PeerId): boolean => isGone(discovery.get(peer)?.state ?? 'alive')
    this.#applications = new Applications(
      {
        vo: VO,
        providers: network.providers,
        closest: (key, count) =>
          network.closest(key, {
            count,
            known: discovery.list().flatMap(({ id, state }) => (isGone(state) ? [] : id)),
            isPartial: discovery.hasSeveralCells?.(),
            except: hasGone,
          }),
        isGone: hasGone,
        checkMember: ({ signer }) => ({ id: signer }),
        onRefused: (peer, reason) => network.penalize(peer, { protocol: 'applications', reason }),
      },
      network.runtime,
    )
    this.#applications.start(network.serve(applicationsWire, this.#applications))
    this.#jobs = new JobPlugin(network, machine, SILENT_LOG)
  }

  get counts(): NodeCounts {
    const metrics = this.#network.metrics()
    return {
      tableCount: metrics['dht_table_peers_count'] ?? 0,
      lookupCount: metrics['dht_lookups'] ?? 0,
      multiHopCount: metrics['dht_multi_hop_lookups'] ?? 0,
      hopCount: metrics['dht_lookup_hops'] ?? 0,
      requestCount: metrics['dht_lookup_requests'] ?? 0,
    }
  }

  connect(peer: PeerId, addresses: readonly string[]): Promise<void> {
    this.#network.know(peer, addresses)
    return this.#network.connect(peer)
  }

  crash(): void {
    this.#unplug()
    this.#isUp = false
    this.#jobs.stop()
    this.#applications.stop()
    // Stopping only frees memory, since nothing leaves the machine any more.
    this.#network.stop().catch(() => {})
  }

  async publishApplication(name: string): Promise<void> {
    const endpoints = ['http://localhost:8080']
    const ttlMs = APPLICATION_TTL_MS_DEFAULT
    await this.#applications.publish({ name, instance: 'main', endpoints, attributes: {}, ttlMs })
  }

  async findPublishers(name: string): Promise<readonly PeerId[]> {
    return (await this.#applications.resolve(name, { timeoutMs: RESOLVE_MS })).map(({ record }) => record.publisher)
  }

  storeJobs(): void {
    this.#jobs.publisher.announceNode()
  }

  submitJob(job: Job): void {
    this.#jobs.submitted(job)
  }

  findController(jobId: string): Promise<PeerId> {
    return this.#jobs.findController(jobId)
  }

  async findEpoch(jobId: string): Promise<number> {
    return (await this.#network.directory.findJob(jobId)).epoch
  }

  publishEvent(jobId: string, event: JobEvent): Promise<void> {
    return this.#network.events.publish(`job:${jobId}`, event)
  }

  followJob(jobId: string, listener: JobListener): Promise<void> {
    return this.#jobs.follow(jobId, listener)
  }
}
