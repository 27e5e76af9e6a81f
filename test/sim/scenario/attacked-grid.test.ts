import { describe, expect, test } from 'vitest'
import { SAMPLING_ATTACKS, type AttackName } from '../../../sim/adversary/index.ts'
import { Simulation, uniformLatency, type SimulationOptions } from '../../../sim/engine/index.ts'
import { measureViews, type ViewFigures } from '../../../sim/metrics/index.ts'
import { AttackedGrid, type AttackedGridOptions } from '../../../sim/scenario/grids/attacked-grid.ts'

/**
 * Cells small enough that a few hundred nodes form many, but large enough that random variation does not leave one with
 * half as many registrations as members. Slower probing saves time.
 */
const SMALL_CELLS = { selection: { cellCountMax: 96, cellCountMin: 24 }, membership: { probeMs: 2_000 } }
const CYCLE_MS = 5_000

class Story {
  readonly simulation: Simulation
  readonly grid: AttackedGrid

  constructor(options: Partial<AttackedGridOptions & SimulationOptions> = {}) {
    const { seed = 1, wallSkewMsMax = 0 } = options
    const latency = uniformLatency({ minMs: 20, maxMs: 100 })
    this.simulation = new Simulation({ seed, latency, wallSkewMsMax })
    this.grid = new AttackedGrid(this.simulation, {
      attackersShare: 0,
      attack: 'push',
      keepsDisks: true,
      discovery: SMALL_CELLS,
      ...options,
    })
  }

  add(count: number): void {
    for (let added = 0; added < count; added++) this.grid.add()
  }

  async cycles(count: number): Promise<ViewFigures> {
    await this.simulation.run(count * CYCLE_MS)
    return measureViews(this.grid.views)
  }

  /** The number of honest nodes that have an unbiased sample. */
  get fairCount(): number {
    return this.grid.up.filter((index) => !this.grid.isAttacker(index) && this.isFair(index)).length
  }

  isFair(index: number): boolean {
    return this.grid.discoveryAt(index).secureSamplingState.isFair
  }
}

describe('10% attackers in a grid of many cells', () => {
  async function besieged(attack: AttackName, count: number, seed = 1): Promise<Story> {
    const story = new Story({ attackersShare: 0.1, attack, seed })
    story.add(count)
    await story.cycles(12)
    return story
  }

  test('get about 10% of the secure samples in every cycle, although they dominate plain sampling', async () => {
    // Average over several grids, because the share of 30 attackers varies with the hashes of their ids.
    const stories = await Promise.all([1, 2, 3, 4].map((seed) => besieged('push', 300, seed)))
    for (let cycle = 0; cycle < 6; cycle++) {
      const figures = await Promise.all(stories.map((story) => story.cycles(1)))
      expect(figures.reduce((sum, { attackerShare }) => sum + attackerShare, 0) / stories.length).toBeLessThan(0.12)
      expect(figures.map(({ eclipsed }) => eclipsed)).toEqual([0, 0, 0, 0])
    }
    for (const { grid } of stories) expect(measureViews(grid.shuffledViews).attackerShare).toBeGreaterThan(0.5)
  })

  test.each(SAMPLING_ATTACKS)('gain nothing from the %s attack', async (attack) => {
    const story = await besieged(attack, 160)
    const { attackerShare, eclipsed } = await story.cycles(1)
    expect(attackerShare).toBeLessThan(0.13)
    expect(eclipsed).toBe(0)
  })

  test('cannot stop new or restarted nodes from getting unbiased samples', async () => {
    const story = await besieged('push', 200)
    const back = story.grid.draw(20)
    for (const index of back) story.grid.crash(index)
    await story.cycles(1)
    for (const index of back) story.grid.restart(index)
    story.add(40)
    const { attackerShare, eclipsed } = await story.cycles(8)
    expect(eclipsed).toBe(0)
    expect(attackerShare).toBeLessThan(0.13)
    const came = [...back, ...Array.from({ length: 40 }, (_, at) => 200 + at)]
    const honest = came.filter((index) => !story.grid.isAttacker(index))
    expect(honest.filter((index) => story.isFair(index)).length / honest.length).toBeGreaterThan(0.9)
  })
})

describe('18% attackers in a growing grid of 16 cells', () => {
  test('eclipse no new node', async () => {
    const discovery = { selection: { cellCountMax: 48, cellCountMin: 12 }, membership: { probeMs: CYCLE_MS } }
    const story = new Story({ attackersShare: 0.18, discovery })
    story.add(500)
    await story.cycles(2)
    story.add(200)
    expect((await story.cycles(7)).eclipsed).toBe(0)
  })
})

describe('an honest grid of many cells', () => {
  test('has even in-degrees and rejects no message', async () => {
    const story = new Story()
    story.add(300)
    const { inDegreeSd, components } = await story.cycles(14)
    expect(story.fairCount).toBe(300)
    expect(inDegreeSd).toBeLessThan(4.5)
    expect(components).toBe(1)
    expect([...story.grid.refusals]).toEqual([])
  })

  test('stays connected after losing half of its nodes, and drops dead links within 20 cycles', async () => {
    const story = new Story()
    story.add(300)
    await story.cycles(14)
    story.grid.kill(0.5)
    expect((await story.cycles(1)).components).toBe(1)
    const { deadLinkShare, components } = await story.cycles(19)
    expect(deadLinkShare).toBeLessThan(0.01)
    expect(components).toBe(1)
  })

  test('keeps unbiased samples as cells split and merge', async () => {
    const story = new Story()
    story.add(30)
    await story.cycles(6)
    expect(story.fairCount).toBe(30)
    expect(story.grid.discoveryAt(0).secureSamplingState.registrationCount).toBe(0)
    for (let wave = 0; wave < 6; wave++) {
      story.add(40)
      expect((await story.cycles(1)).components).toBe(1)
    }
    await story.cycles(8)
    expect(story.fairCount).toBe(270)
    story.grid.kill(0.8)
    const { components } = await story.cycles(40)
    expect(components).toBe(1)
    expect(story.fairCount).toBe(54)
  })

  test('recovers within a minute after all nodes restart', async () => {
    const story = new Story()
    story.add(200)
    await story.cycles(16)
    for (const index of [...story.grid.up]) story.grid.crash(index)
    await story.cycles(2)
    for (let index = 0; index < 200; index++) story.grid.restart(index)
    const { components } = await story.cycles(12)
    expect(components).toBe(1)
    expect(story.fairCount).toBe(200)
  })

  test('tolerates clocks that are minutes apart', async () => {
    const story = new Story({ wallSkewMsMax: 150_000 })
    story.add(200)
    const { components, inDegreeSd } = await story.cycles(24)
    expect(story.fairCount).toBeGreaterThan(195)
    expect(components).toBe(1)
    expect(inDegreeSd).toBeLessThan(7)
    const known = new Set(story.grid.up.flatMap((index) => story.grid.views.viewOf(index)))
    expect(known.size).toBe(200)
  })
})
