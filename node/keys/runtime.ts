import { rngOf } from '../../overlay/index.ts'
import type { Rng, Runtime } from '../../overlay/index.ts'
import { steadyClock } from '../clock/index.ts'
import { createCryptoOn } from './crypto.ts'
import { NODE_PRIMITIVES } from './node-primitives.ts'
import type { Primitives, Signer } from './primitives.ts'

/** How many random numbers are fetched at once. The overhead of a call equals a few hundred numbers. */
const POOL_COUNT = 1_024

/**
 * Returns a random source backed by the system's secure generator. A 32-bit seeded generator would balance load just as
 * well, but peers could recover its seed and predict our gossip partners.
 */
function rngOn({ fillRandom }: Primitives): Rng {
  const pool = new Uint32Array(POOL_COUNT)
  let left = 0
  return rngOf(() => {
    if (left === 0) {
      fillRandom(pool)
      left = POOL_COUNT
    }
    return pool[--left]!
  })
}

/** Creates the runtime with the real clock, random source and cryptography for a key. */
export function createRuntime(key: Signer): Runtime {
  return createRuntimeOn(NODE_PRIMITIVES, key)
}

/** Like `createRuntime`, for any platform. */
export function createRuntimeOn(primitives: Primitives, key: Signer): Runtime {
  return {
    self: key.id,
    get nowMs() {
      return steadyClock.nowMs
    },
    get wallMs() {
      return Date.now()
    },
    rng: rngOn(primitives),
    crypto: createCryptoOn(primitives, key),
    tasks: new Set(),
  }
}
