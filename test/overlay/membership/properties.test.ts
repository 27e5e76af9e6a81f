import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { MEMBERSHIP_DEFAULTS, type PeerId } from '../../../overlay/index.ts'
import { Simulation } from '../../../sim/engine/index.ts'
import { addGroup } from './group.ts'
import { SEED } from '../../support/seed.ts'

const REPLAY = `ROOST_SEED=${SEED} npx vitest run test/overlay/membership/properties.test.ts`
const COUNT = 30

/** Tracks which live nodes were wrongly declared dead, and for how long. */
class FalseDeaths {
  readonly #sinceMs = new Map<string, number>()
  longestMs = 0
  readonly victims = new Set<PeerId>()

  hear(observer: PeerId, peer: PeerId, isDead: boolean, nowMs: number): void {
    const key = `${observer} ${peer}`
    const sinceMs = this.#sinceMs.get(key)
    if (isDead) {
      this.victims.add(peer)
      if (sinceMs === undefined) this.#sinceMs.set(key, nowMs)
    } else if (sinceMs !== undefined) {
      this.longestMs = Math.max(this.longestMs, nowMs - sinceMs)
      this.#sinceMs.delete(key)
    }
  }

  end(nowMs: number): void {
    for (const sinceMs of this.#sinceMs.values()) this.longestMs = Math.max(this.longestMs, nowMs - sinceMs)
  }
}

function trackFalseDeaths(simulation: Simulation): { ids: readonly PeerId[]; falseDeaths: FalseDeaths } {
  const falseDeaths = new FalseDeaths()
  const { ids } = addGroup(simulation, COUNT, (observer, event) => {
    if (event.type === 'changed')
      falseDeaths.hear(observer, event.member.peer, event.member.state === 'dead', simulation.nowMs)
  })
  return { ids, falseDeaths }
}

describe('a live node', () => {
  test(`property: is never considered dead for long, at up to 20% loss (${REPLAY})`, async () => {
    for (const lossShare of [0.05, 0.1, 0.2]) {
      const simulation = new Simulation({ seed: SEED, lossShare, replay: REPLAY })
      const { falseDeaths } = trackFalseDeaths(simulation)
      await simulation.run(180_000)
      falseDeaths.end(simulation.nowMs)
      // Every pair of nodes talks once per probe round, so two rounds correct anything that gossip missed.
      expect(falseDeaths.longestMs).toBeLessThan(2 * COUNT * MEMBERSHIP_DEFAULTS.probeMs)
      if (lossShare <= 0.05) expect(falseDeaths.victims.size).toBe(0)
    }
  })

  // With the first seed, one node receives a suspicion but gossip never delivers the refutation.
  test.each([991579049, SEED])('is not declared dead by slow nodes (seed %i)', async (seed) => {
    const simulation = new Simulation({ seed, lossShare: 0.01, replay: REPLAY })
    const { ids, falseDeaths } = trackFalseDeaths(simulation)
    const slow = ids.slice(0, 3)
    for (const id of slow) simulation.network.slow(id, 10)
    await simulation.run(180_000)
    for (const id of slow) falseDeaths.victims.delete(id)
    expect(falseDeaths.victims).toEqual(new Set())
  })

  test.each(['held', 'lost'] as const)('is not declared dead by nodes that stall repeatedly (%s)', async (network) => {
    const simulation = new Simulation({ seed: SEED, lossShare: 0.01, replay: REPLAY })
    const { ids, falseDeaths } = trackFalseDeaths(simulation)
    const still = ids.slice(0, 3)
    for (let turn = 0; turn < 12; turn++) {
      for (const id of still) simulation.pause(id, network)
      await simulation.run(2_000 + 1_000 * (turn % 5))
      for (const id of still) simulation.resume(id)
      await simulation.run(7_000)
    }
    for (const id of still) falseDeaths.victims.delete(id)
    expect(falseDeaths.victims).toEqual(new Set())
  })
})

test(`property: all members detect a crash within 15 s (${REPLAY})`, async () => {
  await fc.assert(
    fc.asyncProperty(fc.nat(0xffff), fc.integer({ min: 3, max: 40 }), async (seed, size) => {
      const simulation = new Simulation({ seed, lossShare: 0.01 })
      const { ids, memberships } = addGroup(simulation, size, () => {})
      await simulation.run(5_000)
      const victim = ids[seed % size]!
      simulation.crash(victim)
      await simulation.run(15_000)
      for (const id of ids)
        if (id !== victim)
          expect([...memberships.get(id)!.members()].map(({ peer, state }) => [peer === victim, state])).toEqual(
            [...memberships.get(id)!.members()].map(({ peer }) => [
              peer === victim,
              peer === victim ? 'dead' : 'alive',
            ]),
          )
    }),
    { numRuns: 10, seed: SEED | 0 },
  )
})
