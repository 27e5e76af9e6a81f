import { randomBytes } from 'node:crypto'
import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import type { z } from 'zod'
import { bytesOfAddress, isHostOnly, localScopeOf } from '../../../lib/http/index.ts'
import type { Host, JobNetwork, PluginCheck } from '../../../overlay/contract/index.ts'
import { asRoostError, BoundedMap, RoostError, type PeerId } from '../../../overlay/index.ts'
import { hostsIn, unitHostsOf, type BackEnd } from '../../execution/index.ts'
import { principalOf, type ReachedHosts, type UnitOrder } from '../../protocol/index.ts'
import { boundedJson } from '../http/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import { isEnginePort } from './engine-ports.ts'
import { HOSTS_COUNT_MAX, listenersSchema, portReplySchema, surveyReplySchema } from './messages.ts'
import { probe, ProbeListeners, type ReachedHost } from './probe.ts'

/** How long a test counts, unless an address changes. A failure is retried sooner, because a job may be waiting. */
const VALID_MS = { reached: 300_000, failed: 10_000 } as const
const TESTS_COUNT_MAX = 1_024
/** A survey includes a request and a test. It must end well before a gang's holds expire. */
const ASK_MS = 3_000
const SURVEY_MS = 7_000
const REPLY_BYTES_MAX = 128 * 1024
/** How many nodes `roost node net check` asks. */
const CHECKED_COUNT_MAX = 3

interface Dependencies {
  readonly host: Pick<Host, 'self' | 'nodes' | 'peerPort' | 'log' | 'trust' | 'isClient'>
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly networkFor: (member: string) => JobNetwork
  readonly running: () => readonly { readonly order: UnitOrder }[]
  /** Whether this node's units run on other hosts, so that its own connections say nothing about theirs. */
  readonly isBatch: boolean
}

interface Test {
  /** The addresses of both machines when it began. */
  readonly circumstances: string
  /** `unsupported` if the other node does not serve tests, and `unknown` if it cannot for now. */
  readonly result: Promise<readonly ReachedHost[] | 'unsupported' | 'unknown'>
  untilMs: number
  hosts?: readonly string[]
}

/** Finds out where the units on this node can reach those on others, and answers the same question for other nodes. */
export class UnitReach {
  readonly #dependencies: Dependencies
  readonly #listeners = new ProbeListeners()
  readonly #tests = new BoundedMap<PeerId, Test>(TESTS_COUNT_MAX)

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  stop(): void {
    this.#listeners.stop()
  }

  /** Returns a node's address for units: the chosen one while the node still has it, or else the best one known. */
  readonly hostOf = (node: PeerId, chosen?: string): string | undefined => {
    const advertised = this.#advertisedBy(node)
    if (advertised.length === 0) return chosen
    return (
      [chosen ?? '', ...(this.#tests.get(node)?.hosts ?? [])].find((host) => advertised.includes(host)) ?? advertised[0]
    )
  }

  /** Asks a node, which may be this one, for its `survey`. */
  readonly reachedFrom = async (node: PeerId, nodes: readonly PeerId[], member: string): Promise<ReachedHosts> => {
    const { host } = this.#dependencies
    try {
      const { reached } = await (node === host.self
        ? this.survey(nodes, member)
        : this.#ask(node, 'survey', { member, nodes }, surveyReplySchema))
      return new Map(reached.flatMap((one) => (nodes.includes(one.node) ? [[one.node, one.hosts]] : [])))
    } catch (error) {
      host.log.debug({ node, error }, 'a node did not report where it reaches others')
      return new Map(isSilence(error) ? nodes.map((other) => [other, []]) : [])
    }
  }

  /** Lists where a member's units here could connect to each node. It leaves out the nodes that could not be tested. */
  async survey(nodes: readonly PeerId[], member: string): Promise<z.infer<typeof surveyReplySchema>> {
    const { isBatch, networkFor } = this.#dependencies
    const network = networkFor(member)
    const hostsOf = async (node: PeerId): Promise<string[] | undefined> => {
      const result = network === 'none' ? [] : await this.#test(node)
      // Under `internet`, a relay lets a unit through only to the ports that the other node vouches for.
      if (typeof result === 'string') return result === 'unsupported' && network === 'internet' ? [] : undefined
      const isOpen = ({ address }: ReachedHost): boolean =>
        network === 'host' || Boolean(localScopeOf(address)) || !isHostOnly(address)
      return result.filter(isOpen).map(({ host }) => host)
    }
    const found = await Promise.all((isBatch ? [] : nodes).map(async (node) => ({ node, hosts: await hostsOf(node) })))
    return { reached: found.flatMap(({ node, hosts }) => (hosts ? [{ node, hosts }] : [])) }
  }

  /** Serves another node's test. */
  async listen(secret: string): Promise<z.infer<typeof listenersSchema>> {
    const { host, isBatch } = this.#dependencies
    if (isBatch) throw new RoostError('DENIED', "this node's units run on other hosts")
    const ports = await this.#listeners.open(host.peerPort?.endpoints().map((endpoint) => endpoint.host) ?? [], secret)
    return { hosts: this.#advertisedBy(host.self).slice(0, HOSTS_COUNT_MAX), ports }
  }

  /**
   * Checks whether a port at an address belongs to a member's units. Resolves to undefined unless the address is proven to
   * be that of a node, which may run another job of the member, such as Dask's scheduler. A node can advertise any address.
   * With port 0, checks only whether connections from the address come from a node.
   */
  readonly findPeerPort = async (member: string, port: number, addressHex: string): Promise<boolean | undefined> => {
    const isSought = (address: string): boolean => bytesOfAddress(address)?.toString('hex') === addressHex
    if (port === 0) return this.#nodeAddresses(member).some(isSought)
    const mayHaveIt = (host: string | undefined): boolean => host !== undefined && (!isIP(host) || isSought(host))
    const peers = this.#ordersOf(member).flatMap((order) => {
      const chosen = unitHostsOf(order, this.hostOf)
      return order.peers.filter((node, index) => [chosen[index], ...this.#advertisedBy(node)].some(mayHaveIt))
    })
    const others = this.#dependencies.host.nodes
      .list()
      .filter(({ id, state }) => state === 'alive' && this.#advertisedBy(id).some(isSought))
    let isOwned: boolean | undefined
    for (const node of new Set([...peers, ...others.map(({ id }) => id)])) {
      const result = node === this.#dependencies.host.self ? [] : await this.#test(node)
      if (typeof result === 'string' || !result.some(({ address }) => isSought(address))) continue
      isOwned ||= await this.#isVouchedFor(node, member, port)
    }
    return isOwned
  }

  /** Answers another node's `findPeerPort`. */
  async isMembersPort(member: string, port: number, units: Pick<BackEnd, 'ownsPort'>): Promise<boolean> {
    if (await units.ownsPort?.(member, port)) return true
    return member === this.#dependencies.host.trust.user && isEnginePort(port)
  }

  /** Asks a few nodes whether their units could connect to this node's. */
  async check(): Promise<PluginCheck[]> {
    const { self, nodes, trust } = this.#dependencies.host
    if (this.#dependencies.host.isClient) return []
    const others = nodes
      .list()
      .filter(({ id, state, attributes }) => id !== self && state === 'alive' && attributes['JobNetwork'] !== 'none')
    const asked = others.slice(0, CHECKED_COUNT_MAX)
    const replies = await Promise.all(asked.map(({ id }) => this.reachedFrom(id, [self], trust.user ?? self)))
    const cut = asked.filter((_, at) => replies[at]!.get(self)?.length === 0).map(({ name }) => name)
    if (cut.length === 0) return []
    const detail = `jobs on ${cut.join(', ')} cannot connect to jobs here, so no multi-node job will span these machines`
    const hint = 'put them on one LAN or VPN, and let the firewall accept TCP from them on all ports above 1023'
    return [{ name: 'multi-node jobs', state: 'warning', detail, hint }]
  }

  /** Counts silence as a no, which the unit sees as a refused connection and can try again. */
  async #isVouchedFor(node: PeerId, member: string, port: number): Promise<boolean> {
    try {
      return (await this.#ask(node, 'ports', { member, port }, portReplySchema)).isOwned
    } catch (error) {
      this.#dependencies.host.log.debug({ node, port, error }, 'a node did not say whose port this is')
      return false
    }
  }

  #test(node: PeerId): Test['result'] {
    const own = Object.values(networkInterfaces()).flatMap((addresses = []) => addresses.map(({ address }) => address))
    const circumstances = [...own, '', ...this.#advertisedBy(node)].join()
    const known = this.#tests.get(node)
    if (known?.circumstances === circumstances && performance.now() < known.untilMs) return known.result
    const result = this.#probe(node).then((found) => {
      test.hosts = typeof found === 'string' ? [] : found.map(({ host }) => host)
      test.untilMs =
        found === 'unknown' ? 0 : performance.now() + VALID_MS[test.hosts.length > 0 ? 'reached' : 'failed']
      return found
    })
    const test: Test = { circumstances, result, untilMs: Infinity }
    this.#tests.renew(node, test)
    return result
  }

  async #probe(node: PeerId): Test['result'] {
    const secret = randomBytes(16).toString('hex')
    try {
      const { hosts, ports } = await this.#ask(node, 'listeners', { secret }, listenersSchema)
      return await probe(hosts, ports, secret)
    } catch (error) {
      this.#dependencies.host.log.debug({ node, error }, 'cannot test the connection to a node')
      if (isSilence(error)) return []
      return ['ROUTE_NOT_FOUND', 'DENIED'].includes(asRoostError(error).code) ? 'unsupported' : 'unknown'
    }
  }

  async #ask<Reply>(
    node: PeerId,
    what: 'survey' | 'listeners' | 'ports',
    body: object,
    schema: z.ZodType<Reply>,
  ): Promise<Reply> {
    const signal = AbortSignal.timeout(what === 'survey' ? SURVEY_MS : ASK_MS)
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body), signal }
    const response = await this.#dependencies.controllers.ask(node, `/reach/${what}`, init)
    return schema.parse(await boundedJson(response, REPLY_BYTES_MAX))
  }

  #nodeAddresses(member: string): string[] {
    const live = this.#dependencies.host.nodes.list().filter(({ state }) => state === 'alive' || state === 'suspect')
    const nodes = [...live.map(({ id }) => id), ...this.#ordersOf(member).flatMap(({ peers }) => peers)]
    return [...this.#listeners.sources(), ...nodes.flatMap((node) => this.#advertisedBy(node))]
  }

  #advertisedBy(node: PeerId): string[] {
    return hostsIn(this.#dependencies.host.nodes.get(node)?.addresses ?? [])
  }

  #ordersOf(member: string): UnitOrder[] {
    return this.#dependencies.running().flatMap(({ order }) => (principalOf(order) === member ? [order] : []))
  }
}

/** Checks whether a node did not answer at all. Its units are then presumed unreachable until the next test. */
function isSilence(error: unknown): boolean {
  return ['PEER_UNREACHABLE', 'CALL_TIMEOUT', 'CONNECTION_LOST'].includes(asRoostError(error).code)
}
