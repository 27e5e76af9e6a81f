import type { Host, NodeInfo } from '../../../overlay/contract/index.ts'
import { isAway, lastSeenAtMs, RoostError, type PeerId, type Runtime } from '../../../overlay/index.ts'
import {
  describePause,
  describeStatus,
  explain,
  isFinal,
  isGrowing,
  longestOf,
  parseCapacityReport,
  attributeWarnings,
  readDescription,
  requirementOf,
  shortfallOf,
  stateText,
  submittedIdOf,
  waitText,
  type CapacityReport,
  type Explained,
  type JobAgent,
  type JobDescription,
  type JobId,
  type JobPolicy,
  type JobView,
  type LogGroups,
  type NodeFacts,
  type Shortfall,
  type UnitWait,
} from '../../protocol/index.ts'
import {
  avoidedSchema,
  boundedJson,
  forgivenSchema,
  forwardedInit,
  waitSchema,
  whySchema,
  type AvoidedNodes,
  type NodeCapacity,
  type Why,
} from '../http/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'
import type { JobApi } from './jobs.ts'
import type { LocalUnitApi } from './local-units.ts'

/** Maximum number of nodes in an explanation. A larger grid is sampled, and the result is marked as incomplete. */
export const WHY_NODES_MAX = 500
/** Number of matching nodes to search for when sampling. They are the most informative. */
const MATCHING_COUNT = 100
/** Timeout for each of the two rounds of requests: attributes, then allocations. */
const ASK_MS = 3_000
/** The limits of the search for all offers. It ends as soon as every node has answered or failed. */
const OFFERS_COUNT_MAX = 100_000
const OFFERS_MS = 60_000
/**
 * Maximum number of busy nodes to ask when they will have capacity, and of free nodes to ask what they have reserved.
 * Other nodes are explained without these details.
 */
const CAPACITY_QUERIES_MAX = 32
/** Maximum number of starting units whose wait reason is fetched. Others usually share the reason or start soon. */
const WAITS_ASKED_MAX = 8
const WAIT_BYTES_MAX = 4_096
/** Maximum number of concurrent explanations, since each contacts hundreds of nodes. Further requests get `BUSY`. */
const AT_ONCE_MAX = 4
/** Size limit for a capacity report. `WHY_BYTES_MAX` allows an explanation with long reasons for 500 nodes. */
const CAPACITY_BYTES_MAX = 262_144
const WHY_BYTES_MAX = 4_194_304

export interface WhyDependencies {
  readonly self: PeerId
  readonly readers: ApiDependencies['readers']
  readonly policyOf: ApiDependencies['policyOf']
  readonly requireWithinQueue: ApiDependencies['requireWithinQueue']
  readonly nodes: Host['nodes']
  readonly grid: Pick<Host['grid'], 'census'>
  readonly runtime: Host['runtime']
  readonly agent: Pick<
    JobAgent,
    | 'answersFor'
    | 'view'
    | 'find'
    | 'refusals'
    | 'places'
    | 'estimate'
    | 'activeElements'
    | 'service'
    | 'quotaWait'
    | 'capacityReport'
    | 'avoided'
    | 'forgive'
    | 'leaderships'
  >
  readonly logGroups: Pick<LogGroups, 'replicasOf' | 'ownLeader'>
  readonly controllers: Pick<ControllerClient, 'ask' | 'askEach' | 'resolve'>
  readonly jobs: Pick<JobApi, 'show'>
  readonly localUnits: Pick<LocalUnitApi, 'unitWait'>
}

/** Explains why a job is not running, by querying the nodes' current state and grouping them by obstacle. */
export class JobExplainer {
  readonly #dependencies: WhyDependencies
  #underWayCount = 0

  constructor(dependencies: WhyDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Explains a submitted job. The request is forwarded to the controller, which knows which nodes refused the job. For
   * a job that is running or has ended, only a headline is returned, unless the job is waiting to grow.
   */
  async ofJob(prefix: string, call: ApiRequest): Promise<Why> {
    const { agent, controllers, jobs } = this.#dependencies
    const shown = await jobs.show(prefix, call)
    const {
      id,
      state,
      status,
      interruption,
      cancelling,
      reason,
      description,
      isStale,
      owner,
      submittedBy = owner,
      units,
    } = shown
    if (isStale && this.#dependencies.readers.mayRead({ id, owner: submittedBy }, call)) {
      const headline = isFinal(state)
        ? 'it has ended'
        : `its controller cannot be reached, so nothing is started or recorded for it: ${shown.staleReason}`
      return {
        job: { id, state, status, interruption, cancelling, reason },
        ...settled(headline, description ?? { nodes: units.length }),
      }
    }
    if (description === undefined)
      throw new RoostError(
        'DENIED',
        `only its owner may ask why job ${id} is not running, because the answer reveals its requirements`,
        {
          hint: 'see its owner and state with `roost show JOB`',
        },
      )
    if (!(await agent.answersFor(submittedIdOf(id)))) {
      const { controller } = await controllers.resolve(submittedIdOf(id))
      const response = await controllers.ask(controller, `/jobs/${id}/why`, forwardedInit(call))
      return whySchema.parse(await boundedJson(response, WHY_BYTES_MAX))
    }
    const view = agent.service(id)?.view ?? (await agent.find(id))
    const why = await this.#ofView(interruption ? { ...view, reason } : view, call)
    const estimate = agent.estimate(view)
    const job = (interruption ?? cancelling) && { id, state, status, interruption, cancelling, reason }
    return { ...why, ...(job && { job }), ...(estimate && { estimate }) }
  }

  async #ofView(view: JobView, call: ApiRequest): Promise<Why> {
    const { agent, nodes } = this.#dependencies
    const { id, owner, state, reason } = view
    const policy = this.#dependencies.policyOf(view)
    const job = { id, state, status: stateText(view), reason }
    const pause = describePause(view, (node) => nodes.get(node))
    const status = pause ?? describeStatus(view, (node) => nodes.get(node)?.name || node)
    const quota = agent.quotaWait(id)
    if (quota !== undefined)
      return { job, ...settled(`${status ?? 'it is waiting for quota'}; ${quota}`, view.description) }
    if (status !== undefined && isGrowing(view)) {
      const shortfall = shortfallOf(view)
      const explained = await this.#explain(view.description, call, { jobId: id, owner, shortfall, policy })
      const wanted = `${shortfall.count} more ${shortfall.count === 1 ? 'unit' : 'units'} requested`
      return { job, ...whyOf({ ...explained, headline: `${status}; ${wanted}: ${explained.headline}` }) }
    }
    const wait = longestOf(await this.#waits(view, call))
    const waiting = wait ? `; ${waitText(wait, view.array ? 'an element' : 'it')}` : ''
    if (status !== undefined)
      return { job, ...settled(status + waiting, view.description), ...(wait && 'activity' in wait && wait) }
    const shortfall = shortfallOf(view)
    const explained = await this.#explain(view.description, call, { jobId: id, owner, shortfall, policy })
    return { job, ...whyOf({ ...explained, headline: explained.headline + waiting }) }
  }

  /** Explains a description that has not been submitted. Requests from peers are denied. */
  async ofDescription(raw: unknown, call: ApiRequest): Promise<Why> {
    if (call.caller.via === 'peer') throw new RoostError('DENIED', 'send this request to your local node')
    const [description, owner] = [readDescription(raw), call.caller.member?.id]
    if (owner !== undefined) this.#dependencies.requireWithinQueue(owner, description)
    const policy = owner === undefined ? undefined : this.#dependencies.policyOf({ owner, description })
    // A service starts with its first copy, and the others can share that node.
    const placed = description.service ? { ...description, nodes: 1 } : description
    const why = whyOf(await this.#explain(placed, call, { owner, policy }))
    const warnings = await attributeWarnings(description, this.#dependencies.nodes)
    return { ...why, ...(warnings.length > 0 && { warnings }) }
  }

  /** Returns the attributes of the nodes that run jobs, with the `Cores` and `Memory` that they offer to jobs. */
  async offers({ caller, signal }: ApiRequest): Promise<Record<string, unknown>[]> {
    if (caller.via === 'peer') throw new RoostError('DENIED', 'send this request to your local node')
    const query = { where: 'FreeCores >= 0 && Production =!= false', count: OFFERS_COUNT_MAX }
    const { candidates } = await this.#dependencies.nodes.find(query, { timeoutMs: OFFERS_MS, signal })
    const reports = await this.#fetchCapacities(candidates.map(({ id }) => id))
    return candidates.map(({ id, attributes }) => {
      const capacity = reports.get(id)?.capacity
      return { ...attributes, ...(capacity && { Cores: capacity.cores, Memory: capacity.memoryBytes }) }
    })
  }

  /**
   * Returns this node's blocklist for a member, merged with that of the node that has taken over its jobs, if any.
   */
  async avoided(
    call: ApiRequest,
    member = call.caller.via === 'peer' ? undefined : call.caller.member?.id,
  ): Promise<AvoidedNodes> {
    const { agent, nodes, runtime } = this.#dependencies
    const query = member === undefined ? '' : `?member=${encodeURIComponent(member)}`
    const answer = await this.#askLeader('GET', `/avoided${query}`, call)
    const avoided = agent.avoided(member)
    const there = answer === undefined ? [] : avoidedSchema.parse(answer).nodes
    const here = [...avoided].map(([id, { jobs, untilMs }]) => ({
      id,
      name: nodes.get(id)?.name ?? '',
      jobs: [...jobs],
      leftMs: untilMs - runtime.nowMs,
    }))
    return { nodes: [...here, ...there.filter(({ id }) => !avoided.has(id))] }
  }

  /**
   * Removes a node from the blocklist, both here and on the current controller of this node's jobs. A peer may request
   * this only if this node controls the peer's jobs. Returns whether the node was listed.
   */
  async forgive(node: PeerId, call: ApiRequest): Promise<boolean> {
    const { agent } = this.#dependencies
    const { caller } = call
    if (caller.via === 'peer' && !agent.leaderships.some(({ origin }) => origin === caller.peer))
      throw new RoostError('DENIED', "a peer may not change this node's blocklist")
    const wasAvoided = agent.forgive(node)
    const answer = await this.#askLeader('DELETE', `/avoided/${encodeURIComponent(node)}`, call)
    return wasAvoided || (answer !== undefined && forgivenSchema.parse(answer).wasAvoided)
  }

  /** Forwards a request to the node that took over this node's jobs. Returns undefined if none did, or for a peer. */
  async #askLeader(method: string, path: string, { caller, signal }: ApiRequest): Promise<unknown> {
    const { self, logGroups, controllers } = this.#dependencies
    // Check for replicas first, because `ownLeader` would create a missing job log group.
    if (caller.via === 'peer' || logGroups.replicasOf(self).length <= 1) return undefined
    const leader = await logGroups.ownLeader()
    if (leader === self) return undefined
    const inTime = AbortSignal.any([signal, AbortSignal.timeout(ASK_MS)])
    return boundedJson(await controllers.ask(leader, path, { method, signal: inTime }), WHY_BYTES_MAX)
  }

  /** Returns this node's capacity and allocations. */
  capacityReport(): NodeCapacity {
    return structuredClone(this.#dependencies.agent.capacityReport()) as NodeCapacity
  }

  async #explain(
    description: JobDescription,
    { signal }: ApiRequest,
    {
      jobId,
      owner,
      shortfall,
      policy,
    }: {
      readonly owner: string | undefined
      readonly policy: JobPolicy | undefined
      readonly jobId?: JobId
      readonly shortfall?: Shortfall
    },
  ): Promise<Explained> {
    if (this.#underWayCount >= AT_ONCE_MAX)
      throw new RoostError('BUSY', 'too many `why` requests are in progress', { hint: 'try again in a few seconds' })
    this.#underWayCount++
    try {
      const { runtime } = this.#dependencies
      const { facts: seen, isWhole: isComplete } = await this.#look(description, { jobId, owner, signal })
      const denials = await policy?.denialsOn(seen.filter(({ hasAnswered }) => hasAnswered))
      const facts = seen.map((node) => ({ ...node, denial: denials?.get(node.id) ?? policy?.denial }))
      const coverage = { nodesCount: facts.length, isWhole: isComplete }
      const first = explain(description, facts, { coverage, runtime, shortfall })
      const asked = ['busy', 'free'].flatMap((wanted) =>
        first.nodes.filter(({ kind }) => kind === wanted).slice(0, CAPACITY_QUERIES_MAX),
      )
      if (asked.length === 0) return first
      const reports = await this.#fetchCapacities(asked.map(({ id }) => id))
      const informed = facts.map((node) => (reports.has(node.id) ? { ...node, report: reports.get(node.id)! } : node))
      return explain(description, informed, { coverage, runtime, shortfall })
    } finally {
      this.#underWayCount--
    }
  }

  /** Collects the current state of the nodes, including those that do not respond. */
  async #look(
    description: JobDescription,
    {
      jobId,
      owner,
      signal,
    }: { readonly owner: string | undefined; readonly jobId: JobId | undefined; readonly signal: AbortSignal },
  ): Promise<{ facts: readonly NodeFacts[]; isWhole: boolean }> {
    const { self, nodes, grid, agent, runtime } = this.#dependencies
    const limits = { timeoutMs: ASK_MS, signal }
    const everyone = await nodes.find({ where: 'true', count: WHY_NODES_MAX }, limits)
    const isComplete = everyone.explanation.complete
    const fitting = isComplete
      ? []
      : [await nodes.find({ where: requirementOf(description), count: MATCHING_COUNT }, limits)]
    const refusals = jobId === undefined ? new Map<never, never>() : agent.refusals(jobId)
    const places = jobId === undefined ? new Map<never, never>() : await agent.places(jobId)
    const avoided = agent.avoided(owner)
    const facts = new Map<PeerId, NodeFacts>()
    for (const { id, name, attributes } of [...fitting, everyone].flatMap(({ candidates }) => candidates)) {
      const refusal = refusals.get(id)
      const bad = avoided.get(id)
      const queued = places.get(id)
      facts.set(id, {
        id,
        name,
        state: 'alive',
        attributes,
        hasAnswered: true,
        ...(queued && { queued }),
        ...(refusal && { refusal: { reason: refusal.reason, agoMs: runtime.nowMs - refusal.atMs } }),
        ...(bad && { avoided: { jobsCount: bad.jobs.length, leftMs: bad.untilMs - runtime.nowMs } }),
      })
    }
    const silent = new Set(everyone.rejections.filter(({ reason }) => reason === 'silent').map(({ id }) => id))
    for (const node of isComplete ? (await grid.census()).nodes : nodes.list())
      if (!facts.has(node.id) && (silent.has(node.id) || isMissing(node))) facts.set(node.id, silentOne(node, runtime))
    if (description.attached) {
      const origin = (jobId && agent.view(jobId)?.controller) ?? self
      return { facts: [...facts.values()].filter(({ id }) => id === origin), isWhole: true }
    }
    return { facts: [...facts.values()].slice(0, WHY_NODES_MAX), isWhole: isComplete && facts.size <= WHY_NODES_MAX }
  }

  /** Asks the nodes of units what they wait for, such as a batch queue or disk space. Omits nodes that do not respond. */
  async #waits(view: JobView, call: ApiRequest): Promise<UnitWait[]> {
    const { self, agent, nodes, controllers, localUnits } = this.#dependencies
    // The newest elements are the last to start.
    const units = view.array
      ? agent
          .activeElements(view.id)
          .flatMap((element) => element.units)
          .toReversed()
      : view.units
    const starting = units.filter(({ state }) => state === 'starting')
    const running = units.filter(({ state, node }) => state === 'running' && nodes.get(node!)?.state === 'alive')
    const signal = AbortSignal.any([call.signal, AbortSignal.timeout(ASK_MS)])
    const asked = await Promise.allSettled(
      [...starting, ...running].slice(0, WAITS_ASKED_MAX).map(async ({ node, unitId }) => {
        if (node === self) return localUnits.unitWait(unitId!, call)
        const response = await controllers.ask(node!, `/units/${unitId}/wait`, forwardedInit({ ...call, signal }))
        return waitSchema.parse(await boundedJson(response, WAIT_BYTES_MAX)).wait
      }),
    )
    return asked.flatMap((result) => (result.status === 'fulfilled' && result.value ? [result.value as UnitWait] : []))
  }

  /** Fetches capacity reports from the given nodes, omitting those that do not respond. */
  async #fetchCapacities(ids: readonly PeerId[]): Promise<ReadonlyMap<PeerId, CapacityReport>> {
    const { self, agent, controllers } = this.#dependencies
    const read = async (response: Response, id: PeerId): Promise<[PeerId, CapacityReport]> => [
      id,
      parseCapacityReport(await boundedJson(response, CAPACITY_BYTES_MAX)),
    ]
    const others = ids.filter((id) => id !== self)
    const reports = new Map(
      others.length === 0 ? [] : (await controllers.askEach(others, '/room', read, { timeoutMs: ASK_MS })).values,
    )
    return ids.includes(self) ? reports.set(self, agent.capacityReport()) : reports
  }
}

function isMissing(node: NodeInfo): boolean {
  return node.state === 'suspect' || node.state === 'dead' || isAway(node)
}

function silentOne(node: NodeInfo, clock: Pick<Runtime, 'nowMs' | 'wallMs'>): NodeFacts {
  const { id, name, state, attributes, protocol } = node
  const away = isAway(node) && { awayMs: Math.max(0, clock.wallMs - lastSeenAtMs(node, clock)) }
  return { id, name, state: state === 'left' ? 'dead' : state, attributes, protocol, hasAnswered: false, ...away }
}

function settled(headline: string, { nodes }: Pick<JobDescription, 'nodes'>): Omit<Why, 'job'> {
  return { headline, wantedCount: nodes, matchingCount: 0, groups: [], conditions: [], nodes: [], isWhole: true }
}

/** Returns a deep copy of an explanation with the API's type. */
function whyOf(explained: Explained): Why {
  return structuredClone(explained) as Why
}
