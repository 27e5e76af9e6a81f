import { delegatesOf, logGroupNameOf, LOG_GROUP_KIND, type ReplicatedJobLog } from '../../aem/protocol/index.ts'
import type { Crypto, PeerId } from '../../overlay/env/index.ts'
import type { GroupDirectory, MachineGroups } from '../groups/index.ts'

/** The simulator's global view of replica groups. */
export interface GroupView {
  readonly directory: GroupDirectory
  /** Returns a node's groups, or undefined if it is down. */
  groupsAt(id: PeerId): MachineGroups | undefined
}

/** Tracks a submit node and its job log group. */
export class SubmitNode {
  readonly id: PeerId
  /** Every observed set of nodes allowed to control this node's jobs, oldest first. */
  readonly holders: (readonly PeerId[])[]
  /** The node that most recently controlled the jobs. `takeoverCount` counts its changes. */
  controller: PeerId
  takeoverCount = 0
  /** The number of submissions here that are not yet acknowledged. */
  unansweredCount = 0
  readonly #name: string
  readonly #view: GroupView

  constructor(id: PeerId, crypto: Crypto, view: GroupView) {
    this.id = this.controller = id
    this.holders = [[id]]
    this.#name = `${LOG_GROUP_KIND}.${logGroupNameOf(id, crypto)}`
    this.#view = view
  }

  /** The job log of the live replica that has applied the most entries. */
  get jobLog(): ReplicatedJobLog | undefined {
    let furthest: { readonly groups: MachineGroups; readonly appliedIndex: number } | undefined
    for (const member of this.members) {
      const groups = this.#view.groupsAt(member)
      const appliedIndex = groups?.list().find(({ id }) => id === this.#group)?.appliedIndex ?? -1
      if (appliedIndex > (furthest?.appliedIndex ?? -1)) furthest = { groups: groups!, appliedIndex }
    }
    return furthest?.groups.serviceOf(this.#group) as ReplicatedJobLog | undefined
  }

  /** Whether other nodes may take over this node's jobs. */
  get isShared(): boolean {
    return delegatesOf(this.jobLog?.head?.mandate).length > 1
  }

  /**
   * The nodes that must come back for the jobs to finish: the submit node if it has no delegation or has unacknowledged
   * submissions, and all replicas if the group lacks a quorum.
   */
  get needed(): readonly PeerId[] {
    const members = this.members
    const areMostUp = 2 * members.filter(this.#isUp).length > members.length
    return [...(this.isShared && this.unansweredCount === 0 ? [] : [this.id]), ...(areMostUp ? [] : members)]
  }

  /** Whether the submit node is up while a replica of its job log is down. */
  get isDegraded(): boolean {
    return this.#isUp(this.id) && !this.members.every(this.#isUp)
  }

  /** Records that node `by` wrote an event for one of this node's jobs. */
  noteWritten(by: PeerId, holders: readonly PeerId[]): void {
    if (this.controller !== by) this.takeoverCount++
    this.controller = by
    if (holders.length > 0 && holders !== this.holders.at(-1)) this.holders.push(holders)
  }

  /** Records the replicas that store the jobs' data while standbys are away. */
  noteActive(replicas: readonly PeerId[]): void {
    if (!this.holders.some((known) => known.join() === replicas.join())) this.holders.push(replicas)
  }

  /** The replicas of the job log, as last reported by its leader. */
  get members(): readonly PeerId[] {
    return [...new Set(this.#view.directory.get(this.#group)?.members)]
  }

  /** The id of the latest generation of the job log to have had a leader. */
  get #group(): string {
    return [...this.#view.directory.keys()].findLast((id) => id.startsWith(this.#name)) ?? this.#name
  }

  readonly #isUp = (id: PeerId): boolean => this.#view.groupsAt(id) !== undefined
}
