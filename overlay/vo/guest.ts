import { shape, type ShapeOf } from '../env/index.ts'

/** The action that another Unix user signs, to identify themselves to a shared daemon. Their forwarded ports serve `uid`. */
export const GUEST_ACTION = 'daemon.use'
export const guestBodyShape = shape.record({ node: shape.peerId, uid: shape.optional(shape.integer()) })
/** The header that carries that request, as base64-encoded CBOR. */
export const GUEST_HEADER = 'roost-guest'
/** The context in which a node signs the uid and the path of its shared socket, so that a proxy cannot pose as it. */
export const HELLO_CONTEXT = 'roost/shared-daemon/1'

/** The identity that a shared daemon reports to any local user. */
export const sharedDaemonHelloShape = shape.record({
  node: shape.peerId,
  nodeName: shape.text(256),
  /** Optional, so that a guest can be told that a daemon without it needs a restart. */
  version: shape.optional(shape.text(64)),
  grid: shape.record({ name: shape.text(64), fingerprint: shape.text(64) }),
  /** The signature under `HELLO_CONTEXT`, in base64url. */
  proof: shape.text(86),
})
export type SharedDaemonHello = ShapeOf<typeof sharedDaemonHelloShape>
