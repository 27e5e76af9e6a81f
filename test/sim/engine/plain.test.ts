import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { shape, type Plain } from '../../../overlay/env/index.ts'
import { encode } from '../../../node/codec/index.ts'
import { SimulatedCrypto } from '../../../sim/engine/crypto.ts'
import { plainBytes } from '../../../sim/engine/size.ts'
import { rngFor } from '../../../sim/engine/index.ts'
import { drawPeerId } from '../../../sim/engine/peer-ids.ts'

const plain = fc.letrec<{ value: Plain }>((tie) => ({
  value: fc.oneof(
    { depthSize: 'small' },
    fc.constantFrom<Plain>(null, true, false),
    fc.maxSafeInteger(),
    fc.integer({ min: -300, max: 70_000 }),
    fc.double({ noNaN: true }),
    fc.float({ noNaN: true }),
    fc.string({ unit: 'grapheme', maxLength: 300 }),
    fc.uint8Array({ maxLength: 300 }),
    fc.array(tie('value'), { maxLength: 30 }),
    fc.dictionary(fc.string({ maxLength: 30 }), tie('value'), { maxKeys: 30 }),
  ),
})).value

describe('plain values in the simulator', () => {
  test('have the size that the codec produces', () => {
    fc.assert(
      fc.property(plain, (value) => {
        expect(plainBytes(value)).toBe(encode(value).length)
      }),
    )
  })

  test.each<[string, unknown]>([
    ['a map', new Map(Array.from({ length: 500 }, (_, at) => [`node-${at}`, { at }]))],
    ['a map with other keys and a gap', new Map([[300, undefined]])],
    ['floats', new Float64Array(100)],
    ['part of a buffer', new Int32Array(100).subarray(10, 20)],
    ['a buffer', new ArrayBuffer(300)],
    ['a view', new DataView(new ArrayBuffer(300), 7)],
    ['big integers', [5n, -25n, 2n ** 32n - 1n, 2n ** 64n - 1n, -(2n ** 64n)]],
    ['an instance', Object.assign(Object.create({ inherited: 1 }), { own: 2 })],
    ['an object without a prototype', Object.assign(Object.create(null), { own: 2 })],
  ])('count %s as the codec does', (_, value) => {
    expect(plainBytes({ value })).toBe(encode({ value } as Plain).length)
  })

  test.each<unknown>([new Set([1]), new Date(0), /a/, new Error('a'), new WeakMap(), Symbol('a'), () => 1, 2n ** 64n])(
    'exclude %s, as the codec does',
    (value) => {
      expect(() => encode({ value } as Plain)).toThrow(/CBOR|BigInt/)
      expect(() => plainBytes({ value })).toThrow('cannot be sent')
    },
  )

  test('have equal hashes exactly if their encodings are equal', () => {
    const crypto = new SimulatedCrypto('anybody', 1)
    fc.assert(
      fc.property(plain, plain, (one, other) => {
        const sameBytes = Buffer.from(encode(one)).equals(encode(other))
        expect(Buffer.from(crypto.hash(one)).equals(crypto.hash(other))).toBe(sameBytes)
      }),
    )
  })
})

describe('rng', () => {
  test('draws uniformly below the bound', () => {
    const rng = rngFor(1, 'node', 1)
    for (const bound of [1, 2, 3, 10, 2 ** 31, 2 ** 32])
      for (let draw = 0; draw < 100; draw++) expect(rng.below(bound)).toBeLessThan(bound)
    const counts = [0, 0, 0, 0, 0, 0, 0]
    for (let draw = 0; draw < 70_000; draw++) counts[rng.below(7)]!++
    for (const count of counts) expect(Math.abs(count - 10_000)).toBeLessThan(400)
  })

  test('differs by seed, purpose and index', () => {
    const streams = [rngFor(1, 'node', 0), rngFor(2, 'node', 0), rngFor(1, 'network', 0), rngFor(1, 'node', 1)]
    expect(new Set(streams.map((rng) => rng.next())).size).toBe(4)
  })

  test('generates distinct, well-formed peer ids', () => {
    const rng = rngFor(1, 'names')
    const names = Array.from({ length: 1_000 }, () => shape.peerId(drawPeerId(rng), 'id'))
    expect(new Set(names).size).toBe(1_000)
  })
})
