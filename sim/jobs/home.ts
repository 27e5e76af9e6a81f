import { logGroupNameOf, LOG_GROUP_KIND, type ReplicatedJobLog } from '../../aem/protocol/index.ts'
import type { Crypto, PeerId } from '../../overlay/env/index.ts'
import type { GroupDirectory, MachineGroups } from '../groups/index.ts'

/** What is seen of a grid from outside. */
export interface HomeSight {
  readonly directory: GroupDirectory
  /** Of a node that is up. */
  groupsAt(id: PeerId): MachineGroups | undefined
}

/** A node at which jobs were submitted, and what has become of its board. */
export class Home {
  readonly id: PeerId
  /** Who could control its jobs, each time that this was seen to change. */
  readonly holders: (readonly PeerId[])[]
  /** Who has controlled them last, and how often that was another than before. */
  controller: PeerId
  takeoverCount = 0
  /** Users who wait for an answer there. */
  unansweredCount = 0
  readonly #group: string
  readonly #sight: HomeSight

  constructor(id: PeerId, crypto: Crypto, sight: HomeSight) {
    this.id = this.controller = id
    this.holders = [[id]]
    this.#group = `${LOG_GROUP_KIND}.${logGroupNameOf(id, crypto)}`
    this.#sight = sight
  }

  /** As the member has it that is up and has applied most. */
  get board(): ReplicatedJobLog | undefined {
    let furthest: { readonly groups: MachineGroups; readonly appliedIndex: number } | undefined
    for (const member of this.members) {
      const groups = this.#sight.groupsAt(member)
      const appliedIndex = groups?.list().find(({ id }) => id === this.#group)?.appliedIndex ?? -1
      if (appliedIndex > (furthest?.appliedIndex ?? -1)) furthest = { groups: groups!, appliedIndex }
    }
    return furthest?.groups.serviceOf(this.#group) as ReplicatedJobLog | undefined
  }

  /** Whether others may control its jobs. */
  get isShared(): boolean {
    return (this.board?.head?.mandate.holders.length ?? 0) > 1
  }

  /** Those without whom nothing is promised: the home while nobody else may control its jobs or a user waits for it, and all members where most are down. */
  get needed(): readonly PeerId[] {
    const members = this.members
    const areMostUp = 2 * members.filter(this.#isUp).length > members.length
    return [...(this.isShared && this.unansweredCount === 0 ? [] : [this.id]), ...(areMostUp ? [] : members)]
  }

  /** Whether it is up, and a member of its board is not. */
  get isUnmended(): boolean {
    return this.#isUp(this.id) && !this.members.every(this.#isUp)
  }

  /** A node has written an event of one of its jobs. */
  noteWritten(by: PeerId, holders: readonly PeerId[]): void {
    if (this.controller !== by) this.takeoverCount++
    this.controller = by
    if (holders.length > 0 && holders !== this.holders.at(-1)) this.holders.push(holders)
  }

  /** As their leader has said last. */
  get members(): readonly PeerId[] {
    return [...new Set(this.#sight.directory.get(this.#group)?.members)]
  }

  readonly #isUp = (id: PeerId): boolean => this.#sight.groupsAt(id) !== undefined
}
