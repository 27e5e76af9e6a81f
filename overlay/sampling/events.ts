import type { Descriptor } from '../descriptor/index.ts'
import type { BatchEnv, Env, PeerId } from '../env/index.ts'
import type { SamplingMessage } from './messages.ts'

export const CYCLE = 'cycle'
export const SEARCH = 'search'

/** A peer sampling timer. A numeric value identifies a shuffle round whose reply is overdue. */
export type SamplingTimer = typeof CYCLE | typeof SEARCH | number

export type SamplingEvent =
  /** Verified descriptors that entered the view, or an unverified one that claims to be newer than this node's own. */
  | { readonly type: 'heard'; readonly descriptors: readonly Descriptor[]; readonly from: PeerId }
  /** A peer did not answer a shuffle. */
  | { readonly type: 'silent'; readonly peer: PeerId }
  /** A peer's message was rejected. */
  | { readonly type: 'refused'; readonly peer: PeerId; readonly reason: string }
  /** The passive view ("reserve") has changed and should be persisted. */
  | { readonly type: 'reserve-changed' }

/** The environment of a node that addresses peers by id. */
export type SamplingEnv = Env<SamplingMessage, SamplingTimer, SamplingEvent>
/** The environment of a node that addresses peers by their index in a batch. */
export type SamplingBatchEnv = BatchEnv<SamplingTimer, SamplingEvent>
