import { functionNames, type Expression, unknownNames, explainSearch } from '../../../overlay/index.ts'
import type { FindLine, FindReply, FindRequest, FoundNode, NodeReport } from '../../surface/index.ts'
import type { Flags } from '../action.ts'
import { checkExpression } from '../expression.ts'
import { parseCount, parseDurationMs } from '../quantity.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'
import { shortIds } from '../short-id.ts'
import { TableStream } from '../table-stream.ts'
import { machineCells } from './nodes.ts'

const COUNT_MAX = 100_000
const TIMEOUT_MS_MAX = 600_000

/**
 * `roost find EXPR`: prints live nodes as they respond, or best first with `--rank`. Finding none is not an error.
 * `--json` prints one document; adding `--stream` prints one line per node and a final summary.
 */
export async function find(session: Session, [where]: readonly string[], flags: Flags): Promise<void> {
  const rank = typeof flags['rank'] === 'string' ? flags['rank'] : undefined
  // Parse locally first, so that a syntax error is reported even without a daemon.
  const functions = functionNames()
  const query = checkExpression(where!, { functions })
  if (rank !== undefined) checkExpression(rank, { functions })
  const request: FindRequest = {
    where: where!,
    ...(rank !== undefined && { rank }),
    count: parseCount(String(flags['count']), '--count', { min: 1, max: COUNT_MAX }),
    timeoutMs: Math.min(parseDurationMs(String(flags['timeout']), '--timeout'), TIMEOUT_MS_MAX),
  }
  const { output } = session
  if (output.json && flags['stream'] !== true)
    return output.document(await send<FindReply>(session, 'POST', '/find', request))
  const { end, count } = await showNodes(session, request)
  output.progress(summaryOf(end, count))
  if (flags['explain'] === true) for (const line of explainSearch(end.explanation)) output.line(line)
  if (count === 0 && !output.json) await warnUnknownAttributes(session, query)
}

type End = Extract<FindLine, { type: 'end' }>

/** Prints nodes as they arrive, including those received before a failure or Ctrl-C. */
async function showNodes(session: Session, request: FindRequest): Promise<{ end: End; count: number }> {
  const { findStream } = await import('../../client/index.ts')
  const columns = ['id', 'name', ...(request.rank === undefined ? [] : ['rank'])]
  const table = new TableStream(session.output, [...columns, 'cores', 'free', 'load', 'memory', 'os', 'arch'], rowsOf)
  let count = 0
  let end: End | undefined
  try {
    for await (const line of findStream(session.fetch, request)) {
      session.output.record(line)
      if (line.type === 'end') end = line
      else {
        count++
        if (!session.output.json) table.add(line)
      }
    }
  } finally {
    table.flush()
  }
  return { end: end!, count }
}

function rowsOf(nodes: readonly FoundNode[]): Record<string, string | number>[] {
  const short = shortIds(nodes.map(({ id }) => id))
  return nodes.map(({ id, name, rank, attributes }) => ({
    id: short.get(id)!,
    name,
    rank,
    load: typeof attributes['Load'] === 'number' ? attributes['Load'].toFixed(2) : '',
    free: typeof attributes['FreeCores'] === 'number' ? attributes['FreeCores'] : '',
    ...machineCells(attributes),
  }))
}

/** Summarises how many machines matched a search, and why the others did not. */
export function summaryOf(
  {
    rejected,
    explanation,
  }: { readonly rejected: End['rejected']; readonly explanation: Pick<End['explanation'], 'reason'> },
  count: number,
): string {
  const { static: unfit, dynamic: busy, silent } = rejected
  if (count + busy + silent === 0 && unfit > 1 && explanation.reason !== 'deadline')
    return `none of the ${unfit} machines match`
  return [
    `${count} found`,
    ...(unfit > 0 ? [`${unfit} ${unfit === 1 ? 'does' : 'do'} not match`] : []),
    ...(busy > 0 ? [`${busy} ${busy === 1 ? 'does' : 'do'} not match right now`] : []),
    ...(silent > 0 ? [`${silent} did not answer`] : []),
    ...(explanation.reason === 'deadline' ? ['the search timed out'] : []),
  ].join('; ')
}

/** Warns about attributes that no node has, because a misspelt name otherwise just matches nothing. */
async function warnUnknownAttributes(session: Session, query: Expression): Promise<void> {
  const { nodes } = await get<{ nodes: readonly NodeReport[] }>(session, '/nodes')
  const machines = nodes.map(({ attributes }) => attributes)
  for (const { name, guess } of unknownNames(query, machines))
    session.output.progress(
      `no node has an attribute ${name}${guess === undefined ? '' : `: did you mean ${guess}?`}`,
      'warning',
    )
}
