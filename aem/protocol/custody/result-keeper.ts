/**
 * A node's side of custody. It reports what it holds, carries out the plan that it gets back, and asks before it deletes.
 * It stores nothing about that: after a restart, the controllers ask again for whatever their logs show to be missing.
 */
import { Mutex, RoostError, Semaphore, type PeerId } from '../../../overlay/index.ts'
import { CALL_MS, type JobId } from '../base/index.ts'
import { CUSTODY_NODES_MAX, differenceOf, hasNoUnits, partsOf, unionOf } from '../model/index.ts'
import type { CustodyReport, JobReply, JobRequest, UnitSet } from '../model/index.ts'
import {
  inBackground,
  isStopping,
  unlessStopping,
  type JobContext,
  type Lot,
  type ResultStore,
} from '../ports/index.ts'
import { standingOf, type StandingPorts } from './candidates.ts'
import type { PermissionPorts } from './permitted-nodes.ts'
import { ReportSender } from './report-sender.ts'
import { TargetCheck } from './target-check.ts'

/** How long new holdings wait, so that they share a report. The exit of their unit has often logged them by then. */
const REPORT_DELAY_MS = 2_000
/** How long results count as given up once a release was asked for. The caller must delete them well before that. */
const GIVEN_UP_MS = 5 * 60_000
/** How many nodes may refuse a copy before the attempt ends. */
const REFUSALS_COUNT_MAX = 4
const LOTS_AT_ONCE = 64

export interface ShedOptions {
  /** How many other holders are enough. Default: 1, after which the controller sees to the second. */
  readonly copiesCount?: number
  /** If false, only the holders that the log names are asked. */
  readonly mayCopy?: boolean
  /** Set if the node is leaving the grid and deletes nothing, so that it still holds the results if it stays after all. */
  readonly isLeaving?: boolean
}

/** The results that a request has not settled, and the last reason. */
export interface Remainder {
  readonly units: UnitSet
  readonly failure?: unknown
}

type Terms = Pick<CustodyReport, 'intent' | 'confirmed' | 'tried' | 'copiesCount' | 'mayCopy' | 'isDryRun'> & {
  /** Whether a copy may take the place of spare ones. Repairs may not, or two would displace each other for ever. */
  readonly mayDisplace: boolean
}

interface GivenUp {
  readonly lot: Lot
  readonly units: UnitSet
}

export class ResultKeeper {
  readonly #context: JobContext
  readonly #store: ResultStore
  readonly #ports: StandingPorts
  readonly #reports: ReportSender
  readonly #targets: TargetCheck
  readonly #unreported = new Map<string, { readonly lot: Lot; readonly units: UnitSet }>()
  /** The results that this node has asked to delete. It tells nobody that it holds them. */
  readonly #givenUp = new Map<string, Set<GivenUp>>()
  /** The turns of each lot's copies, and how many are taken. */
  readonly #turns = new Map<string, { readonly mutex: Mutex; count: number }>()
  readonly #permits = new Semaphore(LOTS_AT_ONCE)

  constructor(context: JobContext, store: ResultStore, ports: StandingPorts & PermissionPorts) {
    this.#context = context
    this.#store = store
    this.#ports = ports
    this.#reports = new ReportSender(context, store)
    this.#targets = new TargetCheck(context, { ports, store, reports: this.#reports })
  }

  /**
   * Gives new results a second holder, and returns it. Throws if none takes them. `preferred` must be permitted. They are
   * tried without asking the controller, because the results should be safe before their exit is reported.
   */
  copyNew(lot: Lot, units: UnitSet, preferred: readonly PeerId[]): Promise<PeerId> {
    return this.#inTurn(lot, async () => {
      const tried = [this.#context.runtime.self]
      let failure: unknown = noTarget()
      const copyToAny = async (nodes: readonly PeerId[]): Promise<PeerId | undefined> => {
        for (const node of nodes)
          try {
            if (tried.includes(node) || standingOf(node, this.#ports) !== 'up') continue
            tried.push(node)
            if (!preferred.includes(node)) await this.#targets.require(lot, node)
            await this.#store.copy(lot, units, node, { mayDisplace: true, isMove: false })
            return node
          } catch (thrown) {
            failure = thrown
          }
        return undefined
      }
      const planned = async (): Promise<PeerId[]> => {
        const report = { jobId: lot.jobId, worker: lot.worker, units, intent: 'hold', tried, isDryRun: true } as const
        return (await this.#reports.send(report, lot.controller)).orders.flatMap(({ targets }) => targets)
      }
      const holder = (await copyToAny(preferred)) ?? (await copyToAny(await planned()))
      if (holder === undefined) throw failure
      return holder
    })
  }

  /** Reports soon that this node holds some results. If that fails, the controller will ask. */
  note(lot: Lot, units: UnitSet): void {
    if (this.#unreported.size === 0) inBackground(this.#context, lot.jobId, this.#reportSoon())
    this.#unreported.set(keyOf(lot), { lot, units: unionOf(this.#unreported.get(keyOf(lot))?.units ?? {}, units) })
  }

  /** Makes the copies that the plan asks for. Returns the results that still have too few holders. */
  secure(lot: Lot, units: UnitSet, { mayDisplace = false } = {}): Promise<Remainder> {
    return this.#inTurn(lot, () => this.#settleAll(lot, units, { intent: 'hold', mayDisplace }))
  }

  /** Moves results to other nodes. Returns those that must stay; the log has recorded that the rest may be deleted. */
  async shed(lot: Lot, units: UnitSet, options: ShedOptions = {}): Promise<Remainder> {
    const { copiesCount = 1, mayCopy = true, isLeaving = false } = options
    const asked = this.#giveUp(lot, units)
    const terms = { intent: 'shed', copiesCount, mayCopy, mayDisplace: mayCopy && copiesCount === 1 } as const
    try {
      // A request that copies nothing must not wait for a copy, which may itself be waiting for room on another node.
      const rest = await (mayCopy
        ? this.#inTurn(lot, () => this.#settleAll(lot, units, terms))
        : this.#settleAll(lot, units, terms))
      if (isLeaving) return rest
      const released = this.#giveUp(lot, differenceOf(units, rest.units))
      const expiring = this.#context.sleep(GIVEN_UP_MS).then(() => this.#takeBack(released))
      inBackground(this.#context, lot.jobId, expiring)
      return rest
    } finally {
      this.#takeBack(asked)
    }
  }

  /** Returns the results that the log shows on no node that is up, besides this one and those in `without`. */
  listOnlyCopies(lot: Lot, units: UnitSet, without: readonly PeerId[]): Promise<Remainder> {
    const tried = without.slice(0, CUSTODY_NODES_MAX)
    const terms = { intent: 'shed', copiesCount: 1, mayCopy: false, isDryRun: true, tried, mayDisplace: false } as const
    return this.#settleAll(lot, units, terms)
  }

  /** Returns the results that none of `nodes` confirms to hold. It needs no log. */
  async listUnconfirmed(lot: Lot, all: UnitSet, nodes: readonly PeerId[]): Promise<UnitSet> {
    let rest = all
    for (const node of nodes.filter((one) => standingOf(one, this.#ports) === 'up'))
      for (const units of partsOf(lot.jobId, rest))
        rest = differenceOf(rest, (await this.#heldBy(node, lot, units).catch(unlessStopping)) ?? {})
    return rest
  }

  /** Reports results that this node has lost, or has had to delete without a release. */
  async drop({ jobId, worker, controller }: Lot, all: UnitSet): Promise<void> {
    for (const units of partsOf(jobId, all))
      await this.#reports.send({ jobId, worker, units, intent: 'drop' }, controller)
  }

  /** Asks a job's controller which nodes hold a lot. */
  locate({ jobId, worker, controller: likely }: Lot): Promise<JobReply & { type: 'results-at' }> {
    return this.#reports.atController(jobId, likely, async (controller) => {
      const reply = await this.#context.ask(controller, { type: 'results-where', jobId, worker })
      if (reply.type !== 'results-at') throw new RoostError('MESSAGE_MALFORMED', `unexpected reply: ${reply.type}`)
      return reply
    })
  }

  async answer({ jobId, worker, controller, units: asked }: JobRequest & { type: 'results-held' }): Promise<JobReply> {
    const lot = { jobId, worker, controller }
    const { units: stored } = await this.#store.held(lot, asked)
    const reporting = Promise.all([this.drop(lot, differenceOf(asked, stored)), this.#report(lot, stored)])
    // The answer is true without a log, but the sender can act on it only once the log has it.
    await this.#context.sleep(CALL_MS / 2, reporting.then(ignore, ignore))
    return { type: 'holding', units: (await this.#held(lot, asked)).units }
  }

  async #reportSoon(): Promise<void> {
    await this.#context.sleep(REPORT_DELAY_MS)
    const reports = [...this.#unreported.values()]
    this.#unreported.clear()
    await Promise.allSettled(reports.map(({ lot, units }) => this.#permits.run(() => this.#report(lot, units))))
  }

  /** Reports a holding, and starts the missing copies in the background. */
  async #report(lot: Lot, all: UnitSet): Promise<void> {
    for (const part of partsOf(lot.jobId, all)) {
      const report = await this.#reportOf(lot, part, { intent: 'hold', mayDisplace: false })
      if (hasNoUnits(report.units)) continue
      const { orders, controller } = await this.#reports.send(report, lot.controller)
      // A copy that is under way may be this very one. The controller asks again if it was not.
      if (orders.some(({ targets }) => targets.length > 0) && !this.#turns.has(keyOf(lot)))
        inBackground(this.#context, lot.jobId, this.secure({ ...lot, controller }, all))
    }
  }

  async #settleAll(lot: Lot, all: UnitSet, terms: Terms): Promise<Remainder> {
    let rest: Remainder = { units: {} }
    for (const units of partsOf(lot.jobId, all)) rest = joined(rest, await this.#settle(lot, units, terms))
    return rest
  }

  /** Reports and copies until the plan has no target left. */
  async #settle(likely: Lot, units: UnitSet, terms: Terms, lastFailure: unknown = noTarget()): Promise<Remainder> {
    let rest: Remainder = { units: {} }
    // The answer is untrusted, and settles only what it names.
    let unanswered = units
    try {
      const report = await this.#reportOf(likely, units, terms)
      const { orders, controller } = await this.#reports.send(report, likely.controller)
      const lot = { ...likely, controller }
      for (const order of orders) {
        const own = differenceOf(order.units, differenceOf(order.units, unanswered))
        const targets = order.targets.filter((node) => !terms.tried?.includes(node))
        const isSettled = terms.intent === 'shed' ? order.isReleased : order.missingCount === 0
        if (targets.length > 0 && !isSettled)
          rest = joined(rest, await this.#copyAndSettle(lot, own, { ...order, targets }, terms))
        else if (!isSettled) rest = joined(rest, { units: own, failure: order.isAlone ? noReader() : lastFailure })
        unanswered = differenceOf(unanswered, own)
      }
      return joined(rest, { units: unanswered, failure: lastFailure })
    } catch (failure) {
      if (isStopping(failure)) throw failure
      return joined(rest, { units: unanswered, failure })
    }
  }

  async #copyAndSettle(
    lot: Lot,
    units: UnitSet,
    { missingCount, targets }: { readonly missingCount: number; readonly targets: readonly PeerId[] },
    terms: Terms,
  ): Promise<Remainder> {
    const [tried, confirmed] = [[...(terms.tried ?? [])], [...(terms.confirmed ?? [])]]
    const enoughCount = confirmed.length + missingCount
    let failure: unknown
    for (const node of targets) {
      if (confirmed.length >= enoughCount) break
      tried.push(node)
      try {
        await this.#copyTo(node, lot, units, terms)
        confirmed.push(node)
      } catch (thrown) {
        failure = thrown
      }
    }
    if (tried.length === terms.tried?.length || tried.length > CUSTODY_NODES_MAX / 2) return { units, failure }
    const isSpent = tried.length - confirmed.length >= REFUSALS_COUNT_MAX
    return this.#settle(lot, units, { ...terms, tried, confirmed, ...(isSpent && { mayCopy: false }) }, failure)
  }

  /** Resolves once a node has confirmed that it holds all these results. */
  async #copyTo(node: PeerId, lot: Lot, units: UnitSet, terms: Terms): Promise<void> {
    const { intent, mayCopy = true, mayDisplace } = terms
    const lacking = differenceOf(units, await this.#heldBy(node, lot, units))
    if (hasNoUnits(lacking)) return
    if (mayCopy && node !== lot.worker) {
      await this.#targets.require(lot, node)
      await this.#store.copy(lot, lacking, node, { mayDisplace, isMove: intent === 'shed' })
      if (hasNoUnits(differenceOf(units, await this.#heldBy(node, lot, units)))) return
    }
    throw new RoostError('DISK_FULL', `${this.#context.nameOf(node)} has not kept its copy`)
  }

  async #heldBy(node: PeerId, { jobId, worker, controller }: Lot, units: UnitSet): Promise<UnitSet> {
    const request = { type: 'results-held', jobId, worker, units, ...(controller && { controller }) } as const
    const reply = await this.#context.ask(node, request)
    return reply.type === 'holding' ? reply.units : {}
  }

  async #reportOf(lot: Lot, units: UnitSet, { mayDisplace: _mayDisplace, ...terms }: Terms): Promise<CustodyReport> {
    const { jobId, worker } = lot
    return { jobId, worker, units, ...terms, ...(terms.intent === 'hold' && (await this.#held(lot, units))) }
  }

  /** Returns what other nodes may count on this one to keep. */
  async #held(lot: Lot, asked: UnitSet): ReturnType<ResultStore['held']> {
    const held = await this.#store.held(lot, asked)
    if (this.#ports.isNodeLeaving(this.#context.runtime.self)) return { units: {} }
    const givenUp = [...(this.#givenUp.get(keyOf(lot)) ?? [])]
    return { ...held, units: givenUp.reduce((left, { units }) => differenceOf(left, units), held.units) }
  }

  #giveUp(lot: Lot, units: UnitSet): GivenUp {
    const givenUp = { lot, units }
    this.#givenUp.set(keyOf(lot), (this.#givenUp.get(keyOf(lot)) ?? new Set<GivenUp>()).add(givenUp))
    return givenUp
  }

  #takeBack(givenUp: GivenUp): void {
    const all = this.#givenUp.get(keyOf(givenUp.lot))
    if (all?.delete(givenUp) && all.size === 0) this.#givenUp.delete(keyOf(givenUp.lot))
  }

  async #inTurn<Result>(lot: Lot, work: () => Promise<Result>): Promise<Result> {
    const turns = this.#turns.get(keyOf(lot)) ?? { mutex: new Mutex(), count: 0 }
    this.#turns.set(keyOf(lot), turns)
    turns.count++
    try {
      return await turns.mutex.run(work)
    } finally {
      turns.count--
      if (turns.count === 0) this.#turns.delete(keyOf(lot))
    }
  }
}

function keyOf({ jobId, worker }: { readonly jobId: JobId; readonly worker: PeerId }): string {
  return `${jobId} ${worker}`
}

function joined(one: Remainder, other: Remainder): Remainder {
  return hasNoUnits(other.units) ? one : { units: unionOf(one.units, other.units), failure: other.failure }
}

function noTarget(): RoostError {
  return new RoostError('PEER_UNREACHABLE', 'no other machine that may read them is up')
}

function noReader(): RoostError {
  return new RoostError('DENIED', 'no other machine may read them', { data: { isAlone: true } })
}

function ignore(): void {}
