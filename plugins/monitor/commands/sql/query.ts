import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { durationFlagMs, durationText, ProgressLine, readTextFile } from '../../../../lib/terminal/index.ts'
import { createSqlClient } from '../../sql/client/index.ts'
import type { SqlExplanation, SqlResult } from '../../sql/index.ts'
import { Printer, type PrintOptions } from './printer.ts'

const QUERY_BYTES_MAX = 65_536
const PROGRESS_MS = 250

export interface QueryOptions extends PrintOptions {
  readonly follow?: true
  readonly every?: string
  readonly explain?: true
  readonly timeout?: string
}

export async function runSql(context: CommandContext, words: readonly string[], options: QueryOptions): Promise<void> {
  const printer = new Printer(context.output, options)
  const timeoutMs =
    options.timeout === undefined ? undefined : durationFlagMs('--timeout', options.timeout, '100ms', '10m')
  const everyMs = options.every === undefined ? undefined : durationFlagMs('--every', options.every, '100ms', '1d')
  if (everyMs !== undefined && !options.follow) throw usage('--every needs --follow')
  if (options.explain && (options.follow || printer.format === 'csv'))
    throw usage('--explain cannot be combined with --follow or CSV')
  if (words.length > 1) throw usage('the query must be one argument, in quotes')
  if (words.length === 0 && process.stdin.isTTY) throw usage('no query was given')
  const [text = '-'] = words
  const sql = text === '-' ? await readTextFile('-', QUERY_BYTES_MAX) : text
  const client = createSqlClient(context.fetch)
  if (options.explain) return printPlan(context, printer, await client.explain(sql, { timeoutMs }))
  if (options.follow) return printStream(context, printer, client.follow(sql, { timeoutMs, everyMs }))
  const progress = new ProgressLine(context.output)
  const timer = setInterval(
    () => progress.update(() => `running the query for ${durationText(progress.tookMs)}`),
    PROGRESS_MS,
  )
  const result = await client.query(sql, { timeoutMs }).finally(() => {
    clearInterval(timer)
    progress.end()
  })
  printer.print(result, result)
  printer.finish(result.unreached)
}

function printPlan({ output }: CommandContext, printer: Printer, plan: SqlExplanation): void {
  if (printer.format === 'json') return printer.json(plan)
  for (const { isGridWide, atNodes } of plan.scans)
    output.line(`${isGridWide ? 'once, for the whole grid' : 'at each node'}:\n  ${atNodes}`)
  output.line(`here, over the gathered rows:\n  ${plan.atCoordinator.replace(/\r?\n/g, '\n  ')}`)
  for (const note of plan.notes) output.line(note)
}

/** Prints new rows as they arrive, and names a node when it stops or resumes answering. */
async function printStream(
  { output }: CommandContext,
  printer: Printer,
  results: AsyncIterable<SqlResult>,
): Promise<void> {
  const without = (all: SqlResult['unreached'] = [], others: SqlResult['unreached'] = []): SqlResult['unreached'] =>
    all.filter(({ node }) => !others.some((other) => other.node === node))
  let before: SqlResult['unreached'] | undefined
  for await (const result of results) {
    const [lost, returned] = [without(result.unreached, before), without(before, result.unreached)]
    if (!before || result.rows.length + lost.length + returned.length > 0) printer.print(result, result)
    printer.warn(lost)
    for (const { name } of returned) output.progress(`${name} is no longer missing`)
    before = result.unreached
  }
}

function usage(message: string): RoostError {
  return new RoostError('USAGE', message, {
    hint: "try `roost sql 'SELECT name, load FROM nodes'`, or see `roost help sql`",
  })
}
