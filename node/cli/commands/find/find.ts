import type { Command } from 'commander'
import type { Output } from '../../../../overlay/contract/index.ts'
import { asRoostError, explainSearch, functionNames, listText, suggestExpression } from '../../../../overlay/index.ts'
import { attributeText, parseCount, sizeText, unitDurationFlagMs, loadGrids } from '../../../../lib/terminal/index.ts'
import { findStream } from '../../../client/index.ts'
import type {
  AttributeSummary,
  Diagnosis,
  FindLine,
  FindReply,
  FindRequest,
  FoundNode,
  SummaryRequest,
} from '../../../api/index.ts'
import type { Flags } from '../../action.ts'
import { checkExpression } from '../../expression.ts'
import { send } from '../../request.ts'
import type { Session } from '../../session.ts'
import { TableStream } from '../../table-stream.ts'
import { formatTable } from '../../table.ts'
import { checkAttributeNames, Columns, OWN_COLUMNS, warnOfUnknownNames } from './columns.ts'
import { namesIn, whereOf } from './query.ts'
import { watch } from './watch.ts'
import { sessionsFor } from '../../grids.ts'

const COUNT_MAX = 100_000
const TIMEOUT_MS_MAX = 600_000
/** The default time limit of a search for all matches. */
const LIST_ALL_MS = 60_000
const BAR_CHARS = 30
const NAMES_COUNT_MAX = 5
const NEAR_MISSES_MAX = 3

/**
 * `roost find [EXPR]`: prints live nodes as they respond, or best first with `--rank`. Finding none is not an error.
 * `--json` prints one document; adding `--stream` prints one line per node and a final summary.
 */
export async function find(session: Session, words: readonly string[], flags: Flags, program: Command): Promise<void> {
  const command = program.commands.find((one) => one.name() === 'find')
  const isDefault = (flag: string): boolean => command?.getOptionValueSource(flag) === 'default'
  const { rank, summary } = flags
  const where = whereOf(words.length > 0 ? words.join(' ') : undefined, flags)
  if (typeof rank === 'string') checkExpression(rank, { functions: functionNames() })
  const wantsAll = summary !== undefined || (words.length === 0 && isDefault('count'))
  const count = wantsAll ? COUNT_MAX : parseCount(String(flags['count']), '--count', { min: 1, max: COUNT_MAX })
  const timeoutMs =
    wantsAll && isDefault('timeout')
      ? LIST_ALL_MS
      : Math.min(unitDurationFlagMs('--timeout', String(flags['timeout'])), TIMEOUT_MS_MAX)
  const { grids, ...others } = flags
  if (typeof grids === 'string')
    return (await loadGrids()).listAcrossGrids(session, await sessionsFor(session, grids), 'nodes', (grid) =>
      find(grid, words, others, program),
    )
  if (typeof summary === 'string') return summarize(session, { where, attribute: summary, timeoutMs })
  const picked = namesIn(flags['columns'], '--columns')
  const attributes = picked.filter((name) => !OWN_COLUMNS.includes(name.toLowerCase()))
  await checkAttributeNames(session, '--columns', attributes, flags['watch'] === true)
  const columns = new Columns(picked, rank !== undefined)
  if (typeof rank === 'string') await warnOfUnknownNames(session, rank, '--rank: ')
  if (flags['watch'] === true) {
    await warnOfUnknownNames(session, where)
    return watch(session, where, columns, () => diagnose(session, where))
  }
  const request: FindRequest = {
    where,
    ...(typeof rank === 'string' && { rank }),
    count,
    timeoutMs,
    ...(!isDefault('timeout') && { isPatient: true }),
  }
  const { output } = session
  if (output.json && flags['stream'] !== true) {
    const reply = await send<FindReply>(session, 'POST', '/find', request)
    const nodes = reply.nodes.map((node) => columns.narrow(node))
    if (!isEmpty(reply)) await warnOfUnknownNames(session, where)
    return output.document({ ...reply, nodes, ...(isEmpty(reply) && (await diagnose(session, where))) })
  }
  const { end, foundCount } = await showNodes(session, request, columns)
  output.progress(summaryOf(end, foundCount))
  if (
    foundCount === count &&
    isDefault('count') &&
    (!end.explanation.complete || end.explanation.confirmedCount > count)
  )
    output.progress('there may be more; raise the limit with -n')
  const missedCount = end.rejected.static + end.rejected.dynamic
  if (foundCount > 0 && foundCount < count && missedCount > 0 && !output.json) await showNearMisses(session, where)
  if (flags['explain'] === true) for (const line of explainSearch(end.explanation)) output.line(line)
  output.record({ ...end, ...(isEmpty(end) && (await diagnose(session, where))) })
  if (!isEmpty(end)) await warnOfUnknownNames(session, where)
  // A mistake can also match too much, as `Memory > 4` does. An unquoted word that has matched is a label, though.
  const suggestion = foundCount > 0 && suggestExpression(where)
  if (suggestion && suggestion.replaceAll('"', '') !== where.trim().replaceAll('"', ''))
    output.progress(`did you mean \`${suggestion}\`?`)
}

type End = Extract<FindLine, { type: 'end' }>

function isEmpty({ explanation }: Pick<End, 'explanation'>): boolean {
  return explanation.confirmedCount === 0 && explanation.reason !== 'deadline'
}

/** Prints nodes as they arrive, including those received before a failure or Ctrl-C. */
async function showNodes(
  session: Session,
  request: FindRequest,
  columns: Columns,
): Promise<{ end: End; foundCount: number }> {
  const table = new TableStream<FoundNode>(session.output, columns.headers, (nodes) =>
    columns.rowsOf(
      request.rank
        ? nodes
        : nodes.toSorted((one, other) => one.name.localeCompare(other.name, 'en', { numeric: true })),
    ),
  )
  let foundCount = 0
  let end: End | undefined
  try {
    for await (const line of findStream(session.fetch, request)) {
      if (line.type === 'end') end = line
      else {
        foundCount++
        if (session.output.json) session.output.record(columns.narrow(line))
        else table.add(line)
      }
    }
  } finally {
    table.flush()
  }
  return { end: end!, foundCount }
}

async function summarize(session: Session, request: SummaryRequest): Promise<void> {
  const { output } = session
  await checkAttributeNames(session, '--summary', [request.attribute])
  const summary = await send<AttributeSummary>(session, 'POST', '/find/summary', request)
  if (summary.machineCount > 0) showSummary(output, summary)
  else output.progress('no machine matches')
  output.document({ ...summary, ...(summary.machineCount === 0 && (await diagnose(session, request.where))) })
  if (summary.machineCount > 0) await warnOfUnknownNames(session, request.where)
  if (!summary.isComplete) output.progress('some machines did not answer in time and are not counted', 'warning')
}

/** Prints why nothing matches, and returns it for JSON output. The search has succeeded even if this fails. */
async function diagnose(session: Session, where: string): Promise<{ diagnosis?: Diagnosis }> {
  try {
    const diagnosis = await send<Diagnosis>(session, 'POST', '/find/diagnosis', { where })
    showDiagnosis(session.output, diagnosis)
    return { diagnosis }
  } catch (thrown) {
    if (session.signal.aborted) throw thrown
    session.output.progress(`cannot explain why nothing matches: ${asRoostError(thrown).message}`)
    return {}
  }
}

/** Names the machines that fail only one condition, unless that asks for a name. */
async function showNearMisses(session: Session, where: string): Promise<void> {
  try {
    const { nearest } = await send<Diagnosis>(session, 'POST', '/find/diagnosis', { where })
    const near = nearest.filter(({ failed }) => failed.length === 1 && !/^(Name|Id) = /i.test(failed[0]!.found))
    for (const { name, failed } of near.slice(0, NEAR_MISSES_MAX))
      session.output.progress(`${name} misses only \`${failed[0]!.condition}\`: it has ${failed[0]!.found}`)
  } catch (thrown) {
    if (session.signal.aborted) throw thrown
    session.output.progress(`cannot explain why the others do not match: ${asRoostError(thrown).message}`)
  }
}

/** Summarises how many machines matched a search, and why the others did not. */
export function summaryOf(
  {
    rejected,
    unanswered = [],
    explanation,
  }: Pick<End, 'rejected' | 'unanswered'> & { readonly explanation: Pick<End['explanation'], 'reason'> },
  count: number,
): string {
  const { static: unfit, dynamic: busy, silent } = rejected
  if (count + busy + silent === 0 && unfit > 1 && explanation.reason !== 'deadline')
    return `none of the ${unfit} machines match`
  return [
    `${count} found`,
    ...(unfit > 0 ? [`${unfit} ${unfit === 1 ? 'does' : 'do'} not match`] : []),
    ...(busy > 0 ? [`${busy} ${busy === 1 ? 'does' : 'do'} not match right now`] : []),
    ...(silent > 0 ? [`${silent} did not answer${unanswered.length > 0 ? ` (${namesText(unanswered)})` : ''}`] : []),
    ...(explanation.reason === 'deadline' ? ['the search timed out'] : []),
  ].join('; ')
}

function namesText(machines: readonly { readonly name: string }[]): string {
  const names = machines.slice(0, NAMES_COUNT_MAX).map(({ name }) => name)
  return listText(machines.length > names.length ? [...names, `${machines.length - names.length} more`] : names)
}

/** Explains an empty result on stderr. */
function showDiagnosis(output: Output, diagnosis: Diagnosis): void {
  const { conditions, machineCount, isComplete, nearest, unreachable, warnings, suggestion } = diagnosis
  const lines = conditions.map(({ condition, failedCount, failedAloneCount, note }) => {
    const gain = conditions.length > 1 && failedAloneCount > 0 ? `; without it, ${failedAloneCount} would match` : ''
    const all = `${machineCount} ${isComplete ? '' : 'sampled '}${machineCount === 1 ? 'machine' : 'machines'}`
    return `  \`${condition}\` excludes ${failedCount} of ${all}${gain}${note && !suggestion ? `\n    ${note}` : ''}`
  })
  const rows = nearest.flatMap(({ name, failed }) =>
    failed.map(({ condition, found }) => ({ name, fails: condition, has: found })),
  )
  if (rows.length > 0) lines.push('nearest misses:', formatTable(rows, ['name', 'fails', 'has']).replace(/^/gm, '  '))
  if (unreachable.length > 0)
    lines.push(
      `${namesText(unreachable)} could match, but ${unreachable.length === 1 ? 'is' : 'are'} down or unreachable`,
    )
  lines.push(...warnings, ...(suggestion ? [`did you mean \`${suggestion}\`?`] : []))
  for (const line of lines) output.progress(line)
}

/** Prints a distribution as a histogram. */
function showSummary(
  output: Output,
  { attribute, buckets, machineCount, missingCount, statistics }: AttributeSummary,
): void {
  const all = missingCount > 0 ? [...buckets, { label: '(not set)', count: missingCount }] : buckets
  const most = all.reduce((high, { count }) => Math.max(high, count), 1)
  const header = attribute.toUpperCase()
  const rows = all.map(({ label, count }) => ({
    // The daemon writes sizes as queries do, without a space.
    [header]: statistics ? label.replaceAll(/(?<=\d)(?=([KMGTP]i)?B\b)/g, ' ') : label,
    machines: count,
    share: `${Math.round((100 * count) / machineCount)}%`,
    '': '#'.repeat(Math.ceil((BAR_CHARS * count) / most)),
  }))
  output.table(rows, [header, 'machines', 'share', ''])
  const figures = Object.entries(statistics ?? {}).map(
    ([name, value]) => `${name} ${attributeText(attribute, value, sizeText)}`,
  )
  output.line([`${machineCount} ${machineCount === 1 ? 'machine' : 'machines'}`, ...figures].join(', '))
}
