import { hash } from 'node:crypto'
import { ed25519, x25519 } from '@noble/curves/ed25519.js'
import { expect, test } from 'vitest'
import { keyFromSeed, pairSecretsOf, peerIdOf } from '../../../node/keys/index.ts'

const seedOf = (number: number): Uint8Array => hash('sha256', String(number), 'buffer')

test('two nodes derive the secret that an independent X25519 implementation does', () => {
  for (let number = 0; number < 10; number++) {
    const [one, other] = [keyFromSeed(seedOf(number)), keyFromSeed(seedOf(number + 1))]
    const { toMontgomery, toMontgomerySecret } = ed25519.utils
    const shared = x25519.getSharedSecret(toMontgomerySecret(seedOf(number)), toMontgomery(other.publicKey))
    const expected = hash('sha256', Buffer.concat([Buffer.from('roost/pair-secret/1'), shared]), 'buffer')
    expect(pairSecretsOf(one)(other.id)).toEqual(expected)
    expect(pairSecretsOf(other)(one.id)).toEqual(expected)
  }
})

test('refuses an id whose secret anyone could compute, or that is no key', () => {
  const secretWith = pairSecretsOf(keyFromSeed(seedOf(0)))
  const neutral = Uint8Array.from({ length: 32 }, (_, index) => Number(index === 0))
  expect(() => secretWith(peerIdOf(neutral))).toThrow('not the id of a valid key')
  expect(() => secretWith('nonsense')).toThrow('not the id of a valid key')
})
