import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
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
import { HandEnv, peerIds } from '../descriptor/hand-env.ts'
import { checker, descriptorOf, registrationOf } from './support.ts'

const DEPTH = 4
const terms = new Terms(SECURE_SAMPLING_DEFAULTS)
const drawn = peerIds(3_000)
/** A node that registers outside its home cell in both the current and the next term. */
const self = drawn.find((peer) => {
  const term = terms.at(peerKey(peer), new HandEnv(peer).wallMs)
  return [term, term + 1].every((one) => !prefixMatches(registrationKey(peerKey(peer), one), peerKey(peer), DEPTH))
})!
const ids = [self, ...drawn.filter((peer) => peer !== self)]
const members = ids.filter((peer) => commonPrefix(peerKey(peer), peerKey(self)) >= DEPTH)
const { wallMs } = new HandEnv(self)

/** Returns whether a peer must register in the home cell of `self` in the given term. */
function isRegistered(peer: string, term = terms.at(peerKey(peer), wallMs)): boolean {
  return prefixMatches(registrationKey(peerKey(peer), term), peerKey(self), DEPTH)
}
const termOf = (peer: string): number => terms.at(peerKey(peer), wallMs)
const secureSampling = ids.slice(1).filter((peer) => isRegistered(peer))
const bootstrapContacts = ids.slice(1).filter((peer) => !isRegistered(peer) && !members.includes(peer))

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
    pick: (rng) => pick(held, rng),
    contacts: () => [],
    ...fields,
  }
}

class Played {
  readonly env = new HandEnv<GuestsMessage, SecureSamplingTimer, SecureSamplingEvent>(self)
  readonly secureSampling: SecureSampling
  own = descriptorOf(self)

  constructor(home: Partial<HomeCell> = {}, seeds: readonly string[] = []) {
    this.secureSampling = new SecureSampling({
      own: () => this.own,
      checker,
      onAddress: () => {},
      home: homeOf(home),
      bootstrapContacts: () => seeds.map((peer) => ({ peer, addresses: [] })),
    })
    this.secureSampling.start(this.env)
  }

  say(from: string, message: GuestsMessage): readonly { to: string; message: GuestsMessage }[] {
    this.env.takeSent()
    this.secureSampling.receive(from, guestsWire.parse(message), this.env)
    return this.env.takeSent()
  }

  visit(peer: string, term = termOf(peer)): readonly { to: string; message: GuestsMessage }[] {
    return this.say(peer, { type: 'visit', round: 1, visit: registrationOf(peer, term) })
  }

  advance(ms: number): void {
    this.env.advance(ms, (timer) => this.secureSampling.wake(timer, this.env))
  }

  get refusals(): readonly string[] {
    return this.env.events.flatMap((event) => (event.type === 'refused' ? [event.reason] : []))
  }
}

function viewOf({ secureSampling: played, env }: Played): readonly Descriptor[] {
  return played.view(env) ?? []
}

/** Returns in how many of the next 12 cycles the node looks for nearby peers. */
function askingCycleCount(played: Played): number {
  return Array.from({ length: 12 }).filter(() => {
    played.advance(SECURE_SAMPLING_DEFAULTS.cycleMs)
    return played.env.takeSent().some(({ message }) => message.type === 'ask')
  }).length
}

/** Delivers the registrations of all peers that are currently assigned to this cell, as if from other members. */
function filled(played = new Played()): Played {
  for (let start = 0; start < secureSampling.length; start += 16) {
    const registrations = secureSampling.slice(start, start + 16).map((peer) => registrationOf(peer, termOf(peer)))
    played.say(members[1 + ((start / 16) % 40)]!, { type: 'give', visits: registrations })
  }
  return played
}

describe('a cell member', () => {
  test('accepts a registration for its cell and gossips it to other members', () => {
    const played = new Played()
    const [registrant] = secureSampling
    expect(played.visit(registrant!)).toEqual([{ to: registrant, message: { type: 'welcome', round: 1 } }])
    expect(played.env.events).toEqual([{ type: 'came', descriptor: descriptorOf(registrant!) }])
    played.advance(SECURE_SAMPLING_DEFAULTS.pushMs)
    const pushed = played.env.takeSent().filter(({ message }) => message.type === 'push')
    expect(pushed.length).toBe(SECURE_SAMPLING_DEFAULTS.pushFanout)
    for (const { to } of pushed) expect(members).toContain(to)
  })

  test('refers a registration for another cell to closer nodes', () => {
    const played = filled()
    const outsider = bootstrapContacts[5]!
    const [answer] = played.visit(outsider)
    const place = registrationKey(peerKey(outsider), termOf(outsider))
    if (answer?.message.type !== 'refer') throw new Error('no referral')
    expect(answer.message.descriptors.length).toBeGreaterThan(0)
    for (const descriptor of answer.message.descriptors)
      expect(commonPrefix(keyOf(descriptor), place)).toBeGreaterThan(commonPrefix(peerKey(self), place))
    expect(played.secureSampling.state(played.env).registrationCount).toBe(secureSampling.length)
  })

  test('forwards pushed registrations but not pulled ones', () => {
    const played = new Played()
    const [one, other] = secureSampling as [string, string]
    played.say(members[3]!, { type: 'push', visits: [registrationOf(one, termOf(one))] })
    played.say(members[4]!, { type: 'give', visits: [registrationOf(other, termOf(other))] })
    played.advance(SECURE_SAMPLING_DEFAULTS.pushMs)
    const passed = played.env.takeSent().flatMap(({ message }) => (message.type === 'push' ? message.visits : []))
    expect(new Set(passed.map(({ descriptor }) => descriptor.peer))).toEqual(new Set([one]))
    expect(played.secureSampling.state(played.env).registrationCount).toBe(2)
  })

  test('synchronises its registrations with another member', () => {
    const [one, other] = [filled(), new Played()]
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
    expect(other.secureSampling.state(other.env).registrationCount).toBe(Math.min(secureSampling.length, 128))
  })

  test('drops expired registrations', () => {
    const played = filled()
    played.advance(2 * SECURE_SAMPLING_DEFAULTS.termMs)
    expect(played.secureSampling.state(played.env).registrationCount).toBe(0)
  })
})

describe('validation', () => {
  test('rejects a registration on behalf of another node', () => {
    const played = new Played()
    const [registrant, other] = secureSampling as [string, string]
    played.say(other, { type: 'visit', round: 1, visit: registrationOf(registrant, termOf(registrant)) })
    expect(played.refusals).toEqual(['not-own'])
  })

  test('rejects a forged registration from any sender', () => {
    const played = new Played()
    const [registrant, other] = secureSampling as [string, string]
    const registration = {
      ...registrationOf(registrant, termOf(registrant)),
      signature: registrationOf(other, termOf(other)).signature,
    }
    played.say(members[3]!, { type: 'push', visits: [registration] })
    played.say(registrant, { type: 'visit', round: 1, visit: registration })
    expect(played.refusals).toEqual(['forged', 'forged'])
    expect(played.secureSampling.state(played.env).registrationCount).toBe(0)
  })

  test('rejects an old registration relabelled with the current term', () => {
    const played = new Played()
    const [registrant] = secureSampling
    played.say(members[3]!, {
      type: 'push',
      visits: [{ ...registrationOf(registrant!, 7), term: termOf(registrant!) }],
    })
    expect(played.refusals).toEqual(['forged'])
  })

  test('rejects a registration for a term far in the future', () => {
    const played = new Played()
    const peer = secureSampling[0]!
    const term = Array.from({ length: 1_000 }, (_, index) => termOf(peer) + 100 + index).find((one) =>
      isRegistered(peer, one),
    )!
    expect(played.visit(peer, term)).toEqual([])
    expect(played.refusals).toEqual(['untimely'])
    expect(played.secureSampling.state(played.env).registrationCount).toBe(0)
  })

  test('rate-limits each peer', () => {
    const played = new Played()
    for (let round = 0; round < 200; round++) played.say(bootstrapContacts[0]!, { type: 'check', round })
    expect(played.refusals.filter((reason) => reason === 'rate').length).toBeGreaterThan(100)
  })

  test('property: stores exactly the registrations for this cell in the current or next term', () => {
    const peer = fc.constantFrom(...ids.slice(1, 200))
    const registration = fc.record({ peer, away: fc.integer({ min: -2, max: 3 }) })
    const messages = fc.array(fc.record({ from: peer, visits: fc.array(registration, { maxLength: 8 }) }))
    fc.assert(
      fc.property(messages, (sent) => {
        const played = new Played()
        const held = new Set<string>()
        for (const { from, visits: registrations } of sent) {
          const told = registrations.map((one) => registrationOf(one.peer, termOf(one.peer) + one.away))
          played.say(from, { type: 'push', visits: told })
          for (const one of registrations)
            if ((one.away === 0 || one.away === 1) && isRegistered(one.peer, termOf(one.peer) + one.away))
              held.add(`${one.peer} ${one.away}`)
        }
        expect(played.secureSampling.state(played.env).registrationCount).toBe(held.size)
      }),
      { numRuns: 50 },
    )
  })
})

describe('the view', () => {
  test('is available once peers have registered, but not with only 10% of them', () => {
    const played = new Played({ isReady: () => false })
    for (const registrant of secureSampling.slice(0, secureSampling.length / 10)) played.visit(registrant)
    expect(played.secureSampling.view(played.env)).toBeUndefined()
    filled(played).advance(SECURE_SAMPLING_DEFAULTS.cycleMs)
    const view = viewOf(played)
    expect(view.length).toBeGreaterThan(15)
    for (const { peer } of view) expect(secureSampling).toContain(peer)
  })

  test('differs between nodes and is stable without churn', () => {
    const [one, other] = [new Played(), new Played()]
    // Starting again draws a different secret.
    other.secureSampling.start(other.env)
    for (const played of [one, other]) filled(played).advance(SECURE_SAMPLING_DEFAULTS.cycleMs)
    expect(viewOf(one)).toEqual(viewOf(one))
    expect(new Set(viewOf(one))).not.toEqual(new Set(viewOf(other)))
  })

  test('excludes peers that registered for the next term', () => {
    const played = filled()
    const early = ids.filter((peer) => !isRegistered(peer) && isRegistered(peer, termOf(peer) + 1)).slice(0, 100)
    for (const peer of early) played.visit(peer, termOf(peer) + 1)
    for (const { peer } of viewOf(played)) expect(early).not.toContain(peer)
  })

  test('drops only peers that miss two probes', () => {
    const played = filled()
    const silent = new Set(viewOf(played).slice(0, 3))
    for (let second = 0; second < 60; second++) {
      played.advance(1_000)
      for (const { to, message } of played.env.takeSent())
        if (message.type === 'check' && ![...silent].some(({ peer }) => peer === to))
          played.secureSampling.receive(to, { type: 'alive', round: message.round }, played.env)
    }
    for (const descriptor of viewOf(played)) expect(silent).not.toContain(descriptor)
    const gone = played.env.events.flatMap((event) => (event.type === 'silent' ? [event.peer] : []))
    expect(new Set(gone)).toEqual(new Set([...silent].map(({ peer }) => peer)))
  })

  test('replaces a biased sample when more members become known', () => {
    const [first, later] = [members.slice(1, 21), members.slice(21)]
    let known = first
    const played = new Played({ members: () => known.map((peer) => descriptorOf(peer)) })
    expect(new Set(viewOf(played).map(({ peer }) => peer))).toEqual(new Set(first))
    known = [...first, ...later]
    played.advance(1_000)
    expect(viewOf(played).filter(({ peer }) => later.includes(peer)).length).toBeGreaterThan(10)
  })

  test('samples cell members if the grid is a single cell', () => {
    const played = new Played({ depth: 0, encloses: () => true })
    expect(viewOf(played).length).toBe(SECURE_SAMPLING_DEFAULTS.viewSize)
    for (const { peer } of viewOf(played)) expect(members).toContain(peer)
    expect(viewOf(played).map(({ peer }) => peer)).not.toContain(self)
  })
})

describe('a registering node', () => {
  test('follows referrals until three nodes accept it', () => {
    const played = filled()
    const welcomed: string[] = []
    const place = registrationKey(peerKey(self), termOf(self))
    const nearby = ids.filter((peer) => commonPrefix(peerKey(peer), place) >= DEPTH && peer !== self)
    for (let second = 0; second < 30; second++) {
      played.advance(1_000)
      for (const { to, message } of played.env.takeSent())
        if (message.type === 'visit' && message.visit.term === termOf(self)) {
          if (nearby.includes(to)) {
            welcomed.push(to)
            played.secureSampling.receive(to, { type: 'welcome', round: message.round }, played.env)
          } else
            played.secureSampling.receive(
              to,
              {
                type: 'refer',
                round: message.round,
                descriptors: nearby.slice(0, 8).map((peer) => descriptorOf(peer)),
              },
              played.env,
            )
        }
    }
    expect(new Set(welcomed).size).toBe(SECURE_SAMPLING_DEFAULTS.welcomeCount)
  })

  test('reuses its signed registration until its descriptor changes', () => {
    const played = new Played()
    const brought = (): readonly Registration[] => {
      played.advance(8 * SECURE_SAMPLING_DEFAULTS.cycleMs)
      const registrations = played.env
        .takeSent()
        .flatMap(({ message }) => (message.type === 'visit' ? [message.visit] : []))
      return registrations.filter(({ term }) => term === termOf(self))
    }
    const registrations = brought()
    // More messages than one lookup may send: without an unbiased sample, the node has started over.
    expect(registrations.length).toBeGreaterThan(SECURE_SAMPLING_DEFAULTS.pathCountMax)
    expect(new Set(registrations).size).toBe(1)
    played.own = mintDescriptor({ ...played.own, sequence: 2 }, played.env)
    expect(brought().at(-1)!.descriptor).toBe(played.own)
  })

  test('gives up after a bounded number of useless referrals', () => {
    const played = filled()
    const asked = new Set<string>()
    const liars = bootstrapContacts.slice(0, 8).map((peer) => descriptorOf(peer))
    let registrationCount = 0
    for (let second = 0; second < 100; second++) {
      played.advance(1_000)
      for (const { to, message } of played.env.takeSent())
        if (message.type === 'visit' && message.visit.term === termOf(self)) {
          asked.add(to)
          registrationCount++
          const { round } = message
          const answer: GuestsMessage =
            registrationCount % 2 === 0
              ? { type: 'refer', round, descriptors: liars }
              : { type: 'refer', round, descriptors: [] }
          played.secureSampling.receive(to, answer, played.env)
        }
    }
    expect(asked.size).toBeGreaterThan(SECURE_SAMPLING_DEFAULTS.welcomeCount)
    expect(registrationCount).toBeLessThanOrEqual(
      SECURE_SAMPLING_DEFAULTS.pathCountMax * (SECURE_SAMPLING_DEFAULTS.hopCountMax + 1),
    )
  })

  test('asks its bootstrap peers for nearby nodes if it knows no others', () => {
    const seeds = bootstrapContacts.slice(0, 3)
    const played = new Played(
      { isSettled: false, isReady: () => false, depth: 0, members: () => [descriptorOf(self)] },
      seeds,
    )
    played.advance(1_000)
    const asked = played.env.takeSent().filter(({ message }) => message.type === 'ask')
    expect(new Set(asked.map(({ to }) => to))).toEqual(new Set(seeds))
    const { to, message } = asked[0]!
    if (message.type !== 'ask') throw new Error('not asked')
    const near = members.slice(1, 4).map((peer) => descriptorOf(peer))
    played.secureSampling.receive(to, { type: 'refer', round: message.round, descriptors: near }, played.env)
    const met = played.env.events.flatMap((event) => (event.type === 'met' ? [event.descriptor] : []))
    expect(met).toEqual(near)
  })

  test('looks for peers in every cycle only while its cell lacks members or registrations', () => {
    expect(askingCycleCount(filled(new Played({ isSmall: true })))).toBe(12)
    expect(askingCycleCount(new Played())).toBe(12)
    expect(askingCycleCount(filled())).toBe(4)
  })

  test('does not contact its bootstrap peers in every cycle if it is the only node', () => {
    const played = new Played({ depth: 0, members: () => [descriptorOf(self)] }, bootstrapContacts.slice(0, 1))
    expect(askingCycleCount(played)).toBe(5)
  })

  test('runs four times as many lookups if it lacks both members and registrations', () => {
    const askedCount = (isSmall: boolean): number => {
      const played = new Played({ isSmall, isReady: () => false }, bootstrapContacts.slice(0, 3))
      played.advance(1_000)
      return played.env.takeSent().filter(({ message }) => message.type === 'ask').length
    }
    expect([askedCount(true), askedCount(false)]).toEqual([12, 3])
  })

  test('follows a referral to any closer node, not always the closest', () => {
    const withBits = (bits: number): string => ids.find((peer) => commonPrefix(peerKey(peer), peerKey(self)) === bits)!
    const [seed, asFar, ...nearer] = [withBits(1), withBits(0), withBits(2), withBits(3), withBits(DEPTH)]
    const played = new Played({ isSettled: false, isReady: () => false, members: () => [descriptorOf(self)] }, [seed])
    const descriptors = [asFar, ...nearer].map((peer) => descriptorOf(peer))
    const next = new Set<string>()
    for (let step = 0; step < 1_000; step++) {
      played.advance(SECURE_SAMPLING_DEFAULTS.replyTimeoutMs / 2)
      for (const { message } of played.env.takeSent())
        if (message.type === 'ask')
          for (const { to } of played.say(seed, { type: 'refer', round: message.round, descriptors })) next.add(to)
    }
    expect(next).toEqual(new Set(nearer))
  })

  test('accepts a reply only once, and only from the node that it asked', () => {
    const played = new Played({ isSettled: false, isReady: () => false }, bootstrapContacts.slice(0, 3))
    played.advance(1_000)
    const { to, message } = played.env.takeSent().find((sent) => sent.message.type === 'ask')!
    const round = (message as { round: number }).round
    const descriptors = [descriptorOf(members[2]!)]
    played.secureSampling.receive(bootstrapContacts[9]!, { type: 'refer', round, descriptors }, played.env)
    expect(played.env.events).toEqual([])
    played.secureSampling.receive(to, { type: 'refer', round, descriptors }, played.env)
    played.secureSampling.receive(to, { type: 'refer', round, descriptors }, played.env)
    expect(played.env.events.length).toBe(1)
  })
})
