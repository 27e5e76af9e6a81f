import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  DescriptorChecker,
  commonPrefix,
  registrationKey,
  SecureSampling,
  SECURE_SAMPLING_DEFAULTS,
  guestsWire,
  keyOf,
  mintDescriptor,
  peerKey,
  pick,
  prefixMatches,
  Terms,
  type Descriptor,
  type SecureSamplingEvent,
  type GuestsMessage,
  type SecureSamplingTimer,
  type HomeCell,
  type Registration,
} from '../../../overlay/index.ts'
import { ManualEnv, peerIds } from '../descriptor/manual-env.ts'
import { descriptorOf, registrationOf } from './support.ts'

const checker = new DescriptorChecker()
const DEPTH = 4
const terms = new Terms(SECURE_SAMPLING_DEFAULTS)
const drawn = peerIds(3_000)
/** A node that registers outside its home cell in both the current and the next term. */
const self = drawn.find((peer) => {
  const term = terms.at(peerKey(peer), new ManualEnv(peer).wallMs)
  return [term, term + 1].every((one) => !prefixMatches(registrationKey(peerKey(peer), one), peerKey(peer), DEPTH))
})!
const ids = [self, ...drawn.filter((peer) => peer !== self)]
const members = ids.filter((peer) => commonPrefix(peerKey(peer), peerKey(self)) >= DEPTH)
const { wallMs } = new ManualEnv(self)

/** Returns whether a peer must register in the home cell of `self` in the given term. */
function isRegistrant(peer: string, term = terms.at(peerKey(peer), wallMs)): boolean {
  return prefixMatches(registrationKey(peerKey(peer), term), peerKey(self), DEPTH)
}
const termOf = (peer: string): number => terms.at(peerKey(peer), wallMs)
const registrants = ids.slice(1).filter((peer) => isRegistrant(peer))
const bootstrapContacts = ids.slice(1).filter((peer) => !isRegistrant(peer) && !members.includes(peer))

function homeOf(fields: Partial<HomeCell> = {}): HomeCell {
  const held = fields.members?.() ?? members.map((peer) => descriptorOf(peer))
  return {
    ownKey: peerKey(self),
    depth: DEPTH,
    isSettled: true,
    isReady: () => true,
    encloses: (key) => prefixMatches(key, peerKey(self), DEPTH),
    isSmall: false,
    memberCount: held.length,
    members: () => held,
    has: (peer) => held.some((member) => member.peer === peer),
    pick: (rng) => pick(held, rng),
    contacts: () => [],
    ...fields,
  }
}

class Harness {
  readonly env = new ManualEnv<GuestsMessage, SecureSamplingTimer, SecureSamplingEvent>(self)
  readonly sampling: SecureSampling
  own = descriptorOf(self)

  constructor(home: Partial<HomeCell> = {}, seeds: readonly string[] = []) {
    this.sampling = new SecureSampling({
      own: () => this.own,
      checker,
      onAddress: () => {},
      home: homeOf(home),
      bootstrapContacts: () => seeds.map((peer) => ({ peer, addresses: [] })),
    })
    this.sampling.start(this.env)
  }

  say(from: string, message: GuestsMessage): readonly { to: string; message: GuestsMessage }[] {
    this.env.takeSent()
    this.sampling.receive(from, guestsWire.parse(message), this.env)
    return this.env.takeSent()
  }

  visit(peer: string, term = termOf(peer)): readonly { to: string; message: GuestsMessage }[] {
    return this.say(peer, { type: 'visit', round: 1, visit: registrationOf(peer, term) })
  }

  advance(ms: number): void {
    this.env.advance(ms, (timer) => this.sampling.wake(timer, this.env))
  }

  get refusals(): readonly string[] {
    return this.env.events.flatMap((event) => (event.type === 'refused' ? [event.reason] : []))
  }
}

function viewOf({ sampling, env }: Harness): readonly Descriptor[] {
  return sampling.view(env) ?? []
}

/** Returns in how many of the next 12 cycles the node looks for nearby peers. */
function askingCycleCount(harness: Harness): number {
  return Array.from({ length: 12 }).filter(() => {
    harness.advance(SECURE_SAMPLING_DEFAULTS.cycleMs)
    return harness.env.takeSent().some(({ message }) => message.type === 'ask')
  }).length
}

/** Delivers the registrations of all peers that are currently assigned to this cell, as if from other members. */
function filled(harness = new Harness()): Harness {
  for (let start = 0; start < registrants.length; start += 16) {
    const registrations = registrants.slice(start, start + 16).map((peer) => registrationOf(peer, termOf(peer)))
    harness.say(members[1 + ((start / 16) % 40)]!, { type: 'give', visits: registrations })
  }
  return harness
}

describe('a cell member', () => {
  test('accepts a registration for its cell and gossips it to other members', () => {
    const harness = new Harness()
    const [registrant] = registrants
    expect(harness.visit(registrant!)).toEqual([{ to: registrant, message: { type: 'welcome', round: 1 } }])
    expect(harness.env.events).toEqual([{ type: 'came', isFresh: true, descriptor: descriptorOf(registrant!) }])
    harness.advance(SECURE_SAMPLING_DEFAULTS.pushMs)
    const pushed = harness.env.takeSent().filter(({ message }) => message.type === 'push')
    // Three members accept it, and two hops of four each reach 25% of about 190 members.
    expect(pushed.length).toBe(4)
    for (const { to, message } of pushed) {
      expect(members).toContain(to)
      expect(message).not.toHaveProperty('isLast')
    }
  })

  test('pushes a registration for two hops only, and reports it as fresh after either', () => {
    const harness = new Harness()
    const [first, last] = registrants.map((peer) => registrationOf(peer, termOf(peer))) as [Registration, Registration]
    harness.say(members[3]!, { type: 'push', visits: [first] })
    harness.say(members[4]!, { type: 'push', visits: [last], isLast: true })
    expect(harness.env.events).toMatchObject([{ isFresh: true }, { isFresh: true }])
    harness.advance(SECURE_SAMPLING_DEFAULTS.pushMs)
    const pushed = harness.env.takeSent().flatMap(({ message }) => (message.type === 'push' ? [message] : []))
    expect(pushed).toEqual(Array(4).fill({ type: 'push', isLast: true, visits: [first] }))
  })

  test('names few members to a peer that the cell knows, and many to any other or while its own view may be biased', () => {
    const referredCount = (harness: Harness, from: string): number | undefined => {
      viewOf(harness)
      const { message } = harness.say(from, { type: 'ask', round: 1, key: peerKey(self) })[0]!
      return message.type === 'refer' ? message.descriptors.length : undefined
    }
    expect(referredCount(filled(), members[1]!)).toBe(2)
    expect(referredCount(filled(new Harness({ has: () => false })), members[1]!)).toBe(8)
    expect(referredCount(new Harness(), members[1]!)).toBe(8)
  })

  test('refers a registration for another cell to closer nodes', () => {
    const harness = filled()
    const outsider = bootstrapContacts[5]!
    const [answer] = harness.visit(outsider)
    const place = registrationKey(peerKey(outsider), termOf(outsider))
    if (answer?.message.type !== 'refer') throw new Error('no referral')
    expect(answer.message.descriptors.length).toBeGreaterThan(0)
    for (const descriptor of answer.message.descriptors)
      expect(commonPrefix(keyOf(descriptor), place)).toBeGreaterThan(commonPrefix(peerKey(self), place))
    expect(harness.sampling.state(harness.env).registrationCount).toBe(registrants.length)
  })

  test('forwards pushed registrations but not pulled ones', () => {
    const harness = new Harness()
    const [one, other] = registrants as [string, string]
    harness.say(members[3]!, { type: 'push', visits: [registrationOf(one, termOf(one))] })
    harness.say(members[4]!, { type: 'give', visits: [registrationOf(other, termOf(other))] })
    harness.advance(SECURE_SAMPLING_DEFAULTS.pushMs)
    const passed = harness.env.takeSent().flatMap(({ message }) => (message.type === 'push' ? message.visits : []))
    expect(new Set(passed.map(({ descriptor }) => descriptor.peer))).toEqual(new Set([one]))
    expect(harness.sampling.state(harness.env).registrationCount).toBe(2)
  })

  test('synchronises its registrations with another member', () => {
    const [one, other] = [filled(), new Harness()]
    const [summary] = other.say(members[5]!, {
      type: 'summary',
      key: peerKey(members[5]!),
      depth: DEPTH - 1,
      digests: [],
      wallMs,
    })
    // The sender's cell is wider than ours, so we reply with our own summary.
    expect(summary!.message.type).toBe('summary')
    const [holdings] = one.say(members[5]!, summary!.message)
    const asked = other
      .say(members[6]!, holdings!.message)
      .flatMap(({ message }) => (message.type === 'want' ? one.say(members[5]!, message) : []))
    for (const { message } of asked) other.say(members[6]!, message)
    expect(other.sampling.state(other.env).registrationCount).toBe(Math.min(registrants.length, 128))
  })

  test('drops expired registrations', () => {
    const harness = filled()
    harness.advance(2 * SECURE_SAMPLING_DEFAULTS.termMs)
    expect(harness.sampling.state(harness.env).registrationCount).toBe(0)
  })
})

describe('validation', () => {
  test('rejects a registration on behalf of another node', () => {
    const harness = new Harness()
    const [registrant, other] = registrants as [string, string]
    harness.say(other, { type: 'visit', round: 1, visit: registrationOf(registrant, termOf(registrant)) })
    expect(harness.refusals).toEqual(['not-own'])
  })

  test('rejects a forged registration from any sender', () => {
    const harness = new Harness()
    const [registrant, other] = registrants as [string, string]
    const registration = {
      ...registrationOf(registrant, termOf(registrant)),
      signature: registrationOf(other, termOf(other)).signature,
    }
    harness.say(members[3]!, { type: 'push', visits: [registration] })
    harness.say(registrant, { type: 'visit', round: 1, visit: registration })
    expect(harness.refusals).toEqual(['forged', 'forged'])
    expect(harness.sampling.state(harness.env).registrationCount).toBe(0)
  })

  test('rejects an old registration relabelled with the current term', () => {
    const harness = new Harness()
    const [registrant] = registrants
    harness.say(members[3]!, {
      type: 'push',
      visits: [{ ...registrationOf(registrant!, 7), term: termOf(registrant!) }],
    })
    expect(harness.refusals).toEqual(['forged'])
  })

  test('rejects a registration for a term far in the future', () => {
    const harness = new Harness()
    const peer = registrants[0]!
    const term = Array.from({ length: 1_000 }, (_, index) => termOf(peer) + 100 + index).find((one) =>
      isRegistrant(peer, one),
    )!
    expect(harness.visit(peer, term)).toEqual([])
    expect(harness.refusals).toEqual(['untimely'])
    expect(harness.sampling.state(harness.env).registrationCount).toBe(0)
  })

  test('rate-limits each peer', () => {
    const harness = new Harness()
    for (let round = 0; round < 200; round++) harness.say(bootstrapContacts[0]!, { type: 'check', round })
    expect(harness.refusals.filter((reason) => reason === 'rate').length).toBeGreaterThan(100)
  })

  test('property: stores exactly the registrations for this cell in the current or next term', () => {
    const peer = fc.constantFrom(...ids.slice(1, 200))
    const registration = fc.record({ peer, away: fc.integer({ min: -2, max: 3 }) })
    const messages = fc.array(fc.record({ from: peer, visits: fc.array(registration, { maxLength: 8 }) }))
    fc.assert(
      fc.property(messages, (sent) => {
        const harness = new Harness()
        const held = new Set<string>()
        for (const { from, visits: registrations } of sent) {
          const pushed = registrations.map((one) => registrationOf(one.peer, termOf(one.peer) + one.away))
          harness.say(from, { type: 'push', visits: pushed })
          for (const one of registrations)
            if ((one.away === 0 || one.away === 1) && isRegistrant(one.peer, termOf(one.peer) + one.away))
              held.add(`${one.peer} ${one.away}`)
        }
        expect(harness.sampling.state(harness.env).registrationCount).toBe(held.size)
      }),
      { numRuns: 50 },
    )
  })
})

describe('the view', () => {
  test('is available once peers have registered, but not with only 10% of them', () => {
    const harness = new Harness({ isReady: () => false })
    for (const registrant of registrants.slice(0, registrants.length / 10)) harness.visit(registrant)
    expect(harness.sampling.view(harness.env)).toBeUndefined()
    filled(harness).advance(SECURE_SAMPLING_DEFAULTS.cycleMs)
    const view = viewOf(harness)
    expect(view.length).toBeGreaterThan(15)
    for (const { peer } of view) expect(registrants).toContain(peer)
  })

  test('differs between nodes and is stable without churn', () => {
    const [one, other] = [new Harness(), new Harness()]
    // Starting again draws a different secret.
    other.sampling.start(other.env)
    for (const harness of [one, other]) filled(harness).advance(SECURE_SAMPLING_DEFAULTS.cycleMs)
    expect(viewOf(one)).toEqual(viewOf(one))
    expect(new Set(viewOf(one))).not.toEqual(new Set(viewOf(other)))
  })

  test('excludes peers that registered for the next term', () => {
    const harness = filled()
    const early = ids.filter((peer) => !isRegistrant(peer) && isRegistrant(peer, termOf(peer) + 1)).slice(0, 100)
    for (const peer of early) harness.visit(peer, termOf(peer) + 1)
    for (const { peer } of viewOf(harness)) expect(early).not.toContain(peer)
  })

  test('drops only peers that miss two probes', () => {
    const harness = filled()
    const silent = new Set(viewOf(harness).slice(0, 3))
    for (let second = 0; second < 60; second++) {
      harness.advance(1_000)
      for (const { to, message } of harness.env.takeSent())
        if (message.type === 'check' && ![...silent].some(({ peer }) => peer === to))
          harness.sampling.receive(to, { type: 'alive', round: message.round }, harness.env)
    }
    for (const descriptor of viewOf(harness)) expect(silent).not.toContain(descriptor)
    const gone = harness.env.events.flatMap((event) => (event.type === 'silent' ? [event.peer] : []))
    expect(new Set(gone)).toEqual(new Set([...silent].map(({ peer }) => peer)))
  })

  test('replaces a biased sample when more members become known', () => {
    const [first, later] = [members.slice(1, 21), members.slice(21)]
    let known = first
    const harness = new Harness({ members: () => known.map((peer) => descriptorOf(peer)) })
    expect(new Set(viewOf(harness).map(({ peer }) => peer))).toEqual(new Set(first))
    known = [...first, ...later]
    harness.advance(1_000)
    expect(viewOf(harness).filter(({ peer }) => later.includes(peer)).length).toBeGreaterThan(10)
  })

  test('samples cell members if the grid is a single cell', () => {
    const harness = new Harness({ depth: 0, encloses: () => true })
    expect(viewOf(harness).length).toBe(SECURE_SAMPLING_DEFAULTS.viewSize)
    for (const { peer } of viewOf(harness)) expect(members).toContain(peer)
    expect(viewOf(harness).map(({ peer }) => peer)).not.toContain(self)
  })
})

describe('a registering node', () => {
  test('follows referrals until three nodes accept it', () => {
    const harness = filled()
    const welcomed: string[] = []
    const place = registrationKey(peerKey(self), termOf(self))
    const nearby = ids.filter((peer) => commonPrefix(peerKey(peer), place) >= DEPTH && peer !== self)
    for (let second = 0; second < 30; second++) {
      harness.advance(1_000)
      for (const { to, message } of harness.env.takeSent())
        if (message.type === 'visit' && message.visit.term === termOf(self)) {
          if (nearby.includes(to)) {
            welcomed.push(to)
            harness.sampling.receive(to, { type: 'welcome', round: message.round }, harness.env)
          } else
            harness.sampling.receive(
              to,
              {
                type: 'refer',
                round: message.round,
                descriptors: nearby.slice(0, 8).map((peer) => descriptorOf(peer)),
              },
              harness.env,
            )
        }
    }
    expect(new Set(welcomed).size).toBe(SECURE_SAMPLING_DEFAULTS.welcomeCount)
  })

  test('reuses its signed registration until its descriptor changes', () => {
    const harness = new Harness()
    const brought = (): readonly Registration[] => {
      harness.advance(8 * SECURE_SAMPLING_DEFAULTS.cycleMs)
      const registrations = harness.env
        .takeSent()
        .flatMap(({ message }) => (message.type === 'visit' ? [message.visit] : []))
      return registrations.filter(({ term }) => term === termOf(self))
    }
    const registrations = brought()
    // More messages than one lookup may send: without an unbiased sample, the node has started over.
    expect(registrations.length).toBeGreaterThan(SECURE_SAMPLING_DEFAULTS.pathCountMax)
    expect(new Set(registrations).size).toBe(1)
    harness.own = mintDescriptor({ ...harness.own, sequence: 2 }, harness.env)
    expect(brought().at(-1)!.descriptor).toBe(harness.own)
  })

  test('gives up after a bounded number of useless referrals', () => {
    const harness = filled()
    const asked = new Set<string>()
    const attackers = bootstrapContacts.slice(0, 8).map((peer) => descriptorOf(peer))
    let registrationCount = 0
    for (let second = 0; second < 100; second++) {
      harness.advance(1_000)
      for (const { to, message } of harness.env.takeSent())
        if (message.type === 'visit' && message.visit.term === termOf(self)) {
          asked.add(to)
          registrationCount++
          const { round } = message
          const answer: GuestsMessage =
            registrationCount % 2 === 0
              ? { type: 'refer', round, descriptors: attackers }
              : { type: 'refer', round, descriptors: [] }
          harness.sampling.receive(to, answer, harness.env)
        }
    }
    expect(asked.size).toBeGreaterThan(SECURE_SAMPLING_DEFAULTS.welcomeCount)
    expect(registrationCount).toBeLessThanOrEqual(
      SECURE_SAMPLING_DEFAULTS.pathCountMax * (SECURE_SAMPLING_DEFAULTS.hopCountMax + 1),
    )
  })

  test('asks its bootstrap peers for nearby nodes if it knows no others', () => {
    const seeds = bootstrapContacts.slice(0, 3)
    const harness = new Harness(
      { isSettled: false, isReady: () => false, depth: 0, members: () => [descriptorOf(self)] },
      seeds,
    )
    harness.advance(1_000)
    const asked = harness.env.takeSent().filter(({ message }) => message.type === 'ask')
    expect(new Set(asked.map(({ to }) => to))).toEqual(new Set(seeds))
    const { to, message } = asked[0]!
    if (message.type !== 'ask') throw new Error('not asked')
    const near = members.slice(1, 4).map((peer) => descriptorOf(peer))
    harness.sampling.receive(to, { type: 'refer', round: message.round, descriptors: near }, harness.env)
    const met = harness.env.events.flatMap((event) => (event.type === 'met' ? [event.descriptor] : []))
    expect(met).toEqual(near)
  })

  test('looks for peers in every cycle only while its cell lacks members or registrations', () => {
    expect(askingCycleCount(filled(new Harness({ isSmall: true })))).toBe(12)
    expect(askingCycleCount(new Harness())).toBe(12)
    expect(askingCycleCount(filled())).toBe(4)
  })

  test('does not contact its bootstrap peers in every cycle if it is the only node', () => {
    const harness = new Harness({ depth: 0, members: () => [descriptorOf(self)] }, bootstrapContacts.slice(0, 1))
    expect(askingCycleCount(harness)).toBe(5)
  })

  test('runs four times as many lookups if it lacks both members and registrations', () => {
    const askedCount = (isSmall: boolean): number => {
      const harness = new Harness({ isSmall, isReady: () => false }, bootstrapContacts.slice(0, 3))
      harness.advance(1_000)
      return harness.env.takeSent().filter(({ message }) => message.type === 'ask').length
    }
    expect([askedCount(true), askedCount(false)]).toEqual([12, 3])
  })

  test('follows a referral to any closer node, not always the closest', () => {
    const withBits = (bits: number): string => ids.find((peer) => commonPrefix(peerKey(peer), peerKey(self)) === bits)!
    const [seed, asFar, ...nearer] = [withBits(1), withBits(0), withBits(2), withBits(3), withBits(DEPTH)]
    const harness = new Harness({ isSettled: false, isReady: () => false, members: () => [descriptorOf(self)] }, [seed])
    const descriptors = [asFar, ...nearer].map((peer) => descriptorOf(peer))
    const next = new Set<string>()
    for (let step = 0; step < 1_000; step++) {
      harness.advance(SECURE_SAMPLING_DEFAULTS.replyTimeoutMs / 2)
      for (const { message } of harness.env.takeSent())
        if (message.type === 'ask')
          for (const { to } of harness.say(seed, { type: 'refer', round: message.round, descriptors })) next.add(to)
    }
    expect(next).toEqual(new Set(nearer))
  })

  test('accepts a reply only once, and only from the node that it asked', () => {
    const harness = new Harness({ isSettled: false, isReady: () => false }, bootstrapContacts.slice(0, 3))
    harness.advance(1_000)
    const { to, message } = harness.env.takeSent().find((sent) => sent.message.type === 'ask')!
    const round = (message as { round: number }).round
    const descriptors = [descriptorOf(members[2]!)]
    harness.sampling.receive(bootstrapContacts[9]!, { type: 'refer', round, descriptors }, harness.env)
    expect(harness.env.events).toEqual([])
    harness.sampling.receive(to, { type: 'refer', round, descriptors }, harness.env)
    harness.sampling.receive(to, { type: 'refer', round, descriptors }, harness.env)
    expect(harness.env.events.length).toBe(1)
  })
})
