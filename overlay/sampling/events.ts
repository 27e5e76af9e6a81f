import type { Descriptor } from '../descriptor/index.ts'
import type { BatchEnv, Env, PeerId } from '../env/index.ts'
import type { SamplingMessage } from './messages.ts'

export const CYCLE = 'cycle'
export const SEARCH = 'search'

/** A number is a round whose reply is overdue. */
export type SamplingTimer = typeof CYCLE | typeof SEARCH | number

export type SamplingEvent =
  /** Checked descriptors that entered the view, or are newer than what came by; and, unchecked, what says to be newer than our own. */
  | { readonly type: 'heard'; readonly descriptors: readonly Descriptor[]; readonly from: PeerId }
  /** A peer did not answer a shuffle. */
  | { readonly type: 'silent'; readonly peer: PeerId }
  /** Something of a peer's was not taken. */
  | { readonly type: 'refused'; readonly peer: PeerId; readonly reason: string }
  /** The reserve is worth storing again. */
  | { readonly type: 'reserve-changed' }

/** The world of a node that is reached by its name, */
export type SamplingEnv = Env<SamplingMessage, SamplingTimer, SamplingEvent>
/** and of one that is told by its place. */
export type PlaceEnv = BatchEnv<SamplingTimer, SamplingEvent>
