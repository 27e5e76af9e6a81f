/**
 * Detects two daemons with one node key. Each run of a daemon presents a signed claim when it connects. A peer that is
 * still connected to an earlier run forwards the new claim to it. If that run is alive, it signs an objection, and the
 * peer refuses the newcomer with it. A daemon stops only for an objection that names its own run and bears its own key's
 * signature. Only a second, live holder of the key can make one, so neither a restart, a move nor a hostile peer can.
 */
import {
  Abort,
  shape,
  type CallEnv,
  type CallWire,
  type PeerId,
  type ProtocolHost,
  type Runtime,
  type ShapeOf,
} from '../env/index.ts'
import { fromBase64url, toBase64url } from './base64url.ts'

/** How long an earlier run has to object. A machine that has moved without closing its connections waits this long. */
const OBJECT_MS = 3_000
const CLAIM_CONTEXT = 'roost/instance/1 claim'
const OBJECTION_CONTEXT = 'roost/instance/1 objection'
const WHERE_CHARS_MAX = 256

const signed = { run: shape.text(32), where: shape.text(WHERE_CHARS_MAX), signature: shape.text(128) }
export const instanceClaimShape = shape.record({ ...signed, startedAtMs: shape.integer() })
const objectionShape = shape.record(signed)

/** One run of a daemon. `where` describes its machine for people. */
export type InstanceClaim = ShapeOf<typeof instanceClaimShape>
/** Says that the daemon at `where` was running before `run`. */
export type InstanceObjection = ShapeOf<typeof objectionShape>
type Reply = { readonly objection?: InstanceObjection }

export const instanceWire: CallWire<InstanceClaim, Reply> = {
  id: '/roost/instance/1',
  messageBytesMax: 2_048,
  parseRequest: (value) => instanceClaimShape(value, 'request'),
  parseReply: (value) => shape.record({ objection: shape.optional(objectionShape) })(value, 'reply'),
}

/** This run of the daemon. */
export class Instance {
  readonly claim: InstanceClaim
  readonly #runtime: Runtime

  constructor(runtime: Runtime, description: string, startedAtMs: number = Math.floor(runtime.wallMs)) {
    this.#runtime = runtime
    const run = Array.from({ length: 4 }, () => runtime.rng.next().toString(36)).join('')
    const where = description.slice(0, WHERE_CHARS_MAX)
    this.claim = {
      run,
      where,
      startedAtMs,
      signature: toBase64url(runtime.crypto.sign(CLAIM_CONTEXT, [run, where, startedAtMs])),
    }
  }

  /** Returns an objection if the claim comes from a later run with this node's key. */
  objectTo(other: InstanceClaim): InstanceObjection | undefined {
    const { run } = other
    const { where } = this.claim
    if (
      !isEarlier(this.claim, other) ||
      !this.#isOwn(CLAIM_CONTEXT, [run, other.where, other.startedAtMs], other.signature)
    )
      return undefined
    return { run, where, signature: toBase64url(this.#runtime.crypto.sign(OBJECTION_CONTEXT, [run, where])) }
  }

  /** Returns where the original runs if `value` is a valid objection to this run, and otherwise undefined. */
  originalIn(value: unknown): string | undefined {
    try {
      const { where, signature } = objectionShape(value, 'objection')
      return this.#isOwn(OBJECTION_CONTEXT, [this.claim.run, where], signature) ? where : undefined
    } catch {
      return undefined
    }
  }

  #isOwn(context: string, value: readonly (string | number)[], signature: string): boolean {
    return this.#runtime.crypto.verify(this.#runtime.self, context, value, fromBase64url(signature) ?? new Uint8Array())
  }
}

function isEarlier(one: InstanceClaim, other: InstanceClaim): boolean {
  return one.startedAtMs === other.startedAtMs ? one.run < other.run : one.startedAtMs < other.startedAtMs
}

/** Tracks which run of each peer is connected, and objects to this node's own clones. */
export class InstanceRegistry {
  readonly #env: CallEnv<InstanceClaim, Reply>
  readonly #connected = new Map<PeerId, { readonly claim: InstanceClaim; readonly lost: Abort }>()

  constructor(host: Pick<ProtocolHost, 'serve'>, own: Instance, onClone: (clone: InstanceClaim) => void) {
    this.#env = host.serve(instanceWire, {
      answer: (_, claim) => {
        const objection = own.objectTo(claim)
        if (objection) onClone(claim)
        return objection ? { objection } : {}
      },
    })
  }

  /** Returns the objection to a connecting peer, if any. Without one, its connection replaces those of other runs. */
  async check(peer: PeerId, claim: InstanceClaim): Promise<InstanceObjection | undefined> {
    const known = this.#connected.get(peer)
    if (!known || !isEarlier(known.claim, claim)) return undefined
    return (await this.#env.call(peer, claim, { timeoutMs: OBJECT_MS, signal: known.lost }).catch(() => undefined))
      ?.objection
  }

  connected(peer: PeerId, claim: InstanceClaim): void {
    if (this.#connected.get(peer)?.claim.run !== claim.run) this.#connected.set(peer, { claim, lost: new Abort() })
  }

  lost(peer: PeerId): void {
    this.#connected.get(peer)?.lost.abort()
    this.#connected.delete(peer)
  }
}
