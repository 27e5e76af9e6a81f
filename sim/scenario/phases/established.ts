import { keyOf, type Descriptor } from '../../../overlay/descriptor/index.ts'
import { sample, type Rng, type Runtime } from '../../../overlay/env/index.ts'
import {
  RegistrationTable,
  registrationKey,
  SECURE_SAMPLING_DEFAULTS,
  Terms,
  type VerifiedRegistration,
} from '../../../overlay/secure-sampling/index.ts'
import {
  groupingKeys,
  KEY_BITS,
  Popularity,
  prefixMatches,
  proposeLayout,
  Sample,
  SAMPLE_COUNT_MAX,
  type Layout,
} from '../../../overlay/layout/index.ts'
import {
  isWorthGrouping,
  SELECTION_DEFAULTS,
  type KnownGrid,
  type SelectionOptions,
} from '../../../overlay/selection/index.ts'
import { drawsFor } from '../../population/index.ts'
import { CellPartition } from '../grids/cell-partition.ts'
import { runCycles } from './cycles.ts'
import type { DiscoveryGrid } from '../grids/discovery-grid.ts'
import type { ScenarioContext } from '../scenario.ts'

/**
 * Adds nodes up to `count` at once, and gives each the state that an hour of gossip would: its cells' members and
 * registrations, contacts in other cells, and the layout. Gossip then maintains and corrects that state. This skips
 * growth, the slowest phase of a large run.
 */
export async function establish(context: ScenarioContext, grid: DiscoveryGrid, count: number): Promise<void> {
  const options = { ...SELECTION_DEFAULTS, ...context.settings.tuning?.selection }
  const { cellCountMax, groupingCellShare } = options
  const rng = drawsFor(context.simulation.seed, 'tables')
  context.progress(`starting ${count} nodes with converged tables`)
  while (grid.nodesCount < count) grid.add()
  const everyone = grid.up.map((index) => grid.discoveryAt(index).own())
  // Process neighbours consecutively. They receive mostly the same data, which then stays in the CPU cache.
  everyone.sort((one, other) => keyOf(one) - keyOf(other))
  const home = new CellPartition(everyone, keyOf, cellCountMax)
  const layout =
    !home.isOneCell && isWorthGrouping(count, options) ? layoutOf(everyone, rng, grid.runtime, options) : undefined
  const cuts = (layout?.groupings ?? []).map(
    (_attributes, index) =>
      new CellPartition(everyone, (node) => groupingKeys(layout!, node)[index]!, cellCountMax * groupingCellShare),
  )
  await settleAll(context, grid, everyone, (at) => ({
    layout,
    cells: [home, ...cuts].map((cut) => cut.knownTo(at, rng)),
    sample: draw(everyone, rng),
  }))
}

/** Gives each node the tables for its position in `everyone` and its home cell's registrations, then lets gossip settle. */
export async function settleAll(
  context: ScenarioContext,
  grid: DiscoveryGrid,
  everyone: readonly Descriptor[],
  knownTo: (at: number) => KnownGrid,
): Promise<void> {
  const nodes = everyone.map(({ peer }) => grid.discoveryAt(grid.indexOf(peer)))
  const registrations = new CellRegistrations(nodes.flatMap((node) => node.registrationsDue()))
  for (const [at, node] of nodes.entries()) {
    const known = knownTo(at)
    node.settle(known, registrations.around(keyOf(node.own()), known.cells[0]!.depth))
    // Yield, so that each node's events are delivered now instead of piling up.
    await undefined
  }
  await runCycles(context, { count: SETTLE_CYCLES, what: 'settling' })
}

/** The secure peer sampling registrations of each home cell. */
class CellRegistrations {
  readonly #all: readonly { readonly key: number; readonly registration: VerifiedRegistration }[]
  readonly #books = new Map<string, RegistrationTable>()

  constructor(all: readonly VerifiedRegistration[]) {
    this.#all = all.map((registration) => ({ key: registrationKey(registration.key, registration.term), registration }))
  }

  /** Returns the registrations of the cell whose keys share `depth` bits with `ownKey`. */
  around(ownKey: number, depth: number): RegistrationTable {
    const cell = (ownKey >>> 0).toString(2).padStart(KEY_BITS, '0').slice(0, depth)
    let book = this.#books.get(cell)
    if (book === undefined) {
      book = new RegistrationTable(new Terms(SECURE_SAMPLING_DEFAULTS), {
        countMax: SECURE_SAMPLING_DEFAULTS.registrationCountMax,
      })
      for (const { key, registration } of this.#all) if (prefixMatches(key, ownKey, depth)) book.put(registration)
      this.#books.set(cell, book)
    }
    return book
  }
}

/** Returns a layout as a node would have proposed it an hour ago. */
function layoutOf(
  everyone: readonly Descriptor[],
  rng: Rng,
  runtime: Runtime,
  { groupingCount, attributesPerGrouping }: SelectionOptions,
): Layout {
  const met = new Sample()
  for (const descriptor of sample(everyone, LAYOUT_SAMPLE_COUNT, rng)) met.add(descriptor)
  const options = { sample: met, popularity: new Popularity(), epoch: 1, groupingCount, attributesPerGrouping }
  return proposeLayout(options, anHourAgo(runtime))
}

/** Returns a runtime for signing a layout that is old enough for queries to use at once. */
export function anHourAgo({ self, crypto, rng, nowMs, wallMs }: Runtime): Runtime {
  return { self, crypto, rng, nowMs, wallMs: wallMs - LAYOUT_AGE_MS }
}

/** Samples descriptors with replacement. */
function draw(everyone: readonly Descriptor[], rng: Rng): Descriptor[] {
  return Array.from({ length: SAMPLE_COUNT_MAX }, () => everyone[rng.below(everyone.length)]!)
}

/** The number of descriptors drawn to build the layout, enough to fill almost every slot of a sample. */
const LAYOUT_SAMPLE_COUNT = 4 * SAMPLE_COUNT_MAX
/** The number of cycles that gossip gets to correct the precomputed state. */
const SETTLE_CYCLES = 3
/** The age given to the precomputed layout, so that queries use it at once. */
const LAYOUT_AGE_MS = 3_600_000
