import {
  checkAttributes,
  isAway,
  lastSeenAtMs,
  parseSignedStatement,
  presenceOf,
  RoostError,
  shape,
  ticketLabelsShape,
} from '../../overlay/index.ts'
import type { Caller, Candidate, Member, NodeInfo, Lending, WholeGrid, Workload } from '../../overlay/contract/index.ts'
import { steadyClock } from '../clock/index.ts'
import { decode } from '../codec/index.ts'
import { parseLabel } from '../config/index.ts'
import type { DaemonRecovery } from '../recovery/index.ts'
import type { GridPolicy } from '../policy/index.ts'
import type {
  AvailabilityReport,
  Core,
  DoctorReply,
  FindReply,
  FindRequest,
  FoundNode,
  Invite,
  LabelsRequest,
  MaintenanceRequest,
  MaintenanceWindows,
  NetCheck,
  NetConnection,
  NetLink,
  NodeReport,
  PolicyOptions,
  PolicyReport,
  Status,
} from '../api/index.ts'
import {
  checkHealth,
  checkNetwork,
  describeReach,
  listLinks,
  measureLink,
  type HealthDependencies,
  TURNED_AWAY,
} from './health/index.ts'
import type { MaintenancePlan } from './maintenance.ts'
import {
  listOutages,
  type AbsentNodes,
  type Departure,
  type KnownNodes,
  type OwnAvailability,
} from './presence/index.ts'
import type { SelfDescription } from './self-description.ts'
import { isOverloaded } from './overload.ts'
import { forwardInvite, issuesFor, issueWithDeputies } from './membership/index.ts'

/** The size limit for a signed invitation request. */
const INVITE_BYTES_MAX = 65_536

/** The timeout for fetching a node's dynamic attributes. */
const LIVE_MS_MAX = 2_000

const inviteBody = shape.record({
  ttlMs: shape.optional(shape.real),
  uses: shape.optional(shape.real),
  role: shape.optional(shape.oneOf('member', 'node')),
  labels: shape.optional(ticketLabelsShape),
})

export interface CoreDependencies extends HealthDependencies {
  readonly grid: WholeGrid
  readonly absent: AbsentNodes
  readonly remembered: KnownNodes
  readonly self: SelfDescription
  readonly maintenance: MaintenancePlan
  readonly availability: OwnAvailability
  readonly departure: Departure
  readonly recovery: () => Promise<DaemonRecovery>
  readonly lending: Lending
  readonly policy: GridPolicy
  /** Stops the daemon. `leave` also removes it from the grid. */
  readonly stop: (how: 'shutdown' | 'leave') => void
  readonly about: {
    readonly version: string
    readonly commit?: string | undefined
    readonly dataDir: string
    readonly startedAtMs: number
    readonly api: () => string
  }
}

/** Implements the operations behind the core API routes. */
export class DaemonCore implements Core {
  readonly #parts: CoreDependencies

  constructor(parts: CoreDependencies) {
    this.#parts = parts
  }

  status(): Status {
    const { discovery, network, vo, plugins, maintenance, lending, about } = this.#parts
    const nodes = { alive: 0, suspect: 0, dead: 0, left: 0 }
    for (const { state } of [...discovery.list(), ...this.#unlisted()]) nodes[state]++
    const warnings = plugins.all().flatMap(({ running }) => running.warnings?.() ?? [])
    const away = discovery
      .list()
      .filter(isAway)
      .map((node) => ({
        id: node.id,
        name: node.name,
        state: node.state,
        lastSeenAtMs: lastSeenAtMs(node, network.runtime),
        ...(node.protocol !== undefined && { protocol: node.protocol }),
      }))
    const { isTurnedAway } = this.#parts.link
    const waiting = this.#parts.migration.check()
    if (waiting) warnings.push(`${waiting.detail}; ${waiting.hint}`)
    if (isTurnedAway) warnings.push(`${TURNED_AWAY.detail}; see \`roost doctor\``)
    for (const { message, hint } of this.#parts.otherVersions.mismatches()) warnings.push(`${message}; ${hint}`)
    const unreachedPeers = isTurnedAway || waiting?.state === 'failed' ? [] : this.#parts.reconnection.unreached()
    return {
      id: network.self,
      name: discovery.own().name,
      version: about.version,
      commit: about.commit,
      pid: process.pid,
      startedAtMs: about.startedAtMs,
      wallMs: Date.now(),
      dataDir: about.dataDir,
      addresses: [...network.addresses()],
      reach: describeReach(network.reach(), this.#parts).state,
      ...(unreachedPeers.length > 0 && { unreachedPeers }),
      api: about.api(),
      ...(this.#parts.client && { isClient: true, gateway: this.#parts.client.lastGateway?.name }),
      grid: {
        name: vo.name,
        fingerprint: vo.fingerprint,
        isAuthority: vo.isAuthority,
        certificateNotAfterMs: vo.expiresAtMs,
        ...(vo.roster.view.standingOf('node', network.self) === 'revoked' && { isRevoked: true }),
      },
      nodes,
      ...((discovery.hasSeveralCells?.() || this.#parts.client?.isListPartial) && { hasSeveralCells: true }),
      ...(away.length > 0 && { away }),
      ...(warnings.length > 0 && { warnings }),
      maintenance: [...maintenance.windows()],
      ...(lending.refusal !== undefined && { pause: { reason: lending.refusal } }),
      ...(lending.pause && { pause: lending.pause }),
      plugins: plugins
        .states()
        .map(({ error, ...state }) => ({ ...state, ...(error && { error: error.message, hint: error.hint }) })),
    }
  }

  outages(): ReturnType<Core['outages']> {
    const { groups, discovery, plugins, link, vo, network } = this.#parts
    // To a machine that is no longer in the grid, all others seem to be down.
    const standing = vo.roster.view.standingOf('node', network.self)
    if (link.isTurnedAway || standing === 'revoked' || standing === 'unknown') return Promise.resolve([])
    return listOutages({ groups, nodes: discovery, workload: plugins.service<Workload | undefined>('roost.workload') })
  }

  nodes(): readonly NodeReport[] {
    return this.#reportAll(this.#parts.discovery.list())
  }

  absentNodes(): ReturnType<Core['absentNodes']> {
    return this.#parts.remembered.listSigned().map((node) => ({ ...report(node), signed: node.signed }))
  }

  #unlisted(): NodeInfo[] {
    return this.#parts.client ? [] : this.#parts.absent.unlisted()
  }

  async allNodes(): ReturnType<Core['allNodes']> {
    const { nodes, unreached } = await this.#parts.grid.census()
    return {
      nodes: this.#reportAll([...nodes, ...this.#unlisted()]),
      ...(unreached.length > 0 && { unreached: [...unreached] }),
    }
  }

  /** Returns this node, unless it is a client, followed by the others sorted by name. */
  #reportAll(nodes: readonly NodeInfo[]): NodeReport[] {
    const isOther = ({ id }: NodeInfo): number => Number(id !== this.#parts.network.self)
    const sorted = nodes.toSorted(
      (one, other) =>
        isOther(one) - isOther(other) ||
        one.name.localeCompare(other.name, 'en', { numeric: true }) ||
        (one.id < other.id ? -1 : 1),
    )
    return sorted.map((node) => this.#withStanding(report(node)))
  }

  #withStanding(node: NodeReport): NodeReport {
    return this.#parts.vo.roster.view.standingOf('node', node.id) === 'revoked' ? { ...node, isRevoked: true } : node
  }

  async gateway(): Promise<string> {
    return this.#parts.client?.gateway() ?? this.#parts.network.self
  }

  readonly search: Core['search'] = (query, options) => this.#parts.discovery.find(query, options)

  async node(idOrName: string): Promise<NodeReport> {
    const node = await this.#parts.grid.resolve(idOrName)
    const { candidates } = await this.#parts.discovery.find(
      { where: 'true', count: 1 },
      { timeoutMs: LIVE_MS_MAX, among: new Set([node.id]) },
    )
    return this.#withStanding(report(node, candidates[0]?.attributes))
  }

  async find(request: FindRequest, signal: AbortSignal, onNode?: (node: FoundNode) => void): Promise<FindReply> {
    const { where, rank, count, timeoutMs } = request
    const { discovery, vo } = this.#parts
    const { candidates, rejections, explanation } = await discovery.find(
      { where, count, ...(rank !== undefined && { rank }) },
      {
        timeoutMs,
        signal,
        // On an overloaded machine, earlier round trips say little about these.
        skipsStragglers: !request.isPatient && !isOverloaded(),
        ...(onNode && { onCandidate: (candidate) => onNode(found(candidate)) }),
      },
    )
    const { ruledOutCount, unfitCount, silentCount, boxes, grouping, elapsedMs } = explanation
    const unanswered = rejections
      .filter(({ reason }) => reason === 'silent')
      .map(({ id }) => ({ id, name: discovery.get(id)?.name ?? vo.roster.view.nodes.get(id)?.name ?? id }))
    return {
      nodes: candidates.map(found),
      rejected: { static: ruledOutCount, dynamic: unfitCount, silent: silentCount },
      ...(unanswered.length > 0 && { unanswered }),
      explanation: { ...explanation, boxes: [...boxes], grouping: [...grouping], elapsedMs: Math.round(elapsedMs) },
    }
  }

  async invite(signed: Uint8Array, caller?: Caller): Promise<Invite> {
    const { vo } = this.#parts
    const request = parseSignedStatement(decode(signed, { bytesMax: INVITE_BYTES_MAX }))
    const { id: requester, login: session = requester } = vo.trust.check(request, 'vo.invite', { fresh: true })
    const terms = inviteBody(request.statement.body ?? {}, 'body')
    const labels = (terms.labels ?? []).map((label) => parseLabel(label))
    checkAttributes(Object.fromEntries(labels.map(({ name, value }) => [name, value])))
    this.#parts.policy.authorizeInvitation(requester, terms)
    if (issuesFor(vo, caller)) return issueWithDeputies(this.#parts, { ...terms, requester, session })
    return forwardInvite(this.#parts, signed, caller)
  }

  async label({ set, remove, force }: LabelsRequest): Promise<NodeReport> {
    const { discovery, self } = this.#parts
    const changes = { set, removed: remove }
    // Validate the result before persisting anything.
    checkAttributes(self.preview(changes))
    const hidden = force ? [] : self.hiddenBy(set, discovery.get(this.#parts.network.self)?.attributes)
    if (hidden.length > 0)
      throw new RoostError('CONFLICT', `a label would replace ${hidden.join(', ')}`, {
        hint: 'choose another name, or use `roost node label --force` if the measurement is wrong',
      })
    await self.change(changes)
    discovery.update({ attributes: self.attributes() })
    return report(discovery.get(this.#parts.network.self)!)
  }

  availability(): AvailabilityReport {
    return this.#parts.availability.report()
  }

  async setAvailability(setting: AvailabilityReport['setting']): Promise<AvailabilityReport> {
    const { availability, client, discovery, self } = this.#parts
    if (client)
      throw new RoostError('CONFLICT', 'this machine is a client, so no other depends on its availability', {
        hint: 'run the command on a node',
      })
    await availability.choose(setting)
    discovery.update({ attributes: self.attributes() })
    return availability.report()
  }

  async drain(request: MaintenanceRequest): Promise<MaintenanceWindows> {
    await this.#parts.maintenance.add(request)
    return this.#publishMaintenance()
  }

  async undrain(): Promise<MaintenanceWindows> {
    await this.#parts.maintenance.end()
    return this.#publishMaintenance()
  }

  policy(): PolicyReport {
    return this.#parts.policy.report()
  }

  async setPolicy(text: string, options?: PolicyOptions): Promise<PolicyReport> {
    const warnings = await this.#parts.policy.set(text, options)
    return { ...this.policy(), warnings }
  }

  doctor(): Promise<DoctorReply> {
    return checkHealth(this.#parts)
  }

  members(): Member[] {
    return this.#parts.vo.knownMembers()
  }

  netCheck(): Promise<NetCheck> {
    return checkNetwork(this.#parts)
  }

  netConnect(address: string): Promise<NetConnection> {
    return this.#parts.reconnection.connect(address)
  }

  netLinks(node?: string): Promise<NetLink[]> {
    return listLinks(this.#parts, node)
  }

  netProbe(node: string, signal: AbortSignal): Promise<NetLink> {
    return measureLink(this.#parts, node, signal)
  }

  block(peers: readonly string[]): void {
    this.#parts.network.block(peers)
  }

  async shutdown({ handsOver }: { readonly handsOver: boolean }): ReturnType<Core['shutdown']> {
    const { departure, plugins, reconnection, recovery, stop } = this.#parts
    const needed = await departure.handOver({ yields: handsOver })
    const reported = reconnection.others().length > 0 ? needed : []
    // An upgrade may have replaced the code that has not been loaded yet.
    const loaded = reported.length > 0 ? await recovery().catch(() => undefined) : undefined
    const stopWarnings = plugins.service<Workload | undefined>('roost.workload')?.stopWarnings?.() ?? []
    stop('shutdown')
    return {
      unavailable: loaded?.titlesOf(reported) ?? reported.map(({ kind, name }) => `${kind}.${name}`),
      stopWarnings,
    }
  }

  leave(): void {
    this.#parts.stop('leave')
  }

  /**
   * Publishes the maintenance state in this node's descriptor, which also wakes waiting jobs, and returns the windows.
   */
  #publishMaintenance(): MaintenanceWindows {
    const { discovery, self, maintenance } = this.#parts
    discovery.update({ attributes: self.attributes() })
    return { windows: [...maintenance.windows()] }
  }
}

function report(node: NodeInfo, live?: NodeInfo['attributes']): NodeReport {
  const { id, name, state, sinceMs, sequence, addresses, attributes } = node
  const clock = { nowMs: steadyClock.nowMs, wallMs: Date.now() }
  const elapsedMs = node.lastSeenAtMs === undefined ? clock.nowMs - sinceMs : clock.wallMs - node.lastSeenAtMs
  return {
    id,
    name,
    state,
    sinceMs: Math.max(0, Math.round(elapsedMs)),
    ...presenceOf(node, clock),
    sequence,
    addresses: [...addresses],
    attributes: mutable(live ?? attributes),
  }
}

function found({ id, name, rank, attributes }: Candidate): FoundNode {
  return { id, name, rank, attributes: mutable(attributes) }
}

/** Casts attributes to the API schema's type, which has no read-only arrays. */
function mutable(attributes: NodeInfo['attributes']): NodeReport['attributes'] {
  return { ...attributes } as NodeReport['attributes']
}
