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

/** What a ping or an ack carries besides the probe. */
export interface Piggyback {
  readonly updates: readonly Update[]
  /**
   * The `peerKey`s of recently dead members, in place of their updates. In a ping, the field also says that the ack
   * may use it.
   */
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
  | {
      readonly type: 'ping-for-me'
      readonly probe: number
      readonly target: PeerId
      readonly updates: readonly Update[]
    }
  | { readonly type: 'nack'; readonly probe: number }
  | {
      readonly type: 'gossip'
      readonly updates: readonly Update[]
      /** The sender addresses every member that needs these updates. */
      readonly isDirect?: boolean | undefined
      /** Asks the receiver to relay the deaths to the members that share this many low key bits with it. */
      readonly relayBits?: number | undefined
      /** Asks the receiver to pass new deaths on to its neighbours. */
      readonly isFlooded?: boolean | undefined
    }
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
const keys = shape.list(shape.integer(-0x8000_0000, 0x7fff_ffff), UPDATE_COUNT_MAX)
const readMessage = shape.union({
  ping: shape.record({ probe, sequence: shape.integer(), updates, deadKeys: shape.optional(keys) }),
  ack: shape.record({ probe, sequence: shape.integer(), updates, deadKeys: shape.optional(keys) }),
  'ping-for-me': shape.record({ probe, target: shape.peerId, updates }),
  nack: shape.record({ probe }),
  gossip: shape.record({
    updates,
    isDirect: shape.optional(shape.boolean),
    relayBits: shape.optional(shape.integer(0, RELAY_BITS_MAX)),
    isFlooded: shape.optional(shape.boolean),
  }),
  introduce: shape.record({}),
  missed: shape.record({ keys }),
})

export const membershipWire: Wire<MembershipMessage> = {
  id: '/roost/membership/1',
  messageBytesMax: DESCRIPTOR_COUNT_MAX * DESCRIPTOR_BYTES_MAX + UPDATE_COUNT_MAX * 256 + 1_024,
  parse: (value) => readMessage(value, 'message'),
}
