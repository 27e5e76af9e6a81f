import type { CommandContext, NamedGrid, Output } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'

/** How long a daemon may take to report its status before its grid counts as down. */
const STATUS_MS = 10_000

type Row = Parameters<Output['table']>[0][number]

/** A grid that is missing from a result, by the name of its context. */
export interface SkippedGrid {
  readonly grid: string
  readonly code: RoostError['code']
  readonly reason: string
}

/** Returns the grids that `--grids` names. */
export async function selectGrids({ grids }: CommandContext, names: string): Promise<readonly NamedGrid[]> {
  if (grids) return grids.select(names)
  throw new RoostError('USAGE', 'a job can reach only its own grid', { hint: 'remove --grids' })
}

/** Asks several grids at once, and warns about those that fail. Throws if all do. */
export async function askGrids<Context extends CommandContext, Value>(
  { output, signal }: CommandContext,
  grids: readonly NamedGrid<Context>[],
  ask: (grid: NamedGrid<Context>) => Promise<Value>,
): Promise<{ answers: Value[]; skippedGrids: SkippedGrid[] }> {
  const results = await Promise.allSettled(grids.map((grid) => requireResponsive(grid.context).then(() => ask(grid))))
  if (signal.aborted) throw new RoostError('CANCELLED', 'interrupted')
  const answers = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
  const failures = results.flatMap((result, index) =>
    result.status === 'rejected' ? [{ grid: grids[index]!.name, error: asRoostError(result.reason) }] : [],
  )
  const skippedGrids = failures.map(({ grid, error }) => ({ grid, code: error.code, reason: error.message }))
  const { error: first } = failures[0] ?? {}
  if (first && answers.length === 0) {
    // The same error everywhere, such as a mistake in a file, keeps its position and hint.
    if (grids.length > 1 && skippedGrids.every(({ reason }) => reason === first.message)) throw first
    const reasons = skippedGrids.map(({ grid, reason }) => `grid ${grid}: ${reason}`).join('; ')
    throw new RoostError(first.code, reasons, { cause: first, hint: first.hint, data: { skippedGrids } })
  }
  for (const { grid, reason } of skippedGrids) output.progress(`skipped grid ${grid}: ${reason}`, 'warning')
  return { answers, skippedGrids }
}

/** Throws `DAEMON_UNREACHABLE` if a daemon is stopped or hangs. */
export async function requireResponsive({ fetch, signal }: CommandContext): Promise<void> {
  const late = AbortSignal.timeout(STATUS_MS)
  try {
    await (await fetch('http://roost/status', { signal: AbortSignal.any([signal, late]) })).json()
  } catch (cause) {
    if (!late.aborted) throw cause
    throw new RoostError('DAEMON_UNREACHABLE', `its daemon did not answer within ${STATUS_MS / 1_000} s`, { cause })
  }
}

/**
 * Runs a listing command in several grids, and prints one table with a `grid` column, highest `rank` first. In JSON, the
 * lists in `field` are joined, and the rest of each grid's document goes into `grids`.
 */
export async function listAcrossGrids<Context extends CommandContext>(
  home: CommandContext,
  grids: readonly NamedGrid<Context>[],
  field: string,
  list: (context: Context) => Promise<void>,
): Promise<void> {
  const { output } = home
  const { answers, skippedGrids } = await askGrids(home, grids, async ({ name: grid, context }) => {
    const listing = { rows: [] as Row[], columns: [] as readonly string[], items: [] as Row[], rest: {} }
    const progress: Output['progress'] = (text, level) => output.progress(`${grid}: ${text}`, level)
    const table: Output['table'] = (rows, columns) => {
      listing.rows = listing.rows.concat(rows.map((row) => ({ ...row, grid })))
      listing.columns = columns
    }
    const document: Output['document'] = (value) => {
      const { [field]: items = [], ...rest } = value as Record<string, Row[]>
      listing.items = items.map((item) => ({ grid, ...item }))
      listing.rest = { grid, ...rest }
    }
    await list({ ...context, output: { ...output, progress, line: progress, table, document } })
    return listing
  })
  const byRank = (one: Row, other: Row): number => Number(other['rank']) - Number(one['rank']) || 0
  const rows = answers.flatMap((answer) => answer.rows).toSorted(byRank)
  const widestFirst = answers.map(({ columns }) => columns).toSorted((one, other) => other.length - one.length)
  if (rows.length > 0) output.table(rows, [...new Set(['grid', ...widestFirst.flat()])])
  output.document({
    [field]: answers.flatMap(({ items }) => items).toSorted(byRank),
    grids: answers.map(({ rest }) => rest),
    skippedGrids,
  })
}
