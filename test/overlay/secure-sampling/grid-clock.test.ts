import { describe, expect, test } from 'vitest'
import { GridClock } from '../../../overlay/secure-sampling/grid-clock.ts'
import { ManualEnv, peerIds } from '../descriptor/manual-env.ts'

const HOUR_MS = 3_600_000
const peers = peerIds(20)

describe('the grid clock', () => {
  test('uses local time until enough peers have reported theirs', () => {
    const clock = new GridClock()
    const env = new ManualEnv('self')
    for (const peer of peers.slice(0, 4)) clock.note(peer, env.wallMs + HOUR_MS, env)
    expect(clock.wallMs(env)).toBe(env.wallMs)
  })

  test('follows the majority if the local clock is hours off', () => {
    const clock = new GridClock()
    const env = new ManualEnv('self')
    for (const [index, peer] of peers.entries()) clock.note(peer, env.wallMs + 5 * HOUR_MS + index, env)
    expect(Math.abs(clock.wallMs(env) - env.wallMs - 5 * HOUR_MS)).toBeLessThan(20)
  })

  test('ignores repeated false reports from a minority', () => {
    const clock = new GridClock()
    const env = new ManualEnv('self')
    for (const peer of peers.slice(0, 10)) clock.note(peer, env.wallMs, env)
    for (let round = 0; round < 50; round++)
      for (const peer of peers.slice(10, 15)) clock.note(peer, env.wallMs + HOUR_MS, env)
    expect(clock.wallMs(env)).toBe(env.wallMs)
  })
})
