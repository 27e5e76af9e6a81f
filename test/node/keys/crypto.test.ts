import { keys as libp2pKeys } from '@libp2p/crypto'
import { peerIdFromPrivateKey, peerIdFromString } from '@libp2p/peer-id'
import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  createCrypto,
  createRuntime,
  generateKey,
  peerIdOf,
  publicKeyOf,
  rawPrivateKey,
} from '../../../node/keys/index.ts'
import type { Plain } from '../../../overlay/index.ts'

describe('peer ids', () => {
  test("match libp2p's for the same key", () => {
    const key = generateKey()
    const theirs = libp2pKeys.privateKeyFromRaw(rawPrivateKey(key))
    expect(peerIdFromPrivateKey(theirs).toString()).toBe(key.id)
    expect(peerIdFromString(key.id).publicKey?.raw).toEqual(key.publicKey)
  })

  test('decode to the public key', () => {
    fc.assert(
      fc.property(fc.uint8Array({ minLength: 32, maxLength: 32 }), (raw) => {
        expect(publicKeyOf(peerIdOf(raw))).toEqual(raw)
      }),
    )
  })

  test('yield no key if they are invalid or of another key type', () => {
    expect(publicKeyOf('QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N')).toBeUndefined()
    fc.assert(
      fc.property(fc.string({ unit: 'binary', minLength: 50, maxLength: 54 }), (text) => {
        expect(publicKeyOf(text)).toBeUndefined()
      }),
    )
  })
})

describe('signatures', () => {
  const alice = generateKey()
  const crypto = createCrypto(alice)
  const other = createCrypto(generateKey())
  const plain = (): fc.Arbitrary<Plain> =>
    fc.object({ values: [fc.string(), fc.integer(), fc.boolean(), fc.uint8Array()] }) as fc.Arbitrary<Plain>

  test('are valid only for the same value, signer and context', () => {
    fc.assert(
      fc.property(plain(), plain(), fc.string(), fc.string(), (value, otherValue, context, otherContext) => {
        const signature = crypto.sign(context, value)
        expect(signature).toHaveLength(64)
        expect(other.verify(alice.id, context, value, signature)).toBe(true)
        const sameValue = Buffer.from(crypto.hash(value)).equals(crypto.hash(otherValue))
        expect(other.verify(alice.id, context, otherValue, signature)).toBe(sameValue)
        expect(other.verify(alice.id, otherContext, value, signature)).toBe(context === otherContext)
        expect(other.verify(generateKey().id, context, value, signature)).toBe(false)
      }),
      { numRuns: 50 },
    )
  })

  test('are invalid if the boundary between context and value is shifted', () => {
    const signature = crypto.sign('a', ['b', 'c'])
    expect(crypto.verify(alice.id, 'ab', ['c'], signature)).toBe(false)
    expect(crypto.verify(alice.id, 'roost', ['a', ['b', 'c']], signature)).toBe(false)
  })

  test('in the cache do not validate any other input', () => {
    const signature = crypto.sign('a', 1)
    expect(crypto.verify(alice.id, 'a', 1, signature)).toBe(true)
    expect(crypto.verify(alice.id, 'a', 2, signature)).toBe(false)
    expect(crypto.verify(generateKey().id, 'a', 1, signature)).toBe(false)
    signature[0]! ^= 1
    expect(crypto.verify(alice.id, 'a', 1, signature)).toBe(false)
  })

  test('verify as false without throwing if they are malformed', () => {
    fc.assert(
      fc.property(fc.string(), fc.uint8Array({ maxLength: 80 }), (signer, signature) => {
        expect(crypto.verify(signer, 'x', 1, signature)).toBe(false)
        expect(crypto.verify(alice.id, 'x', 1, signature)).toBe(false)
      }),
    )
    const cyclic: Plain[] = []
    cyclic.push(cyclic)
    expect(crypto.verify(alice.id, 'x', cyclic, new Uint8Array(64))).toBe(false)
    for (const raw of [new Uint8Array(32), new Uint8Array(32).fill(0xff)])
      expect(crypto.verify(peerIdOf(raw), 'x', 1, new Uint8Array(64))).toBe(false)
  })
})

test('the real runtime provides clocks and random numbers', () => {
  const key = generateKey()
  const runtime = createRuntime(key)
  expect(runtime.self).toBe(key.id)
  expect(runtime.wallMs).toBeGreaterThan(1_700_000_000_000)
  expect(runtime.nowMs).toBeLessThanOrEqual(runtime.nowMs)
  const { rng } = runtime
  const drawn = Array.from({ length: 3_000 }, () => rng.below(6))
  expect(new Set(drawn)).toEqual(new Set([0, 1, 2, 3, 4, 5]))
  expect(rng.real()).toBeLessThan(1)
})
