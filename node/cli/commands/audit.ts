import {
  AUDIT_ACTION,
  AUDIT_COUNT_MAX,
  auditActionText,
  auditCommandText,
  ERROR_CODES,
  EXIT,
  loadMemberNames,
  mergeForwarded,
  RoostError,
  type Plain,
} from '../../../overlay/index.ts'
import { oneLine, parseCount, pastMs, timeText } from '../../../lib/terminal/index.ts'
import { encode } from '../../codec/index.ts'
import type { AuditReport, AuditVerification } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import type { Session } from '../session.ts'

type Query = Readonly<Record<string, string | number | undefined>>

/** How many nodes a warning names. `--json` lists them all. */
const NAMED_COUNT_MAX = 20

const FAULTS: Readonly<Record<AuditVerification['faults'][number]['kind'], string>> = {
  edited: 'edited',
  gap: 'missing',
  truncated: 'truncated',
  fork: 'forked: two versions were signed',
}

/** `roost vo audit`: prints the newest matching records, oldest first. */
export async function audit(session: Session, words: readonly string[], flags: Flags): Promise<void> {
  const { output } = session
  if (flags['verify'] && words.length + Object.keys(flags).length > 1)
    throw new RoostError('USAGE', '--verify checks whole chains, so it takes no filters')
  if (flags['verify']) return verify(session)
  const query = queryOf(words, flags, 100)
  const report = await readAudit<AuditReport>(session, '/vo/audit', query)
  output.document(report)
  const people = await loadMemberNames(session)
  const rows = mergeForwarded(report.records).map(
    ({ atMs, member, action, object, result, from, nodes, detail, args }) => ({
      time: timeText(atMs),
      member: member && people.nameOf(member.id) ? people.short(member.id) : member?.name,
      action: auditActionText(action),
      object,
      result,
      from: from?.name,
      node: nodes.join(','),
      detail: detail ?? (args && commandText(args)),
    }),
  )
  printRows(session, rows, 'no records match')
  if (words.join() === 'verify')
    output.progress('this was a search; to check the log, run `roost vo audit --verify`', 'warning')
  if (report.records.length === query.count)
    output.progress(`showing the newest ${rows.length}; use -n or --until for more`)
  if (report.scope === 'own') output.progress('showing only your own records, because you are not an admin')
}

async function verify(session: Session): Promise<void> {
  const { output } = session
  const report = await readAudit<AuditVerification>(session, '/vo/audit/verification', {})
  output.document(report)
  if (!report.isIntact) {
    const rows = report.faults.map(({ holder, node, subject, chain, from, to, kind }) => ({
      holder: holder.name,
      chain: `${node.name}/${subject.name}/${chain.split('.').at(-1)}`,
      batches: from === to ? `${from}` : `${from}-${to}`,
      fault: FAULTS[kind],
    }))
    printRows(session, rows, '')
    output.progress('the audit log was altered on these holders; searches still use the other copies')
    session.exit(EXIT.failed)
  }
  const count = report.chains.reduce((sum, { recordsCount }) => sum + recordsCount, 0)
  const where = report.isComplete ? '' : ' on the nodes that answered'
  output.line(
    `${report.scope === 'own' ? 'your part of the' : 'the'} audit log is intact${where} (records: ${count}, chains: ${report.chains.length})`,
  )
  const single = new Set(report.chains.filter(({ holders }) => holders.length < 2).map(({ node }) => node.name))
  if (single.size > 0)
    output.progress(oneLine(`the newest records of ${[...single].join(', ')} have no second copy yet`))
  if (!report.isComplete) session.exit(EXIT.unreachable)
}

/** Converts the filters that `vo audit` and `history` share. Throws `USAGE`. */
export function queryOf(words: readonly string[], flags: Flags, countDefault: number): Query & { count: number } {
  const { since, until, result, count, ...others } = flags as Record<string, string | undefined>
  const sinceMs = since === undefined ? undefined : pastMs('--since', since)
  const untilMs = until === undefined ? undefined : pastMs('--until', until)
  if ((sinceMs ?? 0) > (untilMs ?? Infinity)) throw new RoostError('USAGE', '--since must be earlier than --until')
  const results = ['ok', 'failed', 'denied', 'VOID', ...Object.keys(ERROR_CODES)]
  const known = results.find((one) => one.toLowerCase() === result?.toLowerCase())
  if (result !== undefined && !known)
    throw new RoostError('USAGE', `--result: "${result}" is not ok, failed, denied or an error code`)
  return {
    ...others,
    text: words.join(' ') || undefined,
    sinceMs,
    untilMs,
    result: known,
    count: parseCount(count ?? `${countDefault}`, '--count', { min: 1, max: AUDIT_COUNT_MAX }),
  }
}

/** Calls an audit route as the user, and warns about each node that did not answer in full. */
export async function readAudit<Report extends Pick<AuditReport, 'unanswered'>>(
  session: Session,
  path: string,
  query: Query,
): Promise<Report> {
  const signed = await session.sign(AUDIT_ACTION, { node: await session.node() })
  const headers = { 'roost-statement': Buffer.from(encode(signed as unknown as Plain)).toString('base64') }
  const search = new URLSearchParams()
  for (const [name, value] of Object.entries(query)) if (value !== undefined) search.set(name, `${value}`)
  const report = (await (await session.fetch(`${path}?${search}`, { headers })).json()) as Report
  for (const [reason, nodes] of Map.groupBy(report.unanswered, (node) => node.reason)) {
    const shown = nodes.slice(0, NAMED_COUNT_MAX).map(({ name }) => name)
    const names = shown.join(', ') + (nodes.length > shown.length ? ` and ${nodes.length - shown.length} more` : '')
    session.output.progress(
      oneLine(`no complete answer from ${names} (${reason}); used the copies on other nodes`),
      'warning',
    )
  }
  return report
}

export function printRows(
  { output }: Session,
  rows: readonly Record<string, string | undefined>[],
  empty: string,
): void {
  if (!rows[0]) return output.progress(empty)
  const safe = rows.map((row) =>
    Object.fromEntries(Object.entries(row).map(([key, text]) => [key, oneLine(text ?? '')])),
  )
  output.table(safe, Object.keys(rows[0]))
}

/** Formats a command line with shell quoting. */
export function commandText(args: readonly string[]): string {
  return oneLine(auditCommandText(args))
}
