import type { Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'

export type MemberState = 'alive' | 'suspect' | 'dead' | 'left'

export function isGone(state: MemberState): boolean {
  return state === 'dead' || state === 'left'
}

/** A snapshot of this node's view of another node. */
export interface Member {
  readonly peer: PeerId
  readonly state: MemberState
  /** Monotonic time at which the member entered this state, rounded down to 125 ms. */
  readonly sinceMs: number
  /** The newest known descriptor. */
  readonly descriptor: Descriptor
  /** The sequence number to which the state applies: the descriptor's, or a later one from a leave message. */
  readonly sequence: number
}
