import { expect, test } from 'vitest'
import type { Plain } from '../../overlay/env/index.ts'
import { addProbe } from './env-probe.ts'
import type { EnvHarness } from './env.ts'

const VALUE: Plain = {
  name: 'node',
  cores: 8,
  load: 0.25,
  tags: ['a', 'b'],
  key: new Uint8Array([1, 2, 3]),
  note: null,
}

/** Defines the contract tests for hashes and signatures. */
export function cryptoContract(harness: () => EnvHarness): void {
  test('a signature is 64 bytes and verifies on any node', async () => {
    const [ada, bob] = [await addProbe(harness()), await addProbe(harness())]
    const signature = ada.probe.env.crypto.sign('test', VALUE)
    expect(signature).toBeInstanceOf(Uint8Array)
    expect(signature.length).toBe(64)
    expect(ada.probe.env.crypto.verify(ada.id, 'test', VALUE, signature)).toBe(true)
    expect(bob.probe.env.crypto.verify(ada.id, 'test', VALUE, signature)).toBe(true)
  })

  test('verification fails for a different signer, context or value', async () => {
    const [ada, bob] = [await addProbe(harness()), await addProbe(harness())]
    const { crypto } = bob.probe.env
    const signature = ada.probe.env.crypto.sign('test', VALUE)
    expect(crypto.verify(bob.id, 'test', VALUE, signature)).toBe(false)
    expect(crypto.verify(harness().unknownPeer(), 'test', VALUE, signature)).toBe(false)
    expect(crypto.verify(ada.id, 'tests', VALUE, signature)).toBe(false)
    expect(crypto.verify(ada.id, '', VALUE, signature)).toBe(false)
    for (const other of OTHER_VALUES) expect(crypto.verify(ada.id, 'test', other, signature)).toBe(false)
  })

  test('verification returns false for a tampered, truncated, oversized or invented signature', async () => {
    const ada = await addProbe(harness())
    const { crypto } = ada.probe.env
    const signature = crypto.sign('test', VALUE)
    for (let index = 0; index < signature.length; index++) {
      const tampered = signature.slice()
      tampered[index]! ^= 0x40
      expect(crypto.verify(ada.id, 'test', VALUE, tampered)).toBe(false)
    }
    for (const length of [0, 1, 63, 65, 1_000])
      expect(crypto.verify(ada.id, 'test', VALUE, new Uint8Array(length))).toBe(false)
    expect(crypto.verify(ada.id, 'test', VALUE, signature.subarray(0, 63))).toBe(false)
    for (const invalidId of ['', 'nobody', '1'.repeat(52), '\u0000'])
      expect(crypto.verify(invalidId, 'test', VALUE, signature)).toBe(false)
  })

  test('hashes and signatures ignore field order and object identity', async () => {
    const [ada, bob] = [await addProbe(harness()), await addProbe(harness())]
    const turned: Plain = {
      note: null,
      key: Uint8Array.of(1, 2, 3),
      tags: ['a', 'b'],
      load: 0.25,
      cores: 8,
      name: 'node',
    }
    expect(bob.probe.env.crypto.hash(turned)).toEqual(ada.probe.env.crypto.hash(VALUE))
    expect(bob.probe.env.crypto.verify(ada.id, 'test', turned, ada.probe.env.crypto.sign('test', VALUE))).toBe(true)
  })

  test('a hash is 32 bytes, is the same on every node, and differs between values', async () => {
    const [ada, bob] = [await addProbe(harness()), await addProbe(harness())]
    const hash = ada.probe.env.crypto.hash(VALUE)
    expect(hash).toBeInstanceOf(Uint8Array)
    expect(hash.length).toBe(32)
    expect(bob.probe.env.crypto.hash(VALUE)).toEqual(hash)
    const hashes = [VALUE, ...OTHER_VALUES].map((value) => ada.probe.env.crypto.hash(value).join())
    expect(new Set(hashes).size).toBe(hashes.length)
  })
}

/** Easily confused values: different types, added, missing or swapped fields, and differently split lists. */
const OTHER_VALUES: readonly Plain[] = [
  null,
  0,
  1,
  0.5,
  -1,
  2 ** 40,
  '',
  '1',
  true,
  false,
  [],
  [[]],
  ['ab'],
  ['a', 'b'],
  [['a'], 'b'],
  {},
  { a: 1, b: 2 },
  { a: 2, b: 1 },
  { a: { b: 1 } },
  new Uint8Array(0),
  new Uint8Array([97, 98]),
  'ab',
  'ab\u0000',
  'aé',
  { ...VALUE, cores: 9 },
  { ...VALUE, extra: false },
  { ...VALUE, tags: ['b', 'a'] },
  { ...VALUE, key: new Uint8Array([1, 2, 4]) },
]
