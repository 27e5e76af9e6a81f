import type { Rng } from '../../../overlay/env/index.ts'
import { RoostError } from '../../../overlay/error/index.ts'
import { draw, drawResidual, meanOf, type Session, type SystemChurn } from '../../churn/index.ts'
import { drawsFor } from '../../population/index.ts'
import { CYCLE_MS, STEP_COUNT } from './cycles.ts'
import type { GridNodes } from '../grids/grid-nodes.ts'
import type { ScenarioContext } from '../scenario.ts'

/** Drives churn. Call `onStep` before each step of a cycle. */
export interface ChurnDriver {
  onStep(): void
}

/** The grid operations that churn uses. */
export type ChurnTarget = Pick<GridNodes, 'nodesCount' | 'upCount' | 'draw' | 'add' | 'crash' | 'restart'>

/** Returns the number of nodes that are up when churn starts. Throws `USAGE` if a trace starts with none. */
export function startCount({
  nodesCount,
  settings: { churn },
}: Pick<ScenarioContext, 'nodesCount' | 'settings'>): number {
  if (churn?.kind !== 'trace') return nodesCount
  const { present } = machinesOf(churn.nodes, nodesCount)
  if (present.length > 0) return present.length
  throw new RoostError('USAGE', '--churn: no node is up at second 0 of the trace', {
    hint: 'choose another start, as in FILE@12h',
  })
}

/** Starts the configured churn and keeps it going for `cycles` cycles. */
export function beginChurn(context: ScenarioContext, target: ChurnTarget, cycles: number): ChurnDriver {
  const { churn } = context.settings
  let hasFailed = false
  const grid: ChurnTarget = {
    nodesCount: target.nodesCount,
    upCount: target.upCount,
    draw: (count) => target.draw(count),
    add: () => target.add(),
    restart: (index) => target.restart(index),
    crash(index) {
      hasFailed = true
      target.crash(index)
    },
  }
  if (churn !== undefined && (churn.kind !== 'share' || churn.share > 0)) {
    const remedy = churn.kind === 'share' ? 'a larger --churn' : 'compress time as in --speedup 1000'
    const text = `No node failed in ${(cycles * CYCLE_MS) / 1_000} s, so churn was not measured. Use more --cycles, or ${remedy}.`
    context.warnIf?.(() => !hasFailed && text)
  }
  switch (churn?.kind) {
    case undefined:
      return NO_STEPS
    case 'share':
      return new ShareChurn(grid, churn.share)
    case 'system':
      return beginSystem(context, grid, churn, cycles * CYCLE_MS)
    case 'trace':
      return beginTrace(context, grid, churn.nodes, cycles * CYCLE_MS)
  }
}

/** A trace that starts with a smaller share of its nodes probably begins while its measurement was still starting. */
const PRESENT_SHARE_MIN = 0.1
const DOWN_COUNT_MAX = 10_000_000

const NO_STEPS: ChurnDriver = { onStep: () => {} }

/** Replaces a share of the nodes with new ones, evenly over each cycle. */
class ShareChurn implements ChurnDriver {
  readonly #grid: ChurnTarget
  readonly #perStep: number
  #due = 0

  constructor(grid: ChurnTarget, share: number) {
    this.#grid = grid
    this.#perStep = (share * grid.upCount) / STEP_COUNT
  }

  onStep(): void {
    for (this.#due += this.#perStep; this.#due >= 1; this.#due--) {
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
function beginSystem(
  context: ScenarioContext,
  grid: ChurnTarget,
  { up, down }: SystemChurn,
  horizonMs: number,
): ChurnDriver {
  const after = timerUntil(context, horizonMs)
  const { seed } = context.simulation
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
  if (downCount > DOWN_COUNT_MAX)
    throw new RoostError('USAGE', `--churn: keeping ${upCount} nodes up would take over ${DOWN_COUNT_MAX} machines`, {
      hint: 'use a shorter downtime',
    })
  for (let machine = upCount; machine < upCount + downCount; machine++) {
    const rng = drawsFor(seed, 'session', machine)
    after(drawResidual(down, rng), () => live(grid.add(), rng, draw(up, rng)))
  }
  return NO_STEPS
}

/** Replays a trace from now on. If there are more machines than traced nodes, several follow the same node. */
function beginTrace(
  context: ScenarioContext,
  grid: ChurnTarget,
  nodes: readonly (readonly Session[])[],
  horizonMs: number,
): ChurnDriver {
  const at = timerUntil(context, horizonMs)
  const { present, absent } = machinesOf(nodes, context.nodesCount)
  const { nodesCount } = context
  const endMs = [...present, ...absent].reduce((last, sessions) => Math.max(last, sessions.at(-1)!.endMs), 0)
  context.warnIf?.(
    () =>
      endMs <= horizonMs &&
      `The trace ends in cycle ${Math.ceil(endMs / CYCLE_MS)}, and all nodes fail with it. Use fewer --cycles or a lower --speedup.`,
  )
  context.warnIf?.(
    () =>
      nodes.length > nodesCount &&
      `Only the first ${nodesCount} of the trace's ${nodes.length} nodes were replayed. Use more --nodes.`,
  )
  context.warnIf?.(
    () =>
      nodes.length < nodesCount &&
      `The trace covers only ${nodes.length} of ${nodesCount} nodes. The others repeat its sessions, and fail at the same times.`,
  )
  context.warnIf?.(
    () =>
      present.length < PRESENT_SHARE_MIN * nodesCount &&
      `Only ${present.length} of ${nodesCount} nodes were up at the start of the trace. Start later, as in --churn FILE@12h.`,
  )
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
  return NO_STEPS
}

/** Returns a scheduler that drops actions due after the end of the run. */
function timerUntil({ simulation }: ScenarioContext, horizonMs: number): (delayMs: number, action: () => void) => void {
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
