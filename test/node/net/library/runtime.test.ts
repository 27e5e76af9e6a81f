import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { expect, test } from 'vitest'
import { createRuntime, keyFromSeed } from '../../../../node/keys/index.ts'
import { createPortableRuntime } from '../../../../node/net/library/runtime.ts'

test.each([
  ["Node's cryptography", undefined],
  ["a browser's cryptography", null],
])("%s agrees with the daemon's", async (_name, native) => {
  const [seed, otherSeed] = [new Uint8Array(32).fill(1), new Uint8Array(32).fill(2)]
  const [same, other] = [createRuntime(keyFromSeed(seed)), createRuntime(keyFromSeed(otherSeed))]
  const { self, crypto } = createPortableRuntime(await generateKeyPairFromSeed('Ed25519', seed), native)
  const value = { text: 'héllo', count: 3 }
  expect(self).toBe(same.self)
  expect(crypto.hash(value)).toEqual(same.crypto.hash(value))
  expect(crypto.sign('test', value)).toEqual(same.crypto.sign('test', value))
  const signature = other.crypto.sign('test', value)
  expect(crypto.verify(other.self, 'test', value, signature)).toBe(true)
  expect(crypto.verify(other.self, 'test', { ...value, count: 4 }, signature)).toBe(false)
  expect(crypto.verify(self, 'test', value, signature)).toBe(false)
})
