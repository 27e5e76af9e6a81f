import type { Env, PeerId } from '../../../overlay/env/index.ts'
import { messageWire } from '../wires.ts'
import type { MemberRecord, Version } from './catalogue.ts'

/** New records and death notices. */
export interface Changes {
  readonly records: readonly MemberRecord[]
  readonly dead: readonly Version[]
}

/**
 * A new node sends `join` and gets the whole `table`. A change goes to one `relay` per subgroup, which replies `relayed`
 * and later sends it on as `changes`. For anti-entropy, A sends a `summary` and B replies with its `holdings` in the
 * buckets that differ. A then sends a `repair` with what B lacks, and `want` for the rest. An indirect probe is a
 * `ping` with a `target`, which the helper forwards with its `origin`.
 */
export type FullMessage =
  | { readonly type: 'join' }
  | (Changes & { readonly type: 'table' | 'changes' | 'repair' })
  | (Changes & { readonly type: 'relay'; readonly round: number; readonly bits: number })
  | { readonly type: 'relayed'; readonly round: number }
  | { readonly type: 'summary'; readonly digests: readonly number[] }
  | {
      readonly type: 'holdings'
      readonly bits: number
      readonly buckets: readonly number[]
      readonly hashes: readonly number[]
    }
  | { readonly type: 'want'; readonly hashes: readonly number[] }
  | { readonly type: 'ping' | 'ack'; readonly round: number; readonly target?: PeerId; readonly origin?: PeerId }

export type FullTimer =
  | { readonly type: 'join' | 'probe' | 'sync' | 'catch-up' | 'flush' }
  | { readonly type: 'unrelayed'; readonly round: number }

export type FullEnv = Env<FullMessage, FullTimer, never>

export const fullWire = messageWire<FullMessage>('/baseline/full/1')

export function noticeOf({ peer, sequence }: Version): Version {
  return { peer, sequence }
}
