import { DESCRIPTOR_BYTES_MAX, readDescriptor, type Descriptor } from '../descriptor/index.ts'
import { shape, type PeerId, type Wire } from '../env/index.ts'

/**
 * A membership update. `suspect` and `dead` apply to one sequence number, and a newer descriptor refutes them. `from`
 * is the accuser, so that independent suspicions can be counted. `left` is signed by the leaving node.
 */
export type Update =
  | { readonly type: 'alive'; readonly descriptor: Descriptor }
  | { readonly type: 'suspect'; readonly peer: PeerId; readonly sequence: number; readonly from: PeerId }
  | { readonly type: 'dead'; readonly peer: PeerId; readonly sequence: number; readonly from: PeerId }
  | { readonly type: 'left'; readonly peer: PeerId; readonly sequence: number; readonly signature: Uint8Array }

/** What a probe's messages carry besides the probe. Empty lists are left out. */
export interface Piggyback {
  readonly updates?: readonly Update[] | undefined
  /** The `peerKey`s of recently dead members, in place of their updates. */
  readonly deadKeys?: readonly number[] | undefined
}

/**
 * SWIM messages; `ping-for-me` is the paper's ping-req. `probe` matches a reply to its probe. `sequence` is that of the
 * sender's newest descriptor, which lets the receiver detect a stale view. `nack` means that the helper is alive but
 * got no reply from the target.
 */
export type MembershipMessage =
  | (Piggyback & { readonly type: 'ping'; readonly probe: number; readonly sequence: number })
  | (Piggyback & { readonly type: 'ack'; readonly probe: number; readonly sequence: number })
  | (Piggyback & { readonly type: 'ping-for-me'; readonly probe: number; readonly target: PeerId })
  | { readonly type: 'nack'; readonly probe: number }
  | {
      readonly type: 'gossip'
      readonly updates: readonly Update[]
      /** The sender addresses every member that needs these updates. */
      readonly isDirect?: boolean | undefined
      /** Asks the receiver to relay the deaths to the members that share this many low key bits with it. */
      readonly relayBits?: number | undefined
    }
  /**
   * The death of the member with this key and `versionHash`. A receiver that has successors passes it on to them, unless
   * it `isDirect`.
   */
  | { readonly type: 'died'; readonly key: number; readonly hash: number; readonly isDirect?: boolean | undefined }
  /** The sender's own suspicion of the member with this key, for a confirmer. */
  | { readonly type: 'suspected'; readonly key: number; readonly sequence: number }
  /** Asks for the receiver's own descriptor. */
  | { readonly type: 'introduce' }
  /** Asks for the deaths behind some `deadKeys`. */
  | { readonly type: 'missed'; readonly keys: readonly number[] }

/** The maximum number of updates in a message. At most `DESCRIPTOR_COUNT_MAX` of them carry a descriptor. */
export const UPDATE_COUNT_MAX = 12
export const DESCRIPTOR_COUNT_MAX = 3
const RELAY_BITS_MAX = 16

const claim = { peer: shape.peerId, sequence: shape.integer() }
const updateList = shape.list(
  shape.union({
    alive: shape.record({ descriptor: readDescriptor }),
    suspect: shape.record({ ...claim, from: shape.peerId }),
    dead: shape.record({ ...claim, from: shape.peerId }),
    left: shape.record({ ...claim, signature: shape.bytes(64) }),
  }),
  UPDATE_COUNT_MAX,
)
const updates: shape.Shape<readonly Update[]> = (value, path) => {
  const read = updateList(value, path)
  if (read.filter((update) => update.type === 'alive').length > DESCRIPTOR_COUNT_MAX)
    throw shape.malformed(path, `at most ${DESCRIPTOR_COUNT_MAX} descriptors`)
  return read
}
const probe = shape.integer()
const int32 = shape.integer(-0x8000_0000, 0x7fff_ffff)
const keys = shape.list(int32, UPDATE_COUNT_MAX)
const piggyback = { updates: shape.optional(updates), deadKeys: shape.optional(keys) }
const readMessage = shape.union({
  ping: shape.record({ probe, sequence: shape.integer(), ...piggyback }),
  ack: shape.record({ probe, sequence: shape.integer(), ...piggyback }),
  'ping-for-me': shape.record({ probe, target: shape.peerId, ...piggyback }),
  nack: shape.record({ probe }),
  gossip: shape.record({
    updates,
    isDirect: shape.optional(shape.boolean),
    relayBits: shape.optional(shape.integer(0, RELAY_BITS_MAX)),
  }),
  died: shape.record({ key: int32, hash: int32, isDirect: shape.optional(shape.boolean) }),
  suspected: shape.record({ key: int32, sequence: shape.integer() }),
  introduce: shape.record({}),
  missed: shape.record({ keys }),
})

export const membershipWire: Wire<MembershipMessage> = {
  id: '/roost/membership/1',
  messageBytesMax: DESCRIPTOR_COUNT_MAX * DESCRIPTOR_BYTES_MAX + UPDATE_COUNT_MAX * 256 + 1_024,
  parse: (value) => readMessage(value, 'message'),
}
