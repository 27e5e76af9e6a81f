import { describe, expect, test } from 'vitest'
import {
  DescriptorChecker,
  Cell,
  CellGossip,
  commonPrefix,
  Grouping,
  keyOf,
  SELECTION_DEFAULTS,
  type Descriptor,
  type SelectionEvent,
  type SelectionMessage,
  type SelectionTimer,
} from '../../../overlay/index.ts'
import { ManualEnv, peerIds } from '../descriptor/manual-env.ts'
import { descriptorOf } from '../secure-sampling/support.ts'

const checker = new DescriptorChecker()
const DEPTH = 3
const HOME = { layout: 0, grouping: 0 }
const NO_LAYOUT = { epoch: 0, newest: 0 }
const [own, ...others] = peerIds(400).map(descriptorOf) as [Descriptor, ...Descriptor[]]
const bitsOf = (other: Descriptor): number => commonPrefix(keyOf(other), keyOf(own))
const ownHalf = others.filter((other) => bitsOf(other) > DEPTH)
const otherHalf = others.filter((other) => bitsOf(other) === DEPTH)

/** Creates a node that knows the given peers but has not found its cell yet. */
function seekerAmong(known: readonly Descriptor[], hasRandomContacts = false) {
  const env = new ManualEnv<SelectionMessage, SelectionTimer, SelectionEvent>(own.peer)
  const grouping = new Grouping(own, keyOf, { cellCountMax: 64, cellCountMin: 16, mergeCooldownCycles: 4 })
  const gossip = new CellGossip(
    HOME,
    grouping,
    {
      own: () => own,
      checker,
      cycle: () => 0,
      newest: () => NO_LAYOUT,
      awaited: new Set(),
      asked: () => undefined,
      hasRandomContacts: () => hasRandomContacts,
    },
    SELECTION_DEFAULTS,
  )
  for (const one of known) grouping.put(one, keyOf(one), 0)
  return { env, grouping, gossip }
}

/** Creates a node that has just found its cell, as confirmed by the given members. */
function newcomerAmong(members: readonly Descriptor[]) {
  const { env, grouping, gossip } = seekerAmong(members)
  while (!gossip.isSettled) {
    gossip.exchange(env)
    for (const { to } of env.takeSent()) gossip.onFound(to, { type: 'found', ...HOME, depth: DEPTH }, env)
  }
  env.takeSent()
  return { env, grouping, gossip }
}

/** Creates a node that has been in its cell long enough to know all members. */
function memberAmong(members: readonly Descriptor[]) {
  const member = newcomerAmong(members)
  member.env.nowMs = SELECTION_DEFAULTS.readyMs
  return member
}

test('a node marks its replies as new until it is established in its cell', () => {
  const seek = { type: 'seek', ...HOME, ...NO_LAYOUT, key: keyOf(ownHalf[0]!), own: ownHalf[0]! } as const
  const foundBy = ({ env, gossip }: ReturnType<typeof seekerAmong>): SelectionMessage => {
    gossip.onSeek(seek.own.peer, seek, env)
    return env.takeSent()[0]!.message
  }
  expect(foundBy(seekerAmong(ownHalf))).toEqual({ type: 'found', ...HOME, depth: 0, isNew: true })
  expect(foundBy(newcomerAmong(ownHalf))).toEqual({ type: 'found', ...HOME, depth: DEPTH, isNew: true })
  expect(foundBy(memberAmong(ownHalf))).toEqual({ type: 'found', ...HOME, depth: DEPTH })
})

describe('a node looking for its cell', () => {
  type Confirmation = { depth: number; isNew?: true } | 'elsewhere'
  const [established, guess] = [{ depth: DEPTH + 2 }, { depth: 0, isNew: true }] as const
  const near = others.filter((other) => bitsOf(other) >= DEPTH + 2)

  /**
   * Feeds a joining node the given replies, from its nearest peer outwards. Returns the depth it chose and a function
   * that lists the peers it asked to announce it.
   */
  function afterReplies(known: readonly Descriptor[], replies: readonly Confirmation[]) {
    const { env, grouping, gossip } = seekerAmong(known)
    gossip.exchange(env)
    for (const reply of replies) {
      const { to } = env.takeSent()[0]!
      if (reply === 'elsewhere') gossip.onGiven(to, 0, env)
      else gossip.onFound(to, { type: 'found', ...HOME, ...reply }, env)
    }
    const announcers = (): string[] =>
      env.takeSent().flatMap(({ to, message }) => (message.type === 'push' ? [to] : []))
    return { depth: gossip.isSettled ? grouping.depth : undefined, announcers, env, gossip }
  }

  test('uses the lowest of five reported depths, even from a new node, since the rest may be false', () => {
    const falseReply = { depth: 32 }
    expect(
      afterReplies(ownHalf, [falseReply, falseReply, { depth: 1, isNew: true }, falseReply, falseReply]).depth,
    ).toBe(1)
  })

  test('does not widen its cell to include peers that are in other cells', () => {
    const known = [...near.slice(0, 4), ...otherHalf]
    expect(afterReplies(known, [established, established, guess, guess, 'elsewhere', guess]).depth).toBe(DEPTH + 1)
  })

  test('accepts a single-cell grid from one established member, but not from a new node', () => {
    expect(afterReplies(ownHalf, [{ depth: 0 }]).depth).toBe(0)
    expect(afterReplies(ownHalf, [guess]).depth).toBeUndefined()
  })

  test('keeps asking while only new nodes reply, up to ten replies', () => {
    expect(afterReplies(ownHalf, [established, ...Array<Confirmation>(8).fill(guess)]).depth).toBeUndefined()
    expect(afterReplies(ownHalf, [established, ...Array<Confirmation>(9).fill(guess)]).depth).toBe(0)
  })

  test('settles as soon as all known peers have replied', () => {
    expect(afterReplies(ownHalf.slice(0, 1), [guess]).depth).toBe(0)
  })

  test('asks the nearest established member to announce it, since the cell may have split', () => {
    const { env, grouping, gossip } = seekerAmong(otherHalf)
    const nearest = near.toSorted((one, other) => bitsOf(other) - bitsOf(one))[0]!
    const meetings = [otherHalf[0]!, nearest, ...ownHalf.filter((one) => bitsOf(one) === DEPTH + 1).slice(0, 3)]
    gossip.exchange(env)
    for (const [at, met] of meetings.entries()) {
      const [{ to }, next] = [env.takeSent()[0]!, meetings[at + 1]]
      if (next !== undefined) grouping.put(next, keyOf(next), 0)
      gossip.onFound(to, { type: 'found', ...HOME, depth: DEPTH, isNew: met === nearest }, env)
    }
    expect(env.takeSent()[0]).toMatchObject({ to: meetings[2]!.peer, message: { type: 'push' } })
  })

  test('asks two more nearby members if its announcement does not come back', () => {
    const { announcers, env, gossip } = afterReplies(
      [...near.slice(0, 6), ...otherHalf],
      Array<Confirmation>(5).fill({ depth: DEPTH }),
    )
    expect(announcers()).toHaveLength(1)
    gossip.sendOverdue(env)
    expect(announcers().map((sender) => near.some(({ peer }) => peer === sender))).toEqual([true, true])
  })
})

test('a new member doubles its anti-entropy interval up to the normal value', () => {
  const { env, gossip } = newcomerAmong(ownHalf)
  env.timers = []
  for (let count = 0; count < 5; count++) gossip.exchange(env)
  const shares = [200, 400, 800, 1_600, 3_000].map((aboutMs, at) => env.timers[at]!.dueMs / aboutMs)
  for (const share of shares) expect(Math.abs(share - 1)).toBeLessThanOrEqual(0.1)
  expect(new Set(shares).size).toBe(shares.length)
})

describe('a new member of an undersized cell', () => {
  test('merges with the sibling cell only after it has had time to learn all members', () => {
    const { env, grouping, gossip } = newcomerAmong(ownHalf.slice(0, 8))
    env.nowMs = SELECTION_DEFAULTS.readyMs - 1
    gossip.exchange(env)
    expect(grouping.depth).toBe(DEPTH)
    env.nowMs++
    gossip.exchange(env)
    expect(grouping.depth).toBe(DEPTH - 1)
  })

  test('merges immediately if it is almost alone', () => {
    const { env, grouping, gossip } = newcomerAmong(ownHalf.slice(0, 2))
    gossip.exchange(env)
    expect(grouping.depth).toBeLessThan(DEPTH)
  })
})

test('a node that learns of a split from its own half synchronises with the other half', () => {
  const [near, far] = [ownHalf[0]!, otherHalf[0]!]
  const comparedAfter = (from: Descriptor, depth: number): string[] => {
    const { env, gossip } = newcomerAmong([...ownHalf.slice(0, 20), far])
    const digests = new Cell().summary()
    gossip.onSummary(from.peer, { type: 'summary', ...HOME, ...NO_LAYOUT, key: keyOf(from), depth, digests }, env)
    return env.takeSent().flatMap(({ to, message }) => (message.type === 'summary' ? [to] : []))
  }
  expect(comparedAfter(near, DEPTH + 1)).toEqual([far.peer])
  expect(comparedAfter(near, DEPTH)).toEqual([])
  expect(comparedAfter(far, DEPTH + 1)).toEqual([])
})

test('a node contests a split, and contacts the other half, if that half is too small', () => {
  const [near, far] = [ownHalf[0]!, otherHalf[0]!]
  const { env, grouping, gossip } = newcomerAmong([...ownHalf.slice(0, 20), far])
  const summary = { type: 'summary', ...HOME, ...NO_LAYOUT, digests: grouping.cell.summary() } as const
  gossip.onSummary(far.peer, { ...summary, key: keyOf(far), depth: DEPTH }, env)
  env.takeSent()
  gossip.onSummary(near.peer, { ...summary, key: keyOf(near), depth: DEPTH + 1 }, env)
  expect(env.takeSent().filter(({ message }) => message.type === 'summary')).toMatchObject([
    { to: near.peer, message: { isWhole: true } },
    { to: far.peer },
  ])
})

test('only an established member contests a split because its own half looks small', () => {
  const saysWhole = ({ env, grouping, gossip }: ReturnType<typeof seekerAmong>): boolean => {
    const [from, digests] = [otherHalf[0]!, grouping.cell.part((one) => bitsOf(one) === DEPTH).summary()]
    const summary = { type: 'summary', ...HOME, ...NO_LAYOUT, key: keyOf(from), depth: DEPTH + 1, digests } as const
    for (const _time of [1, 2]) gossip.onSummary(from.peer, summary, env)
    return env.takeSent().some(({ message }) => message.type === 'summary' && message.isWhole)
  }
  const known = [...ownHalf.slice(0, 2), ...otherHalf.slice(0, 20)]
  expect(saysWhole(newcomerAmong(known))).toBe(false)
  expect(saysWhole(memberAmong(known))).toBe(true)
})

test('a node that splits during anti-entropy replies with its new summary', () => {
  const { peer } = otherHalf[0]!
  const { env, grouping, gossip } = newcomerAmong([...ownHalf, ...otherHalf])
  const holdings = { type: 'holdings', ...HOME, key: keyOf(own), depth: DEPTH, buckets: [0], hashes: [] } as const
  grouping.deepen(DEPTH + 1, 0)
  gossip.onHoldings(peer, holdings, new Map(), env)
  expect(env.takeSent()).toMatchObject([{ to: peer, message: { type: 'summary', depth: DEPTH + 1 } }])
})

test('a peer that assumes a wider cell is sent contacts for the parts outside this one', () => {
  const { env, grouping, gossip } = newcomerAmong(ownHalf)
  for (const other of others.filter((one) => bitsOf(one) === 0).slice(0, 40)) grouping.put(other, keyOf(other), 0)
  const between = [1, 2].map((level) => others.find((one) => bitsOf(one) === level)!)
  for (const other of between) grouping.put(other, keyOf(other), 0)
  const [from, digests] = [ownHalf[0]!, new Cell().summary()]
  gossip.onSummary(from.peer, { type: 'summary', ...HOME, ...NO_LAYOUT, key: keyOf(from), depth: 1, digests }, env)
  const given = env.takeSent().flatMap(({ message }) => (message.type === 'contacts' ? message.descriptors : []))
  expect(given).toEqual(expect.arrayContaining(between))
})

describe('a node that receives a summary of a deeper cell containing it', () => {
  function wholeDepthAfter(depth: number, nowMs: number): number {
    const { env, grouping, gossip } = newcomerAmong(ownHalf.slice(0, 20))
    const cell = { key: keyOf(own), depth, digests: new Cell().summary() }
    env.nowMs = nowMs
    gossip.onSummary(ownHalf[0]!.peer, { type: 'summary', ...HOME, ...NO_LAYOUT, ...cell }, env)
    return grouping.completeDepth
  }

  test('answers only for that cell if it is new', () => {
    expect(wholeDepthAfter(DEPTH + 2, 0)).toBe(DEPTH + 2)
    expect(wholeDepthAfter(DEPTH + 2, SELECTION_DEFAULTS.readyMs)).toBe(DEPTH)
  })

  test('ignores a depth that is implausible for the known population', () => {
    expect(wholeDepthAfter(32, 0)).toBe(DEPTH)
  })
})

test('the latest stale contact for a level is sent, with its age, to new members only', () => {
  const [older, last] = others.filter((other) => bitsOf(other) === 1) as [Descriptor, Descriptor]
  const givenAfter = (upMs: number): SelectionMessage[] => {
    const { env, grouping, gossip } = newcomerAmong(ownHalf)
    grouping.put(older, keyOf(older), -12)
    grouping.put(last, keyOf(last), -10)
    env.wallMs += upMs
    const from = ownHalf[0]!
    const cell = { key: keyOf(from), depth: DEPTH, digests: grouping.cell.summary(), vacant: 0b10 }
    gossip.onSummary(from.peer, { type: 'summary', ...HOME, ...NO_LAYOUT, ...cell }, env)
    return env.takeSent().map(({ message }) => message)
  }
  expect(givenAfter(0)).toEqual([{ type: 'contacts', ...HOME, descriptors: [last], ages: [10] }])
  expect(givenAfter(61_000)).toEqual([])
})

describe('the first contact at a level', () => {
  const [first, second] = others.filter((other) => bitsOf(other) === 1) as [Descriptor, Descriptor]
  const [nearer, further] = [2, 0].map((level) => others.find((one) => bitsOf(one) === level)!) as [
    Descriptor,
    Descriptor,
  ]

  function hearersOf(heard: readonly Descriptor[], nowMs: number): string[][] {
    const { env, grouping, gossip } = newcomerAmong(ownHalf.slice(0, 3))
    for (const contact of [nearer, further]) grouping.put(contact, keyOf(contact), 0)
    env.nowMs = nowMs
    return heard.map((one) => {
      gossip.addContact(one, keyOf(one), 0, env)
      return env
        .takeSent()
        .map(({ to }) => to)
        .sort()
    })
  }

  test('is gossiped to peers that share that level, unlike later contacts', () => {
    const recipients = [...ownHalf.slice(0, 3), nearer].map(({ peer }) => peer).sort()
    expect(hearersOf([first, second], 60_000)).toEqual([recipients, []])
  })

  test('is not gossiped by a new member, for which every level is new', () => {
    expect(hearersOf([first], 0)).toEqual([[]])
  })
})

describe('a joining node whose contacts are all in other cells', () => {
  const elsewhere = others.filter((other) => bitsOf(other) === 1).slice(0, 12)

  /** Runs `roundCount` rounds in which the `answering` peers reply and the `silent` ones do not. */
  function seekerAfter(roundCount: number, answering: readonly Descriptor[], silent: readonly Descriptor[] = []) {
    const seeker = seekerAmong([...answering, ...silent])
    const { env, gossip } = seeker
    for (let round = 0; round < roundCount; round++) {
      gossip.exchange(env)
      for (let sent = env.takeSent(); sent.length > 0; sent = env.takeSent())
        for (const { to } of sent) if (answering.some(({ peer }) => peer === to)) gossip.onGiven(to, 0, env)
    }
    return seeker
  }

  test('forms its own cell once all closer peers have failed to reply', () => {
    expect(seekerAfter(2, elsewhere, ownHalf.slice(0, 2)).gossip.isSettled).toBe(false)
    const { gossip, grouping } = seekerAfter(3, elsewhere, ownHalf.slice(0, 2))
    expect([gossip.isSettled, grouping.depth]).toEqual([true, 2])
  })

  test('does not decide from too few replies or from unsolicited ones', () => {
    const { env, gossip } = seekerAfter(1, elsewhere.slice(0, 4))
    for (const { peer } of elsewhere) gossip.onGiven(peer, 0, env)
    expect(gossip.isSettled).toBe(false)
  })
})

test('a lone node is announced once, only while it is new, and at most one is announced per second', () => {
  const { env, gossip } = newcomerAmong(ownHalf)
  const [one, other, third] = others.filter((lone) => bitsOf(lone) === 1)
  const isAnnounced = (lone: Descriptor, atMs: number): boolean => {
    env.wallMs += atMs - env.nowMs
    env.nowMs = atMs
    gossip.announceSoleMember(lone, env)
    return env.takeSent().length > 0
  }
  expect([
    isAnnounced(one!, 0),
    isAnnounced(other!, 500),
    isAnnounced(one!, 2_000),
    isAnnounced(other!, 2_000),
    isAnnounced(one!, 4_000),
  ]).toEqual([true, false, false, true, false])
  expect(isAnnounced(third!, 61_000)).toBe(false)
})

describe('a member of a steady cell', () => {
  /** Returns the levels of the contacts that it gives to a member, and the levels of those that it checks. */
  function levelsOf(hasRandomContacts: boolean): { given: number[]; checked: number[] } {
    const { env, grouping, gossip } = seekerAmong([], hasRandomContacts)
    const members = new Cell()
    for (const member of [own, ...ownHalf]) members.put(member)
    gossip.settleAmong({ depth: DEPTH + 1, members, contacts: others.filter((one) => !ownHalf.includes(one)) }, env)
    const cell = { key: keyOf(own), depth: DEPTH + 1, digests: grouping.cell.summary() }
    const [given, checked]: [number[], number[]] = [[], []]
    for (let round = 0; round < 200; round++) {
      env.nowMs += 60_000
      env.wallMs += 60_000
      gossip.exchange(env)
      gossip.onSummary(ownHalf[0]!.peer, { type: 'summary', ...HOME, ...NO_LAYOUT, ...cell }, env)
      for (const { to, message } of env.takeSent())
        if (message.type === 'contacts') given.push(...message.descriptors.map(bitsOf))
        else if (message.type === 'summary' && message.own) {
          const contact = others.find(({ peer }) => peer === to)!
          checked.push(bitsOf(contact))
          // The check is never answered here, so its contact would be dropped.
          for (const other of others) if (!ownHalf.includes(other)) grouping.put(other, keyOf(other), 0)
        }
    }
    return { given, checked }
  }

  test('leaves the top levels to secure sampling while that supplies contacts', () => {
    const [alone, supplied] = [levelsOf(false), levelsOf(true)]
    const topCount = (levels: number[]): number => levels.filter((level) => level < DEPTH).length
    expect(new Set(alone.given)).toEqual(new Set([0, 1, 2, DEPTH]))
    expect(new Set(supplied.given)).toEqual(new Set([DEPTH]))
    expect(topCount(supplied.checked)).toBeGreaterThan(0)
    expect(topCount(supplied.checked)).toBeLessThan(topCount(alone.checked) / 2)
    expect(supplied.checked).toContain(DEPTH)
  })
})
