import fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import {
  Cell,
  Interning,
  keyOf,
  mintDescriptor,
  seededRng,
  type Block,
  type Descriptor,
  type PeerId,
} from '../../../overlay/index.ts'
import { ManualEnv, peerIds } from '../descriptor/manual-env.ts'

const ids = peerIds(600)
/** An intern pool through which the cells share identical blocks, as in a simulation. */
const blocks = new Interning<Block>()
const all = [0, 1, 2, 3].map((sequence) => ids.map((id) => descriptorOf(id, sequence)))

function descriptorOf(id: PeerId, sequence: number): Descriptor {
  return mintDescriptor({ name: 'n', sequence, addresses: [], attributes: {} }, new ManualEnv(id))
}

const change = fc.record({ node: fc.nat(599), sequence: fc.nat(3), remove: fc.boolean() })

describe('a cell', () => {
  test('interns only the final blocks after a series of changes', () => {
    const pool = new Interning<Block>()
    const one = vi.spyOn(pool, 'intern')
    const cells = [new Cell(pool), new Cell(pool), new Cell(pool)]
    for (const cell of cells) for (const descriptor of all[0]!) cell.put(descriptor)
    const shared = one.mock.results.map(({ value }) => value as Block)
    expect(shared).toHaveLength(2 * cells[0]!.summary().length)
    expect([...new Set(shared)].reduce((sum, { count }) => sum + count, 0)).toBe(ids.length)
  })

  test('shares identical blocks again after the intern pool has missed them', () => {
    const pool = new Interning<Block>()
    const one = vi.spyOn(pool, 'intern').mockImplementation((block) => block)
    const cells = [new Cell(pool), new Cell(pool)]
    for (const cell of cells) for (const descriptor of all[0]!) cell.put(descriptor)
    cells[1]!.share()
    one.mockReset()
    for (const cell of [...cells, ...cells]) cell.shareAgain()
    const held = new Set(one.mock.calls.slice(one.mock.calls.length / 2).map(([block]) => block))
    expect([...held].reduce((sum, { count }) => sum + count, 0)).toBe(ids.length)
  })

  test('property: holds the newest descriptor of each current member', () => {
    fc.assert(
      fc.property(fc.array(change, { maxLength: 400 }), (changes) => {
        const cell = new Cell(blocks)
        const model = new Map<PeerId, Descriptor>()
        for (const { node, sequence, remove } of changes) {
          const descriptor = all[sequence]![node]!
          const known = model.get(descriptor.peer)
          if (remove) {
            expect(cell.remove(descriptor.peer)).toBe(known)
            model.delete(descriptor.peer)
          } else {
            const isUpdate = known === undefined || sequence > known.sequence
            expect(cell.put(descriptor)).toBe(known === undefined ? 'new' : isUpdate ? 'newer' : 'old')
            if (isUpdate) model.set(descriptor.peer, descriptor)
          }
        }
        expect(cell.count).toBe(model.size)
        for (const id of ids) expect(cell.get(id)).toBe(model.get(id))
      }),
    )
  })

  test('can copy another cell and then change independently', () => {
    const [cell, other] = [new Cell(blocks), new Cell(blocks)]
    cell.put(all[0]![9]!)
    for (const descriptor of all[1]!.slice(0, 5)) other.put(descriptor)
    cell.become(other)
    expect(cell.descriptors()).toEqual(other.descriptors())
    expect(cell.summary()).toEqual(other.summary())
    cell.put(all[1]![7]!)
    expect([cell.count, other.count]).toEqual([6, 5])
    expect(cell.differing(other.summary())).toHaveLength(1)
  })

  test('property: equal contents give equal summaries, regardless of history', () => {
    fc.assert(
      fc.property(fc.array(change, { maxLength: 200 }), (changes) => {
        const lived = new Cell(blocks)
        for (const { node, sequence, remove } of changes)
          if (remove) lived.remove(ids[node]!)
          else lived.put(all[sequence]![node]!)
        const fresh = new Cell(blocks)
        for (const descriptor of lived.descriptors()) fresh.put(descriptor)
        expect(fresh.differing(lived.summary())).toEqual([])
        expect(fresh.part(() => true).summary()).toEqual(lived.summary())
      }),
    )
  })

  test('property: comparing differing buckets finds exactly the missing or outdated descriptors', () => {
    const holding = fc.array(fc.record({ node: fc.nat(99), sequence: fc.nat(3) }), { maxLength: 150 })
    fc.assert(
      fc.property(holding, holding, (ours, theirs) => {
        const [one, other] = [ours, theirs].map((held) => {
          const cell = new Cell(blocks)
          for (const { node, sequence } of held) cell.put(all[sequence]![node]!)
          return cell
        }) as [Cell, Cell]
        const buckets = one.differing(other.summary())
        const compared = one.compare(buckets, other.hashesIn(buckets))
        const missing = (cell: Cell, from: Cell): Descriptor[] =>
          cell.descriptors().filter(({ peer, sequence }) => from.get(peer)?.sequence !== sequence)
        expect(new Set(compared.ours)).toEqual(new Set(missing(one, other)))
        expect(new Set(other.withHashes(compared.theirs))).toEqual(new Set(missing(other, one)))
      }),
    )
  })

  test('property: its parts partition the members by key', () => {
    fc.assert(
      fc.property(fc.array(change, { maxLength: 200 }), fc.nat(9), (changes, bits) => {
        const cell = new Cell(blocks)
        for (const { node } of changes) cell.put(all[1]![node]!)
        const parts = Array.from({ length: 1 << bits }, (_, part) => cell.partAt(part, bits))
        expect(parts.flat()).toEqual(cell.descriptors())
        for (const part of parts) for (const member of part) expect(cell.partOf(keyOf(member), bits)).toEqual(part)
      }),
    )
  })

  test('removes and returns the members that fail a filter', () => {
    const cell = new Cell(blocks)
    for (const descriptor of all[1]!) cell.put(descriptor)
    const gone = cell.keepOnly(({ peer }) => ids.indexOf(peer) < 100)
    expect(gone.length).toBe(500)
    const fresh = new Cell(blocks)
    for (const descriptor of all[1]!.slice(0, 100)) fresh.put(descriptor)
    expect(cell.summary()).toEqual(fresh.summary())
    expect(cell.get(ids[99]!)).toBe(all[1]![99])
    expect(cell.get(ids[100]!)).toBeUndefined()
  })

  test('picks members uniformly', () => {
    const cell = new Cell(blocks)
    for (const descriptor of all[1]!.slice(0, 20)) cell.put(descriptor)
    const rng = seededRng(3)
    const counts = new Map<PeerId, number>()
    for (let draw = 0; draw < 4_000; draw++) {
      const { peer } = cell.pick(rng)!
      counts.set(peer, (counts.get(peer) ?? 0) + 1)
    }
    expect(counts.size).toBe(20)
    expect(Math.min(...counts.values())).toBeGreaterThan(130)
  })

  test('any peer, member or not, has a few neighbours on each side', () => {
    const cell = new Cell(blocks)
    for (const descriptor of all[1]!.slice(0, 50)) cell.put(descriptor)
    const near = (peer: PeerId): number => ids.slice(0, 50).filter((one) => cell.distance(peer, one) <= 2).length
    for (const peer of ids.slice(0, 60)) {
      expect(near(peer)).toBeGreaterThanOrEqual(4)
      expect(near(peer)).toBeLessThanOrEqual(5)
    }
  })
})
