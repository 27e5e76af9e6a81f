import { expect, test } from 'vitest'
import { ArrivalMeter, RoundTrips, ThroughputEstimate } from '../../../overlay/index.ts'

/** A link on virtual time. Each message arrives in 50 parts, one per millisecond, on any of its connections. */
class VirtualLink {
  readonly estimate = new ThroughputEstimate()
  readonly #meter = new ArrivalMeter(() => 40)
  #nowMs = 0

  transfer({ mbit = 80, pauseMs = 0, connectionCount = 1 } = {}): this {
    for (let message = 0; message < 100; message++) {
      for (let part = 1; part <= 50; part++)
        this.arrive(part % connectionCount, mbit * 125, part <= 50 - connectionCount)
      this.#nowMs += pauseMs
    }
    return this
  }

  arrive(connection: number, bytes: number, isMidMessage: boolean, afterMs = 1): this {
    this.#nowMs += afterMs
    const sample = this.#meter.note(connection, bytes, isMidMessage, this.#nowMs)
    if (sample) this.estimate.add(sample, this.#nowMs)
    return this
  }
}

const FULL = { bitsPerS: 80e6, isLowerBound: false }

test.each([1, 8])('measures a link that %i connections fill', (connectionCount) => {
  expect(new VirtualLink().transfer({ connectionCount }).estimate.get()).toMatchObject(FULL)
})

test('a slow writer gives only a lower bound, and does not lower a measurement', () => {
  const link = new VirtualLink().transfer({ pauseMs: 100 })
  expect(link.estimate.get()?.isLowerBound).toBe(true)
  expect(link.transfer().transfer({ pauseMs: 100 }).estimate.get()).toMatchObject(FULL)
})

test('follows a link that becomes slower or faster', () => {
  const link = new VirtualLink().transfer().transfer({ mbit: 1 })
  expect(link.estimate.get()).toMatchObject({ bitsPerS: 1e6, isLowerBound: false })
  expect(link.transfer({ pauseMs: 100 }).estimate.get()?.bitsPerS).toBeGreaterThan(20e6)
})

test('learns nothing from small messages, even beside a connection that broke in the middle of one', () => {
  const link = new VirtualLink().arrive(1, 100, true)
  for (let count = 0; count < 5_000; count++) link.arrive(0, 300, false, 200)
  expect(link.estimate.get()).toBeUndefined()
})

test('a sender that keeps freezing is not a slow link', () => {
  const link = new VirtualLink().transfer()
  for (let count = 0; count < 20; count++) link.arrive(0, 70_000, true, 5_000)
  expect(link.estimate.get()).toMatchObject(FULL)
})

test('the distance ignores guesses and queues, and follows a peer that moves', () => {
  const roundTrips = new RoundTrips()
  roundTrips.guess('a', 5)
  for (const sampleMs of [140, 40, 140]) roundTrips.note('a', sampleMs)
  expect([roundTrips.leastMs('a'), roundTrips.leastMs('b')]).toEqual([40, undefined])
  for (let count = 0; count < 32; count++) roundTrips.note('a', 90)
  expect(roundTrips.leastMs('a')).toBe(90)
})
