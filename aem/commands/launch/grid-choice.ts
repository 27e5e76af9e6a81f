import { hash } from 'node:crypto'
import { loadGrids } from '../../../lib/terminal/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { withSameLast } from '../../client/index.ts'
import { describeEstimate } from '../../protocol/index.ts'
import type { Prospect } from '../../service/index.ts'
import { readHistory, writeHistory } from '../history.ts'

interface ChoiceOptions {
  readonly grids: string
  readonly key?: string | undefined
  readonly dryRun?: true | undefined
}

/**
 * Implements `--grids` for `run` and `submit`: returns the context of the grid that can start the jobs soonest, whose JSON
 * output reports the choice. The caller submits there and nowhere else, because a failed submission may have taken effect.
 */
export async function chooseGrid(
  home: CommandContext,
  { grids: names, key, dryRun }: ChoiceOptions,
  estimate: (grid: CommandContext) => Promise<readonly Prospect[]>,
): Promise<CommandContext> {
  const { askGrids, selectGrids } = await loadGrids()
  const { output } = home
  const grids = await selectGrids(home, names)
  const reporting = (context: CommandContext, choice: object): CommandContext => ({
    ...withSameLast(context, home),
    output: { ...output, document: (value) => output.document({ ...(value as object), ...choice }) },
  })
  // Only the grid that got the first try can recognise a retry.
  const note = key === undefined ? undefined : `${hash('sha256', key)}.key`
  const earlier = note && grids.find(({ context }) => readHistory(context, note))
  if (earlier) {
    output.progress(`using grid ${earlier.name}, where this key was used before`)
    return reporting(earlier.context, { grid: earlier.name, grids: [], skippedGrids: [] })
  }
  const { answers, skippedGrids } = await askGrids(home, grids, async (grid) => {
    const prospects = await estimate({ ...withSameLast(grid.context, home), output: { ...output, progress() {} } })
    const prospect = prospects.toSorted(soonestFirst(0)).at(-1)
    if (!prospect) throw new RoostError('JOB_MALFORMED', 'the file has no jobs')
    return { ...grid, prospect }
  })
  const wallMs = Date.now()
  const ranked = answers.toSorted((one, other) => soonestFirst(wallMs)(one.prospect, other.prospect))
  for (const [index, { name, prospect }] of ranked.entries())
    output.progress(`${index === 0 ? 'using' : 'not using'} grid ${name}: ${describeEstimate(prospect, wallMs)}`)
  const best = ranked[0]!
  if (note && !dryRun) writeHistory(best.context, note, true)
  const compared = ranked.map(({ name, prospect }) => ({ grid: name, estimate: prospect }))
  return reporting(best.context, { grid: best.name, grids: compared, skippedGrids })
}

/** Orders known starts before unknown ones, and blocked jobs last. All starts up to `wallMs` are equal. */
function soonestFirst(wallMs: number): (one: Prospect, other: Prospect) => number {
  const startOf = ({ atMs = Number.MAX_SAFE_INTEGER }: Prospect): number => Math.max(atMs, wallMs)
  return (one, other) => Number(one.isBlocked) - Number(other.isBlocked) || startOf(one) - startOf(other)
}
