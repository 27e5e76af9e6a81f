/** The number of groups tracked. The oldest is evicted and may then be reported again early. */
const GROUP_COUNT_MAX = 64
/** The minimum interval between two invitation events for one group. */
const INVITATION_MS = 1_000

/** Rate-limits invitation events, because a leader contacts a new member several times per second. */
export class InvitationLimit {
  readonly #toldMs = new Map<string, number>()

  allows(group: string, nowMs: number): boolean {
    if (nowMs - (this.#toldMs.get(group) ?? -Infinity) < INVITATION_MS) return false
    this.#toldMs.delete(group)
    if (this.#toldMs.size >= GROUP_COUNT_MAX) this.#toldMs.delete(this.#toldMs.keys().next().value!)
    this.#toldMs.set(group, nowMs)
    return true
  }
}
