import type { Crypto } from '../../overlay/index.ts'

/**
 * A parcel's receipt signs the root of a Merkle tree over its objects. With a short proof, the receipt then counts for
 * one object alone, so the objects can be committed by different commands.
 */

const DIGEST_BYTES = 32
/** A step of a proof: one byte that is 1 if the sibling is on the left, and the sibling's digest. */
const STEP_BYTES = 1 + DIGEST_BYTES
/** Allows for 256 objects. */
export const PROOF_BYTES_MAX = 8 * STEP_BYTES

/** An object as a parcel's receipt lists it. */
export interface ParcelledObject {
  readonly hash: string
  readonly bytesCount: number
}

type Hasher = Pick<Crypto, 'hash'>

export class ParcelTree {
  /** From the leaves to the root. A node without a sibling moves up unchanged. */
  readonly #levels: (readonly Uint8Array[])[]

  constructor(objects: readonly ParcelledObject[], crypto: Hasher) {
    let level: readonly Uint8Array[] = objects.map((object) => leafOf(object, crypto))
    this.#levels = [level]
    while (level.length > 1) {
      const below = level
      level = Array.from({ length: Math.ceil(below.length / 2) }, (_, at) => {
        const [left, right] = [below[2 * at]!, below[2 * at + 1]]
        return right ? crypto.hash([left, right]) : left
      })
      this.#levels.push(level)
    }
  }

  get root(): Uint8Array {
    return this.#levels.at(-1)?.[0] ?? new Uint8Array()
  }

  /** Returns the proof for the object at this position. It is empty if the parcel has no other object. */
  proofOf(position: number): Uint8Array {
    const steps = this.#levels.flatMap((level, height) => {
      const at = position >> height
      const sibling = level[at ^ 1]
      return sibling ? [{ side: at & 1, sibling }] : []
    })
    const proof = new Uint8Array(steps.length * STEP_BYTES)
    for (const [number, { side, sibling }] of steps.entries()) {
      proof[number * STEP_BYTES] = side
      proof.set(sibling, number * STEP_BYTES + 1)
    }
    return proof
  }
}

/** Returns the root to which a proof leads. No store has signed the root of a false proof. */
export function rootOfProof(object: ParcelledObject, proof: Uint8Array, crypto: Hasher): Uint8Array {
  let digest = leafOf(object, crypto)
  for (let at = 0; at < proof.length; at += STEP_BYTES) {
    const sibling = proof.subarray(at + 1, at + STEP_BYTES)
    digest = crypto.hash(proof[at] === 1 ? [sibling, digest] : [digest, sibling])
  }
  return digest
}

/** A leaf hashes a text and any other node a list, so neither can pass for the other. */
function leafOf({ hash, bytesCount }: ParcelledObject, crypto: Hasher): Uint8Array {
  return crypto.hash(`${hash}/${bytesCount}`)
}
