import { resolve } from 'node:path'
import { asRoostError, EXIT, NO_TIME_LIMIT_SECONDS, POLICY_CHARS_MAX, RoostError } from '../../../overlay/index.ts'
import type { NodePolicyReport, PolicyExplanation, PolicyReport, PolicyTestReport } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { parseAttributes, parseCases } from '../policy-cases.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'
import { printableLine, readTextFile } from '../../../lib/terminal/index.ts'

const FILE_BYTES_MAX = 4 * POLICY_CHARS_MAX
const SPREADS = 'other nodes follow within seconds, or when they come back online'
const DECISIONS = { allow: 'allowed', deny: 'denied', depends: 'depends on the node' }
const OUTCOMES = {
  forbids: 'forbids',
  fails: 'fails, so forbids',
  passes: 'does not match',
  'depends-on-node': 'depends on the node',
}

/** `roost vo policy show`: prints only the policy on stdout, so that it can be edited and set again. */
export async function showPolicy(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const report = await get<PolicyReport>(session, '/vo/policy')
  printReport(session, report)
  printRules(session, flags['schema'] ? report.schema : report.text, 'the grid has no policy: nothing is forbidden')
}

export async function setPolicy(session: Session, [file]: readonly string[], { force }: Flags): Promise<void> {
  printReport(
    session,
    await withPolicy(file, (text) => send<PolicyReport>(session, 'PUT', '/vo/policy', { text, force })),
  )
  session.output.progress(`policy applied; ${SPREADS}`)
}

export async function clearPolicy(session: Session): Promise<void> {
  printReport(session, await send<PolicyReport>(session, 'PUT', '/vo/policy', { text: '' }))
  session.output.progress(`policy cleared; ${SPREADS}`)
}

/** `roost vo policy test`: prints the cases that fail, and exits with 1 if there are any. */
export async function testPolicy(session: Session, [file, table]: readonly string[]): Promise<void> {
  if (file === '-' && table === '-') throw new RoostError('USAGE', 'only one of the files can be standard input')
  const cases = table === undefined ? [] : parseCases(await readTextFile(table, FILE_BYTES_MAX), table)
  const tested = await withPolicy(file, (text) =>
    send<PolicyTestReport>(session, 'POST', '/vo/policy/test', { text, cases }),
  )
  const report = { ...tested, results: tested.results.map((result, index) => ({ ...cases[index], ...result })) }
  printReport(session, report)
  const failed = report.results.filter(({ isPassed }) => !isPassed)
  for (const { line, text, decision, reason } of failed) {
    session.output.line(`${table}:${line}: ${text}`)
    session.output.line(`  ${decision ? DECISIONS[decision] : 'invalid'}: ${reason}`)
  }
  const valid = `${file} is valid: ${report.ruleCount} ${report.ruleCount === 1 ? 'rule' : 'rules'}`
  session.output.line(table === undefined ? valid : `${cases.length - failed.length} passed, ${failed.length} failed`)
  if (failed.length > 0) session.exit(EXIT.failed)
}

export async function explainPolicy(
  session: Session,
  [member, action, ...words]: readonly string[],
  flags: Flags,
): Promise<void> {
  const { output } = session
  const attributes = parseAttributes(words, (message) => new RoostError('USAGE', message))
  const explained = await withPolicy(flags['file']?.toString(), (text) =>
    send<PolicyExplanation>(session, 'POST', '/vo/policy/explain', { member, action, attributes, text }),
  )
  output.document(explained)
  const { name, role, groups } = explained.member
  const values = Object.entries(explained.resource).map(([key, value]) =>
    key === 'timeLimitSeconds' && value === NO_TIME_LIMIT_SECONDS
      ? `${key}=unlimited`
      : `${key}=${JSON.stringify(value)}`,
  )
  output.line(`${DECISIONS[explained.decision]}: ${printableLine(explained.reason)}`)
  output.line(
    `member   ${printableLine(name)}; role ${role}; ${groups.length > 0 ? `groups ${groups.join(', ')}` : 'no groups'}`,
  )
  output.line(`request  ${action} ${values.join(' ')}`)
  if (explained.rules.length === 0) return
  output.line('')
  output.table(
    explained.rules.map(({ line, id = '-', outcome, reason = '' }) => ({
      line,
      rule: id,
      result: OUTCOMES[outcome],
      reason,
    })),
    ['line', 'rule', 'result', 'reason'],
  )
}

export async function showNodePolicy(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const report = await get<NodePolicyReport>(session, '/node/policy')
  printReport(session, report)
  printRules(session, flags['schema'] ? report.schema : report.text, 'this node has no rules of its own')
  if (report.program !== '') session.output.progress(`authorisation program: ${report.program}`)
}

export async function setNodePolicy(session: Session, [file]: readonly string[], flags: Flags): Promise<void> {
  const program = typeof flags['program'] === 'string' ? resolve(flags['program']) : undefined
  if (file === undefined && program === undefined)
    throw new RoostError('USAGE', 'give a file of rules, --program, or both')
  printChange(
    session,
    await withPolicy(file, (text) => send(session, 'PUT', '/node/policy', { text, program, force: flags['force'] })),
  )
}

export async function clearNodePolicy(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  printChange(
    session,
    await send(session, 'PUT', '/node/policy', { program: '', ...(!flags['program'] && { text: '' }) }),
  )
}

function printChange(session: Session, report: NodePolicyReport): void {
  printReport(session, report)
  const parts = ['the grid policy', report.text && "this node's rules", report.program].filter(Boolean)
  session.output.progress(`new jobs on this node must pass ${parts.join(', then ')}; running jobs continue`)
}

function printReport({ output }: Session, report: Pick<PolicyReport, 'warnings'>): void {
  output.document(report)
  for (const warning of report.warnings ?? []) output.progress(`warning: ${warning}`, 'warning')
}

function printRules({ output }: Session, text: string, ifEmpty: string): void {
  if (text === '') output.progress(ifEmpty)
  else for (const line of text.trimEnd().split(/\r\n?|\n/)) output.line(line)
}

/** Calls `use` with the text of a policy file, if there is one, and adds the file's name to an error about a line. */
async function withPolicy<Result>(file: string | undefined, use: (text?: string) => Promise<Result>): Promise<Result> {
  if (file === undefined) return use()
  const text = await readTextFile(file, FILE_BYTES_MAX)
  try {
    return await use(text)
  } catch (thrown) {
    const { code, message, hint, line, column = 1 } = asRoostError(thrown)
    if (line === undefined) throw thrown
    throw new RoostError(code, `${file}:${line}:${column}: ${message}`, { cause: thrown, hint, file, line, column })
  }
}
