import { asRoostError, attributeOf, Semaphore, shuffle, type PeerId } from '../../../overlay/index.ts'
import type { Modification } from '../actions/index.ts'
import { AVOID_MS, FIND_MS, HOLD_MS, LEASE_MS, NODES_MAX, shorten, unitIdOf, type UnitId } from '../base/index.ts'
import type { Decision, JobRecord } from '../log/index.ts'
import {
  absentUnits,
  EXIT_CODES,
  isFinal,
  isGoingOn,
  isGrowing,
  lackOf,
  outcomeOf,
  savedStateOf,
  type JobHappening,
  type JobReply,
  type JobRequest,
  type JobView,
  type QueuePlace,
} from '../model/index.ts'
import {
  inBackground,
  isStopping,
  reasonOf,
  surely,
  type FindAnswer,
  type JobInputs,
  type JobWorld,
  type Tenure,
} from '../ports/index.ts'
import { UNLIMITED_MS } from '../scheduling/index.ts'
import {
  arranged,
  promisedBytes,
  requirementOf,
  unarrangedText,
  volumeInputsOf,
  type JobDescription,
} from '../spec/index.ts'
import { conditionsOf, wantedOf } from '../why/index.ts'
import { Vacancies } from './candidate-cache.ts'
import { InputPlaces, nearestFirst, ranksByInput } from './input-locality.ts'
import type { BadNodes } from './node-blocklist.ts'
import { preemptingFirst } from './node-query.ts'
import { claimOf, QueuePlaces } from './remote-queues.ts'
import { isFound, placedAmong, ReservedNodes, type Found, type ReservedNodesPorts } from './reserved-nodes.ts'

/** Nodes asked for beyond those needed, to stand in where one refuses. */
const SPARE_COUNT = 4

/** Busy nodes among which it is drawn where a job waits: so that not all wait at the same. */
const DRAWN_COUNT = 16

/** Nodes among which it is chosen where those of a job are to lie in some way to each other. */
const ARRANGED_COUNT = 200

/** The same for those that begin with files of volumes, of which they had better be near; and for those with a rank, whose best nodes may refuse each time. */
const CHOSEN_COUNT = 50

/** Requests of one placing under way at once. */
const ASKED_AT_ONCE = 32

/** Nodes of one name among which one in particular is looked for. */
const NAMESAKES_COUNT_MAX = 16

/** How often a confirmation is asked for when no answer comes; after that the attempt is given up. */
const CONFIRM_TRIES = 2

/** In place of a reason to let go: nobody was asked to confirm, and the same units may be held again. */
const ONLY_HELD = Symbol('only held')

/**
 * Puts a job on nodes, whole or not at all.
 *
 * Two-phase commit (Gray, "Notes on Data Base Operating Systems", 1978), with a cheap round before it. First every chosen node is asked to
 * *hold* room: in memory, for a time, refused at once where there is none. Nobody ever waits while holding, and who fails lets go and
 * waits without holding anything (`queue-places.ts`), so competing gangs cannot deadlock. Only with every hold in hand is the attempt written down
 * (`matched`) and every node asked to *confirm*, which binds it. All confirmed: `placed` is written, and from then on the job starts,
 * whoever crashes. One not: `queued` is written, and then everybody is told to let go. A node that confirmed and hears nothing asks, and
 * the controller's log has the answer.
 *
 * Units that join a job that runs come in the same steps, `joining` and `joined`, but each for itself: who confirms starts.
 *
 * With one participant there is nothing to agree on: a job of a single unit is held and confirmed by one request, and written down once.
 */
export class Placer {
  readonly #world: JobWorld
  readonly #ports: PlacerPorts
  readonly #tenure: Tenure
  readonly #leaseMs: number
  readonly #queues: QueuePlaces
  readonly #reserved: ReservedNodes
  readonly #inputs: InputPlaces
  readonly #vacancies: Vacancies
  /** Of jobs of one unit: the attempt that comes next at the earliest, the one that is being made, and the node that may have confirmed that already. */
  readonly #alone = new WeakMap<JobRecord, { next: number; readonly attempt: number; node: PeerId | undefined }>()
  /** Nodes that would not confirm a job, for reasons that stay, and until when they are not asked again. */
  readonly #avoided = new WeakMap<JobRecord, Map<PeerId, number>>()

  constructor(world: JobWorld, ports: PlacerPorts, tenure: Tenure, { leaseMs = LEASE_MS } = {}) {
    this.#world = world
    this.#ports = ports
    this.#tenure = tenure
    this.#leaseMs = leaseMs
    this.#queues = new QueuePlaces(world)
    this.#reserved = new ReservedNodes(world, ports)
    this.#inputs = new InputPlaces(world, ports.inputs)
    this.#vacancies = new Vacancies(world.runtime)
  }

  /** One attempt. Afterwards the job is placed or ended, or has more units, or the result says why it has to wait. */
  async attempt(job: JobRecord): Promise<string | undefined> {
    const offers = this.#queues.offersTo(job)
    if (offers.length === 0) {
      const shortage = this.#knownShortage(job)
      if (shortage !== undefined || (await this.#placeAtVacancy(job))) return shortage
    }
    const found = offers.length > 0 ? offers : await this.#findFor(job)
    if (typeof found === 'string') return found
    if (!isFound(found)) {
      await job.append((view) => refused(view, found.refusal))
      return found.refusal
    }
    const { placement: before, units, reserved } = job.view
    const reason = await (before === 'placed'
      ? this.#addAt(job, found)
      : units.length === 1 && !reserved
        ? this.#placeAlone(job, found)
        : this.#placeAt(job, found))
    if (before === 'placed' || job.view.placement !== 'placed') this.#queues.lose(job, offers)
    return reason
  }

  /** Why another of its kind has just found no room. Only a job that has just come goes by that: one that waits is woken when there may be some. */
  #knownShortage({ view }: JobRecord): string | undefined {
    return view.state === 'submitted' && takesAnyNode(view)
      ? this.#vacancies.shortage(whereOf(view.description))
      : undefined
  }

  /** Where another of its kind has just found room, unless it was refused before; false where it has to search. */
  async #placeAtVacancy(job: JobRecord): Promise<boolean> {
    if (this.#alone.has(job) || !takesAnyNode(job.view)) return false
    return this.#vacancies.fill(
      whereOf(job.view.description),
      async (node) => !this.#isAvoided(job, node) && (await this.#placeAlone(job, [node])) === undefined,
    )
  }

  /**
   * At the first of these nodes that takes it. One may have confirmed this attempt already for a controller that was gone before it wrote that down: there the number is
   * used up, and the next attempt has another. So it is wherever a node was told to let go: that word may be late, and would end the same attempt made anew.
   */
  async #placeAlone(job: JobRecord, found: readonly PeerId[]): Promise<string | undefined> {
    const earliest = this.#alone.get(job)?.next ?? 0
    const party: Party = { attempt: Math.max(job.view.attempt + 1, earliest), first: 0 }
    const alone = { next: party.attempt, attempt: party.attempt, node: undefined as PeerId | undefined }
    this.#alone.set(job, alone)
    const refusals: string[] = []
    for (const node of found) {
      alone.node = node
      const room = this.#roomOf(job, party)
      const { refusal, isLeased } = await this.#confirm(job, party, { index: 0, node, peers: [node], room })
      if (refusal === undefined) {
        const confirmed = { units: [0], leased: new Set(isLeased ? [0] : []), leaseMs: this.#leaseMsOf(job) }
        const { attempt } = party
        // A write that seems to fail may have landed, and would count after a restart: so the node is kept until that is sure.
        const isPlaced = await surely(this.#world, job.id, () =>
          job.append(
            (view) => (view.cancelling || view.held ? undefined : { type: 'matched', attempt, nodes: [node] }),
            (view) => decided(view, { ...confirmed, reason: undefined }),
          ),
        )
        alone.node = undefined
        alone.next = attempt + 1
        if (!isPlaced) this.#letGo(job, party, [node], 'the job was cancelled, or is held')
        return undefined
      }
      alone.node = undefined
      if (refusal.isOver || !refusal.isAnswer) alone.next = party.attempt + 1
      if (refusal.isLasting) this.#avoid(job, node)
      if (!refusal.isAnswer) this.#letGo(job, party, [node], 'it did not say whether it takes the unit')
      refusals.push(`${node}: ${refusal.reason}`)
    }
    return `no room for a unit (${refusals.join('; ')})`
  }

  /** Whether a node may have confirmed a unit that its job's log does not know yet. */
  isConfirming(job: JobRecord, unitId: UnitId, node: PeerId): boolean {
    const alone = this.#alone.get(job)
    return alone?.node === node && unitIdOf(job.id, alone.attempt, 0) === unitId
  }

  async #placeAt(job: JobRecord, found: readonly PeerId[]): Promise<string | undefined> {
    const party: Party = { attempt: job.view.attempt + 1, first: 0 }
    const { nodes, missing, reason } = await this.#holdAll(job, party, found)
    if (missing.length > 0) {
      this.#letGo(job, party, nodes, ONLY_HELD)
      return reason
    }
    const isMatched = await this.#write(job, { party, nodes }, (view) =>
      view.cancelling || view.held ? undefined : { type: 'matched', attempt: party.attempt, nodes },
    )
    if (!isMatched) return undefined
    const confirmed = await this.#confirmAll(job, party, nodes)
    await surely(this.#world, job.id, () => job.append((view) => decided(view, confirmed)))
    if (job.view.placement !== 'placed') this.#letGo(job, party, nodes, job.view.reason)
    return undefined
  }

  /** Has more units join a job that runs: as many as there is room for. */
  async #addAt(job: JobRecord, found: readonly PeerId[]): Promise<string | undefined> {
    const party: Party = { attempt: job.view.attempt, first: lackOf(job.view).first }
    const held = await this.#holdAll(job, party, found)
    // Indexes have no gaps, but where a node breaks its word.
    const [count = held.nodes.length] = held.missing.toSorted((one, other) => one - other)
    const nodes = held.nodes.slice(0, count)
    this.#letGo(job, { ...party, first: party.first + count }, held.nodes.slice(count), ONLY_HELD)
    if (count === 0) return held.reason ?? `an attempt has at most ${NODES_MAX} units, with those that never began`
    const isJoining = await this.#write(job, { party, nodes }, (view) =>
      isGrowing(view) ? { type: 'joining', attempt: party.attempt, nodes } : undefined,
    )
    if (!isJoining) return undefined
    const confirmed = await this.#confirmAll(job, party, nodes)
    await surely(this.#world, job.id, () => job.append((view) => joined(view, party, confirmed)))
    const isLeft = (index: number): boolean => job.view.units[party.first + index]!.isGivenBack === true
    for (const index of [...nodes.keys()].filter(isLeft))
      this.#letGo(job, { ...party, first: party.first + index }, [nodes[index]!], 'it does not join the job')
    return undefined
  }

  /**
   * Gives a reservation another time, at the nodes that it has: all of them, or it stays as it is, and the result says why. They have both until that is
   * written down.
   */
  async move(job: JobRecord, modification: Modification): Promise<string | undefined> {
    const nodes = await this.#reserved.stay(job, modification.reserved)
    if (!isFound(nodes)) return typeof nodes === 'string' ? nodes : nodes.refusal
    const party: Party = { attempt: job.view.attempt, first: job.view.units.length, modification }
    const refusals = await Promise.all(nodes.map((node, place) => this.#hold(job, party, { node, place })))
    const refusal = refusals.find((one) => one !== undefined)
    if (refusal || nodes.length === 0 || party.first + nodes.length > NODES_MAX) {
      this.#letGo(job, party, nodes, ONLY_HELD)
      return refusal?.reason ?? 'it has no nodes at the moment, or was modified too often'
    }
    const isJoining = await this.#write(job, { party, nodes }, (view) =>
      isGoingOn(view) && view.units.length === party.first
        ? { type: 'joining', attempt: party.attempt, nodes }
        : undefined,
    )
    if (!isJoining) return 'something else has changed at the same moment'
    const { reason } = await this.#confirmAll(job, party, nodes)
    await surely(this.#world, job.id, () => job.append((view) => moved(view, party, reason)))
    if (job.view.reserved === modification.reserved) return undefined
    this.#letGo(job, party, nodes, 'the reservation stays as it is')
    return reason ?? 'something else has changed at the same moment'
  }

  /** Writes down who is asked to confirm, or lets them go. */
  async #write(
    job: JobRecord,
    { party, nodes }: { readonly party: Party; readonly nodes: readonly PeerId[] },
    decision: Decision,
  ): Promise<boolean> {
    let isWritten = false
    try {
      isWritten = await job.append(decision)
    } finally {
      if (!isWritten) this.#letGo(job, party, nodes, ONLY_HELD)
    }
    return isWritten
  }

  /** Whether nodes have said that they have room for it. */
  hasOffers(job: JobRecord): boolean {
    return this.#queues.offersTo(job).length > 0
  }

  /** A node has room for a job that waits there; false where it does not, or had better wait elsewhere. */
  offered(job: JobRecord, node: PeerId): boolean {
    if (this.#isAvoided(job, node) && this.#queues.get(job).size > lackOf(job.view).countMin)
      this.#queues.lose(job, [node])
    return this.#queues.offered(job, node)
  }

  /** A node could make room for a job that waits there; whether it is to. */
  couldPreempt(job: JobRecord, node: PeerId): boolean {
    return !this.#isAvoided(job, node) && this.#queues.couldPreempt(job, node)
  }

  /**
   * A node has come, gone, or restarted, and then has forgotten who waits there: of these jobs those that wait there come again, or have too few places
   * left and are to look for others.
   */
  async nodeChanged(node: PeerId, jobs: readonly JobRecord[]): Promise<void> {
    const isGone = !isHere(this.#ports.nodes.get(node)?.state)
    for (const job of jobs.filter((each) => this.#queues.get(each).has(node))) {
      if (isGone) this.#queues.lose(job, [node])
      const isForgotten = isGone || (await this.#queues.renew(job, node))
      if (!this.#queues.isStanding(job)) job.placing.poke()
      if (!isForgotten) return
    }
  }

  /**
   * Has it wait in the queues of busy nodes that match, and come there again after `restMs`. False where it has to look by itself: there are too few, or it asks for something that may be different a moment
   * later, which nobody looks at when its turn comes. Whoever has to do with reservations waits in no queue.
   */
  async queue(job: JobRecord, restMs: number): Promise<boolean> {
    const { description } = job.view
    if (this.#queues.isFresh(job)) return true
    if (description.reserve || description.reservation !== undefined) return false
    if (description.attached) {
      await this.#queues.join(job, [this.#tenure.home], restMs)
      return this.#queues.isStanding(job)
    }
    if (asksForLive(description)) return false
    try {
      const nodes = await this.#findBusy(job)
      if (nodes.length < lackOf(job.view).countMin) return false
      // Whichever of its nodes have room first are taken: so it stands at none that would not do.
      if (description.arrangement)
        this.#queues.lose(
          job,
          [...this.#queues.get(job).keys()].filter((node) => !nodes.includes(node)),
        )
      await this.#queues.join(job, nodes, restMs)
      void this.#inputs.bring(job, [...this.#queues.get(job).keys()])
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
    }
    return this.#queues.isStanding(job)
  }

  /** Nodes that match, with room or without, in the order in which it had better wait there. */
  async #findBusy(job: JobRecord): Promise<readonly PeerId[]> {
    const { description, checkpoints } = job.view
    const { rank, arrangement } = description
    const { countMin: count, taken } = lackOf(job.view)
    const { rng } = this.#world.runtime
    const where = takersOf(description)
    const sized = largeEnough(where, description)
    const unfit = new Set([...taken, ...this.#avoidedBy(job), ...(checkpoints?.move?.from ?? [])])
    const except = new Set([...unfit, ...this.#ports.badNodes.avoided.keys()])
    const isLikeOthers = takesAnyNode(job.view) && !this.#alone.has(job)
    const known = isLikeOthers ? this.#vacancies.nodes(sized).filter((node) => !except.has(node)) : []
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
    if (isLikeOthers) this.#vacancies.note(sized, nodes)
    return nodes
  }

  /** Its places in the queues in which it waits, as they are at this moment. */
  async places(job: JobRecord): Promise<ReadonlyMap<PeerId, QueuePlace>> {
    return this.#queues.look(job)
  }

  isQueued(job: JobRecord): boolean {
    return this.#queues.isStanding(job)
  }

  /** It waits no longer: it has nodes, or is to have none. */
  leaveQueues(job: JobRecord): void {
    this.#queues.leave(job)
  }

  /** How long a job rests before it looks again, where that has to do with reservations. */
  restMs(job: JobRecord): number | undefined {
    return this.#reserved.restMs(job)
  }

  async #findFor(job: JobRecord): Promise<Found> {
    const { attached, reserve, reservation } = job.view.description
    if (attached) return [this.#tenure.home]
    if (reserve) return this.#reserved.free(job)
    return reservation === undefined ? this.#find(job) : this.#reserved.within(job)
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
    const input = this.#inputs.of(job)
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
        this.#vacancies.note(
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

  /** Has a node hold room for each unit. Gives the nodes by place in the party, `missing` are the places where none does, and why. */
  async #holdAll(job: JobRecord, party: Party, found: readonly PeerId[]): Promise<Held> {
    const { count } = lackOf(job.view)
    const spares = found.slice(count)
    const nodes = found.slice(0, count)
    const refusals: string[] = []
    let missing = shuffle([...nodes.keys()], this.#world.runtime.rng)
    while (missing.length > 0) {
      const refused: number[] = []
      await this.#each(missing, async (place) => {
        const node = nodes[place]!
        const refusal = await this.#hold(job, party, { node, place })
        if (refusal === undefined) return
        refused.push(place)
        refusals.push(`${node}: ${refusal.reason}`)
      })
      if (refused.length > spares.length)
        return {
          nodes,
          missing: refused,
          reason: `no room for ${count === 1 ? 'a unit' : `${count} units at once`} (${refusals.join('; ')})`,
        }
      for (const place of refused) nodes[place] = spares.shift()!
      missing = refused
    }
    return { nodes, missing }
  }

  #hold(
    job: JobRecord,
    party: Party,
    { node, place }: { readonly node: PeerId; readonly place: number },
  ): Promise<Refusal | undefined> {
    const unitId = unitIdOf(job.id, party.attempt, party.first + place)
    return this.#ask(node, { type: 'hold', unitId, ...this.#roomOf(job, party) })
  }

  /** What a node is to hold for a unit. */
  #roomOf(job: JobRecord, { modification }: Party): RoomWanted {
    const { description } = job.view
    const { reservation } = description
    const { reserved } = modification ?? job.view
    return {
      cores: description.cores,
      memoryBytes: promisedBytes(description),
      holdMs: HOLD_MS,
      claim: claimOf(job, this.#world),
      ...(reserved && { reserved }),
      ...(reservation !== undefined && { reservation }),
    }
  }

  /** Binds every node; of a gang none more once one would not be bound. */
  async #confirmAll(job: JobRecord, party: Party, nodes: readonly PeerId[]): Promise<Confirmed> {
    const isGang = job.view.placement !== 'placed'
    const peers = job.view.units.map(({ node }) => node!)
    let reason: string | undefined
    const units: number[] = []
    const leased = new Set<number>()
    await this.#each([...nodes.keys()], async (place) => {
      const index = party.first + place
      const node = nodes[place]!
      for (let tries = 1; tries <= CONFIRM_TRIES && !(isGang && reason !== undefined); tries++) {
        const { refusal, isLeased } = await this.#confirm(job, party, { index, node, peers })
        if (isLeased) leased.add(index)
        if (refusal === undefined) return void units.push(index)
        if (refusal.isLasting) this.#avoid(job, node)
        if (refusal.isLasting || tries === CONFIRM_TRIES) reason ??= `${node} did not confirm: ${refusal.reason}`
      }
    })
    return { reason, units: units.toSorted((one, other) => one - other), leased, leaseMs: this.#leaseMsOf(job) }
  }

  async #confirm(
    job: JobRecord,
    { attempt, modification }: Party,
    unit: {
      readonly index: number
      readonly node: PeerId
      readonly peers: readonly PeerId[]
      readonly room?: RoomWanted
    },
  ): Promise<{ readonly refusal: Refusal | undefined; readonly isLeased: boolean }> {
    const { node, ...asked } = unit
    const { statement: modified } = modification ?? job.view.modification ?? {}
    const leaseMs = this.#isBound(node) ? undefined : this.#leaseMsOf(job)
    const saved = savedStateOf(job.view, unit.index)
    const request: JobRequest = {
      type: 'confirm',
      jobId: job.id,
      attempt,
      ...asked,
      ...((job.view.size !== undefined || modification) && { absent: absentUnits(job.view) }),
      controller: this.#tenure.home,
      ...(this.#tenure.mandate && { holders: this.#tenure.mandate.holders }),
      statement: job.statement,
      ...(modified !== undefined && { modified }),
      ...(leaseMs !== undefined && { leaseMs }),
      ...(saved !== undefined && { saved }),
    }
    let isLeased = false
    const refusal = await this.#ask(node, request, (reply) => {
      isLeased = reply.type === 'confirmed' && reply.isLeased === true
    })
    return { refusal, isLeased }
  }

  #leaseMsOf({ view }: JobRecord): number | undefined {
    return view.description.onNodeLoss === 'rerun' ? this.#leaseMs : undefined
  }

  /**
   * Whether a node needs no lease, since nobody but itself could run its units anew: it controls its jobs alone. So they outlast any pause of its
   * daemon.
   */
  #isBound(node: PeerId): boolean {
    return node === this.#world.runtime.self && this.#tenure.mandate === undefined
  }

  /** Best effort: a hold ends by itself, and a node that has confirmed asks. */
  #letGo(job: JobRecord, { attempt, first }: Party, nodes: readonly PeerId[], reason: string | typeof ONLY_HELD): void {
    const word =
      reason === ONLY_HELD ? { reason: 'it is not asked to confirm', isOnlyHeld: true } : { reason: shorten(reason) }
    const stopping = this.#each([...nodes.keys()], async (place) => {
      const unitId = unitIdOf(job.id, attempt, first + place)
      await this.#ask(nodes[place]!, { type: 'stop', unitId, ...word })
    })
    inBackground(this.#world, job.id, stopping)
  }

  /** Nothing where the node does what it is asked; otherwise why not, or why nobody knows. */
  async #ask(node: PeerId, request: JobRequest, onDone?: (reply: JobReply) => void): Promise<Refusal | undefined> {
    try {
      const reply: JobReply = await this.#world.ask(node, request)
      if (reply.type === 'refused' || reply.type === 'given-up')
        return { reason: reply.reason, isLasting: false, isAnswer: true, isOver: reply.type === 'given-up' }
      onDone?.(reply)
      return undefined
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      const { code } = asRoostError(thrown)
      return {
        reason: `${reasonOf(thrown)} (${code})`,
        isLasting: !PASSING_CODES.has(code),
        isAnswer: false,
        isOver: false,
      }
    }
  }

  #avoid(job: JobRecord, node: PeerId): void {
    const avoided = this.#avoided.get(job) ?? new Map<PeerId, number>()
    this.#avoided.set(job, avoided.set(node, this.#world.runtime.nowMs + AVOID_MS))
  }

  #isAvoided(job: JobRecord, node: PeerId): boolean {
    return this.#ports.badNodes.avoided.has(node) || this.#avoidedBy(job).has(node)
  }

  #avoidedBy(job: JobRecord): ReadonlySet<PeerId> {
    const { nowMs } = this.#world.runtime
    const avoided = [...(this.#avoided.get(job) ?? [])].filter(([, untilMs]) => untilMs > nowMs)
    return new Set(avoided.map(([node]) => node))
  }

  async #each(indexes: readonly number[], work: (index: number) => Promise<void>): Promise<void> {
    const semaphore = new Semaphore(ASKED_AT_ONCE)
    await Promise.all(indexes.map((index) => semaphore.run(() => work(index))))
  }
}

/** Whether it is the first attempt of a single unit, to which one node that matches is as good as another. */
function takesAnyNode({ attempt, units, description }: JobView): boolean {
  const { rank, arrangement, attached, reserve, reservation } = description
  const isParticular = [rank, arrangement, attached, reserve, reservation].some((wish) => wish !== undefined)
  return attempt === 0 && units.length === 1 && !isParticular && volumeInputsOf(description).length === 0
}

/** Whether it wants something of a node that may be different a moment later. */
function asksForLive(description: JobDescription): boolean {
  return conditionsOf(wantedOf(description)).some(({ isLive }) => isLive)
}

/** The same of names that only nodes know to be measured. */
function asksSensors(description: JobDescription, nodes: FindAnswer['candidates']): boolean {
  const conditions = conditionsOf({ ...wantedOf(description), needs: [] })
  const names = new Set(conditions.flatMap((condition) => condition.names.map((name) => name.toLowerCase())))
  return nodes.some(({ attributes }) => {
    const measured = attributeOf(attributes, 'Dynamic')
    return Array.isArray(measured) && measured.some((name: string) => names.has(name.toLowerCase()))
  })
}

function isHere(state: string | undefined): boolean {
  return state === 'alive' || state === 'suspect'
}

/** Nodes that match and take units, with room or without. */
function takersOf(description: JobDescription): string {
  return `(${requirementOf(description)}\n) && Production =!= false`
}

/** Those of them that are not known to be too small for a unit. */
function largeEnough(where: string, description: JobDescription): string {
  const [{ cores }, memoryBytes] = [description, promisedBytes(description)]
  const sizes = [cores > 1 && `Cores >= ${cores}`, memoryBytes > 0 && `Memory >= ${memoryBytes}`]
  return [where, ...sizes.filter(Boolean).map((size) => `(${size}) =!= false`)].join(' && ')
}

export interface PlacerPorts extends ReservedNodesPorts {
  readonly badNodes: Pick<BadNodes, 'avoided'>
  readonly inputs?: JobInputs | undefined
}

/** Why a node does not do what it is asked. */
interface Refusal {
  readonly reason: string
  /** Whether asking again would give the same: it does not accept the signature, say. */
  readonly isLasting: boolean
  /** Whether the node has said so, and surely does nothing. */
  readonly isAnswer: boolean
  /** Whether it knows the unit as one that is over. */
  readonly isOver: boolean
}

type RoomWanted = NonNullable<(JobRequest & { type: 'confirm' })['room']>

/** Errors that may be gone the next time. */
const PASSING_CODES: ReadonlySet<string> = new Set([
  'PEER_UNREACHABLE',
  'CALL_TIMEOUT',
  'CONNECTION_LOST',
  'BUSY',
  'DISK_FULL',
  'STORE_FAILED',
])

/** Units that are given nodes together: those of this attempt from this index on. */
interface Party {
  readonly attempt: number
  readonly first: number
  /** Of a reservation that is to have another time. */
  readonly modification?: Modification
}

interface Held {
  readonly nodes: readonly PeerId[]
  readonly missing: readonly number[]
  readonly reason?: string
}

interface Confirmed {
  /** Why one node did not confirm. */
  readonly reason: string | undefined
  /** The indexes of those that are bound, and of those that hold a lease of this length. */
  readonly units: readonly number[]
  readonly leased: ReadonlySet<number>
  readonly leaseMs: number | undefined
}

/** The end of an attempt that all its nodes were asked to confirm. */
function decided(view: JobView, confirmed: Confirmed): JobHappening | undefined {
  if (view.placement !== 'matched') return undefined
  if (view.cancelling) return { type: 'ended', ...outcomeOf(view) }
  if (confirmed.reason !== undefined) return { type: 'queued', reason: shorten(confirmed.reason) }
  return { type: 'placed', attempt: view.attempt, ...leasesOf(confirmed) }
}

/** The same where units were to join a job that runs: who has confirmed does, if it is still wanted and others of the job still run. */
function joined(view: JobView, { attempt }: Party, confirmed: Confirmed): JobHappening | undefined {
  const units = confirmed.units.slice(0, isGrowing(view) ? view.growth!.count : 0)
  if (units.length > 0) return { type: 'joined', attempt, units, ...leasesOf({ ...confirmed, units }) }
  return { type: 'delayed', reason: shorten(confirmed.reason ?? 'no more units are wanted') }
}

/** A reservation that cannot be had, or a job that was to run in one that is over. */
function refused(view: JobView, reason: string): JobHappening | undefined {
  if (view.placement !== 'none' || view.cancelling || isFinal(view.state)) return undefined
  return { type: 'ended', state: 'cancelled', exitCode: EXIT_CODES.neverStarted, reason }
}

/** A reservation has its new time once all of its nodes have confirmed that, and none was lost meanwhile. */
function moved(view: JobView, { first, modification }: Party, reason: string | undefined): JobHappening | undefined {
  const units = view.units.slice(first).filter(({ state }) => state === 'waiting')
  if (!isGoingOn(view) || units.length === 0) return undefined
  if (reason !== undefined) return { type: 'delayed', reason: shorten(reason) }
  return { type: 'moved', units: units.map(({ index }) => index), ...modification! }
}

function leasesOf({ units, leased, leaseMs }: Confirmed): { leaseMs?: number; unleased?: readonly number[] } {
  const unleased = units.filter((index) => !leased.has(index))
  if (leaseMs === undefined || unleased.length === units.length) return {}
  return { leaseMs, ...(unleased.length > 0 && { unleased }) }
}

/** The user's expression and what a unit needs free. The line break ends a comment that the expression may end with. */
export function whereOf(description: JobDescription): string {
  const memoryBytes = promisedBytes(description)
  const room = `FreeCores >= ${description.cores}${memoryBytes > 0 ? ` && FreeMemory >= ${memoryBytes}` : ''}`
  const seconds = Math.ceil((description.limits.timeMs ?? UNLIMITED_MS) / 1_000)
  return `(${requirementOf(description)}\n) && ${room} && (FreeTime >= ${seconds}) =!= false`
}

function shortageOf(
  count: number,
  { candidates, rejections }: FindAnswer,
  { takenCount, unwillingCount, badCount }: { takenCount: number; unwillingCount: number; badCount: number },
): string {
  const because = (reason: FindAnswer['rejections'][number]['reason']): number =>
    rejections.filter((rejection) => rejection.reason === reason).length
  const parts = [
    `${count} ${count === 1 ? 'node' : 'nodes'} wanted, ${candidates.length} free that match`,
    because('static') > 0 ? `${because('static')} do not match \`where\`` : '',
    because('dynamic') > 0 ? `${because('dynamic')} have not enough free` : '',
    because('silent') > 0 ? `${because('silent')} did not answer` : '',
    takenCount > 0 ? `${takenCount} run one of its units` : '',
    unwillingCount > 0 ? `${unwillingCount} would not confirm it` : '',
    badCount > 0 ? `${badCount} avoided, where jobs have failed or that it was to leave` : '',
  ]
  return parts.filter((part) => part !== '').join('; ')
}
