import type { PeerId } from '../../env/index.ts'
import type { GroupConfiguration } from './entry.ts'

/** A member that could vote: it has the log, has answered lately and is not about to stop. */
export interface VoteCandidate {
  readonly peer: PeerId
  readonly isVoter: boolean
  readonly isLeader: boolean
  /** Whether it is keeping up with the log right now. */
  readonly isInSync: boolean
  /** Whether it has asked for the leadership, or has only just been given it. */
  readonly isFavoured: boolean
}

/** Returns the members that should vote, the best leader first, or none to leave the votes as they are. */
export type VoterChoice = (candidates: readonly VoteCandidate[]) => readonly PeerId[]

/** Returns how a group's voters are chosen, or undefined if all its members vote. It affects only availability. */
export type VoteRule = (configuration: GroupConfiguration) => VoterChoice | undefined
