import { expect, test } from 'vitest'
import {
  commonPrefix,
  DescriptorChecker,
  keyOf,
  LayoutChecker,
  mintDescriptor,
  peerKey,
  Selection,
  selectionWire,
  type Descriptor,
  type PeerId,
} from '../../../overlay/index.ts'
import type { SelectionOptions } from '../../../overlay/selection/index.ts'
import { Simulation } from '../../../sim/engine/index.ts'

/** Simulated nodes that run only the selection protocol. */
class Grid {
  readonly simulation = new Simulation({ seed: 3, replay: 'npx vitest run test/overlay/selection' })
  readonly descriptors: Descriptor[] = []
  readonly selections: Selection[] = []
  readonly #checker = new DescriptorChecker()
  readonly #options: Partial<SelectionOptions>

  constructor(options: Partial<SelectionOptions>) {
    this.#options = options
  }

  nearestTo(id: PeerId, count: number): Descriptor[] {
    const bitsOf = (one: Descriptor): number => commonPrefix(keyOf(one), peerKey(id))
    return this.descriptors.toSorted((one, other) => bitsOf(other) - bitsOf(one)).slice(0, count)
  }

  join(seeds: readonly Descriptor[], id = this.simulation.drawId()): Selection {
    this.simulation.addNode({
      id,
      mount: (node) => {
        const minted = mintDescriptor({ name: 'n', sequence: 1, addresses: [], attributes: {} }, node.runtime)
        const checked = this.#checker.check(minted, node.runtime)
        if (!checked.ok) throw new Error(checked.fault)
        const own = checked.descriptor
        const selection = new Selection(
          { own: () => own, checker: this.#checker, mayLive: () => true, layouts: new LayoutChecker() },
          { ...this.#options, sampleCountMin: Number.MAX_SAFE_INTEGER },
        )
        const env = node.mount(selectionWire, selection, () => {})
        for (const seed of seeds) selection.learn(seed, env)
        this.descriptors.push(own)
        this.selections.push(selection)
      },
    })
    return this.selections.at(-1)!
  }
}

/**
 * Builds one settled cell. With the default exchange interval of one minute, faster updates must come from broadcasts.
 */
async function cellOf(count: number, exchangeMs = 60_000): Promise<Grid> {
  const cell = new Grid({ exchangeMs })
  for (let index = 0; index < count; index++) {
    cell.join(cell.descriptors.slice(0, 3))
    // Stagger the nodes' anti-entropy rounds.
    await cell.simulation.run(exchangeMs / count)
  }
  await cell.simulation.run(300_000)
  return cell
}

test('a join is broadcast to the whole cell, even through relays that already know of it', async () => {
  const cell = await cellOf(200)
  for (let joined = 0; joined < 10; joined++) {
    cell.join(cell.descriptors.slice(joined, joined + 3))
    await cell.simulation.run(4_000)
    const newcomer = cell.descriptors.at(-1)!
    const unaware = cell.selections.filter((selection) => !selection.members().includes(newcomer))
    expect(unaware).toHaveLength(0)
  }
})

test('a join reaches the parts of dead relays within one exchange interval', async () => {
  const cell = await cellOf(200, 5_000)
  const dead = new Set(cell.selections.filter((_, index) => index % 10 === 9))
  for (const selection of dead) cell.simulation.crash(cell.descriptors[cell.selections.indexOf(selection)]!.peer)
  let unawareCount = 0
  for (let joined = 0; joined < 20; joined++) {
    cell.join(cell.descriptors.slice(0, 3))
    await cell.simulation.run(4_500)
    const newcomer = cell.descriptors.at(-1)!
    unawareCount += cell.selections.filter((one) => !dead.has(one) && !one.members().includes(newcomer)).length
  }
  expect(unawareCount).toBe(0)
})

test('a join reaches all members even if the announcing member crashes', async () => {
  const cell = await cellOf(100)
  const id = cell.simulation.drawId()
  const seeds = cell.nearestTo(id, 3)
  const newcomer = cell.join(seeds, id)
  await cell.simulation.until(() => newcomer.cells.home.isSettled, 5_000)
  cell.simulation.crash(seeds[0]!.peer)
  await cell.simulation.run(3_000)
  const unaware = cell.descriptors.filter((_, at) => !cell.selections[at]!.members().some(({ peer }) => peer === id))
  expect(unaware).toHaveLength(0)
})

test('a joining node asks several peers in parallel if the nearest do not reply', async () => {
  const cell = await cellOf(50)
  const id = cell.simulation.drawId()
  const seeds = cell.nearestTo(id, 10)
  for (const { peer } of seeds.slice(0, 6)) cell.simulation.crash(peer)
  const newcomer = cell.join(seeds, id)
  await cell.simulation.run(4_500)
  expect(newcomer.cells.home.isSettled).toBe(true)
})

test('a node that joins a region whose nodes have all died forms a cell and becomes known everywhere', async () => {
  const grid = new Grid({ cellCountMax: 32, cellCountMin: 8 })
  const { simulation, descriptors, selections } = grid
  const drawIdIn = (half: 0 | 1): PeerId => {
    const id = simulation.drawId()
    return peerKey(id) >>> 31 === half ? id : drawIdIn(half)
  }
  for (let index = 0; index < 200; index++) {
    grid.join(descriptors.slice(0, 3), drawIdIn(index < 2 ? 1 : 0))
    await simulation.run(200)
  }
  await simulation.run(120_000)
  for (const { peer } of descriptors.slice(0, 2)) simulation.crash(peer)
  const rest = selections.slice(2)
  const newcomer = grid.join(descriptors.slice(2, 50), drawIdIn(1))
  await simulation.run(8_000)
  expect(newcomer.cells.home.isSettled).toBe(true)
  const lone = descriptors.at(-1)!
  expect(rest.filter(({ cells }) => !cells.home.grouping.contacts.level(0).includes(lone)).length).toBe(0)
})
