import type { PeerId, Runtime } from '../../../overlay/index.ts'
import { OFFER_MS_MAX } from '../base/index.ts'
import { Debts, GUESS_MS_MAX } from '../scheduling/index.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS

/** The debt for 1 ms of an unused offer, hold or allocation. A member can waste at most the inverse share of a node. */
const IDLE_COST = 10

/** The debt for 1 ms in vain at the head of the queue. It is low, because honest jobs often start elsewhere. */
const BLOCKING_COST = 3

/** The time from offer to start that is free for a unit that does start. It covers a few calls and log writes. */
const START_GRACE_MS = 5_000

/** How long a gang may block others for free while it waits for its other nodes. It promised to need less. */
const GANG_WAIT_MS_MAX = GUESS_MS_MAX + 5 * MINUTE_MS

/** How long a job has to start after units were preempted for it. */
const PREEMPTED_MS_MAX = 10 * MINUTE_MS

/** What one job has kept from others on this node, on its way from the queue to its start. */
interface OpenClaim {
  readonly sponsor: string
  idleSinceMs?: number | undefined
  /** When an unconfirmed hold expires. */
  heldUntilMs?: number | undefined
  preemptedAtMs?: number | undefined
  blockedMs: number
  gangWaitMs: number
}

/** The queue entry for which free resources are kept from another member's job. */
export interface Blocker {
  readonly key: string
  readonly sponsor: string
  /** Whether it waits for other nodes, which this node cannot verify, rather than for local units to end. */
  readonly awaitsGang: boolean
}

/**
 * Limits the capacity that a member can claim without using it. Queue entries and holds are not signed, and a signature
 * would not show that the job will ever start. A limit per entry is no use either, because job ids are free. The node
 * therefore charges wasted time to the *sponsor* of the requesting node, which the connection authenticates. A sponsor
 * with too much debt ranks behind everyone else until time has paid it off.
 *
 * Waiting for running units costs nothing if the job then starts here, however long it took, so large jobs do not
 * starve. Claims are keyed by queue entry, and by unit id from the hold on.
 */
export class IdleClaims {
  readonly #clock: Pick<Runtime, 'nowMs'>
  readonly sponsorOf: (node: PeerId) => string
  readonly #open = new Map<string, OpenClaim>()
  readonly #idle = new Debts({ allowedMs: IDLE_COST * OFFER_MS_MAX, debtMsMax: HOUR_MS })
  readonly #holds = new Debts({ allowedMs: IDLE_COST * OFFER_MS_MAX, debtMsMax: HOUR_MS })
  readonly #blocking = new Debts({ allowedMs: 2 * HOUR_MS, debtMsMax: 6 * HOUR_MS })
  readonly #preemptions = new Debts({ allowedMs: 2 * HOUR_MS, debtMsMax: 6 * HOUR_MS })
  #blocker: { readonly claim: OpenClaim; readonly awaitsGang: boolean; sinceMs: number } | undefined

  constructor(clock: Pick<Runtime, 'nowMs'>, sponsorOf: (node: PeerId) => string = (node) => node) {
    this.#clock = clock
    this.sponsorOf = sponsorOf
  }

  /** Notes that resources are set aside for a queue entry. */
  offered(key: string, sponsor: string): void {
    this.#claim(key, sponsor).idleSinceMs ??= this.#clock.nowMs
  }

  /** Notes that an entry has lost its offer, but still waits. */
  withdrawn(key: string): void {
    const claim = this.#open.get(key)
    if (claim?.idleSinceMs === undefined) return
    this.#chargeIdle(claim)
    claim.idleSinceMs = undefined
    if (claim.blockedMs === 0 && claim.preemptedAtMs === undefined) this.#open.delete(key)
  }

  /** Notes which entry keeps free resources from others from now on, if any. */
  blocking(blocker: Blocker | undefined): void {
    this.#countBlocking()
    this.#blocker = blocker && {
      claim: this.#claim(blocker.key, blocker.sponsor),
      awaitsGang: blocker.awaitsGang,
      sinceMs: this.#clock.nowMs,
    }
  }

  preempted(key: string, sponsor: string): void {
    this.#claim(key, sponsor).preemptedAtMs ??= this.#clock.nowMs
  }

  /** Passes a queue entry's claim on to the unit that is about to take a hold. */
  admitted(key: string, unitId: string): void {
    const claim = this.#open.get(key)
    if (!claim) return
    this.abandoned(unitId)
    this.#open.delete(key)
    // The claim expires unless the hold succeeds.
    claim.heldUntilMs = this.#clock.nowMs + START_GRACE_MS
    this.#open.set(unitId, claim)
  }

  held(unitId: string, sponsor: string, untilMs: number): void {
    this.#chargeOverdue()
    if (this.#open.get(unitId)?.sponsor !== sponsor) this.abandoned(unitId)
    this.offered(unitId, sponsor)
    this.#claim(unitId, sponsor).heldUntilMs = untilMs
  }

  /** Returns whether a unit has an unconfirmed hold from another sponsor than that of `node`. */
  isHeldByOther(unitId: string, node: PeerId): boolean {
    const { sponsor, heldUntilMs = -Infinity } = this.#open.get(unitId) ?? {}
    return this.#clock.nowMs < heldUntilMs && sponsor !== this.sponsorOf(node)
  }

  confirmed(unitId: string): void {
    const claim = this.#open.get(unitId)
    if (claim) claim.heldUntilMs = undefined
  }

  started(unitId: string): void {
    this.#chargeOverdue()
    this.#open.delete(unitId)
  }

  /** Charges for an entry or unit that goes away without having started. Ignores unknown keys. */
  abandoned(key: string): void {
    const claim = this.#open.get(key)
    if (!claim) return
    if (this.#blocker?.claim === claim) this.blocking(undefined)
    this.#open.delete(key)
    this.#chargeIdle(claim)
    this.#chargeBlocking(claim)
    this.#chargePreemption(claim)
  }

  /** Returns the sponsors who rank last. A higher number ranks lower, and unused offers and holds rank lowest. */
  demotions(): ReadonlyMap<string, number> {
    this.#chargeOverdue()
    const { nowMs } = this.#clock
    const ranks = new Map<string, number>()
    for (const [sponsor, leftMs] of this.#blocking.penalties(nowMs)) ranks.set(sponsor, Math.ceil(leftMs))
    for (const [sponsor, leftMs] of this.#idle.penalties(nowMs)) ranks.set(sponsor, Math.ceil(leftMs) + 24 * HOUR_MS)
    return ranks
  }

  /** Returns why a node may not take a hold without confirming it in the same request, if it may not. */
  holdBlocker(node: PeerId): string | undefined {
    this.#chargeOverdue()
    const leftMs = this.#holds.penaltyMs(this.sponsorOf(node), this.#clock.nowMs)
    if (leftMs === 0) return undefined
    return `too many holds from this member's nodes went unused; it accepts them again in ${Math.ceil(leftMs / MINUTE_MS)} min`
  }

  mayPreempt(sponsor: string): boolean {
    return this.#preemptions.penaltyMs(sponsor, this.#clock.nowMs) === 0
  }

  #claim(key: string, sponsor: string): OpenClaim {
    const claim = this.#open.get(key) ?? { sponsor, blockedMs: 0, gangWaitMs: 0 }
    this.#open.set(key, claim)
    return claim
  }

  /** Charges the claims that have lasted too long to be excused by a later start. */
  #chargeOverdue(): void {
    const { nowMs } = this.#clock
    this.#countBlocking()
    for (const [key, { heldUntilMs = Infinity }] of this.#open) if (nowMs >= heldUntilMs) this.abandoned(key)
    for (const claim of this.#open.values()) {
      if (nowMs - (claim.idleSinceMs ?? nowMs) > START_GRACE_MS) this.#chargeIdle(claim)
      if (claim.gangWaitMs > GANG_WAIT_MS_MAX) this.#chargeBlocking(claim)
      if (nowMs - (claim.preemptedAtMs ?? nowMs) > PREEMPTED_MS_MAX) this.#chargePreemption(claim)
    }
  }

  #countBlocking(): void {
    if (!this.#blocker) return
    const { claim, awaitsGang, sinceMs } = this.#blocker
    const { nowMs } = this.#clock
    claim.blockedMs += nowMs - sinceMs
    if (awaitsGang) claim.gangWaitMs += nowMs - sinceMs
    this.#blocker.sinceMs = nowMs
  }

  #chargeIdle(claim: OpenClaim): void {
    const { sponsor, idleSinceMs, heldUntilMs } = claim
    if (idleSinceMs === undefined) return
    // Overlapping periods count once, so a brief claim would hide an older one unless it paid for that too.
    let fromMs = idleSinceMs
    for (const other of this.#open.values())
      if (other.sponsor === sponsor) fromMs = Math.min(fromMs, other.idleSinceMs ?? fromMs)
    const untilMs = Math.min(this.#clock.nowMs, heldUntilMs ?? Infinity)
    for (const debts of heldUntilMs === undefined ? [this.#idle] : [this.#idle, this.#holds])
      debts.charge(sponsor, IDLE_COST * debts.unchargedMs(sponsor, fromMs, untilMs), untilMs)
    claim.idleSinceMs = untilMs
  }

  #chargeBlocking(claim: OpenClaim): void {
    this.#blocking.charge(claim.sponsor, BLOCKING_COST * claim.blockedMs, this.#clock.nowMs)
    claim.blockedMs = claim.gangWaitMs = 0
  }

  #chargePreemption(claim: OpenClaim): void {
    if (claim.preemptedAtMs !== undefined) this.#preemptions.charge(claim.sponsor, HOUR_MS, this.#clock.nowMs)
    claim.preemptedAtMs = undefined
  }
}
