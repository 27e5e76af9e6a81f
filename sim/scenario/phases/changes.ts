import type { Attributes } from '../../../overlay/attributes/index.ts'
import { pick } from '../../../overlay/env/index.ts'
import { drawsFor } from '../../population/index.ts'
import type { QueryGrid } from '../grids/query-grid.ts'
import type { ScenarioContext } from '../scenario.ts'
import { warnIfNone } from '../warnings.ts'
import { STEP_COUNT } from './cycles.ts'

/** New values come from this many further machines of the population, so that their distribution stays the same. */
const DONOR_COUNT = 2 ** 20

/**
 * Starts `--changes`, and returns the function to call before each step of a cycle. It has a random stream of its own, so
 * a run meets the same failures and queries at any rate of change.
 */
export function beginChanges(context: ScenarioContext, grid: QueryGrid): () => void {
  const { changes, population, cycles } = context.settings
  if (changes === undefined || changes.share === 0) return () => {}
  const rng = drawsFor(context.simulation.seed, 'change')
  const perStep = (changes.share * grid.upCount) / STEP_COUNT
  warnIfNone(context, '--changes', Math.floor(perStep * STEP_COUNT * cycles!))
  let due = 0
  return () => {
    for (due += perStep; due >= 1; due--) {
      const index = pick(grid.up, rng)
      const donor = population!.machine(context.nodesCount + rng.below(DONOR_COUNT)).attributes
      if (index !== undefined) grid.setAttributes(index, replaced(grid.attributesAt(index), donor, changes.names))
    }
  }
}

function replaced(own: Attributes, donor: Attributes, names: readonly string[] | undefined): Attributes {
  if (names === undefined) return donor
  const kept = Object.entries(own).filter(([name]) => !names.includes(name))
  return Object.fromEntries([...kept, ...Object.entries(donor).filter(([name]) => names.includes(name))])
}
