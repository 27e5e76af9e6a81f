import { CYCLE_MS, STEP_COUNT, runCycles } from './cycles.ts'
import type { GridNodes } from '../grids/grid-nodes.ts'
import type { ScenarioContext } from '../scenario.ts'

/** The number of nodes that start together. */
const FIRST_COUNT = 500

export interface GrowthOptions {
  /** A grid grows by this share in each cycle. */
  readonly growthShare: number
  /** The cycles to wait after the last join before measuring. */
  readonly settleCycles: number
  /** Polled after each settling cycle. While it returns false, up to `SETTLE_CYCLES_MAX` more cycles run. */
  readonly isSettled?: () => boolean
}

const SETTLE_CYCLES_MAX = 60

/** Adds nodes until there are `count`, and lets them settle. A grid may grow again afterwards. */
export async function grow(
  context: ScenarioContext,
  grid: GridNodes,
  count: number,
  options: GrowthOptions,
): Promise<void> {
  let due = 0
  let wave = 0
  const addSome = (): void => {
    for (due += wave / STEP_COUNT; due > 0.5 && grid.nodesCount < count; due--) grid.add()
  }
  if (grid.nodesCount === 0) {
    for (let first = 0; first < Math.min(FIRST_COUNT, count); first++) grid.add()
    await runCycles(context, { count: 1, what: `${grid.nodesCount} nodes join` })
  }
  while (grid.nodesCount < count) {
    wave = Math.ceil(Math.min(count - grid.nodesCount, grid.nodesCount * options.growthShare))
    await runCycles(context, { count: 1, what: `${grid.nodesCount + wave} nodes join`, onStep: addSome })
  }
  let isSettled = true
  const look = (): void => void (isSettled = options.isSettled?.() ?? true)
  await runCycles(context, { count: options.settleCycles, what: 'settling', onEnd: look })
  for (let more = 0; more < SETTLE_CYCLES_MAX && !isSettled; more++)
    await runCycles(context, { count: 1, what: 'still settling', onEnd: look })
  context.progress(`${grid.upCount} nodes have settled after ${Math.round(context.simulation.nowMs / CYCLE_MS)} cycles`)
}
