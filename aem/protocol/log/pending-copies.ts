import { Absences, joinersOf, type GroupState, type PeerId } from '../../../overlay/index.ts'
import { membersOf, type LogHost } from './group.ts'

/** The delay between attempts to copy input files, which may be large, to a new member. */
export const COPY_RETRY_MS = 60_000

/** Tracks the members of a job log's group that may lack its jobs' files, and copies those once a member has the log. */
export class PendingCopies {
  readonly #host: Pick<LogHost, 'nodes' | 'runtime'>
  readonly #absences: Absences
  readonly #group: () => GroupState | undefined
  readonly #copy: (peer: PeerId) => Promise<void>
  /** The time of the next attempt for each member. */
  readonly #dueMs = new Map<PeerId, number>()
  #away: readonly PeerId[] = []

  constructor(
    host: Pick<LogHost, 'nodes' | 'runtime'>,
    group: () => GroupState | undefined,
    copy: (peer: PeerId) => Promise<void>,
  ) {
    this.#host = host
    this.#absences = new Absences(host)
    this.#group = group
    this.#copy = copy
  }

  /** The members that still wait for a copy. */
  get peers(): readonly PeerId[] {
    return [...this.#dueMs.keys()]
  }

  add(peers: readonly PeerId[]): void {
    for (const peer of peers) this.#dueMs.set(peer, 0)
  }

  /** Makes the copies that are due. Throws if one fails, and tries it again after `COPY_RETRY_MS`. */
  async copyDue(): Promise<void> {
    // A member misses the inputs of the jobs that are submitted while it is away.
    const away = membersOf(this.#group()).filter((peer) => this.#absences.awayMs(peer) > 0)
    this.add(this.#away.filter((peer) => !away.includes(peer)))
    // Only a majority is sure to have a large folder, and the votes may now move to any member that is left.
    if (away.some((peer) => !this.#away.includes(peer))) this.add(membersOf(this.#group()))
    this.#away = away
    const { nowMs } = this.#host.runtime
    for (const [peer, dueMs] of this.#dueMs) {
      const group = this.#group()
      if (!membersOf(group).includes(peer) || away.includes(peer)) this.#dueMs.delete(peer)
      else if (dueMs <= nowMs && !joinersOf(group?.configuration).includes(peer)) {
        this.#dueMs.set(peer, nowMs + COPY_RETRY_MS)
        await this.#copy(peer)
        this.#dueMs.delete(peer)
      }
    }
  }
}
