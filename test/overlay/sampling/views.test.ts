import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { mintDescriptor, seededRng, type Descriptor } from '../../../overlay/index.ts'
import { PeerTable } from '../../../overlay/sampling/peer-table.ts'
import { Views } from '../../../overlay/sampling/views.ts'
import { entryOf, NO_PEER, NUMBER_MASK, ROW } from '../../../overlay/sampling/words.ts'
import { ManualEnv, peerIds } from '../descriptor/manual-env.ts'

const SIZE = 5
const descriptors = peerIds(40).map((id) =>
  mintDescriptor({ name: 'n', sequence: 1, addresses: [], attributes: {} }, new ManualEnv(id)),
)

/** Builds a message from alternating descriptor numbers and ages. */
function message(...entries: readonly number[]): Int32Array {
  const words = entries.filter((_, at) => at % 2 === 0).map((number, index) => entryOf(number, entries[2 * index + 1]!))
  return Int32Array.of(0, 0, NO_PEER, words.length, ...words)
}

/** Creates a view between two non-empty neighbours, so that tests can detect writes outside its row. */
function made() {
  const peerTable = new PeerTable({ countMax: 100 })
  const views = new Views(peerTable, { size: SIZE, count: 3 })
  const [before, row, after] = [views.open(0), views.open(1), views.open(2)] as const
  const others = [before, after] as const
  for (const each of [before, row, after]) views.words[each + ROW.own] = NO_PEER
  for (const other of others) views.merge(other, message(peerTable.numberOf(descriptors[39]!), 3), 0, 0, 0)
  /** Inserts a descriptor and returns whether it was accepted. */
  const insert = (descriptor: Descriptor, age: number, end = 0): boolean =>
    views.merge(row, message(peerTable.numberOf(descriptor), age), 0, 0, end) === 1
  /** Draws entries and returns their descriptor numbers. */
  const draw = (how: 'draw' | 'drawOffer', count: number, seed: number): readonly number[] => {
    const drawn = new Int32Array(SIZE)
    return [...drawn.subarray(0, views[how](row, count, seededRng(seed), drawn, 0))].map((entry) => entry & NUMBER_MASK)
  }
  return { peerTable, views, row, others, insert, draw }
}

describe('a view', () => {
  test('property: stays bounded, has no duplicates, keeps newer descriptors and leaves other views intact', () => {
    const entry = fc.record({ node: fc.nat(39), sequence: fc.integer({ min: 1, max: 3 }), age: fc.nat(9) })
    const gifts = fc.array(fc.array(entry, { maxLength: 8 }))
    fc.assert(
      fc.property(gifts, fc.nat(39), (messages, own) => {
        const { peerTable, views, row, others, draw } = made()
        views.words[row + ROW.own] = peerTable.numberOf(descriptors[own]!)
        for (const given of messages) {
          const before = new Map(views.descriptors(row).map(({ peer, sequence }) => [peer, sequence]))
          const drawn = draw('draw', 2, given.length)
          const entries = given.flatMap(({ node, sequence, age }) => [
            peerTable.numberOf({ ...descriptors[node]!, sequence }),
            age,
          ])
          views.merge(row, message(...entries), 0, 0, drawn.length)
          for (const { peer, sequence } of views.descriptors(row))
            expect(sequence).toBeGreaterThanOrEqual(before.get(peer) ?? 0)
        }
        const peers = views.descriptors(row).map(({ peer }) => peer)
        expect(peers.length).toBeLessThanOrEqual(SIZE)
        expect(new Set(peers).size).toBe(peers.length)
        expect(peers).not.toContain(descriptors[own]!.peer)
        for (const other of others)
          expect(views.descriptors(other).map(({ peer }) => peer)).toEqual([descriptors[39]!.peer])
      }),
    )
  })

  test('merges into empty slots, then over sent entries, and reports which entries it accepted', () => {
    const { peerTable, views, row } = made()
    const numbers = descriptors.slice(0, 10).map((descriptor) => peerTable.numberOf(descriptor))
    const given = (...indices: readonly number[]): Int32Array =>
      message(...indices.flatMap((index) => [numbers[index]!, 0]))
    views.words[row + ROW.own] = numbers[9]!
    expect(views.merge(row, given(0, 1, 0, 9, 2, 3), 0, 0, 0)).toBe(0b110011)
    expect(views.merge(row, given(4, 1, 5, 6, 7), 0, 0, 2)).toBe(0b01101)
    expect(views.numbers(row)).toEqual([5, 6, 2, 3, 4].map((index) => numbers[index]!))
  })

  test('does not offer in-flight entries again, and reserves a slot for the reply', () => {
    const { peerTable, views, row, insert, draw } = made()
    for (const descriptor of descriptors.slice(0, 4)) insert(descriptor, 0)
    const onOffer = draw('drawOffer', 2, 1)
    const offered = [...onOffer, ...draw('draw', 9, 2)].map((number) => peerTable.at(number))
    expect(new Set(offered)).toEqual(new Set(descriptors.slice(0, 4)))
    expect(insert(descriptors[5]!, 0)).toBe(false)
    views.remove(row, onOffer[0]!)
    expect(views.settle(row)).toBe(1)
    expect(views.numbers(row)[0]).toBe(onOffer[1])
    expect(insert(descriptors[5]!, 0)).toBe(true)
  })

  test('takes the oldest entry first', () => {
    const { peerTable, views, row, insert } = made()
    for (const [index, age] of [3, 9, 1].entries()) insert(descriptors[index]!, age)
    views.words[row + ROW.cycle]!++
    insert(descriptors[1]!, 0)
    expect([views.takeOldest(row), views.takeOldest(row)].map((number) => peerTable.at(number))).toEqual([
      descriptors[0],
      descriptors[2],
    ])
    expect(views.descriptors(row)).toEqual([descriptors[1]])
  })
})

describe('the descriptor table', () => {
  test('keeps the two newest descriptors of a peer under separate numbers', () => {
    const peerTable = new PeerTable({ countMax: 10 })
    const words = [1, 2, 3, 4].map((sequence) => ({ ...descriptors[0]!, sequence }))
    const numbers = words.map((word) => peerTable.numberOf(word))
    expect(peerTable.at(numbers[3]!)).toBe(words[3])
    expect(peerTable.at(numbers[2]!)).toBe(words[2])
    expect(peerTable.later(numbers[2]!, numbers[3]!)).toBe(numbers[3])
    expect(peerTable.numberOf(words[0]!)).toBe(numbers[3])
    expect(peerTable.peerAt(numbers[0]!)).toBe(descriptors[0]!.peer)
  })

  test('rejects new peers when full and reuses freed slots', () => {
    const peerTable = new PeerTable({ countMax: 3 })
    const numbers = descriptors.slice(0, 3).map((descriptor) => peerTable.numberOf(descriptor))
    expect(peerTable.numberOf(descriptors[3]!)).toBe(peerTable.find(descriptors[3]!.peer))
    expect(peerTable.capacityLeft).toBe(0)
    peerTable.keepOnly(new Set([numbers[1]!]))
    expect(peerTable.capacityLeft).toBe(2)
    expect(peerTable.find(descriptors[0]!.peer)).toBe(peerTable.find('nobody'))
    expect(peerTable.at(peerTable.numberOf(descriptors[3]!))).toBe(descriptors[3])
    expect(peerTable.at(numbers[1]!)).toBe(descriptors[1])
  })
})
