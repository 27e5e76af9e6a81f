import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { commonPrefix, registrationKey, peerKey, Terms } from '../../../overlay/index.ts'
import { peerIds } from '../descriptor/manual-env.ts'

const TERM_MS = 300_000
const terms = new Terms({ termMs: TERM_MS })
const keys = fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 })
const times = fc.integer({ min: 0, max: 4_000_000_000_000 })

describe('terms', () => {
  test('property: a node has exactly one current term at any time', () => {
    fc.assert(
      fc.property(keys, times, fc.integer({ min: -5, max: 5 }), (key, wallMs, away) => {
        const term = terms.at(key, wallMs)
        expect(terms.startMs(key, term)).toBeLessThanOrEqual(wallMs)
        expect(terms.startMs(key, term + 1)).toBeGreaterThan(wallMs)
        const stage = away < 0 ? 'over' : away === 0 ? 'here' : away === 1 ? 'coming' : 'early'
        expect(terms.stageOf(key, term + away, wallMs)).toBe(stage)
      }),
    )
  })

  test('term starts are staggered across nodes', () => {
    const starts = peerIds(1_000).map((peer) => terms.startMs(peerKey(peer), 1) - TERM_MS)
    const tenths = new Map<number, number>()
    for (const start of starts) {
      const tenth = Math.floor((-start / TERM_MS) * 10)
      tenths.set(tenth, (tenths.get(tenth) ?? 0) + 1)
    }
    expect(tenths.size).toBe(10)
    for (const count of tenths.values()) expect(count).toBeGreaterThan(60)
  })

  test('registrations spread evenly over 32 cells and move with each term', () => {
    const registrants = peerIds(10_000).map((peer) => peerKey(peer))
    const cellOf = (key: number, term: number): number => registrationKey(key, term) >>> 27
    const counts = new Map<number, number>()
    for (const key of registrants) counts.set(cellOf(key, 7), (counts.get(cellOf(key, 7)) ?? 0) + 1)
    // The mean is 312. Allow five standard deviations of the Poisson distribution.
    for (const count of counts.values()) expect(Math.abs(count - 312)).toBeLessThan(90)
    const stayed = registrants.filter((key) => cellOf(key, 7) === cellOf(key, 8)).length
    expect(Math.abs(stayed - 312)).toBeLessThan(90)
  })

  test('nodes from the same home cell register in different cells', () => {
    const home = peerIds(20_000)
      .map((peer) => peerKey(peer))
      .filter((key) => commonPrefix(key, 0) >= 4)
    const together = home.filter(
      (key) => commonPrefix(registrationKey(key, 3), registrationKey(home[0]!, 3)) >= 4,
    ).length
    expect(together / home.length).toBeLessThan(0.1)
  })
})
