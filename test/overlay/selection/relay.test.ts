import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { keyOf, mintDescriptor, type Descriptor, type PeerId } from '../../../overlay/index.ts'
import { Cell } from '../../../overlay/selection/cell.ts'
import { RELAY_TO_ALL, NO_RELAY } from '../../../overlay/selection/messages.ts'
import { Relay } from '../../../overlay/selection/relay.ts'
import { ManualEnv, peerIds } from '../descriptor/manual-env.ts'

const descriptors = peerIds(400).map((id) =>
  mintDescriptor({ name: 'n', sequence: 1, addresses: [], attributes: {} }, new ManualEnv(id)),
)
const UPDATE = descriptors[0]!

/** A cell member that relays broadcasts. */
class Member {
  readonly own: Descriptor
  readonly cell = new Cell()
  readonly relay: Relay
  hearings = 0

  constructor(own: Descriptor, members: readonly Descriptor[]) {
    this.own = own
    for (const member of members) this.cell.put(member)
    this.relay = new Relay(this.cell, { countMax: 16 })
  }
}

function cellOf(count: number): Member[] {
  const all = descriptors.slice(1, count + 1)
  return all.map((own) => new Member(own, all))
}

/** Broadcasts from one member until no message is left, and returns the number of messages. */
function spread(members: readonly Member[], first: Member): number {
  const byId = new Map<PeerId, Member>(members.map((member) => [member.own.peer, member]))
  let sentCount = 0
  first.hearings = 1
  first.relay.enqueue(UPDATE, RELAY_TO_ALL)
  for (let fresh = [first]; fresh.length > 0;) {
    const next: Member[] = []
    for (const { own, relay } of fresh)
      for (const { recipients, within } of relay.take(own, 7))
        for (const peer of recipients) {
          const recipient = byId.get(peer)!
          sentCount++
          if (++recipient.hearings > 1 || within === NO_RELAY) continue
          recipient.relay.enqueue(UPDATE, within)
          next.push(recipient)
        }
    fresh = next
  }
  return sentCount
}

describe('a broadcast', () => {
  test('property: reaches every member with about one message each', () => {
    fc.assert(
      fc.property(fc.integer({ min: 2, max: 300 }), fc.nat(), (count, at) => {
        const members = cellOf(count)
        const sentCount = spread(members, members[at % count]!)
        expect(members.filter(({ hearings }) => hearings === 0)).toEqual([])
        expect(sentCount).toBeLessThanOrEqual(count + 32)
      }),
      { numRuns: 30 },
    )
  })

  test('has a bounded fan-out, using one relay per part of the cell', () => {
    const members = cellOf(400)
    const first = members[3]!
    first.relay.enqueue(UPDATE, RELAY_TO_ALL)
    expect(first.relay.take(first.own, 0).flatMap(({ recipients }) => recipients).length).toBeLessThanOrEqual(32 + 45)
  })

  test('never uses the announced node as a relay, because a new node knows few members', () => {
    const { own, cell, relay } = cellOf(100)[0]!
    cell.put(UPDATE)
    const heads = new Set<PeerId>()
    for (let turn = 0; turn < cell.count; turn++) {
      relay.enqueue(UPDATE, RELAY_TO_ALL)
      for (const head of relay.take(own, turn)[0]!.recipients) heads.add(head)
    }
    const neverHeads = cell.descriptors().filter(({ peer }) => !heads.has(peer))
    expect(new Set(neverHeads)).toEqual(new Set([own, UPDATE]))
  })

  test('batches updates up to a limit and leaves the rest to anti-entropy', () => {
    const [member] = cellOf(100) as [Member]
    for (const descriptor of descriptors.slice(200, 220)) member.relay.enqueue(descriptor, RELAY_TO_ALL)
    const batch = member.relay.take(member.own, 0)
    for (const updates of batch) expect(updates.descriptors).toHaveLength(16)
    expect(member.relay.take(member.own, 0)).toEqual([])
  })
})

describe('an update learned through anti-entropy', () => {
  const overheard = descriptors.slice(1, 41)
  function memberExpecting(updates: readonly Descriptor[]): Member {
    const member = cellOf(200).at(-1)!
    for (const [index, one] of updates.entries()) member.relay.expect(one, 1_000 + index)
    return member
  }

  test('is sent once to the local part if no relay delivers it in time', () => {
    const { own, relay, cell } = memberExpecting(overheard.slice(0, 3))
    relay.noteRelayed(overheard[0]!)
    expect(relay.takeOverdue(own, 1_000)).toEqual([])
    const batch = relay.takeOverdue(own, 1_001)
    const part = cell.partOf(keyOf(own), cell.partBits).filter((one) => one !== own)
    expect(batch.flatMap(({ recipients }) => recipients)).toEqual(part.map(({ peer }) => peer))
    expect(batch[0]).toMatchObject({ descriptors: [overheard[1]], within: NO_RELAY })
    expect(relay.takeOverdue(own, 1_001)).toEqual([])
  })

  test('is not sent if the node has since been removed', () => {
    const { own, relay, cell } = memberExpecting([overheard[0]!])
    cell.remove(overheard[0]!.peer)
    expect(relay.takeOverdue(own, 2_000)).toEqual([])
  })

  test('is left to anti-entropy above the batch limit', () => {
    const { own, relay } = memberExpecting(overheard)
    expect(relay.takeOverdue(own, 2_000)[0]!.descriptors).toHaveLength(16)
  })
})
