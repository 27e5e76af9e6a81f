import type { Env, PeerId } from '../env/index.ts'
import type { Member, MemberState } from './member.ts'
import type { MembershipMessage } from './messages.ts'

export type MembershipTimer =
  | { readonly type: 'tick' }
  | { readonly type: 'doubted'; readonly peer: PeerId }
  | { readonly type: 'unanswered'; readonly probe: number }
  | { readonly type: 'probe-over'; readonly probe: number }
  | { readonly type: 'suspicion'; readonly peer: PeerId }
  | { readonly type: 'gossip' }

export type MembershipEvent =
  /** A member's state or descriptor changed. `before` is undefined for a new member. */
  | { readonly type: 'changed'; readonly member: Member; readonly before: MemberState | undefined }
  /** A member was removed from the table: its tombstone expired or was evicted, or it is no longer watched. */
  | { readonly type: 'forgotten'; readonly peer: PeerId }
  | { readonly type: 'refused'; readonly peer: PeerId; readonly reason: string }

export type MembershipEnv = Env<MembershipMessage, MembershipTimer, MembershipEvent>
