import {
  GRANT_MS,
  type ComputeClaim,
  type ComputeGrant,
  type QuotaShortage,
  type Quotas,
  LAST_SLICE_MS,
  withFullLimit,
} from '../../../overlay/index.ts'
import { LEASE_RENEWALS, shorten, Waker, unitIdOf, type UnitExit, type UnitId } from '../base/index.ts'
import type { JobReply, UnitOrder } from '../model/index.ts'
import { inBackground, retryForever, type JobContext, type WorkerPorts } from '../ports/index.ts'
import { chargedAccounts, claimOfUnit, GrantChannel, SlotGrant, type GrantHolder } from '../quota/index.ts'
import { startOf, type UnitRecord } from './unit-record.ts'

/** How long before its grant ends a unit gets TERM. KILL follows at the end. */
const NOTICE_MS = 1_000
/** The shortest interval between two claims for one unit. */
const CLAIM_GAP_MS = 500
/** How long a confirmation waits for a grant. It is below `CALL_MS`, so that the controller gets the reason. */
const ACQUIRE_MS_MAX = 4_500
/** How often a frozen unit asks for the share that other units have taken in the meantime. */
const FROZEN_CLAIM_GAP_MS = 5_000
const NO_ANSWER = 'the quota ledger did not answer'

interface UnitGrantsDependencies {
  readonly context: JobContext
  readonly ports: Pick<WorkerPorts, 'launcher' | 'isCluster'>
  readonly quotas: Quotas
  readonly units: ReadonlyMap<UnitId, UnitRecord>
  end(unit: UnitRecord, reason: string): Promise<void>
}

/** The grant of a confirmed unit. Times are by `Launcher.uptimeMs`. */
interface Grant extends GrantHolder {
  readonly waker: Waker
  /** When the unit must have stopped. Infinite if it has no deadline. */
  untilMs: number
  /** Why the grant will not be extended: a shortage, or the ledger's failure. */
  obstacle: QuotaShortage | string | undefined
  isLaunched: boolean
  /** The exit to report, once the unit has been told to stop. */
  exit?: UnitExit
}

/**
 * Enforces quotas on a worker. A unit is confirmed only with a grant from the ledger, and is stopped if its grant runs
 * out. The ledger reuses a silent worker's grant only if the unit is *leased*, so that its shim enforces the deadline.
 * A unit that its shim freezes at that deadline competes for its share again, and continues when it gets it.
 */
export class UnitGrants {
  readonly #parts: UnitGrantsDependencies
  readonly #channel: GrantChannel
  readonly #grants = new Map<UnitRecord, Grant>()
  /** The first grants of the units whose confirmation is being written. */
  readonly #acquired = new Map<UnitId, { readonly grant: ComputeGrant; readonly askedMs: number }>()
  #ruleChangesCount = 0
  #slotsCount = 0

  constructor(parts: UnitGrantsDependencies) {
    this.#parts = parts
    this.#channel = new GrantChannel(parts.context, parts.quotas, parts.ports.launcher)
  }

  /** Claims the units of the previous daemon run, and follows changes of the rules. */
  start(): void {
    const { quotas, units } = this.#parts
    // Only its shim knows how long such a unit may still run.
    for (const unit of units.values())
      if (this.applies(unit.order) || unit.order.hasQuotaLease) unit.grantedUntilMs = undefined
    if (quotas.rules.ledger) this.#channel.wake()
    quotas.watch(() => {
      this.#ruleChangesCount++
      for (const unit of units.values()) this.track(unit)
      this.#channel.refresh()
    })
  }

  /** Returns whether a unit needs a grant. */
  applies(order: UnitOrder): boolean {
    return chargedAccounts(this.#parts.quotas, order).length > 0
  }

  /** Takes the grant for a new unit. Returns the order to confirm, or the refusal. Follow it with `track` or `abort`. */
  async acquire(asked: UnitOrder): Promise<UnitOrder | JobReply> {
    const { quotas, ports } = this.#parts
    const { cores, gpus } = claimOfUnit(asked)
    const refuse = (reason: string): JobReply => ({ type: 'refused', reason: shorten(reason), quota: { cores, gpus } })
    if (asked.exclusive && ports.isCluster)
      return refuse("a quota cannot count exclusive use of a batch system's hosts; request cores instead")
    const leased = { ...asked, hasQuotaLease: true }
    let order = this.#isMetered(asked) && this.#isLeased(leased) ? leased : asked
    let obstacle = await this.#claimFirst(order)
    // A unit may use the share of a later reservation if it is sure to have stopped by then.
    const isBeforeReservation = typeof obstacle === 'object' && obstacle.atMs !== undefined
    if (isBeforeReservation && !this.#isLeased(order) && this.#isLeased(leased))
      obstacle = await this.#claimFirst((order = leased))
    if (obstacle === undefined) return order
    return refuse(typeof obstacle === 'string' ? obstacle : quotas.describe(obstacle))
  }

  /** Requests a grant under which elements like `order` can start for the next `forMs`. */
  requestSlot(order: UnitOrder, forMs: number, onAnswer: () => void): SlotGrant {
    const { runtime } = this.#parts.context
    const changesCount = this.#ruleChangesCount
    const { limitMs, ...claim } = this.#claimOf(order, false)
    // The id names the job to other members, and differs from that of the element, which may need a grant of its own.
    const id = unitIdOf(order.jobId, 1, 1 + (this.#slotsCount++ % 1_000_000))
    return new SlotGrant(
      { ...claim, id, ...(limitMs !== undefined && { limitMs: limitMs + forMs }) },
      {
        channel: this.#channel,
        uptimeMs: () => this.#uptimeMs,
        wallMs: () => runtime.wallMs,
        isCurrent: () => changesCount === this.#ruleChangesCount,
        onAnswer,
      },
    )
  }

  /** Whether new claims must wait, because a limit has only just arrived. */
  get isSettling(): boolean {
    return this.#parts.quotas.settlingMs > 0
  }

  /** Replaces the slot that a unit runs in with a grant of its own, in one command to the ledger. */
  takeOverSlot(unit: UnitRecord): void {
    const { slotGrant } = unit
    if (!slotGrant?.granted) return
    unit.slotGrant = undefined
    if (unit.isEnding) return slotGrant.release()
    this.#acquired.set(unit.id, slotGrant.granted)
    this.track(unit)
    const grant = this.#grants.get(unit)
    if (grant) grant.dueMs = 0
    slotGrant.release(startOf(unit))
  }

  /** Hides the GPUs that a unit would see without an allocation, if its owner has a quota for them. */
  restrict(order: UnitOrder): UnitOrder {
    const { quotas, ports } = this.#parts
    if (order.devices || !order.seesGpus || ports.isCluster) return order
    return quotas.rules.computeAccounts(order.owner).some(({ gpus }) => gpus !== undefined)
      ? { ...order, devices: [] }
      : order
  }

  /** Returns the grant of a unit whose confirmation has failed. */
  abort(unitId: UnitId): void {
    if (this.#acquired.delete(unitId)) this.#channel.remove(unitId, { endedMs: 0 })
  }

  /** Starts or stops renewing a unit's grant, as the current rules require. */
  track(unit: UnitRecord): void {
    if (unit.hasEnded || unit.isEnding || unit.slotGrant) return
    if (this.applies(unit.order)) return void (this.#grants.has(unit) || this.#keep(unit))
    this.abort(unit.id)
    this.#drop(unit)
    if (unit.grantedUntilMs !== Infinity) this.#lease(unit, Infinity)
  }

  /** Waits until a unit has a valid grant, needs none, or is told to stop. */
  async ready(unit: UnitRecord): Promise<void> {
    for (let grant; (grant = this.#grants.get(unit)) && unit.status.stopping === undefined;) {
      grant.isLaunched = unit.grantedUntilMs !== undefined && grant.untilMs > this.#uptimeMs + NOTICE_MS
      if (grant.isLaunched) return grant.waker.wake()
      await this.#parts.context.sleep(CLAIM_GAP_MS)
    }
  }

  /** Returns a unit's exit, with the real cause if its grant ran out. */
  explain(unit: UnitRecord, exit: UnitExit): UnitExit {
    const grant = this.#grants.get(unit)
    const isByShim = grant && exit.kind === 'unleased' && grant.untilMs - NOTICE_MS <= this.#uptimeMs
    return grant?.exit ?? (isByShim ? this.#exitFor(grant) : exit)
  }

  /** Returns the grant of a unit whose processes have ended. A reservation's grant lasts until its last job has. */
  release(unit: UnitRecord): void {
    const reservation = unit.order.reserved ? unit.order.jobId : unit.order.reservation
    if (!unit.order.reserved) this.#drop(unit)
    if (reservation === undefined) return
    const parts = [...this.#grants.keys()].filter(({ order }) => order.jobId === reservation)
    const isInUse = (): boolean =>
      [...this.#parts.units.values()].some(({ order, hasEnded }) => order.reservation === reservation && !hasEnded)
    const ended = parts.filter(({ hasEnded }) => hasEnded)
    if (ended.length > 0 && (ended.length < parts.length || !isInUse())) for (const part of ended) this.#drop(part)
  }

  get #uptimeMs(): number {
    return this.#parts.ports.launcher.uptimeMs
  }

  /** Makes a unit's first claim. Returns the obstacle if it is not granted. */
  async #claimFirst(order: UnitOrder): Promise<Grant['obstacle']> {
    const { context, quotas } = this.#parts
    const { unitId } = order
    const { settlingMs } = quotas
    if (settlingMs > 0) await context.sleep(settlingMs)
    const answered = new Waker(context.sleep)
    let obstacle: Grant['obstacle'] = NO_ANSWER
    const holder: GrantHolder = {
      dueMs: this.#uptimeMs,
      claim: () => this.#claimOf(order, false),
      onFailure: (reason) => (obstacle = reason),
      onGrant: (grant, askedMs) => {
        holder.dueMs = askedMs + GRANT_MS / LEASE_RENEWALS
        if (grant.type === 'granted') this.#acquired.set(unitId, { grant, askedMs })
        else obstacle = withFullLimit(grant.shortage, chargedAccounts(quotas, order))
        answered.wake()
      },
    }
    this.#channel.add(unitId, holder)
    await answered.wait(ACQUIRE_MS_MAX - settlingMs)
    if (this.#acquired.has(unitId)) return undefined
    // An unanswered claim may still be granted. A new epoch frees it.
    if (typeof obstacle === 'string') this.#channel.refresh()
    this.#channel.remove(unitId)
    return obstacle
  }

  #keep(unit: UnitRecord): void {
    const { context } = this.#parts
    const { order } = unit
    const isLeased = this.#isLeased(order)
    let isLast = false
    const grant: Grant = {
      waker: new Waker(context.sleep),
      dueMs: 0,
      untilMs: isLeased || (this.#isMetered(order) && !order.reserved) ? this.#uptimeMs + GRANT_MS : Infinity,
      obstacle: undefined,
      isLaunched: unit.status.phase === 'running',
      claim: () => {
        const startedMs = startOf(unit)
        if (startedMs !== undefined && this.#hasLapsed(unit)) {
          // It need not afford its whole time limit a second time.
          const limit = order.limits.timeMs !== undefined && { limitMs: LAST_SLICE_MS }
          return { ...this.#claimOf(order, false), ...limit, startedMs }
        }
        // If a unit has not started and its lease has run out, the ledger may have given its share to another.
        const isHeld = !isLeased || startedMs !== undefined || (unit.grantedUntilMs ?? 0) > this.#uptimeMs
        return { ...this.#claimOf(order, isHeld), ...(startedMs !== undefined && { startedMs }) }
      },
      onFailure: (reason) => {
        if (!isLast) grant.obstacle = reason
      },
      onGrant: (given, askedMs) => {
        if (given.type === 'refused' && given.shortage.resource !== 'coreHours' && this.#hasLapsed(unit)) {
          grant.dueMs = askedMs + FROZEN_CLAIM_GAP_MS
          grant.obstacle = 'other jobs took its share of the quota while it was frozen'
          return
        }
        const runMs = given.type === 'granted' ? (given.runMs ?? Infinity) : 0
        grant.dueMs = askedMs + Math.max(CLAIM_GAP_MS, Math.min(runMs, GRANT_MS) / LEASE_RENEWALS)
        grant.untilMs = askedMs + runMs
        grant.obstacle = given.shortage
        isLast = given.shortage !== undefined && runMs < LAST_SLICE_MS
        this.#lease(unit, grant.untilMs)
        grant.waker.wake()
      },
    }
    const first = this.#acquired.get(unit.id)
    this.#acquired.delete(unit.id)
    if (first) grant.onGrant(first.grant, first.askedMs)
    else if (unit.grantedUntilMs !== undefined) this.#lease(unit, grant.untilMs)
    this.#grants.set(unit, grant)
    this.#channel.add(unit.id, grant)
    inBackground(context, unit.id, this.#enforce(unit, grant))
  }

  /** Stops a unit when its grant runs out. */
  async #enforce(unit: UnitRecord, grant: Grant): Promise<void> {
    const { context, ports, end } = this.#parts
    while (this.#grants.get(unit) === grant) {
      const leftMs = grant.untilMs - NOTICE_MS - this.#uptimeMs
      if (leftMs > 0 || !(grant.isLaunched || unit.status.phase === 'running')) {
        await grant.waker.wait(leftMs > 0 ? Math.min(leftMs, GRANT_MS) : CLAIM_GAP_MS)
        continue
      }
      if (this.#freezes(unit.order) && typeof grant.obstacle !== 'object') {
        await grant.waker.wait(GRANT_MS)
        continue
      }
      const exit = (grant.exit = this.#exitFor(grant))
      unit.isEvicted = true
      inBackground(
        context,
        unit.id,
        retryForever(context, unit.id, () => end(unit, exit.reason)),
      )
      await context.sleep(NOTICE_MS)
      return ports.launcher.signal(unit.id, 'KILL')
    }
  }

  #exitFor({ obstacle = NO_ANSWER }: Grant): UnitExit & { readonly reason: string } {
    if (typeof obstacle === 'string') return { kind: 'unleased', reason: shorten(obstacle) }
    const quota = this.#parts.quotas.describe({ ...obstacle, used: 0, wanted: 0, holders: [] })
    const cause = obstacle.resource === 'coreHours' ? 'it is used up' : 'a reservation needs it now'
    return { kind: 'timeout', reason: shorten(`${quota}, and ${cause}`) }
  }

  #drop(unit: UnitRecord): void {
    this.#grants.get(unit)?.waker.wake()
    if (!this.#grants.delete(unit)) return
    const startedMs = startOf(unit)
    this.#channel.remove(unit.id, {
      endedMs: Math.floor(this.#parts.context.runtime.wallMs),
      ...(startedMs !== undefined && { startedMs }),
    })
  }

  #lease(unit: UnitRecord, untilMs: number): void {
    const { context, ports } = this.#parts
    unit.grantedUntilMs = untilMs
    const { deadlineMs } = unit
    if (deadlineMs !== undefined && unit.status.phase !== 'confirmed')
      inBackground(context, unit.id, ports.launcher.lease(unit.id, deadlineMs))
  }

  #claimOf(order: UnitOrder, isHeld: boolean): ComputeClaim {
    const accounts = chargedAccounts(this.#parts.quotas, order)
    return { ...claimOfUnit(order), accounts, isLeased: this.#isLeased(order), isHeld }
  }

  /** Returns whether a unit is frozen and the ledger may have freed its grant. */
  #hasLapsed({ id, order, grantedUntilMs = 0 }: UnitRecord): boolean {
    return (
      this.#freezes(order) && grantedUntilMs <= this.#uptimeMs && this.#parts.ports.launcher.isFrozen?.(id) === true
    )
  }

  #freezes(order: UnitOrder): boolean {
    return order.frozenMsMax !== undefined && this.#isLeased(order)
  }

  #isMetered(order: UnitOrder): boolean {
    return chargedAccounts(this.#parts.quotas, order).some(({ coreHours }) => coreHours !== undefined)
  }

  #isLeased({ leaseMs, hasQuotaLease = false, reserved, attached }: UnitOrder): boolean {
    return this.#parts.ports.launcher.holdsLeases && !reserved && !attached && (leaseMs !== undefined || hasQuotaLease)
  }
}
