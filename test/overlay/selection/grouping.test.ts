import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  commonPrefix,
  Contacts,
  TombstoneRing,
  GONE_COUNT_MAX,
  Grouping,
  hashOf,
  keyOf,
  mintDescriptor,
  seededRng,
  type Descriptor,
} from '../../../overlay/index.ts'
import { CellSearch } from '../../../overlay/selection/cell-search.ts'
import { ManualEnv, peerIds } from '../descriptor/manual-env.ts'

const descriptors = peerIds(2_000).map((id) => descriptorOf(id))
const OPTIONS = { cellCountMax: 32, cellCountMin: 8, mergeCooldownCycles: 4 }

function descriptorOf(id: string, sequence = 1): Descriptor {
  return mintDescriptor({ name: 'n', sequence, addresses: [], attributes: {} }, new ManualEnv(id))
}

function grouping(own = descriptors[0]!): Grouping {
  return new Grouping(own, keyOf, OPTIONS)
}

function fill(into: Grouping, some: readonly Descriptor[], cycle = 0): void {
  for (const descriptor of some) into.put(descriptor, keyOf(descriptor), cycle)
}

describe('a grouping', () => {
  test('property: its cell holds exactly the known nodes with its prefix, within the size limit', () => {
    fc.assert(
      fc.property(fc.shuffledSubarray(descriptors), (some) => {
        const own = grouping()
        fill(own, some)
        const { depth, ownKey, cell } = own
        const inside = new Set([descriptors[0]!, ...some].filter((one) => commonPrefix(keyOf(one), ownKey) >= depth))
        expect(new Set(cell.descriptors())).toEqual(inside)
        expect(cell.count).toBeLessThanOrEqual(OPTIONS.cellCountMax)
        if (depth > 0) {
          const parent = some.filter((one) => commonPrefix(keyOf(one), ownKey) >= depth - 1)
          expect(new Set([descriptors[0]!, ...parent]).size).toBeGreaterThan(OPTIONS.cellCountMax)
        }
      }),
      { numRuns: 30 },
    )
  })

  test('answers for its whole cell soon after it has merged its way out of a fake one', () => {
    const own = grouping()
    own.deepen(20, 0)
    const bitOf = (one: Descriptor): number => commonPrefix(keyOf(one), own.ownKey)
    for (let cycle = 0; own.depth > 6; cycle += 1_000) own.join(descriptors[1]!.peer, cycle)
    const members = descriptors.filter((one) => bitOf(one) >= 6).slice(0, OPTIONS.cellCountMax)
    fill(own, members)
    expect(own.completeDepth).toBe(20)
    for (const level of [8, 7, 6]) own.noteInSync(keyOf(members.find((one) => bitOf(one) === level)!), 6)
    expect(own.completeDepth).toBe(6)
  })

  test('a lookup believes no depth at which the member that claims it would be in another cell', () => {
    const own = grouping()
    const liar = descriptors.find((one) => commonPrefix(keyOf(one), own.ownKey) === 3)!
    fill(own, [liar])
    const search = new CellSearch(own, descriptors[0]!.peer)
    search.noteFound(search.takeNext()!, { type: 'found', layout: 0, grouping: 0, depth: 32 })
    expect(search.depth).toBe(3)
  })

  test('follows a split by one level if both halves are viable, and contests it otherwise', () => {
    const bitOf = (one: Descriptor): number => commonPrefix(keyOf(one), keyOf(descriptors[0]!))
    const near = descriptors.filter((one) => bitOf(one) > 0)
    const far = descriptors.filter((one) => bitOf(one) === 0)
    const own = grouping()
    fill(own, [...near.slice(0, 20), ...far.slice(0, 5)])
    expect(own.follow(9, 1, true)).toBe(true)
    expect(own.depth).toBe(0)
    fill(own, far.slice(5, 10))
    expect(own.follow(9, 1, true)).toBe(false)
    expect(own.depth).toBe(1)
    expect(own.cell.count).toBeGreaterThanOrEqual(OPTIONS.cellCountMin)
    expect(own.follow(1, 1, true)).toBe(false)
    expect(own.depth).toBe(1)
  })

  test('without knowing the other half, follows a split given enough members and never contests it', () => {
    const own = grouping()
    fill(own, descriptors.slice(0, 12))
    expect(own.follow(9, 1, false)).toBe(false)
    expect(own.depth).toBe(0)
    fill(own, descriptors.slice(12, 24))
    expect(own.follow(9, 1, false)).toBe(false)
    expect(own.depth).toBe(1)
  })

  test('merges when a peer contests a split, and backs off if the result is too large', () => {
    const own = grouping()
    fill(own, descriptors)
    const { depth } = own
    const [sender] = own.contacts.level(depth - 1)
    const others = own.cell.descriptors().filter((descriptor) => descriptor !== descriptors[0])
    for (const descriptor of others.slice(4)) own.remove(descriptor)
    expect(own.join(sender!.peer, 1)).toBe(true)
    expect(own.depth).toBe(depth - 1)
    expect(new Set(own.cell.descriptors())).toEqual(new Set([descriptors[0], ...others.slice(0, 4), sender]))
    fill(own, descriptors, 2)
    expect(own.depth).toBe(depth)
    expect(own.join(sender!.peer, 2 * OPTIONS.mergeCooldownCycles)).toBe(false)
    expect(own.join(sender!.peer, 2 + 2 * OPTIONS.mergeCooldownCycles)).toBe(true)
  })

  test('keeps the most recent contact in the other half when its own half requests a merge', () => {
    const own = grouping()
    fill(own, descriptors)
    const guide = own.contacts.level(own.depth - 1).at(-1)!
    own.put(guide, own.keyOf(guide), 9)
    const [sender, ...others] = own.cell.descriptors().filter((descriptor) => descriptor !== descriptors[0])
    for (const descriptor of others) own.remove(descriptor)
    expect(own.join(sender!.peer, 9)).toBe(true)
    expect(new Set(own.cell.descriptors())).toEqual(new Set([descriptors[0], sender, guide]))
  })

  test('keeps up to two contacts per region outside its cell and routes closer to any key', () => {
    const own = grouping()
    fill(own, descriptors)
    const rng = seededRng(1)
    for (const descriptor of descriptors) {
      const key = keyOf(descriptor)
      const [nearer] = own.nearer(key, 1, rng)
      const shared = commonPrefix(key, own.ownKey)
      if (shared < own.depth)
        expect(commonPrefix(keyOf(nearer!), key)).toBeGreaterThanOrEqual(Math.min(shared + 4, own.depth))
      else expect(own.encloses(keyOf(nearer!))).toBe(true)
    }
    expect(own.contacts.count).toBeLessThanOrEqual(own.depth * 16)
    expect(own.contacts.count).toBeGreaterThan(own.depth * 8)
  })

  test('estimates the grid size from its own cell', () => {
    const own = grouping()
    fill(own, descriptors)
    expect(own.estimatedCount()).toBeGreaterThan(1_000)
    expect(own.estimatedCount()).toBeLessThan(4_000)
  })

  test('merges with its sibling when depleted, without oscillating', () => {
    const own = grouping()
    fill(own, descriptors)
    const { depth } = own
    const leave = (count: number): void => {
      const others = own.cell.descriptors().filter((descriptor) => descriptor !== descriptors[0])
      for (const descriptor of others.slice(count - 1)) own.remove(descriptor)
    }
    leave(6)
    expect(own.grow(1)).toBe(true)
    expect(own.depth).toBe(depth - 1)
    leave(6)
    expect(own.grow(2)).toBe(false)
    fill(own, descriptors, 2)
    expect(own.depth).toBe(depth)
    leave(6)
    expect(own.grow(5)).toBe(false)
    expect(own.grow(10)).toBe(true)
  })

  test('keeps merging while it is alone in its cell', () => {
    const own = grouping()
    fill(own, descriptors.slice(0, 30))
    own.deepen(32, 1)
    expect(own.cell.count).toBe(1)
    expect(own.grow(2)).toBe(true)
    expect(own.cell.count).toBeGreaterThan(4)
    expect(own.depth).toBeGreaterThan(0)
    const lonely = grouping()
    lonely.deepen(32, 1)
    expect(lonely.grow(2)).toBe(true)
    expect(lonely.depth).toBe(0)
  })

  test('stays alone next to a full cell', () => {
    const own = new Grouping(descriptors[0]!, keyOf, { ...OPTIONS, cellCountMax: 10 })
    fill(
      own,
      descriptors.filter((one) => commonPrefix(keyOf(one), own.ownKey) === 0),
    )
    const { depth } = own
    expect(own.grow(2)).toBe(true)
    expect([own.depth, own.cell.count]).toEqual([depth, 1])
  })

  test('treats a merged half as known once synchronised with a member that merged too, or if it is empty', () => {
    const own = grouping()
    fill(own, descriptors.slice(0, 30))
    own.deepen(32, 1)
    own.grow(2)
    const { depth, ownKey } = own
    expect(own.completeDepth).toBe(32)
    const levels = own.cell.descriptors().map((member) => commonPrefix(keyOf(member), ownKey))
    // Synchronise from the innermost level outwards. Every level is needed, in whatever order.
    for (const level of new Set(levels.filter((one) => one < 32).toSorted((one, other) => other - one))) {
      own.noteInSync(ownKey ^ (0x8000_0000 >>> level), level + 1)
      expect(own.completeDepth).toBeGreaterThan(level)
      own.noteInSync(ownKey ^ (0x8000_0000 >>> level), level)
    }
    expect(own.completeDepth).toBe(Math.max(depth, Math.min(...levels)))
  })

  test('does not answer for a part that has split off, unless that part is too small to be a cell', () => {
    const own = grouping()
    fill(own, descriptors.slice(0, 30))
    const apartAt = (level: number, depth: number): number => {
      own.noteApart(own.ownKey ^ (0x8000_0000 >>> level), depth)
      return own.completeDepth
    }
    expect(apartAt(1, 1)).toBe(0)
    expect(apartAt(6, 7)).toBe(0)
    expect(apartAt(1, 3)).toBe(2)
    expect(apartAt(0, 1)).toBe(2)
    expect(own.depth).toBe(0)
  })

  test('turns former members into contacts when it adopts a greater depth', () => {
    const own = grouping()
    fill(own, descriptors.slice(0, 30))
    expect(own.depth).toBe(0)
    own.deepen(3, 1)
    expect(own.depth).toBe(3)
    for (const descriptor of own.cell.descriptors())
      expect(commonPrefix(keyOf(descriptor), own.ownKey)).toBeGreaterThanOrEqual(3)
    expect(own.cell.count + own.contacts.count).toBeLessThanOrEqual(30)
    expect(own.contacts.count).toBeGreaterThan(10)
  })

  test('stops splitting at 32 bits if all keys are equal', () => {
    const alike = new Grouping(descriptors[0]!, () => 7, OPTIONS)
    for (const descriptor of descriptors.slice(0, 100)) alike.put(descriptor, 7, 0)
    expect(alike.depth).toBe(32)
    expect(alike.cell.count).toBe(100)
  })
})

describe('contacts', () => {
  test('a slot keeps the two most recently seen contacts', () => {
    const contacts = new Contacts()
    const [one, two, three] = descriptors as [Descriptor, Descriptor, Descriptor]
    contacts.put(2, 5, one, 10)
    contacts.put(2, 5, two, 12)
    contacts.put(2, 5, three, 11)
    expect(contacts.slot(2, 5)).toEqual([two, three])
    contacts.put(2, 5, one, 5)
    expect(contacts.slot(2, 5)).toEqual([two, three])
    contacts.put(2, 5, three, 20)
    expect(contacts.slot(2, 5)).toEqual([three, two])
    expect(contacts.count).toBe(2)
  })

  test('keep correct timestamps over a long uptime', () => {
    const contacts = new Contacts()
    const [ancient, one, other] = descriptors as [Descriptor, Descriptor, Descriptor]
    contacts.put(0, 0, ancient, -3)
    expect(contacts.oneOfEach(0b1, 1, -3).heardAt).toEqual([-3])
    for (let cycle = 1_000; cycle < 300_000; cycle += 7_001) {
      contacts.put(1, 0, one, cycle - 900)
      contacts.put(2, 0, other, cycle)
      expect(contacts.oneOfEach(0b111, 3, cycle - 900)).toEqual({
        descriptors: [other, one],
        heardAt: [cycle, cycle - 900],
      })
    }
    expect(contacts.slot(0, 0)).toEqual([ancient])
  })

  test('a level is vacant if it has no recently seen contact', () => {
    const contacts = new Contacts()
    contacts.put(0, 3, descriptors[0]!, 10)
    contacts.put(2, 0, descriptors[1]!, 3)
    expect(contacts.vacantBelow(4, 3)).toBe(0b1010)
    expect(contacts.vacantBelow(4, 4)).toBe(0b1110)
  })

  test('are gossiped only if recent, together with their timestamps', () => {
    const contacts = new Contacts()
    for (const [index, descriptor] of descriptors.slice(0, 64).entries())
      contacts.put(index >> 4, (index >> 1) & 7, descriptor, index)
    const { descriptors: fresh, heardAt } = contacts.pickFresh(8, 40, seededRng(2))
    expect(fresh.length).toBe(8)
    for (const [index, descriptor] of fresh.entries()) {
      expect(heardAt[index]).toBeGreaterThanOrEqual(40)
      expect(descriptors.indexOf(descriptor)).toBe(heardAt[index])
    }
  })
})

describe('a tombstone', () => {
  test('blocks descriptors up to its sequence number, but not newer ones', () => {
    const gone = new TombstoneRing()
    const [id] = peerIds(1, 1) as [string]
    expect(gone.add({ peer: id, sequence: 5 })).toBe(true)
    expect(gone.add({ peer: id, sequence: 4 })).toBe(false)
    expect([4, 5, 6].map((sequence) => gone.has(descriptorOf(id, sequence)))).toEqual([true, true, false])
  })

  test('is evicted oldest first at the limit', () => {
    const gone = new TombstoneRing()
    const some = descriptors.slice(0, GONE_COUNT_MAX + 1)
    for (const { peer, sequence } of some) gone.add({ peer, sequence })
    expect(some.map((descriptor) => gone.has(descriptor))).toEqual(some.map((_, index) => index > 0))
    expect(some.filter((descriptor) => gone.get(hashOf(descriptor))).length).toBe(GONE_COUNT_MAX)
  })
})
