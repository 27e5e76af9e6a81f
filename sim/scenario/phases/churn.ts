import type { Rng } from '../../../overlay/env/index.ts'
import { RoostError } from '../../../overlay/error/index.ts'
import { draw, drawResidual, meanOf, type Session, type SystemChurn } from '../../churn/index.ts'
import { drawsFor } from '../../population/index.ts'
import { CYCLE_MS, PIECE_COUNT } from './cycles.ts'
import type { GridNodes } from '../grids/grid-nodes.ts'
import type { Stage } from '../scenario.ts'

/** Drives churn. Call `onStep` before each step of a cycle. */
export interface Comings {
  onPiece(): void
}

/** The grid operations that churn uses. */
export type Churned = Pick<GridNodes, 'nodesCount' | 'upCount' | 'draw' | 'add' | 'crash' | 'restart'>

/** Returns the number of nodes that are up when churn starts. Throws `USAGE` if a trace starts with none. */
export function startCount({ nodesCount, settings: { churn } }: Stage): number {
  if (churn?.kind !== 'trace') return nodesCount
  const { present } = machinesOf(churn.nodes, nodesCount)
  if (present.length > 0) return present.length
  throw new RoostError('USAGE', '--churn: no node is up at second 0 of the trace')
}

/** Starts the configured churn and keeps it going for `cycles` cycles. */
export function beginChurn(stage: Stage, grid: Churned, cycles: number): Comings {
  const { churn } = stage.settings
  switch (churn?.kind) {
    case undefined:
      return NOBODY
    case 'share':
      return new ShareChurn(grid, churn.share)
    case 'system':
      return beginSystem(stage, grid, churn, cycles * CYCLE_MS)
    case 'trace':
      return beginTrace(stage, grid, churn.nodes, cycles * CYCLE_MS)
  }
}

const NOBODY: Comings = { onPiece: () => {} }

/** Replaces a share of the nodes with new ones, evenly over each cycle. */
class ShareChurn implements Comings {
  readonly #grid: Churned
  readonly #perPiece: number
  #due = 0

  constructor(grid: Churned, share: number) {
    this.#grid = grid
    this.#perPiece = (share * grid.upCount) / PIECE_COUNT
  }

  onPiece(): void {
    for (this.#due += this.#perPiece; this.#due >= 1; this.#due--) {
      const [leaving] = this.#grid.draw(1)
      if (leaving !== undefined) this.#grid.crash(leaving)
      this.#grid.add()
    }
  }
}

/**
 * Starts session-based churn in its steady state. Live machines are partway through a session. Further machines start
 * out down, in the ratio of mean downtime to mean uptime. A machine keeps its disk between sessions.
 */
function beginSystem(stage: Stage, grid: Churned, { up, down }: SystemChurn, horizonMs: number): Comings {
  const after = timerUntil(stage, horizonMs)
  const { seed } = stage.simulation
  const live = (index: number, rng: Rng, leftMs: number): void =>
    after(leftMs, () => {
      grid.crash(index)
      after(draw(down, rng), () => {
        grid.restart(index)
        live(index, rng, draw(up, rng))
      })
    })
  const upCount = grid.nodesCount
  for (let machine = 0; machine < upCount; machine++) {
    const rng = drawsFor(seed, 'session', machine)
    live(machine, rng, drawResidual(up, rng))
  }
  const downCount = Math.round((upCount * meanOf(down)) / meanOf(up))
  for (let machine = upCount; machine < upCount + downCount; machine++) {
    const rng = drawsFor(seed, 'session', machine)
    after(drawResidual(down, rng), () => live(grid.add(), rng, draw(up, rng)))
  }
  return NOBODY
}

/** Replays a trace from now on. If there are more machines than traced nodes, several follow the same node. */
function beginTrace(stage: Stage, grid: Churned, nodes: readonly (readonly Session[])[], horizonMs: number): Comings {
  const at = timerUntil(stage, horizonMs)
  const { present, absent } = machinesOf(nodes, stage.nodesCount)
  const follow = (index: number, sessions: readonly Session[]): void => {
    for (const [place, { startMs, endMs }] of sessions.entries()) {
      if (place > 0) at(startMs, () => grid.restart(index))
      at(endMs, () => grid.crash(index))
    }
  }
  for (const [index, sessions] of present.entries()) follow(index, sessions)
  for (const sessions of absent)
    at(sessions[0]!.startMs, () => {
      const index = grid.add()
      const startedMs = sessions[0]!.startMs
      follow(
        index,
        sessions.map(({ startMs, endMs }) => ({ startMs: startMs - startedMs, endMs: endMs - startedMs })),
      )
    })
  return NOBODY
}

/** Returns a scheduler that drops actions due after the end of the run. */
function timerUntil({ simulation }: Stage, horizonMs: number): (delayMs: number, action: () => void) => void {
  const endMs = simulation.nowMs + horizonMs
  return (delayMs, action) => {
    if (simulation.nowMs + delayMs <= endMs) simulation.act(delayMs, action)
  }
}

function machinesOf(
  nodes: readonly (readonly Session[])[],
  nodesCount: number,
): { readonly present: readonly (readonly Session[])[]; readonly absent: readonly (readonly Session[])[] } {
  const all = Array.from({ length: nodesCount }, (_, machine) => nodes[machine % nodes.length]!)
  return {
    present: all.filter((sessions) => sessions[0]!.startMs === 0),
    absent: all.filter((sessions) => sessions[0]!.startMs > 0),
  }
}
