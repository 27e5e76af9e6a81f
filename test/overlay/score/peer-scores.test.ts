import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { OFFENCE_WEIGHTS, PeerScores, SCORE_DEFAULTS, weightOf, type Ban } from '../../../overlay/index.ts'

const { scoreMax, halfLifeMs, banMsMin, banMsMax, strikeMs, peerCountMax } = SCORE_DEFAULTS
const forged = { protocol: 'sampling', reason: 'forged' }
const malformed = { protocol: 'membership', reason: 'malformed' }

/** Reports forged messages until the peer is banned. */
function offendUntilBanned(scores: PeerScores, peer: string, nowMs: number): Ban {
  for (let count = 0; count <= scoreMax; count++) {
    const ban = scores.note(peer, forged, nowMs)
    if (ban !== undefined) return ban
  }
  throw new Error('the peer was never banned')
}

describe('a score', () => {
  test('grows with each rejected message and halves in one half-life', () => {
    const scores = new PeerScores()
    scores.note('a', forged, 0)
    scores.note('a', malformed, 0)
    expect(scores.scoreOf('a', 0)).toBe(weightOf('forged') + weightOf('malformed'))
    expect(scores.scoreOf('a', halfLifeMs)).toBeCloseTo((weightOf('forged') + weightOf('malformed')) / 2)
    expect(scores.scoreOf('b', 0)).toBe(0)
  })

  test.each([
    ['one unknown message per second from a newer version', 'malformed', 1_000],
    ['10 rate-limited requests per second', 'rate', 100],
    ['50 expired descriptors per second', 'expired', 20],
    ['relaying conflicting descriptors', 'conflict', 100],
    ['20 protocol-specific rejections per second', 'layout-unlikely', 50],
  ])('never causes a ban for %s', (_, reason, everyMs) => {
    const scores = new PeerScores()
    for (let nowMs = 0; nowMs < 600_000; nowMs += everyMs)
      expect(scores.note('a', { protocol: 'x', reason }, nowMs)).toBeUndefined()
  })

  test.each(['oversized', 'unreadable', 'forged', 'ahead'])(
    'causes a ban after a burst of rejections with reason %s',
    (reason) => {
      const scores = new PeerScores()
      const count = Math.ceil(scoreMax / OFFENCE_WEIGHTS[reason]!)
      for (let index = 1; index < count; index++) expect(scores.note('a', { protocol: 'x', reason }, 0)).toBeUndefined()
      expect(scores.note('a', { protocol: 'x', reason }, 0)).toMatchObject({ peer: 'a', reason: `x ${reason}` })
    },
  )
})

describe('a ban', () => {
  test('names the main offence, expires on time and resets the score', () => {
    const scores = new PeerScores()
    scores.note('a', malformed, 0)
    const ban = offendUntilBanned(scores, 'a', 0)
    expect(ban).toEqual({ peer: 'a', reason: 'sampling forged', sinceMs: 0, untilMs: banMsMin, strikeCount: 1 })
    expect(scores.banOf('a', banMsMin - 1)).toBe(ban)
    expect(scores.bans(banMsMin - 1)).toEqual([ban])
    expect(scores.banOf('a', banMsMin)).toBeUndefined()
    expect(scores.bans(banMsMin)).toEqual([])
    expect(scores.scoreOf('a', banMsMin)).toBe(0)
  })

  test('affects only the offending peer', () => {
    const scores = new PeerScores()
    offendUntilBanned(scores, 'a', 0)
    expect(scores.banOf('b', 0)).toBeUndefined()
    expect(scores.note('b', malformed, 0)).toBeUndefined()
  })

  test('is not extended by messages still in flight', () => {
    const scores = new PeerScores()
    const ban = offendUntilBanned(scores, 'a', 0)
    for (let count = 0; count < 1_000; count++) expect(scores.note('a', forged, 1)).toBeUndefined()
    expect(scores.banOf('a', 1)).toBe(ban)
    expect(scores.scoreOf('a', 1)).toBe(0)
  })

  test('doubles in length each time, up to a maximum', () => {
    const scores = new PeerScores()
    let nowMs = 0
    const lengths = Array.from({ length: 10 }, () => {
      const { sinceMs, untilMs } = offendUntilBanned(scores, 'a', nowMs)
      nowMs = untilMs
      return untilMs - sinceMs
    })
    expect(lengths.slice(0, 3)).toEqual([banMsMin, 2 * banMsMin, 4 * banMsMin])
    expect(lengths.at(-1)).toBe(banMsMax)
  })

  test('no longer counts as a strike after a long period without offences', () => {
    const scores = new PeerScores()
    const { untilMs } = offendUntilBanned(scores, 'a', 0)
    expect(offendUntilBanned(scores, 'a', untilMs + strikeMs - 1).strikeCount).toBe(2)
    expect(offendUntilBanned(scores, 'b', 0).strikeCount).toBe(1)
    expect(offendUntilBanned(scores, 'b', untilMs + strikeMs).strikeCount).toBe(1)
  })
})

test('tracks a limited number of peers and evicts banned ones last', () => {
  const scores = new PeerScores()
  offendUntilBanned(scores, 'bad', 0)
  for (let index = 0; index < 2 * peerCountMax; index++) scores.note(`peer${index}`, malformed, index)
  expect(scores.count).toBe(peerCountMax)
  expect(scores.banOf('bad', 1)).toBeDefined()
  const full = new PeerScores({ peerCountMax: 2 })
  for (const peer of ['a', 'b', 'c']) offendUntilBanned(full, peer, 0)
  expect(full.bans(0).map(({ peer }) => peer)).toEqual(['b', 'c'])
})

test('property: scores, ban lengths and the table size stay bounded', () => {
  const steps = fc.array(
    fc.record({
      peer: fc.constantFrom('a', 'b', 'c', 'd', 'e'),
      reason: fc.oneof(fc.constantFrom(...Object.keys(OFFENCE_WEIGHTS)), fc.constantFrom('__proto__', 'x')),
      afterMs: fc.nat({ max: 30_000 }),
      times: fc.integer({ min: 1, max: 40 }),
    }),
    { maxLength: 60 },
  )
  fc.assert(
    fc.property(steps, (taken) => {
      const scores = new PeerScores({ peerCountMax: 4 })
      let nowMs = 0
      for (const { peer, reason, afterMs, times } of taken) {
        nowMs += afterMs
        for (let time = 0; time < times; time++) {
          const ban = scores.note(peer, { protocol: 'x', reason }, nowMs)
          if (ban !== undefined) expect(ban.untilMs - nowMs).toBeLessThanOrEqual(banMsMax)
        }
        expect(scores.scoreOf(peer, nowMs)).toBeLessThan(scoreMax)
        expect(scores.count).toBeLessThanOrEqual(4)
      }
      expect(scores.bans(nowMs + banMsMax)).toEqual([])
    }),
  )
})
