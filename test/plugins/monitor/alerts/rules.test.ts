import { describe, expect, test } from 'vitest'
import { AlertGrid, MINUTE_MS, WEBHOOK } from './grid.ts'

/** Sets the load of the second node, and lets time pass. */
function load(grid: AlertGrid, Load: number, minutes: number): Promise<void> {
  grid.readings[1] = { Load }
  return grid.run(minutes)
}

test('a grid without alerts sends no message at all', async () => {
  const grid = await AlertGrid.start(3, { isQuiet: true })
  await grid.run(15)
  expect(grid.bytesSent).toBe(0)
})

test('the built-in rules measure a node only every 15 s', async () => {
  const grid = await AlertGrid.start(1, { isQuiet: true })
  let count = 0
  grid.readings[0] = {
    get Load() {
      return ++count
    },
  }
  await grid.run(5)
  expect(count).toBeGreaterThan(15)
  expect(count).toBeLessThan(25)
})

describe('a rule', () => {
  test('fires after an unbroken duration, and resolves only by its clear condition', async () => {
    const grid = await AlertGrid.start(3)
    await grid.addRule('busy', { when: 'Load > 8', clear: 'Load < 4', forMs: 3 * MINUTE_MS })
    for (const value of [9, 7, 9]) await load(grid, value, 2)
    expect(grid.texts).toEqual([])
    expect(grid.nodes[2]!.ledger.list('pending')).toMatchObject([{ subject: 'n1', isPending: true }])
    for (const value of [9, 5, 9]) await load(grid, value, 2)
    expect(grid.texts).toEqual(['firing busy n1'])
    await load(grid, 3, 1)
    expect(grid.texts).toEqual(['firing busy n1', 'resolved busy n1'])
    await grid.requireAtRest()
  })

  test('stays quiet during its cooldown, and then reports what is still firing', async () => {
    const grid = await AlertGrid.start(2)
    await grid.addRule('busy', { when: 'Load > 8', cooldownMs: 6 * MINUTE_MS })
    for (const value of [9, 0, 9, 0, 9]) await load(grid, value, 1)
    expect(grid.texts).toEqual(['firing busy n1', 'resolved busy n1'])
    await grid.run(2)
    expect(grid.texts.slice(2)).toEqual(['firing busy n1'])
  })

  test('is silenced for one machine until the silence expires', async () => {
    const grid = await AlertGrid.start(2)
    await grid.change(1, { type: 'silence', ruleId: 'disk-full', subjectId: grid.ids[1]!, forMs: 4 * MINUTE_MS })
    grid.readings.fill({ FreeDisk: 5 })
    await grid.run(3)
    expect(grid.texts).toEqual(['firing disk-full n0'])
    await grid.run(2)
    expect(grid.texts.slice(1)).toEqual(['firing disk-full n1'])
  })

  test('bridges a short gap in a sensor, and resolves once the sensor is gone', async () => {
    const grid = await AlertGrid.start(2)
    await grid.addRule('hot', { when: 'gpu.temp > 80' })
    for (const reading of [{ 'gpu.temp': 90 }, {}, { 'gpu.temp': 90 }, {}]) {
      grid.readings[1] = reading as {}
      await grid.run(0.5)
    }
    expect(grid.nodes[0]!.ledger.list('delivery')).toMatchObject([{ values: { 'gpu.temp': '90' } }])
    await grid.run(1)
    expect(grid.texts).toEqual(['firing hot n1', 'resolved hot n1'])
  })

  test('stays removed when a node returns that still has it', async () => {
    const grid = await AlertGrid.start(3)
    await grid.addRule('busy', { when: 'Load > 8' })
    grid.crash(1)
    await grid.change(0, { type: 'rule', name: 'busy' })
    grid.restart(1)
    await load(grid, 9, 2)
    expect(grid.texts).toEqual([])
    await grid.requireAtRest()
  })

  test("reaches its owner's default targets only, and goes when its owner is revoked", async () => {
    const grid = await AlertGrid.start(3)
    await grid.change(2, { type: 'notify', targets: [WEBHOOK] })
    await grid.addRule('busy', { when: 'Load > 8' }, 2)
    await load(grid, 9, 1)
    expect(grid.received).toMatchObject([{ by: 2, text: 'firing busy n1' }])
    grid.removed.add(grid.members[2]!)
    for (const node of grid.nodes) node.onRosterChange()
    await grid.run(1)
    expect(grid.nodes.map(({ ledger }) => ledger.rows().length)).toEqual([1, 1, 1])
  })

  test('cannot be changed or silenced by another member', async () => {
    const grid = await AlertGrid.start(2)
    await grid.addRule('busy', { when: 'Load > 8' })
    const owner = grid.members[0]!
    await grid.run(1)
    for (const change of [
      { type: 'rule', name: 'busy', owner },
      { type: 'rule', name: 'machine-gone' },
      { type: 'silence', ruleId: `${owner}/busy`, forMs: 1 },
      { type: 'silence', ruleId: 'disk-full', subjectId: grid.ids[0]!, forMs: 1 },
    ] as const)
      expect(await grid.change(1, change)).toBe(false)
  })

  test('reaches every cell of a large grid, and each cell reports its own machines', async () => {
    const grid = await AlertGrid.start(16, { cells: { cellCountMin: 2, cellCountMax: 10 } })
    await grid.run(1)
    expect(grid.nodes[0]!.machines.list().length).toBeLessThan(16)
    await grid.addRule('all', { when: 'State != "left"', forMs: 20_000 })
    await grid.run(1)
    expect(grid.texts.toSorted()).toEqual(grid.ids.map((_, at) => `firing all n${at}`).sort())
  })

  test('covers a node without the plugin', async () => {
    const grid = await AlertGrid.start(3, { channels: (index) => (index === 1 ? [] : ['webhook']) })
    await grid.addRule('busy', { when: 'Load > 8' })
    for (const value of [9, 0]) await load(grid, value, 1)
    expect(grid.texts).toEqual(['firing busy n1', 'resolved busy n1'])
  })
})

describe('machine-gone', () => {
  test('fires after ten minutes on the survivor of two, and outlasts restarts and the failure detector', async () => {
    const grid = await AlertGrid.start(2)
    grid.crash(0)
    await grid.run(9.9)
    expect(grid.texts).toEqual([])
    await grid.run(1)
    expect(grid.texts).toEqual(['firing machine-gone n0'])
    await grid.run(60)
    grid.crash(1)
    grid.restart(1)
    await grid.run(12)
    expect(grid.texts).toHaveLength(1)
    grid.restart(0)
    await grid.run(1)
    expect(grid.texts.slice(1)).toEqual(['resolved machine-gone n0'])
  })

  test('names a machine that does not return from a power cut, until it is revoked', async () => {
    const grid = await AlertGrid.start(3)
    grid.crash(0, 1, 2)
    grid.restart(1, 2)
    await grid.run(11)
    grid.removed.add(grid.ids[0]!)
    await grid.run(1)
    expect(grid.texts).toEqual(['firing machine-gone n0', 'resolved machine-gone n0'])
  })

  test('is not raised against the others by a laptop that goes offline, sleeps and wakes up', async () => {
    const grid = await AlertGrid.start(3)
    const { simulation, ids } = grid
    simulation.network.partition([ids.slice(0, 2), ids.slice(2)])
    await grid.run(2)
    simulation.pause(ids[2]!)
    await grid.run(15)
    simulation.resume(ids[2]!)
    await grid.run(0.5)
    simulation.network.heal()
    await grid.run(5)
    expect(grid.texts).toEqual(['firing machine-gone n2', 'resolved machine-gone n2'])
  })

  test('ignores a revoked machine, and one that shut down while another was away', async () => {
    const grid = await AlertGrid.start(4)
    grid.crash(1, 3)
    grid.removed.add(grid.ids[3]!)
    await grid.shutDown(2)
    await grid.run(2)
    grid.restart(1)
    await grid.run(12)
    expect(grid.texts).toEqual([])
  })
})

test('volume-copies follows missing copies, the loss of the only catalog replica, and removal', async () => {
  const grid = await AlertGrid.start(2)
  const home = { name: 'home', replicas: [grid.ids[1]!] }
  const episode = ['firing volume-copies home', 'resolved volume-copies home']
  for (const Copies of [1, 2]) {
    grid.volumes[1] = [{ ...home, attributes: { Copies, WantedCopies: 2 } }]
    await grid.run(6)
  }
  expect(grid.texts).toEqual(episode)
  grid.crash(1)
  await grid.run(6)
  grid.volumes[1] = [{ ...home, replicas: [] }]
  grid.restart(1)
  await grid.run(1)
  expect(grid.texts.slice(2)).toEqual(episode)
})

test("a machine that sends only for its own user is not chosen for another member's alert", async () => {
  const grid = await AlertGrid.start(2, { channels: () => ['own-webhook'] })
  await grid.change(1, { type: 'notify', targets: [WEBHOOK] })
  grid.crash(0)
  await grid.run(12)
  expect(grid.received).toMatchObject([{ by: 1, text: 'firing machine-gone n0' }])
})
