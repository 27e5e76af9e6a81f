import { describe, expect, test } from 'vitest'
import {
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
import { HandEnv, peerIds } from '../descriptor/hand-env.ts'
import { checker, descriptorOf } from '../guests/support.ts'

const DEPTH = 3
const HOME = { layout: 0, grouping: 0 }
const NO_LAYOUT = { epoch: 0, newest: 0 }
const [own, ...others] = peerIds(400).map(descriptorOf) as [Descriptor, ...Descriptor[]]
const bitsOf = (other: Descriptor): number => commonPrefix(keyOf(other), keyOf(own))
const ownHalf = others.filter((other) => bitsOf(other) > DEPTH)
const otherHalf = others.filter((other) => bitsOf(other) === DEPTH)

/** A node that knows some, and has yet to find its cell. */
function seekerAmong(known: readonly Descriptor[]) {
  const env = new HandEnv<SelectionMessage, SelectionTimer, SelectionEvent>(own.peer)
  const grouping = new Grouping(own, keyOf, { cellCountMax: 64, cellCountMin: 16, growRestCycles: 4 })
  const gossip = new CellGossip(
    HOME,
    grouping,
    { own: () => own, checker, cycle: () => 0, newest: () => NO_LAYOUT, awaited: new Set(), asked: () => undefined },
    SELECTION_DEFAULTS,
  )
  for (const one of known) grouping.put(one, keyOf(one), 0)
  return { env, grouping, gossip }
}

/** The same when it has asked the way, and was told by each of them that it is there. */
function newcomerAmong(members: readonly Descriptor[]) {
  const { env, grouping, gossip } = seekerAmong(members)
  while (!gossip.isSettled) {
    gossip.exchange(env)
    for (const { to } of env.takeSent()) gossip.onFound(to, { type: 'found', ...HOME, depth: DEPTH }, env)
  }
  env.takeSent()
  return { env, grouping, gossip }
}

describe('who is still seeking its cell', () => {
  const seek = { type: 'seek', ...HOME, ...NO_LAYOUT, key: keyOf(ownHalf[0]!), own: ownHalf[0]! } as const

  test('says so to who asks', () => {
    const foundBy = ({ env, gossip }: ReturnType<typeof seekerAmong>): SelectionMessage => {
      gossip.onSeek(seek.own.peer, seek, env)
      return env.takeSent()[0]!.message
    }
    expect(foundBy(seekerAmong(ownHalf))).toEqual({ type: 'found', ...HOME, depth: 0, isSeeking: true })
    expect(foundBy(newcomerAmong(ownHalf))).toEqual({ type: 'found', ...HOME, depth: DEPTH })
  })

  /** The depth at which a node that knows so many has settled when those whom it asks have said this in turn. */
  function depthAfter(knownCount: number, words: readonly { depth: number; isSeeking?: true }[]): number | undefined {
    const { env, grouping, gossip } = seekerAmong(ownHalf.slice(0, knownCount))
    gossip.exchange(env)
    for (const word of words) gossip.onFound(env.takeSent()[0]!.to, { type: 'found', ...HOME, ...word }, env)
    return gossip.isSettled ? grouping.depth : undefined
  }

  test('goes by the coarsest of five, also where that one is seeking: all others may lie', () => {
    const lie = { depth: 32 }
    expect(depthAfter(8, [lie, lie, { depth: 1, isSeeking: true }, lie, lie])).toBe(1)
  })

  test('takes the grid for one cell on the word of one member, but not of one who is seeking', () => {
    expect(depthAfter(8, [{ depth: 0 }])).toBe(0)
    expect(depthAfter(8, [{ depth: 0, isSeeking: true }])).toBeUndefined()
  })

  test('does not wait where it has heard all whom it knows, as the second node of a grid has', () => {
    expect(depthAfter(1, [{ depth: 0, isSeeking: true }])).toBe(0)
  })
})

describe('a newcomer that knows too few for a cell', () => {
  test('takes the sibling in when it has had time to hear of everyone, and no sooner', () => {
    const { env, grouping, gossip } = newcomerAmong(ownHalf.slice(0, 8))
    env.nowMs = SELECTION_DEFAULTS.readyMs - 1
    gossip.exchange(env)
    expect(grouping.depth).toBe(DEPTH)
    env.nowMs++
    gossip.exchange(env)
    expect(grouping.depth).toBe(DEPTH - 1)
  })

  test('does not wait where it is all but alone', () => {
    const { env, grouping, gossip } = newcomerAmong(ownHalf.slice(0, 2))
    gossip.exchange(env)
    expect(grouping.depth).toBeLessThan(DEPTH)
  })
})

test('who learns that its own half has split the cell compares with the other, of which that half tells nothing', () => {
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

test('so does one that knows the other half, and finds it too small to stand alone', () => {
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

test('who has split its cell in the middle of comparing says so, and is not waited for', () => {
  const { peer } = otherHalf[0]!
  const { env, grouping, gossip } = newcomerAmong([...ownHalf, ...otherHalf])
  const holdings = { type: 'holdings', ...HOME, key: keyOf(own), depth: DEPTH, buckets: [0], hashes: [] } as const
  grouping.deepen(DEPTH + 1, 0)
  gossip.onHoldings(peer, holdings, new Map(), env)
  expect(env.takeSent()).toMatchObject([{ to: peer, message: { type: 'summary', depth: DEPTH + 1 } }])
})

test('who takes the cell for coarser is given somebody of each part of it that lies outside of this one', () => {
  const { env, grouping, gossip } = newcomerAmong(ownHalf)
  for (const other of others.filter((one) => bitsOf(one) === 0).slice(0, 40)) grouping.put(other, keyOf(other), 0)
  const between = [1, 2].map((level) => others.find((one) => bitsOf(one) === level)!)
  for (const other of between) grouping.put(other, keyOf(other), 0)
  const [from, digests] = [ownHalf[0]!, new Cell().summary()]
  gossip.onSummary(from.peer, { type: 'summary', ...HOME, ...NO_LAYOUT, key: keyOf(from), depth: 1, digests }, env)
  const given = env.takeSent().flatMap(({ message }) => (message.type === 'contacts' ? message.descriptors : []))
  expect(given).toEqual(expect.arrayContaining(between))
})

describe('who hears from a finer cell that holds it', () => {
  function wholeDepthAfter(depth: number, nowMs: number): number {
    const { env, grouping, gossip } = newcomerAmong(ownHalf.slice(0, 20))
    const cell = { key: keyOf(own), depth, digests: new Cell().summary() }
    env.nowMs = nowMs
    gossip.onSummary(ownHalf[0]!.peer, { type: 'summary', ...HOME, ...NO_LAYOUT, ...cell }, env)
    return grouping.wholeDepth
  }

  test('speaks for no more than that, if it is a newcomer', () => {
    expect(wholeDepthAfter(DEPTH + 2, 0)).toBe(DEPTH + 2)
    expect(wholeDepthAfter(DEPTH + 2, SELECTION_DEFAULTS.readyMs)).toBe(DEPTH)
  })

  test('does not believe in one that too few are known to be around', () => {
    expect(wholeDepthAfter(32, 0)).toBe(DEPTH)
  })
})

test('of a level that nobody was heard of lately a newcomer is given the last, with its age, and an old member none', () => {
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

describe('the first who is heard of at a level', () => {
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
      gossip.takeContact(one, keyOf(one), 0, env)
      return env
        .takeSent()
        .map(({ to }) => to)
        .sort()
    })
  }

  test('is told to some who have it at that level too, in the cell and in others; the second is not', () => {
    const hearers = [...ownHalf.slice(0, 3), nearer].map(({ peer }) => peer).sort()
    expect(hearersOf([first, second], 60_000)).toEqual([hearers, []])
  })

  test('is not told by a newcomer, to which all levels are new', () => {
    expect(hearersOf([first], 0)).toEqual([[]])
  })
})

describe('who hears that those it asks are elsewhere', () => {
  const elsewhere = others.filter((other) => bitsOf(other) === 1).slice(0, 12)

  /** Answers for all who are asked but the silent, for so many rounds. */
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

  test('has what lies beyond the nearest of them for its cell, once all who are nearer have kept silent', () => {
    expect(seekerAfter(2, elsewhere, ownHalf.slice(0, 2)).gossip.isSettled).toBe(false)
    const { gossip, grouping } = seekerAfter(3, elsewhere, ownHalf.slice(0, 2))
    expect([gossip.isSettled, grouping.depth]).toEqual([true, 2])
  })

  test('does not go by a few, nor by who was not asked', () => {
    const { env, gossip } = seekerAfter(1, elsewhere.slice(0, 4))
    for (const { peer } of elsewhere) gossip.onGiven(peer, 0, env)
    expect(gossip.isSettled).toBe(false)
  })
})

test('word of a lone node is passed on once, of one a second at most, and only while it is new', () => {
  const { env, gossip } = newcomerAmong(ownHalf)
  const [one, other, third] = others.filter((lone) => bitsOf(lone) === 1)
  const isTold = (lone: Descriptor, atMs: number): boolean => {
    env.wallMs += atMs - env.nowMs
    env.nowMs = atMs
    gossip.tellOfLone(lone, env)
    return env.takeSent().length > 0
  }
  expect([isTold(one!, 0), isTold(other!, 500), isTold(one!, 2_000), isTold(other!, 2_000)]).toEqual([
    true,
    false,
    false,
    true,
  ])
  expect(isTold(third!, 61_000)).toBe(false)
})
