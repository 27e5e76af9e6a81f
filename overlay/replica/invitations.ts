/** The number of groups tracked. The oldest is evicted and may then be reported again early. */
const GROUP_COUNT_MAX = 64
/** The minimum interval between two invitation events for one group. */
const INVITATION_MS = 1_000

/** Rate-limits invitation events, because a leader contacts a new member several times per second. */
export class InvitationLimit {
  readonly #reportedMs = new Map<string, number>()

  allows(group: string, nowMs: number): boolean {
    if (nowMs - (this.#reportedMs.get(group) ?? -Infinity) < INVITATION_MS) return false
    this.#reportedMs.delete(group)
    if (this.#reportedMs.size >= GROUP_COUNT_MAX) this.#reportedMs.delete(this.#reportedMs.keys().next().value!)
    this.#reportedMs.set(group, nowMs)
    return true
  }
}
