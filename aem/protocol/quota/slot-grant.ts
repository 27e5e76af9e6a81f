import { GRANT_MS, type ComputeClaim, type ComputeGrant } from '../../../overlay/index.ts'
import { LEASE_RENEWALS } from '../base/index.ts'
import type { GrantChannel, GrantHolder } from './grant-channel.ts'

/** How long a grant must still last for an element to start under it. A long element gets its own in that time. */
const LEFT_MS_MIN = 10_000

interface SlotGrantDependencies {
  readonly channel: GrantChannel
  uptimeMs(): number
  wallMs(): number
  /** Returns whether the rules are still those under which the slot was requested. */
  isCurrent(): boolean
  onAnswer(): void
}

/** One unit's share of a quota, under which leased array elements run one after another. */
export class SlotGrant implements GrantHolder {
  dueMs = 0
  isAnswered = false
  /** The ledger's last consent. Times are by `Launcher.uptimeMs`. */
  granted: { readonly grant: ComputeGrant; readonly askedMs: number } | undefined
  untilMs = -Infinity
  readonly #claim: ComputeClaim
  readonly #parts: SlotGrantDependencies
  #startedMs: number | undefined
  #hasFailed = false

  constructor(claim: ComputeClaim, parts: SlotGrantDependencies) {
    this.#claim = claim
    this.#parts = parts
    parts.channel.add(claim.id, this)
  }

  /** Whether another element may start. */
  get isUsable(): boolean {
    return !this.#hasFailed && this.#parts.isCurrent() && this.untilMs - this.#parts.uptimeMs() >= LEFT_MS_MIN
  }

  claim(): ComputeClaim {
    const isHeld = this.untilMs > this.#parts.uptimeMs()
    return { ...this.#claim, isHeld, ...this.#start }
  }

  onGrant(grant: ComputeGrant, askedMs: number): void {
    this.dueMs = askedMs + GRANT_MS / LEASE_RENEWALS
    if (grant.type !== 'granted') return this.onFailure()
    this.granted = { grant, askedMs }
    this.untilMs = askedMs + (grant.runMs ?? Infinity)
    this.#startedMs ??= Math.floor(this.#parts.wallMs())
    this.isAnswered = true
    this.#parts.onAnswer()
  }

  onFailure(): void {
    this.#hasFailed = true
    this.isAnswered = true
  }

  /** Gives the share back, and charges its use up to a Unix time. */
  release(endedMs = this.#parts.wallMs()): void {
    this.#parts.channel.remove(this.#claim.id, { endedMs: Math.floor(endedMs), ...this.#start })
  }

  get #start(): { readonly startedMs?: number } {
    return this.#startedMs === undefined ? {} : { startedMs: this.#startedMs }
  }
}
