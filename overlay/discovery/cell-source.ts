import { DESCRIPTOR_TTL_MS, type Descriptor, type DescriptorChecker } from '../descriptor/index.ts'
import { pick, sample, shuffle, type CallEnv, type PeerId } from '../env/index.ts'
import { commonPrefix, KEY_BITS, type Plan } from '../layout/index.ts'
import {
  ALL_COUNT,
  answerLocally,
  establishedFirst,
  EVERYWHERE,
  isFull,
  isSignedAnswer,
  isInRegion,
  readinessOf,
  Shortcuts,
  type Answer,
  type CellGossip,
  type Density,
  type Question,
  type Referral,
  type Region,
  type Selection,
} from '../selection/index.ts'
import { Distrust } from './distrust.ts'
import { SubqueryQueue, type Subquery } from './subquery-queue.ts'
import { Forecast } from './forecast.ts'
import { bestAnswer } from './hedging.ts'
import { Witnesses } from './witnesses.ts'
import { YieldEstimator } from './yield-estimator.ts'
import type { CandidateSource, CandidateStream, SeekOptions, SourceStats } from './source.ts'

export interface CellSourceDependencies {
  readonly selection: Selection
  readonly densityOf: (cell: CellGossip) => Density
  /** Returns random live nodes, among which attackers are no more common than in the grid. */
  readonly fairSample: () => readonly Descriptor[]
  /** Returns a larger sample that is as fair, but includes dead nodes. */
  readonly registrants: () => readonly Descriptor[]
  readonly checker: DescriptorChecker
  readonly callEnv: CallEnv<Question, Answer>
  /** Passes a peer's addresses to the driver before it is queried. */
  readonly onAddress: (peer: PeerId, addresses: readonly string[]) => void
  /** Called for each queried node that does not respond. */
  readonly onSilent: (peer: PeerId) => void
  /** Called when a node's reply is invalid or dishonest. */
  readonly onRefused: (peer: PeerId, reason: string) => void
}

/** Finds candidates in the local tables first, then in the other cells that the query overlaps, on demand. */
export class CellSource implements CandidateSource {
  readonly #dependencies: CellSourceDependencies
  /** The nodes that were caught omitting matches. Created lazily, because a simulation has 100,000 sources. */
  #distrust: Distrust | undefined

  constructor(dependencies: CellSourceDependencies) {
    this.#dependencies = dependencies
  }

  seek(plan: Plan, options: SeekOptions): CandidateStream {
    return new CellStream(this.#dependencies, (this.#distrust ??= new Distrust()), plan, options)
  }
}

/**
 * Queries one member of each overlapping cell, several in parallel. `YieldEstimator` orders them, and `Forecast`
 * decides how many are needed. Each reply names contacts for the regions that it does not cover.
 */
class CellStream implements CandidateStream {
  readonly #dependencies: CellSourceDependencies
  readonly #distrust: Distrust
  readonly #plan: Plan
  readonly #options: SeekOptions
  readonly #where: string
  /** Created when the search starts, if there are other cells. */
  #estimator: YieldEstimator | undefined
  #forecast: Forecast | undefined
  #shortcuts: Shortcuts | undefined
  #witnesses: Witnesses | undefined
  readonly #subqueries = new SubqueryQueue()
  readonly #given = new Set<PeerId>()
  /** Nodes learned from replies, used as fallback contacts for regions near them. */
  readonly #heardOf: Descriptor[] = []
  /** Nodes that were unresponsive, not ready or distrusted. */
  readonly #unable: Set<PeerId>
  /** Local matches not yet returned. */
  #localMatches: Descriptor[] = []
  #hasBegun = false
  #target = 0
  #inFlightCount = 0
  #answeredCount = 0
  #heldCount = 0
  #cellCount = 1
  #estimatedCells = 1
  #contactCount = 0
  #stepCount = 0
  /** The round-trip number for subqueries triggered by the replies so far. */
  #nextStep = 1
  #failedCount = 0
  #resume: () => void = () => {}

  constructor(dependencies: CellSourceDependencies, distrust: Distrust, plan: Plan, options: SeekOptions) {
    this.#dependencies = dependencies
    this.#distrust = distrust
    this.#unable = new Set(distrust.at(dependencies.callEnv.nowMs))
    this.#plan = plan
    this.#options = options
    this.#where = options.where
  }

  get isExhausted(): boolean {
    return (
      this.#hasBegun && this.#localMatches.length === 0 && this.#subqueries.count === 0 && this.#inFlightCount === 0
    )
  }

  get stats(): SourceStats {
    return {
      grouping: this.#estimator?.overlap.attributes ?? [],
      cellCount: this.#cellCount,
      contactCount: this.#contactCount,
      roundTripCount: this.#stepCount,
      heldCount: this.#heldCount,
      failedCount: this.#failedCount,
      estimatedCells: this.#estimatedCells,
    }
  }

  async more(count: number): Promise<void> {
    this.#target = this.#given.size + count
    if (!this.#hasBegun) this.#begin()
    this.#emitLocalMatches()
    this.#dispatch(this.#nextStep)
    if (this.#isDone) return
    const isOver = new Promise<void>((resolve) => (this.#resume = resolve))
    const stop = (): void => this.#resume()
    this.#options.signal.addEventListener('abort', stop)
    await isOver
    this.#options.signal.removeEventListener('abort', stop)
  }

  /** This node's cell in the grouping being searched. */
  get #cell(): CellGossip {
    return this.#estimator?.overlap.cell ?? this.#dependencies.selection.cells.home
  }

  get #isDone(): boolean {
    return this.#given.size >= this.#target || this.isExhausted || this.#options.signal.aborted
  }

  /** Extra candidates to request, since some will be down and replacing them would cost another round trip. */
  get #reserveCount(): number {
    return Math.min(RESERVE_COUNT_MAX, Math.ceil(this.#target * RESERVE_SHARE))
  }

  /** Collects the local matches and plans the first subqueries. */
  #begin(): void {
    this.#hasBegun = true
    const { selection, callEnv, densityOf } = this.#dependencies
    const ruledOut: PeerId[] = []
    for (const descriptor of selection.cells.held()) {
      if (this.#options.except.has(descriptor.peer)) continue
      this.#heldCount++
      if (this.#plan.admits(descriptor, callEnv)) this.#localMatches.push(descriptor)
      else ruledOut.push(descriptor.peer)
    }
    shuffle(this.#localMatches, callEnv.rng)
    if (ruledOut.length > 0) this.#options.onRuledOut(ruledOut)
    if (selection.isOneCell && this.#cell.isReady(callEnv.nowMs)) return
    const estimator = (this.#estimator = new YieldEstimator(selection, this.#plan, callEnv))
    this.#forecast = new Forecast({ guessedCount: estimator.guessedCount(), ownEffort: estimator.ownYield })
    const { cell, regions, share } = estimator.overlap
    const density = densityOf(cell)
    this.#estimatedCells = Math.max(1, Math.round(share * density.cellCount(cell.grouping.depth)))
    this.#shortcuts = new Shortcuts(
      { keyOf: cell.grouping.keyOf, regions, density, isAble: ({ peer }) => !this.#unable.has(peer) },
      this.#neighbours(),
    )
    this.#witnesses = new Witnesses(this.#localMatches, selection.cells.members(), cell.grouping.keyOf)
    const referrals = this.#initialReferrals(density)
    this.#noteNamed(referrals)
    this.#add(referrals, 1)
  }

  /**
   * Returns the local matches and the members of this node's cells, ordered by expected matches. This node is notified
   * if a cell member fails. Without groupings, it knows no members of other cells and attackers can crowd its contacts,
   * so a fair sample comes first.
   */
  #neighbours(): Descriptor[] {
    const { selection, callEnv, fairSample } = this.#dependencies
    const isUngrouped = this.#cell === selection.cells.home && !selection.isOneCell
    const sampled = isUngrouped ? shuffle([...fairSample()], callEnv.rng) : []
    const matches = new Set(this.#localMatches)
    const known = [...new Set([...this.#localMatches, ...shuffle(selection.cells.members(), callEnv.rng)])]
      .filter(({ peer }) => peer !== callEnv.self)
      .map((descriptor) => ({
        descriptor,
        expectedYield: this.#estimator!.yieldOf(descriptor, matches.has(descriptor)),
      }))
      .sort((one, other) => other.expectedYield - one.expectedYield)
    return establishedFirst([...new Set([...sampled, ...known.map(({ descriptor }) => descriptor)])], callEnv)
  }

  /** Returns referrals for the regions not known locally. A node that has just joined delegates all to its cell. */
  #initialReferrals(density: Density): readonly Referral[] {
    const { selection, callEnv } = this.#dependencies
    const { grouping } = this.#cell
    const region = { key: grouping.ownKey, ...EVERYWHERE }
    if (!this.#cell.isReady(callEnv.nowMs)) {
      const others = grouping.cell.descriptors().filter(({ peer }) => peer !== callEnv.self)
      if (others.length > 0) return [{ ...region, contacts: sample(others, TRIED_COUNT_MAX, callEnv.rng) }]
    }
    const query = {
      plan: this.#plan,
      regions: this.#estimator!.overlap.regions,
      density,
      members: () => selection.cells.members(),
    }
    return answerLocally(grouping, region, query, callEnv).referrals
  }

  #emitLocalMatches(): void {
    const count = Math.max(0, this.#target - this.#given.size)
    const descriptors = this.#localMatches.splice(0, count)
    for (const { peer } of descriptors) this.#given.add(peer)
    if (descriptors.length > 0) this.#options.onFound(descriptors)
  }

  /** Records the contacts in a reply. Even a redundant reply may name a region's only live node. */
  #noteNamed(referrals: readonly Referral[]): void {
    for (const { contacts } of referrals) this.#heardOf.push(...contacts)
  }

  /** Queues subqueries for referrals from a reply or from the local tables. */
  #add(referrals: readonly Referral[], step: number, from?: Subquery): void {
    const subqueries = referrals.flatMap((referral) => {
      const whole = { ...referral, except: from?.except ?? [] }
      const isAgain = from !== undefined && isSameRegion(referral, from)
      const parts = isAgain ? [whole] : this.#shortcuts!.divide(whole)
      const tried = isAgain ? from.tried : []
      return parts.map((part) => ({ ...part, step, tried, ...this.#estimateFor(part.contacts[0]!) }))
    })
    this.#subqueries.add(subqueries, this.#dependencies.callEnv.rng)
  }

  #estimateFor(contact: Descriptor): Pick<Subquery, 'expectedYield' | 'readiness'> {
    return {
      expectedYield: this.#estimator!.yieldOf(contact),
      readiness: readinessOf(contact, this.#dependencies.callEnv),
    }
  }

  /** Starts enough subqueries to find the missing matches, overshooting more in later round trips. */
  #dispatch(step: number): void {
    const overshoot = OVERSHOOT[Math.min(step, OVERSHOOT.length - 1)]!
    const atOnceCount = Math.min(PARALLEL_COUNT_MAX, PARALLEL_COUNT + 2 * this.#answeredCount)
    const needs = { effort: this.#remainingEffort * overshoot, freeCount: atOnceCount - this.#inFlightCount }
    for (const subquery of this.#subqueries.take(needs)) void this.#run(subquery, Math.max(step, subquery.step))
    if (this.#isDone) this.#resume()
  }

  get #remainingEffort(): number {
    const foundCount = this.#given.size
    const missingCount = this.#target - foundCount
    if (missingCount <= 0 || this.#options.signal.aborted) return 0
    // Use only half the reserve here: it costs extra contacts, whereas in a reply it costs only bytes.
    const reserveCount = this.#reserveCount / 2
    return this.#forecast?.remainingEffort({ foundCount, missingCount, reserveCount }) ?? 0
  }

  async #run(subquery: Subquery, step: number): Promise<void> {
    this.#inFlightCount++
    this.#forecast!.open(subquery.expectedYield)
    let lastStep = step
    let answered: AnswerOf | undefined
    const tried = [...subquery.tried]
    while (answered === undefined && !this.#options.signal.aborted) {
      const first = await this.#askSome(subquery, tried, lastStep)
      if (first === 'nobody') break
      lastStep++
      answered = first
    }
    if (answered === undefined) this.#recordFailure(subquery)
    else this.#take({ ...subquery, tried }, answered, lastStep)
    const spentEffort = answered === undefined ? 0 : this.#estimator!.yieldOf(answered.contact)
    this.#forecast!.close({ effort: subquery.expectedYield, spentEffort })
    this.#inFlightCount--
    this.#dispatch(lastStep)
  }

  /** Asks the next contact for a subquery and adds it to `tried`. Late in a search, hedges by asking two. */
  async #askSome(subquery: Subquery, tried: PeerId[], step: number): Promise<AnswerOf | 'nobody' | undefined> {
    const asking: Promise<AnswerOf | undefined>[] = []
    while (asking.length < (step >= HEDGED_STEP ? 2 : 1)) {
      const contact = this.#contactFor(subquery, tried)
      if (contact === undefined) break
      tried.push(contact.peer)
      asking.push(this.#ask(contact, subquery, step))
    }
    return asking.length === 0 ? 'nobody' : bestAnswer(asking)
  }

  /** Abandons a region for which no node answered. Its contacts may still be matches themselves. */
  #recordFailure({ contacts }: Referral): void {
    this.#failedCount++
    if (!this.#options.signal.aborted) for (const contact of contacts) this.#emitCandidates(contact.peer, [contact])
  }

  /** Returns an untried contact for a region: a referred one, or else the closest known node. */
  #contactFor({ key, contacts }: Subquery, tried: readonly PeerId[]): Descriptor | undefined {
    if (tried.length >= TRIED_COUNT_MAX) return undefined
    const { self, rng } = this.#dependencies.callEnv
    const isNew = ({ peer }: Descriptor): boolean => peer !== self && !tried.includes(peer) && !this.#unable.has(peer)
    const named = contacts.find(isNew)
    if (named !== undefined) return named
    const nearer = this.#cell.grouping.nearer(key, TRIED_COUNT_MAX, rng)
    return this.#shortcuts!.nearest(key, [...this.#heardOf, ...nearer], isNew)
  }

  async #ask(contact: Descriptor, { key, depth, skip }: Referral, step: number): Promise<AnswerOf | undefined> {
    const { callEnv, onAddress, onSilent, onRefused } = this.#dependencies
    const { peer, addresses } = contact
    const leftMs = this.#options.deadlineMs - callEnv.nowMs
    if (leftMs <= 0 || peer === callEnv.self) return undefined
    this.#contactCount++
    this.#stepCount = Math.max(this.#stepCount, step)
    onAddress(peer, addresses)
    const question: Question = {
      ...this.#cell.name,
      key,
      depth,
      skip,
      where: this.#where,
      wanted: Math.max(this.#target, this.#options.wantedCount) + this.#reserveCount,
      lacking: Math.max(0, this.#target - this.#given.size) + this.#reserveCount,
    }
    try {
      const limits = { timeoutMs: Math.min(leftMs, SILENT_MS), excludesHandshake: true, signal: this.#options.signal }
      const answer = await callEnv.call(peer, question, limits)
      // A node that cannot answer for its cell yet is still a candidate, and may be its only member.
      if (answer.type === 'not-ready') this.#emitCandidates(peer, [contact])
      else if (!isSignedAnswer(peer, question, answer, callEnv)) onRefused(peer, 'forged')
      else if (isShort({ question, answer }) && !isFull(answer.descriptors)) this.#penalizeOmission(peer)
      else {
        this.#noteNamed(answer.referrals)
        return { contact, question, answer }
      }
    } catch {
      if (!this.#options.signal.aborted) onSilent(peer)
    }
    this.#unable.add(peer)
    return undefined
  }

  #take(subquery: Subquery, answered: AnswerOf, nextStep: number): void {
    const { contact, answer } = answered
    this.#nextStep = Math.max(this.#nextStep, nextStep)
    this.#answeredCount++
    if (answer.memberCount > 0) this.#cellCount++
    this.#emitCandidates(contact.peer, answer.descriptors)
    this.#add(
      answer.referrals.filter(({ contacts }) => contacts.length > 0),
      nextStep,
      subquery,
    )
    if (isShort(answered)) return this.#askForHalves(subquery, answered, nextStep)
    const oneOf = answer.matchCount === 0 ? AUDIT_EMPTY_ONE_OF : AUDIT_ONE_OF
    const isSampled = this.#dependencies.callEnv.rng.below(oneOf) === 0
    if (answer.matchCount >= answered.question.wanted) return
    const { listedCount, omitted } = this.#witnesses!.check(subquery, contact.peer, answer)
    const { selection } = this.#dependencies
    const needsAll = this.#options.wantedCount > Math.min(ALL_COUNT, selection.estimatedNodeCount())
    // A grid without groupings has no witnesses, but so few cells that further requests are cheap.
    const isThorough = needsAll || !selection.needsLayout
    const isUnconfirmed = isThorough && !this.#options.isRepeated && answer.memberCount > 0
    const vouchedCount = listedCount + (isUnconfirmed && this.#isDense(answer) ? DENSE_VOUCHER_COUNT : 0)
    const auditCount = Math.max(
      isUnconfirmed ? VOUCHER_COUNT - vouchedCount : 0,
      Number(isSampled || omitted.length > 0),
    )
    const audit = { subquery, answered, omittedWitnesses: omitted, asked: [...subquery.tried], repeatCount: 0 }
    for (let index = 0; index < auditCount; index++) void this.#audit(audit, isSampled && index === 0)
  }

  /** Splits a subquery in two because the cell's matches did not fit in one reply. */
  #askForHalves(subquery: Subquery, { contact, answer }: AnswerOf, step: number): void {
    const depth = Math.max(subquery.depth, answer.depth) + 1
    if (depth > KEY_BITS) return void this.#failedCount++
    const key = subquery.depth >= answer.depth ? subquery.key : this.#cell.grouping.keyOf(contact)
    const halves = [key, key ^ (1 << (KEY_BITS - depth))].map((half) => ({
      key: half,
      depth,
      skip: 0,
      contacts: [contact],
    }))
    const subqueries = halves.map((half) => ({ ...half, except: [], step, ...this.#estimateFor(contact), tried: [] }))
    this.#subqueries.add(subqueries, this.#dependencies.callEnv.rng)
  }

  /** Penalises a node for omitting matches, only once even if it was asked about several regions. */
  #penalizeOmission(peer: PeerId): void {
    const { callEnv, onRefused } = this.#dependencies
    if (!this.#distrust.at(callEnv.nowMs).includes(peer)) onRefused(peer, 'omission')
    this.#distrust.add(peer, callEnv.nowMs)
    this.#unable.add(peer)
  }

  /** Verifies and deduplicates descriptors, and reports those that the query admits. */
  #emitCandidates(from: PeerId, descriptors: readonly Descriptor[]): void {
    const { checker, callEnv, onRefused } = this.#dependencies
    const found: Descriptor[] = []
    for (const descriptor of descriptors) {
      if (this.#given.has(descriptor.peer) || this.#options.except.has(descriptor.peer)) continue
      const checked = checker.check(descriptor, callEnv)
      if (!checked.ok) onRefused(from, checked.fault)
      else if (this.#plan.admits(checked.descriptor, callEnv)) {
        this.#given.add(descriptor.peer)
        found.push(checked.descriptor)
        this.#heardOf.push(checked.descriptor)
      }
    }
    if (found.length > 0) this.#options.onFound(found)
  }

  /**
   * Repeats a subquery at another member of the cell, which adds the omitted matches and referrals to the search. Only
   * a sampled audit penalises the first member, because honest members also disagree after a mass failure.
   */
  async #audit(audit: Audit, isSampled: boolean): Promise<void> {
    const { subquery, answered, omittedWitnesses, asked } = audit
    const { contact: first, answer } = answered
    const { grouping } = this.#cell
    const isNear = (descriptor: Descriptor): boolean =>
      commonPrefix(grouping.keyOf(descriptor), grouping.keyOf(first)) >= answer.depth
    const { selection, fairSample, registrants, callEnv } = this.#dependencies
    const { self, rng } = callEnv
    const isOther = ({ peer }: Descriptor): boolean => peer !== self && !asked.includes(peer) && !this.#unable.has(peer)
    const isNeighbour = (one: Descriptor): boolean => isOther(one) && isNear(one)
    // Contacts and the nodes in the reply come late, since attackers can crowd them. A node that overstates its cell's
    // depth has no neighbours at that depth, so fall back to any contact.
    const second =
      omittedWitnesses.find(isOther) ??
      pick([...fairSample(), ...selection.cells.members()].filter(isNeighbour), rng) ??
      pick(registrants().filter(isNeighbour), rng) ??
      subquery.contacts.find(isNeighbour) ??
      answer.descriptors.find(isNeighbour) ??
      subquery.contacts.find(isOther)
    if (second === undefined) return
    asked.push(second.peer)
    this.#inFlightCount++
    const other = await this.#ask(second, subquery, subquery.step)
    this.#inFlightCount--
    if (other !== undefined) {
      const known = new Set(answer.descriptors.map(({ peer }) => peer))
      const settledMs = this.#dependencies.callEnv.wallMs + DESCRIPTOR_TTL_MS - SETTLED_MS
      const omitted = other.answer.descriptors.filter(
        (descriptor) => !known.has(descriptor.peer) && isNear(descriptor) && descriptor.expiresMs < settledMs,
      )
      this.#emitCandidates(second.peer, other.answer.descriptors)
      // A node outside the region returns only contacts, which may have died long ago.
      if (isSampled && other.answer.memberCount > 0 && omitted.length >= OMITTED_COUNT_MIN)
        this.#penalizeOmission(first.peer)
      const isAccountedFor = (one: Descriptor): boolean =>
        isNear(one) || answer.referrals.some((referral) => isInRegion(grouping.keyOf(one), referral))
      const dropped = other.answer.referrals.filter(
        ({ contacts }) => contacts.length > 0 && !contacts.some(isAccountedFor),
      )
      this.#add(dropped, subquery.step + 1, subquery)
      // An empty reply about a cell with known matches may come from a second liar.
      const isEmptied = audit.repeatCount === 0 && omittedWitnesses.length > 0 && other.answer.descriptors.length === 0
      // Liars can convince an honest node that its cell is tiny. Its reply then vouches for little of the first.
      const isNarrow = other.answer.memberCount > 0 && other.answer.memberCount < NARROW_SHARE * answer.memberCount
      if ((isEmptied || isNarrow) && audit.repeatCount < AUDIT_REPEAT_COUNT_MAX) {
        audit.repeatCount++
        void this.#audit(audit, false)
      }
    }
    this.#dispatch(subquery.step)
  }

  /** Returns whether a home cell reports about as many matches as this node's. Both are random parts of the grid. */
  #isDense({ matchCount, memberCount }: AnswerOf['answer']): boolean {
    const { selection, callEnv } = this.#dependencies
    if (this.#cell !== selection.cells.home || matchCount < DENSE_COUNT_MIN) return false
    const members = selection.members()
    const matchShare = members.filter((one) => this.#plan.admits(one, callEnv)).length / members.length
    return matchCount >= DENSE_SHARE * matchShare * memberCount
  }
}

/** Returns whether a reply has fewer descriptors than were both requested and reported to match. */
function isShort({ question, answer }: Pick<AnswerOf, 'question' | 'answer'>): boolean {
  return answer.descriptors.length < Math.min(answer.matchCount, question.wanted)
}

function isSameRegion(one: Region, other: Region): boolean {
  return one.key === other.key && one.depth === other.depth && one.skip === other.skip
}

/** The checks of one reply by other members of its cell. */
interface Audit {
  readonly subquery: Subquery
  readonly answered: AnswerOf
  readonly omittedWitnesses: readonly Descriptor[]
  readonly asked: PeerId[]
  repeatCount: number
}

interface AnswerOf {
  readonly contact: Descriptor
  readonly question: Question
  readonly answer: Answer & { readonly type: 'answer' }
}

/** The initial limit on parallel subqueries. Each reply shows that dialling keeps up, and raises it by two. */
const PARALLEL_COUNT = 64
const PARALLEL_COUNT_MAX = 256
/** Requests are hedged from this round trip onwards. */
const HEDGED_STEP = 3
const RESERVE_SHARE = 0.15
const RESERVE_COUNT_MAX = 32
/** The timeout after which another contact is tried. */
const SILENT_MS = 1_000
/** The limit on contacts tried per region. After losing half the grid, half are dead and as many can only refer. */
const TRIED_COUNT_MAX = 24
/** The factor by which to overshoot the forecast, by round trip. */
const OVERSHOOT = [1, 1, 2, 12]
/** One in this many replies is audited. Empty replies are audited more often. */
const AUDIT_ONE_OF = 32
const AUDIT_EMPTY_ONE_OF = 8
/** An audit is repeated if its reply covers less than this share of the members. A cell that has just split has half. */
const NARROW_SHARE = 0.25
const AUDIT_REPEAT_COUNT_MAX = 4
/**
 * The number of nodes that must vouch for a reply in a thorough search: known matches that it lists, or members that are
 * asked too. With 10% attackers, each one makes an unnoticed omission ten times rarer.
 */
const VOUCHER_COUNT = 3
/** A dense reply counts as this many vouchers, because the attackers' own machines are rarely enough to fill it. */
const DENSE_VOUCHER_COUNT = 2
/** A reply is dense from this many matches and this share of the expected number. */
const DENSE_COUNT_MIN = 6
const DENSE_SHARE = 0.6
/**
 * The age at which a descriptor is known to its whole cell. A reply that omits `OMITTED_COUNT_MIN` such descriptors
 * counts as dishonest.
 */
const SETTLED_MS = 60_000
const OMITTED_COUNT_MIN = 2
