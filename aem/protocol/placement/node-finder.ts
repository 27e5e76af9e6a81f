import { shuffle, type PeerId } from '../../../overlay/index.ts'
import { AVOID_MS, FIND_MS } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { isFinal, shortfallOf, runningUnits } from '../model/index.ts'
import {
  isStopping,
  reasonOf,
  type FindAnswer,
  type InputBytes,
  type JobInputs,
  type Keyring,
  type JobContext,
  type Leadership,
  type ControllerPorts,
  type NodesPort,
} from '../ports/index.ts'
import {
  allocatedBytes,
  arranged,
  unarrangedText,
  volumeInputsOf,
  environmentRank,
  type JobDescription,
} from '../jobspec/index.ts'
import { AllowedNodes, JobPolicy, subjectOf } from '../policy/index.ts'
import { findMisfit } from '../why/index.ts'
import { CandidateCache } from './candidate-cache.ts'
import { hasLargeFolder } from './folder-locality.ts'
import { GangLinks } from './gang-links.ts'
import { InputLocality, nearestFirst, ranksByInput } from './input-locality.ts'
import { LookAhead, prefersSteady } from './look-ahead.ts'
import { mainHolderOf, Nearness } from './nearness.ts'
import type { NodeBlocklist } from './node-blocklist.ts'
import {
  asksForLive,
  asksSensors,
  emptiestFirst,
  largeEnough,
  preemptingFirst,
  shortageOf,
  shuffleBySize,
  eligibleWhere,
  hasNoPreference,
  takesAnyNode,
  whereOf,
} from './node-query.ts'
import type { RemoteQueues } from './remote-queues.ts'
import { placedAmong, ReservedNodes, type Found, type ReservedNodesPorts } from './reserved-nodes.ts'
import { standbyCountOf } from './standby-window.ts'

/** Extra candidates to request, in case some refuse. */
const SPARE_COUNT = 4
/** Extra busy nodes to choose queues from at random, so that jobs do not all wait at the same ones. */
const DRAWN_COUNT = 16
/** Extra candidates for a job with `spread` or `pack`, or that ranks by input. */
const ARRANGED_COUNT = 200
/** Extra candidates for a job that should be near its volume inputs, or whose best-ranked nodes may keep refusing. */
const CHOSEN_COUNT = 50
/** The time limit of the search for more candidates, if those of a gang span several sites. */
const NEARER_MS = 250
/** How many nodes with the same name are checked when looking for a migration target. */
const SAME_NAME_COUNT_MAX = 16
/** How long to avoid a node that denied a job against the forecast. Its copy of the policy may be a moment behind. */
const POLICY_AVOID_MS = 3_000
/** How long a job that leaves a paused node counts against the free node that it expects. It covers a checkpoint. */
const EXPECTED_MS = 600_000

/** The nodes that a job expects to move to, once this attempt has stopped. */
interface ExpectedMove {
  readonly nodes: readonly PeerId[]
  readonly attempt: number
  readonly untilMs: number
}

export interface PlacerPorts
  extends
    ReservedNodesPorts,
    Pick<ControllerPorts, 'misfitOf' | 'allNodes' | 'folderWorkersOf' | 'roundTripMsTo' | 'reachedFrom'> {
  readonly blocklist: Pick<NodeBlocklist, 'avoided'>
  readonly inputs?: JobInputs | undefined
  readonly keys?: Keyring | undefined
}

/** Returns the search with which placement starts, if the job has one unit and takes any matching node. */
export function firstSearchOf(description: JobDescription): Parameters<NodesPort['find']> | undefined {
  if (description.nodes !== 1 || description.array || !hasNoPreference(description)) return undefined
  return [{ where: whereOf(description), count: 1 + SPARE_COUNT }, { timeoutMs: FIND_MS }]
}

/** Finds and orders candidate nodes for a job. It allocates nothing. */
export class NodeFinder {
  readonly #context: JobContext
  readonly #ports: PlacerPorts
  readonly #leadership: Leadership
  readonly #queues: RemoteQueues
  readonly #looksAhead: boolean
  readonly #nearness: Nearness
  readonly reserved: ReservedNodes
  readonly inputs: InputLocality
  readonly links: GangLinks
  readonly candidates: CandidateCache
  /** For each job, the nodes that refused it with a permanent error, and until when to avoid them. */
  readonly #avoided = new WeakMap<ControlledJob, Map<PeerId, number>>()
  readonly #moves = new Map<ControlledJob, ExpectedMove>()

  constructor(
    context: JobContext,
    ports: PlacerPorts,
    leadership: Leadership,
    queues: RemoteQueues,
    { looksAhead = true } = {},
  ) {
    this.#looksAhead = looksAhead
    this.#context = context
    this.#ports = ports
    this.#leadership = leadership
    this.#queues = queues
    this.#nearness = new Nearness(context.runtime.self, ports.roundTripMsTo)
    this.reserved = new ReservedNodes(context, ports)
    this.inputs = new InputLocality(context, ports.inputs, ports.folderWorkersOf)
    this.links = new GangLinks(context, ports)
    this.candidates = new CandidateCache(context.runtime)
  }

  policyOf({ view }: ControlledJob): JobPolicy {
    return new JobPolicy(this.#ports, subjectOf(view))
  }

  /** Returns the key under which a search is cached. Jobs share it only if policies treat them alike. */
  cacheKey(job: ControlledJob, where: string = whereOf(job.view.description)): string {
    // The best nodes for other jobs include those that may leave.
    const kind = this.#looksAhead && prefersSteady(job.view.description) ? 'steady ' : ''
    return kind + where + this.policyOf(job).classKey
  }

  async findFor(job: ControlledJob): Promise<Found> {
    const { attached, reserve, reservation } = job.view.description
    const { origin } = this.#leadership
    if (attached) return (this.#ports.policy && (await this.policyOf(job).denialOn({ id: origin }))) ?? [origin]
    if (reserve) return this.reserved.free(job)
    if (reservation === undefined) return this.#find(job)
    const found = await this.reserved.within(job)
    return this.links.wasCut(job) && Array.isArray(found) ? this.links.filter(job, found) : found
  }

  /**
   * Returns the cached reason why a similar job just found no capacity. Only new jobs use it, because a waiting job is
   * woken when capacity may have changed.
   */
  knownShortage(job: ControlledJob): string | undefined {
    const { view } = job
    return view.state === 'submitted' && takesAnyNode(view) ? this.candidates.shortage(this.cacheKey(job)) : undefined
  }

  /** Returns enough free nodes, best first, or the reason why there are too few. */
  async #find(job: ControlledJob): Promise<readonly PeerId[] | string> {
    const { description } = job.view
    const { envFrom, arrangement } = description
    const rank = description.rank ?? (envFrom && environmentRank(job.view.owner, envFrom))
    const { count, countMin, taken } = shortfallOf(job.view)
    const { blocklist } = this.#ports
    const nodes = new AllowedNodes(this.#context, this.#ports, job.view)
    const unwilling = this.#avoidedBy(job)
    const unfit = new Set([...taken, ...unwilling])
    const { from: left = [], to } = job.view.checkpoints?.move ?? {}
    const bad = new Set([...blocklist.avoided(job.view.owner).keys(), ...left, ...(job.view.faultyNodes ?? [])])
    const isChosen = arrangement !== undefined || ranksByInput(rank)
    const isParticular = rank !== undefined || volumeInputsOf(description).length > 0 || hasLargeFolder(description)
    const spareCount = isChosen ? ARRANGED_COUNT : isParticular || this.links.wasCut(job) ? CHOSEN_COUNT : SPARE_COUNT
    const input = this.inputs.of(job)
    const query = { where: whereOf(description), count: count + spareCount, ...(rank !== undefined && { rank }) }
    try {
      const except = new Set([...unfit, ...bad])
      let answer = await nodes.find(query, { timeoutMs: FIND_MS, except })
      const ahead = new LookAhead(this.#looksAhead ? description : undefined)
      if (
        spareCount < CHOSEN_COUNT &&
        answer.candidates.length >= query.count &&
        !ahead.suffices(answer.candidates, count)
      )
        answer = await nodes.find({ ...query, count: count + CHOSEN_COUNT }, { timeoutMs: FIND_MS, except })
      // Fall back to blocklisted nodes and migration sources, but not if better nodes exist and are merely busy.
      if (bad.size > 0 && answer.candidates.length < countMin && !(await this.#hasEnoughNodes(job, countMin, except)))
        answer = await nodes.find(query, { timeoutMs: FIND_MS, except: unfit })
      // Copies of a service share a node if they must, unless they would need the same port.
      if (description.service && description.service.port === undefined && answer.candidates.length === 0) {
        const { candidates } = await nodes.find(
          { ...query, count: query.count + taken.size },
          { timeoutMs: FIND_MS, except: unwilling },
        )
        const copiesOn = (id: PeerId): number => runningUnits(job.view).filter(({ node }) => node === id).length
        const shared = this.#arranged(job, candidates, count).map(({ id }) => id)
        if (shared.length > 0) return shared.sort((one, other) => copiesOn(one) - copiesOn(other))
      }
      const counts = { takenCount: taken.size, unwillingCount: unwilling.size, badCount: bad.size }
      let shortage =
        answer.candidates.length < countMin
          ? nodes.explain(shortageOf(count, answer, counts, this.#ports.nodes))
          : undefined
      if (shortage !== undefined && this.#ports.misfitOf && taken.size === 0)
        shortage = (await this.#ports.misfitOf({ ...description, nodes: countMin })) ?? shortage
      if (takesAnyNode(job.view) && !asksForLive(description) && unwilling.size === 0)
        this.candidates.note(
          this.cacheKey(job, query.where),
          ahead.best(answer.candidates).map(({ id }) => id),
          shortage,
        )
      if (shortage !== undefined) return shortage
      const available = [...answer.candidates]
      const isSmallSample = spareCount < CHOSEN_COUNT && available.length === query.count
      if (job.view.units.length > 1 && isSmallSample && this.#nearness.isScattered(available)) {
        const limits = { timeoutMs: NEARER_MS, except: new Set([...except, ...available.map(({ id }) => id)]) }
        available.push(...(await nodes.find({ ...query, count: CHOSEN_COUNT }, limits)).candidates)
      }
      const stored = await input
      const roomiest = countMin > 1 && rank === undefined ? emptiestFirst(available) : available
      const ranked = this.#nearness.around(this.#centreOf(job, available, stored), roomiest)
      const nearest = nearestFirst(ahead.breakTies(ranked), stored, { rank, runtime: this.#context.runtime })
      const candidates = description.rank === undefined ? ahead.closingLast(nearest) : nearest
      // A migrating gang returns to as few of its nodes as it can.
      const newFirst = candidates.toSorted(
        (one, other) => Number(left.includes(one.id)) - Number(left.includes(other.id)),
      )
      const linked = this.links.wasCut(job) ? await this.#linked(job, newFirst) : newFirst
      if (typeof linked === 'string') return linked
      const found = this.#arranged(job, linked, count).map(({ id }) => id)
      if (found.length < countMin) {
        const free = `${count} nodes requested, ${answer.candidates.length} available`
        return `${free}; ${unarrangedText(answer.candidates, countMin, arrangement!)}`
      }
      const isFirst =
        to !== undefined &&
        (found.includes(to) || (!arrangement && !this.links.wasCut(job) && (await this.#isFit(to, query, nodes))))
      return isFirst ? [to, ...found.filter((id) => id !== to)] : found
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      return `node search failed: ${reasonOf(thrown)}`
    }
  }

  /** Returns the node that a job should be near: one of its gang, or the source of a large input. */
  #centreOf({ view }: ControlledJob, available: FindAnswer['candidates'], input: InputBytes): PeerId | undefined {
    const { self } = this.#context.runtime
    const source = mainHolderOf(input) ?? (hasLargeFolder(view.description) ? self : undefined)
    if (view.units.length === 1) return source
    const { count, taken } = shortfallOf(view)
    return [...taken][0] ?? this.#nearness.siteFor(count, available, source ?? self)
  }

  /** Returns matching nodes, busy or free, in the order in which the job should join their queues. */
  async findBusy(job: ControlledJob, { wasTried }: { readonly wasTried: boolean }): Promise<readonly PeerId[]> {
    const { description, checkpoints } = job.view
    const { rank, arrangement } = description
    const { countMin: count, taken } = shortfallOf(job.view)
    const { rng } = this.#context.runtime
    const where = eligibleWhere(description)
    const sized = largeEnough(where, description)
    const unfit = new Set([...taken, ...this.#avoidedBy(job), ...(checkpoints?.move?.from ?? [])])
    const except = new Set([
      ...unfit,
      ...this.#ports.blocklist.avoided(job.view.owner).keys(),
      ...(job.view.faultyNodes ?? []),
    ])
    const isLikeOthers = takesAnyNode(job.view) && !wasTried
    const known = isLikeOthers
      ? this.candidates.nodes(this.cacheKey(job, sized)).filter((node) => !except.has(node))
      : []
    if (known.length > 0) return shuffle(known, rng)
    const query = {
      count: count + (arrangement ? ARRANGED_COUNT : DRAWN_COUNT + standbyCountOf(count)),
      ...(rank !== undefined && { rank }),
    }
    const allowed = new AllowedNodes(this.#context, this.#ports, job.view)
    const find = async (text: string, but: ReadonlySet<PeerId>): Promise<FindAnswer['candidates']> =>
      (await allowed.find({ ...query, where: text }, { timeoutMs: FIND_MS, except: but })).candidates
    let candidates = await find(sized, except)
    if (candidates.length < count && except.size > unfit.size) candidates = await find(sized, unfit)
    // A node may be configured to offer more than its hardware has.
    if (candidates.length < count && sized !== where) candidates = await find(where, unfit)
    if (candidates.length < count || asksSensors(description, candidates)) return []
    const inOrder = preemptingFirst(rank === undefined ? shuffleBySize(candidates, rng) : candidates, description)
    // Prefer the queues that the job is already in, so that it does not lose its position.
    const places = this.#queues.get(job)
    const queuedFirst = inOrder.toSorted((one, other) => Number(places.has(other.id)) - Number(places.has(one.id)))
    const linked = this.links.wasCut(job) ? await this.#linked(job, queuedFirst) : queuedFirst
    if (typeof linked === 'string') return []
    const nodes = this.#arranged(job, linked, count).map(({ id }) => id)
    if (isLikeOthers) this.candidates.note(this.cacheKey(job, sized), nodes)
    return nodes
  }

  /** Returns whether a job may wait for a silent node. The user of an interactive job has lost the session by then. */
  mayWait({ view: { description } }: ControlledJob): boolean {
    return (
      description.onNodeLoss === 'rerun' && !(description.interactive || description.reserve || description.service)
    )
  }

  /** Returns whether a job must wait for these nodes anyway, because no other one, up or not, could run a unit. */
  hasNoOtherNode(job: ControlledJob, chosen: readonly PeerId[]): boolean {
    const others = this.#ports.allNodes()?.filter(({ id }) => !chosen.includes(id))
    if (!others || !this.mayWait(job)) return false
    const { arrangement: _arrangement, ...description } = job.view.description
    return others.length === 0 || findMisfit({ ...description, nodes: 1 }, others, this.#context.runtime) !== undefined
  }

  /**
   * Returns whether `count` nodes that a job does not use could each take one of its units: now, or once they are free.
   * Free resources that one job has been told about do not count for the next.
   */
  async hasOtherNode(
    job: ControlledJob,
    { mayBeBusy, count }: { readonly mayBeBusy: boolean; readonly count: number },
  ): Promise<boolean> {
    const { description } = job.view
    const units = description.service ? runningUnits(job.view) : job.view.units
    const lends = `(JobCores >= ${description.cores} && JobMemory >= ${allocatedBytes(description)}) =!= false`
    const eligible = `${largeEnough(eligibleWhere(description), description)} && FreeCores >= 0 && ${lends}`
    const where = `${mayBeBusy ? eligible : whereOf(description)} && (FreeTime > 0) =!= false`
    const except = new Set([...units.flatMap(({ node }) => node ?? []), ...this.#avoidedBy(job)])
    const nodes = new AllowedNodes(this.#context, this.#ports, job.view)
    const { nowMs } = this.#context.runtime
    for (const [other, { attempt, untilMs }] of this.#moves) {
      const hasMoved = other.view.attempt > attempt && other.view.state === 'running'
      if (other === job || hasMoved || isFinal(other.view.state) || untilMs <= nowMs) this.#moves.delete(other)
    }
    const query = { where, count: mayBeBusy ? count : count + this.#moves.size + SPARE_COUNT }
    const { candidates } = await nodes.find(query, { timeoutMs: FIND_MS, except })
    if (mayBeBusy) return candidates.length >= count
    const fitting = candidates.filter((candidate) => this.#fitsBesideMoves(job, candidate)).map(({ id }) => id)
    if (fitting.length < count) return false
    this.#moves.set(job, { nodes: fitting.slice(0, count), attempt: job.view.attempt, untilMs: nowMs + EXPECTED_MS })
    return true
  }

  #fitsBesideMoves(job: ControlledJob, { id, attributes }: FindAnswer['candidates'][number]): boolean {
    const others = [...this.#moves].flatMap(([other, { nodes }]) => (nodes.includes(id) && other !== job ? other : []))
    if (others.length === 0) return true
    const all = [job, ...others].map(({ view }) => view.description)
    const fits = (name: string, amounts: readonly number[]): boolean =>
      amounts.reduce((sum, amount) => sum + amount) <= Number(attributes[name] ?? Infinity)
    return (
      !all.some(({ exclusive }) => exclusive) &&
      fits(
        'FreeCores',
        all.map(({ cores }) => cores),
      ) &&
      fits(
        'FreeMemory',
        all.map((one) => allocatedBytes(one)),
      ) &&
      fits(
        'FreeGpus',
        all.map(({ gpus }) => gpus?.count ?? 0),
      )
    )
  }

  /** Returns whether `count` nodes could run the job, now or once they are free. */
  async #hasEnoughNodes({ view }: ControlledJob, count: number, except: ReadonlySet<PeerId>): Promise<boolean> {
    const query = { where: largeEnough(eligibleWhere(view.description), view.description), count }
    const nodes = new AllowedNodes(this.#context, this.#ports, view)
    return (await nodes.find(query, { timeoutMs: FIND_MS, except })).candidates.length >= count
  }

  async #linked(job: ControlledJob, candidates: FindAnswer['candidates']): Promise<FindAnswer['candidates'] | string> {
    const linked = await this.links.filter(
      job,
      candidates.map(({ id }) => id),
    )
    return typeof linked === 'string' ? linked : candidates.filter(({ id }) => linked.includes(id))
  }

  /** Orders candidates by `spread` or `pack`. Returns too few if the constraint cannot be met. */
  #arranged(job: ControlledJob, candidates: FindAnswer['candidates'], count: number): FindAnswer['candidates'] {
    const { arrangement } = job.view.description
    if (!arrangement) return candidates
    const beside = placedAmong(this.#ports.nodes, shortfallOf(job.view).taken)
    // The job may now have fewer nodes than the minimum number of values that it must be spread over.
    const placesMin = Math.min(arrangement.placesMin ?? 0, beside.length + count)
    return arranged(candidates, count, { ...arrangement, ...(placesMin > 0 && { placesMin }) }, beside)
  }

  /** Returns whether a specific node matches a query. */
  async #isFit(node: PeerId, { where }: { readonly where: string }, nodes: AllowedNodes): Promise<boolean> {
    const name = this.#ports.nodes.get(node)?.attributes?.['Name']
    if (typeof name !== 'string') return false
    const query = { where: `(${where}) && Name == ${JSON.stringify(name)}`, count: SAME_NAME_COUNT_MAX }
    const { candidates } = await nodes.find(query, { timeoutMs: FIND_MS })
    return candidates.some(({ id }) => id === node)
  }

  avoid(job: ControlledJob, node: PeerId, { isPolicy }: { readonly isPolicy?: boolean }): void {
    const avoided = this.#avoided.get(job) ?? new Map<PeerId, number>()
    this.#avoided.set(job, avoided.set(node, this.#context.runtime.nowMs + (isPolicy ? POLICY_AVOID_MS : AVOID_MS)))
  }

  isAvoided(job: ControlledJob, node: PeerId): boolean {
    const isFaulty = job.view.faultyNodes?.includes(node) === true
    return isFaulty || this.#ports.blocklist.avoided(job.view.owner).has(node) || this.#avoidedBy(job).has(node)
  }

  #avoidedBy(job: ControlledJob): ReadonlySet<PeerId> {
    const { nowMs } = this.#context.runtime
    const avoided = [...(this.#avoided.get(job) ?? [])].filter(([, untilMs]) => untilMs > nowMs)
    return new Set(avoided.map(([node]) => node))
  }
}
