import { shuffle, type PeerId } from '../../../overlay/index.ts'
import { AVOID_MS, FIND_MS } from '../base/index.ts'
import type { JobRecord } from '../log/index.ts'
import { lackOf } from '../model/index.ts'
import { isStopping, reasonOf, type FindAnswer, type JobInputs, type JobWorld, type Tenure } from '../ports/index.ts'
import { arranged, unarrangedText, volumeInputsOf, type JobDescription } from '../spec/index.ts'
import { Vacancies } from './candidate-cache.ts'
import { InputPlaces, nearestFirst, ranksByInput } from './input-locality.ts'
import type { BadNodes } from './node-blocklist.ts'
import {
  asksForLive,
  asksSensors,
  largeEnough,
  preemptingFirst,
  shortageOf,
  takersOf,
  takesAnyNode,
  whereOf,
} from './node-query.ts'
import type { QueuePlaces } from './remote-queues.ts'
import { placedAmong, ReservedNodes, type Found, type ReservedNodesPorts } from './reserved-nodes.ts'

/** Nodes asked for beyond those needed, to stand in where one refuses. */
const SPARE_COUNT = 4
/** Busy nodes among which it is drawn where a job waits: so that not all wait at the same. */
const DRAWN_COUNT = 16
/** Nodes among which it is chosen where those of a job are to lie in some way to each other. */
const ARRANGED_COUNT = 200
/** The same for those that begin with files of volumes, of which they had better be near; and for those with a rank, whose best nodes may refuse each time. */
const CHOSEN_COUNT = 50
/** Nodes of one name among which one in particular is looked for. */
const NAMESAKES_COUNT_MAX = 16

export interface PlacerPorts extends ReservedNodesPorts {
  readonly badNodes: Pick<BadNodes, 'avoided'>
  readonly inputs?: JobInputs | undefined
}

/** Finds and orders candidate nodes for a job. It allocates nothing. */
export class NodeFinder {
  readonly #world: JobWorld
  readonly #ports: PlacerPorts
  readonly #tenure: Tenure
  readonly #queues: QueuePlaces
  readonly reserved: ReservedNodes
  readonly inputs: InputPlaces
  readonly vacancies: Vacancies
  /** Nodes that would not confirm a job, for reasons that stay, and until when they are not asked again. */
  readonly #avoided = new WeakMap<JobRecord, Map<PeerId, number>>()

  constructor(world: JobWorld, ports: PlacerPorts, tenure: Tenure, queues: QueuePlaces) {
    this.#world = world
    this.#ports = ports
    this.#tenure = tenure
    this.#queues = queues
    this.reserved = new ReservedNodes(world, ports)
    this.inputs = new InputPlaces(world, ports.inputs)
    this.vacancies = new Vacancies(world.runtime)
  }

  async findFor(job: JobRecord): Promise<Found> {
    const { attached, reserve, reservation } = job.view.description
    if (attached) return [this.#tenure.home]
    if (reserve) return this.reserved.free(job)
    return reservation === undefined ? this.#find(job) : this.reserved.within(job)
  }

  /** Why another of its kind has just found no room. Only a job that has just come goes by that: one that waits is woken when there may be some. */
  knownShortage({ view }: JobRecord): string | undefined {
    return view.state === 'submitted' && takesAnyNode(view)
      ? this.vacancies.shortage(whereOf(view.description))
      : undefined
  }

  /** Enough nodes, best first; or why there are not. */
  async #find(job: JobRecord): Promise<readonly PeerId[] | string> {
    const { description } = job.view
    const { rank, arrangement } = description
    const { count, countMin, taken } = lackOf(job.view)
    const { nodes, badNodes } = this.#ports
    const unwilling = this.#avoidedBy(job)
    const unfit = new Set([...taken, ...unwilling])
    const { from: left = [], to } = job.view.checkpoints?.move ?? {}
    const bad = new Set([...badNodes.avoided.keys(), ...left])
    const isChosen = arrangement !== undefined || ranksByInput(rank)
    const isParticular = rank !== undefined || volumeInputsOf(description).length > 0
    const spareCount = isChosen ? ARRANGED_COUNT : isParticular ? CHOSEN_COUNT : SPARE_COUNT
    const input = this.inputs.of(job)
    const query = { where: whereOf(description), count: count + spareCount, ...(rank !== undefined && { rank }) }
    try {
      const except = new Set([...unfit, ...bad])
      let answer = await nodes.find(query, { timeoutMs: FIND_MS, except })
      // Better a node where others have failed, or that it was to leave, than none; but not while a better one is only busy.
      if (bad.size > 0 && answer.candidates.length < countMin && !(await this.#areThere(description, countMin, except)))
        answer = await nodes.find(query, { timeoutMs: FIND_MS, except: unfit })
      const counts = { takenCount: taken.size, unwillingCount: unwilling.size, badCount: bad.size }
      const shortage = answer.candidates.length < countMin ? shortageOf(count, answer, counts) : undefined
      if (takesAnyNode(job.view) && !asksForLive(description) && unwilling.size === 0)
        this.vacancies.note(
          query.where,
          answer.candidates.map(({ id }) => id),
          shortage,
        )
      if (shortage !== undefined) return shortage
      const candidates = nearestFirst(answer.candidates, await input, { rank, runtime: this.#world.runtime })
      const found = this.#arranged(job, candidates, count).map(({ id }) => id)
      if (found.length < countMin) {
        const free = `${count} nodes wanted, ${answer.candidates.length} free that match`
        return `${free}; ${unarrangedText(answer.candidates, countMin, arrangement!)}`
      }
      const isFirst = to !== undefined && (found.includes(to) || (!arrangement && (await this.#isFit(to, query))))
      return isFirst ? [to, ...found.filter((id) => id !== to)] : found
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      return `the search for nodes failed: ${reasonOf(thrown)}`
    }
  }

  /** Nodes that match, with room or without, in the order in which it had better wait there. */
  async findBusy(job: JobRecord, { wasTried }: { readonly wasTried: boolean }): Promise<readonly PeerId[]> {
    const { description, checkpoints } = job.view
    const { rank, arrangement } = description
    const { countMin: count, taken } = lackOf(job.view)
    const { rng } = this.#world.runtime
    const where = takersOf(description)
    const sized = largeEnough(where, description)
    const unfit = new Set([...taken, ...this.#avoidedBy(job), ...(checkpoints?.move?.from ?? [])])
    const except = new Set([...unfit, ...this.#ports.badNodes.avoided.keys()])
    const isLikeOthers = takesAnyNode(job.view) && !wasTried
    const known = isLikeOthers ? this.vacancies.nodes(sized).filter((node) => !except.has(node)) : []
    if (known.length > 0) return shuffle(known, rng)
    const query = {
      count: count + (arrangement ? ARRANGED_COUNT : DRAWN_COUNT),
      ...(rank !== undefined && { rank }),
    }
    const find = async (text: string, but: ReadonlySet<PeerId>): Promise<FindAnswer['candidates']> =>
      (await this.#ports.nodes.find({ ...query, where: text }, { timeoutMs: FIND_MS, except: but })).candidates
    let candidates = await find(sized, except)
    if (candidates.length < count && except.size > unfit.size) candidates = await find(sized, unfit)
    // A node may give its jobs more than it has.
    if (candidates.length < count && sized !== where) candidates = await find(where, unfit)
    if (candidates.length < count || asksSensors(description, candidates)) return []
    const inOrder = preemptingFirst(rank === undefined ? shuffle([...candidates], rng) : candidates, description)
    // What was kept for it where it stands would be lost.
    const places = this.#queues.get(job)
    const standingFirst = inOrder.toSorted((one, other) => Number(places.has(other.id)) - Number(places.has(one.id)))
    const nodes = this.#arranged(job, standingFirst, count).map(({ id }) => id)
    if (isLikeOthers) this.vacancies.note(sized, nodes)
    return nodes
  }

  /** Whether so many nodes could run its units, now or when they have room. */
  async #areThere(description: JobDescription, count: number, except: ReadonlySet<PeerId>): Promise<boolean> {
    const query = { where: largeEnough(takersOf(description), description), count }
    return (await this.#ports.nodes.find(query, { timeoutMs: FIND_MS, except })).candidates.length >= count
  }

  /** Nodes for a job in the order in which it had better take them; too few where they cannot lie as it asks. */
  #arranged(job: JobRecord, candidates: FindAnswer['candidates'], count: number): FindAnswer['candidates'] {
    const { arrangement } = job.view.description
    if (!arrangement) return candidates
    const beside = placedAmong(this.#ports.nodes, lackOf(job.view).taken)
    // It may have given back so many units that its bound is beyond it.
    const placesMin = Math.min(arrangement.placesMin ?? 0, beside.length + count)
    return arranged(candidates, count, { ...arrangement, ...(placesMin > 0 && { placesMin }) }, beside)
  }

  /** Whether one node in particular is among those that a query finds. */
  async #isFit(node: PeerId, { where }: { readonly where: string }): Promise<boolean> {
    const name = this.#ports.nodes.get(node)?.attributes?.['Name']
    if (typeof name !== 'string') return false
    const query = { where: `(${where}) && Name == ${JSON.stringify(name)}`, count: NAMESAKES_COUNT_MAX }
    const { candidates } = await this.#ports.nodes.find(query, { timeoutMs: FIND_MS })
    return candidates.some(({ id }) => id === node)
  }

  avoid(job: JobRecord, node: PeerId): void {
    const avoided = this.#avoided.get(job) ?? new Map<PeerId, number>()
    this.#avoided.set(job, avoided.set(node, this.#world.runtime.nowMs + AVOID_MS))
  }

  isAvoided(job: JobRecord, node: PeerId): boolean {
    return this.#ports.badNodes.avoided.has(node) || this.#avoidedBy(job).has(node)
  }

  #avoidedBy(job: JobRecord): ReadonlySet<PeerId> {
    const { nowMs } = this.#world.runtime
    const avoided = [...(this.#avoided.get(job) ?? [])].filter(([, untilMs]) => untilMs > nowMs)
    return new Set(avoided.map(([node]) => node))
  }
}
