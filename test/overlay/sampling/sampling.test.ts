import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  DescriptorChecker,
  mintDescriptor,
  RateLimit,
  RoostError,
  Sampling,
  samplingWire,
  keyOf,
  type Descriptor,
  type Entries,
  type PeerId,
  type SamplingEvent,
  type SamplingMessage,
  type SamplingTimer,
} from '../../../overlay/index.ts'
import { ManualEnv, peerIds } from '../descriptor/manual-env.ts'

type TestEnv = ManualEnv<SamplingMessage, SamplingTimer, SamplingEvent>

const ids = peerIds(40)
const descriptors = ids.map((id) => descriptorOf(id))

function descriptorOf(id: PeerId, sequence = 1): Descriptor {
  const addresses = [`/ip4/127.0.0.1/tcp/${1 + ids.indexOf(id)}`]
  return mintDescriptor({ name: 'n', sequence, addresses, attributes: {} }, new ManualEnv(id))
}

function sampler(options: ConstructorParameters<typeof Sampling>[1] = {}): {
  env: TestEnv
  sampling: Sampling
  pass: (ms: number) => void
  reached: PeerId[]
} {
  const env: TestEnv = new ManualEnv(ids[0]!)
  const reached: PeerId[] = []
  const sampling = new Sampling(
    { own: () => descriptors[0]!, checker: new DescriptorChecker(), onAddress: (peer) => reached.push(peer) },
    options,
  )
  sampling.start(env)
  return { env, sampling, reached, pass: (ms) => env.advance(ms, (timer) => sampling.wake(timer, env)) }
}

function entriesOf(...others: readonly Descriptor[]): Entries {
  return { descriptors: others, marks: others.flatMap((descriptor) => [keyOf(descriptor), 0]) }
}

function contactOf(descriptor: Descriptor): { peer: PeerId; addresses: readonly string[] } {
  return { peer: descriptor.peer, addresses: descriptor.addresses }
}

/** Returns a sampler that has just received the given peers from the first of them. */
function withView(others: readonly Descriptor[], options: ConstructorParameters<typeof Sampling>[1] = {}) {
  const made = sampler({ ...options, seeds: [contactOf(others[0]!)] })
  const [greeting] = made.env.takeSent()
  made.sampling.receive(
    others[0]!.peer,
    {
      type: 'shuffle-reply',
      round: greeting!.message.round,
      ...entriesOf(...others),
    },
    made.env,
  )
  made.env.events = []
  return made
}

describe('the passive view', () => {
  test('round-trips through a snapshot', () => {
    const { env, sampling } = sampler()
    for (const descriptor of descriptors.slice(1, 5)) sampling.remember(descriptor, env)
    const stored = sampling.snapshot()
    expect(stored).toEqual(descriptors.slice(1, 5).map(contactOf))
    expect(sampler({ reserve: structuredClone(stored) }).sampling.snapshot()).toEqual(stored)
  })

  test('evicts the least recently seen peer when full', () => {
    const { env, sampling } = sampler({ passiveCountMax: 2 })
    for (const index of [1, 2, 1, 3]) sampling.remember(descriptors[index]!, env)
    expect(sampling.snapshot()).toEqual([descriptors[1]!, descriptors[3]!].map(contactOf))
  })

  test("is saved when a peer's addresses change, but not when a peer is merely seen again", () => {
    const { env, sampling, pass } = sampler({ reserve: [contactOf(descriptors[1]!)] })
    const storedCount = (): number => env.events.filter(({ type }) => type === 'reserve-changed').length
    sampling.remember(descriptors[1]!, env)
    pass(60_000)
    expect(storedCount()).toBe(0)
    const moved = mintDescriptor(
      { ...descriptors[1]!, sequence: 2, addresses: ['/ip4/127.0.0.2/tcp/7'] },
      new ManualEnv(ids[1]!),
    )
    sampling.remember(moved, env)
    expect(storedCount()).toBe(1)
    expect(sampling.snapshot()).toEqual([contactOf(moved)])
  })

  test('rejects a corrupt snapshot', () => {
    expect(() => sampler({ reserve: [contactOf(descriptors[0]!), { peer: 7 }] })).toThrow(RoostError)
    expect(() => sampler({ reserve: 'x' })).toThrow(RoostError)
  })
})

describe('the rate limit', () => {
  test('allows a burst and then one request per interval', () => {
    const limit = new RateLimit({ intervalMs: 100, burstCount: 3 })
    const allowed = (nowMs: number): boolean => limit.allows('a', nowMs)
    expect([0, 0, 0, 0, 99, 100, 100].map(allowed)).toEqual([true, true, true, false, false, true, false])
    expect(limit.allows('b', 100)).toBe(true)
  })
})

describe('sampling', () => {
  test('registers the addresses of its bootstrap peers and sends them its descriptor', () => {
    const { env, reached } = sampler({ seeds: [contactOf(descriptors[1]!)] })
    expect(env.sent).toEqual([{ to: ids[1], message: { type: 'shuffle', round: 1, ...entriesOf(descriptors[0]!) } }])
    expect(reached).toEqual([ids[1]])
  })

  test('retries bootstrap and remembered peers indefinitely, with backoff, while its view is empty', () => {
    const { env, pass } = sampler({ seeds: [contactOf(descriptors[1]!)], reserve: [contactOf(descriptors[2]!)] })
    pass(60_000)
    const early = env.takeSent()
    expect(new Set(early.map(({ to }) => to))).toEqual(new Set([ids[1], ids[2]]))
    pass(24 * 3_600_000)
    const late = env.takeSent().length
    expect(late).toBeGreaterThan((2 * 24 * 3_600_000) / 15_000 / 2)
    expect(late / 86_400).toBeLessThan(early.length / 60)
  })

  test('replies to a shuffle from its view and adds the sender', () => {
    const { env, sampling } = withView(descriptors.slice(1, 6))
    sampling.receive(ids[9]!, { type: 'shuffle', round: 77, ...entriesOf(descriptors[9]!) }, env)
    const [reply] = env.takeSent()
    expect(reply).toMatchObject({ to: ids[9], message: { type: 'shuffle-reply', round: 77 } })
    expect(reply!.message.descriptors.length).toBeGreaterThan(1)
    expect(sampling.view()).toContain(descriptors[9])
    expect(env.events).toContainEqual({ type: 'heard', descriptors: [descriptors[9]], from: ids[9] })
  })

  test('drops an unresponsive peer and tries another in the same cycle', () => {
    const { env, sampling, pass } = withView(descriptors.slice(1, 6), { firstCycleCount: 0, cycleMs: 5_000 })
    pass(1_000)
    const [first] = env.takeSent()
    pass(1_000)
    const [second] = env.takeSent()
    expect(second!.to).not.toBe(first!.to)
    expect(sampling.view().map(({ peer }) => peer)).not.toContain(first!.to)
    expect(env.events).toContainEqual({ type: 'silent', peer: first!.to })
    pass(3_000)
    expect(env.takeSent().length).toBe(2)
  })

  test('ignores unsolicited and duplicate replies', () => {
    const { env, sampling, pass } = withView(descriptors.slice(1, 6))
    pass(1_000)
    const [asked] = env.takeSent()
    const reply = { type: 'shuffle-reply', round: asked!.message.round, ...entriesOf(descriptors[20]!) } as const
    sampling.receive(ids[30]!, reply, env)
    sampling.receive(asked!.to, { ...reply, round: 999 }, env)
    expect(sampling.view()).not.toContain(descriptors[20])
    sampling.receive(asked!.to, reply, env)
    expect(sampling.view()).toContain(descriptors[20])
    sampling.forget(ids[20]!, 'dead')
    sampling.receive(asked!.to, reply, env)
    expect(sampling.view()).not.toContain(descriptors[20])
  })

  test('rejects forged descriptors and rate-limits shuffles', () => {
    const { env, sampling } = withView(descriptors.slice(1, 6))
    const forged = { ...descriptors[9]!, name: 'other' }
    sampling.receive(ids[9]!, { type: 'shuffle', round: 1, ...entriesOf(forged) }, env)
    expect(env.events).toEqual([{ type: 'refused', peer: ids[9], reason: 'forged' }])
    for (let round = 0; round < 100; round++) sampling.receive(ids[9]!, { type: 'shuffle', round, ...entriesOf() }, env)
    expect(env.takeSent().length).toBeLessThan(10)
    expect(env.events.at(-1)).toEqual({ type: 'refused', peer: ids[9], reason: 'rate' })
  })

  test('replies to all shuffles but merges only a few per cycle once its view is full', () => {
    const { env, sampling } = withView(descriptors.slice(1, 9), { viewSize: 8 })
    for (const [index, id] of ids.slice(20, 36).entries())
      sampling.receive(id, { type: 'shuffle', round: 1, ...entriesOf(descriptors[20 + index]!) }, env)
    expect(env.takeSent().length).toBe(16)
    const learned = sampling.view().filter(({ peer }) => ids.indexOf(peer) >= 20)
    expect(learned.length).toBeLessThan(8)
  })

  test('replies to an unmerged shuffle with one entry, plus one for each entry not offered', () => {
    const { env, sampling } = withView(descriptors.slice(1, 9), { viewSize: 4, shuffleSize: 4 })
    const givenFor = (asker: number, offeredCount: number): number => {
      const offered = entriesOf(...descriptors.slice(asker, asker + offeredCount))
      sampling.receive(ids[asker]!, { type: 'shuffle', round: 1, ...offered }, env)
      return env.takeSent()[0]!.message.descriptors.length
    }
    expect([20, 21, 22, 23, 24, 25].map((asker) => givenFor(asker, 4))).toEqual([4, 4, 4, 4, 1, 1])
    expect([givenFor(26, 1), givenFor(27, 0), givenFor(28, 6)]).toEqual([4, 4, 1])
  })

  test('when isolated, tries every remembered peer before repeating any', () => {
    const { env, pass } = sampler({ reserve: descriptors.slice(1, 37).map(contactOf) })
    pass(60_000)
    expect(
      new Set(
        env
          .takeSent()
          .slice(0, 36)
          .map(({ to }) => to),
      ).size,
    ).toBe(36)
  })

  test.each([
    [70, 2, 1],
    [70, 8, 0],
    [30, 2, 0],
  ])(
    'with %i remembered peers and %i in its view, contacts %i remembered peers in the next cycle',
    (knownCount, leftCount, count) => {
      const past = peerIds(40 + knownCount).slice(40)
      const reserve = past.map((peer) => ({ peer, addresses: [] }))
      const { env, pass } = withView(descriptors.slice(1, 1 + leftCount), { reserve, passiveCycleCount: 1e6 })
      pass(999)
      expect(env.takeSent().filter(({ to }) => past.includes(to))).toHaveLength(count)
    },
  )

  test('rejects mismatched keys and invalid ages', () => {
    const message = { type: 'shuffle', round: 1, ...entriesOf(descriptors[1]!) }
    expect(samplingWire.parse(message)).toEqual(message)
    for (const marks of [[keyOf(descriptors[2]!), 0], [keyOf(descriptors[1]!), -1], [], [keyOf(descriptors[1]!), 0, 0]])
      expect(() => samplingWire.parse({ ...message, marks })).toThrow(RoostError)
  })

  test('reports a received descriptor of itself but keeps it out of its view', () => {
    const { env, sampling } = withView(descriptors.slice(1, 3))
    const ownNewer = descriptorOf(ids[0]!, 50)
    sampling.receive(ids[1]!, { type: 'shuffle', round: 1, ...entriesOf(ownNewer) }, env)
    expect(env.events).toContainEqual({ type: 'heard', descriptors: [ownNewer], from: ids[1] })
    expect(sampling.view().map(({ peer }) => peer)).not.toContain(ids[0])
  })

  test('saves a small passive view promptly and removes peers that left', () => {
    const { env, sampling, pass } = withView(descriptors.slice(1, 6))
    const storedCount = (): number => env.events.filter(({ type }) => type === 'reserve-changed').length
    pass(60_000)
    const settledCount = storedCount()
    pass(60_000)
    expect(storedCount()).toBe(settledCount)
    sampling.remember(descriptors[7]!, env)
    expect(storedCount()).toBe(settledCount + 1)
    // A second change right after the first is saved later.
    sampling.remember(descriptors[8]!, env)
    expect(storedCount()).toBe(settledCount + 1)
    pass(10_000)
    expect(storedCount()).toBe(settledCount + 2)
    sampling.forget(ids[2]!, 'left')
    expect(JSON.stringify(sampling.snapshot())).not.toContain(ids[2])
    expect(JSON.stringify(sampling.snapshot())).toContain(ids[3])
  })

  test('property: any input is handled safely or rejected with a typed error', () => {
    const { env, sampling } = withView(descriptors.slice(1, 6))
    const wellFormed = fc
      .array(fc.tuple(fc.constantFrom(...descriptors), fc.nat(70_000)), { maxLength: 20 })
      .map((pairs) => ({
        type: 'shuffle',
        round: 1,
        descriptors: pairs.map(([descriptor]) => descriptor),
        marks: pairs.flatMap(([descriptor, age]) => [keyOf(descriptor), age]),
      }))
    const message = fc.record({
      type: fc.constantFrom('shuffle', 'shuffle-reply', 'other'),
      round: fc.oneof(fc.integer(), fc.anything()),
      descriptors: fc.oneof(fc.array(fc.oneof(fc.constantFrom(...descriptors), fc.anything())), fc.anything()),
      marks: fc.oneof(fc.array(fc.oneof(fc.integer(), fc.anything())), fc.anything()),
    })
    fc.assert(
      fc.property(fc.oneof(wellFormed, message, fc.anything()), fc.constantFrom(...ids.slice(1)), (value, from) => {
        try {
          sampling.receive(from, samplingWire.parse(value), env)
        } catch (error) {
          expect(error).toMatchObject({ code: 'MESSAGE_MALFORMED' })
        }
        expect(sampling.view().length).toBeLessThanOrEqual(20)
      }),
    )
  })
})
