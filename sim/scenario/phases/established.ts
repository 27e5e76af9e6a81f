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
  Popularity,
  proposeLayout,
  Sample,
  SAMPLE_COUNT_MAX,
  type Layout,
} from '../../../overlay/layout/index.ts'
import { SELECTION_DEFAULTS, type Cell } from '../../../overlay/selection/index.ts'
import { CellPartition } from '../grids/cell-partition.ts'
import { runCycles } from './cycles.ts'
import type { DiscoveryGrid } from '../grids/discovery-grid.ts'
import type { ScenarioContext } from '../scenario.ts'

const { cellCountMax, groupingCellShare, groupingCount, attributesPerGrouping } = SELECTION_DEFAULTS

/**
 * Adds nodes up to `count` at once, and gives each the state that an hour of gossip would: its cells' members and
 * registrations, contacts in other cells, and the layout. Gossip then maintains and corrects that state. This skips
 * growth, the slowest phase of a large run.
 */
export async function establish(context: ScenarioContext, grid: DiscoveryGrid, count: number): Promise<void> {
  const { rng } = context.simulation
  context.progress(`starting ${count} nodes with converged tables`)
  while (grid.nodesCount < count) grid.add()
  const everyone = grid.up.map((index) => grid.discoveryAt(index).own())
  // Process neighbours consecutively. They receive mostly the same data, which then stays in the CPU cache.
  everyone.sort((one, other) => keyOf(one) - keyOf(other))
  const home = new CellPartition(everyone, keyOf, cellCountMax)
  const layout = home.isOneCell ? undefined : layoutOf(everyone, rng, grid.runtime)
  const cuts = (layout?.groupings ?? []).map(
    (_attributes, index) =>
      new CellPartition(everyone, (node) => groupingKeys(layout!, node)[index]!, cellCountMax * groupingCellShare),
  )
  const registrations = new CellRegistrations(home)
  for (const { peer } of everyone)
    for (const registration of grid.discoveryAt(grid.indexOf(peer)).registrationsDue()) registrations.add(registration)
  for (const [at, { peer }] of everyone.entries()) {
    const cells = [home, ...cuts].map((cut) => cut.knownTo(at, rng))
    const known = { layout, cells, sample: draw(everyone, rng) }
    grid.discoveryAt(grid.indexOf(peer)).settle(known, registrations.of(cells[0]!.members))
    // Yield, so that each node's events are delivered now instead of piling up.
    await undefined
  }
  await runCycles(context, { count: SETTLE_CYCLES, what: 'settling' })
}

/** The secure peer sampling registrations of each home cell. */
class CellRegistrations {
  readonly #home: CellPartition
  readonly #books = new Map<Cell, RegistrationTable>()

  constructor(home: CellPartition) {
    this.#home = home
  }

  add(registration: VerifiedRegistration): void {
    const cell = this.#home.cellAround(registrationKey(registration.key, registration.term))
    if (cell !== undefined) this.of(cell).put(registration)
  }

  of(cell: Cell): RegistrationTable {
    let book = this.#books.get(cell)
    if (book === undefined) {
      book = new RegistrationTable(new Terms(SECURE_SAMPLING_DEFAULTS), {
        countMax: SECURE_SAMPLING_DEFAULTS.registrationCountMax,
      })
      this.#books.set(cell, book)
    }
    return book
  }
}

/** Returns a layout as a node would have proposed it an hour ago. */
function layoutOf(everyone: readonly Descriptor[], rng: Rng, runtime: Runtime): Layout {
  const { self, crypto, nowMs, wallMs } = runtime
  const met = new Sample()
  for (const descriptor of sample(everyone, LAYOUT_SAMPLE_COUNT, rng)) met.add(descriptor)
  const options = { sample: met, popularity: new Popularity(), epoch: 1, groupingCount, attributesPerGrouping }
  return proposeLayout(options, { self, crypto, rng: runtime.rng, nowMs, wallMs: wallMs - LAYOUT_AGE_MS })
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
