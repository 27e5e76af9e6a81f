import type { PeerId } from '../../env/index.ts'
import type { GroupConfiguration } from './entry.ts'

/** How a member goes away: it will be back (`stop`), or it wants even a server's vote to pass on (`yield`). */
export type DepartureKind = 'stop' | 'yield'

/** A member that could vote, now or when it returns: it has had the log, and is not being removed. */
export interface VoteCandidate {
  readonly peer: PeerId
  readonly isVoter: boolean
  readonly isLeader: boolean
  /** Whether it counts as up. A standby must be in sync for that, while a voter may be silent for a while. */
  readonly isUp: boolean
  /** Whether it is up and has answered within the last few seconds. */
  readonly isResponsive: boolean
  /** Whether it is keeping up with the log right now. */
  readonly isInSync: boolean
  /** Whether it has asked for the leadership, or has only just been given it. */
  readonly isFavoured: boolean
  /** Whether its node has work that depends on the group, or has yet to say. */
  readonly isUsing: boolean
  /** Set if it is about to stop or sleep, or has done so. */
  readonly departure: DepartureKind | undefined
}

/** Returns the members that should vote, the best leader first, or none to leave the votes as they are. */
export type VoterChoice = (candidates: readonly VoteCandidate[]) => readonly PeerId[]

/** Returns how a group's voters are chosen, or undefined if all its members vote. It affects only availability. */
export type VoteRule = (configuration: GroupConfiguration) => VoterChoice | undefined
