import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { agoText, durationText, oneLine, warnMissingNodes } from '../../../../lib/terminal/index.ts'
import { fetchReport } from './requests.ts'

export const NOTIFY_HINT = '`roost alerts notify --mail ADDRESS`, `--webhook URL` or `--command COMMAND`'

/** Implements `roost alerts ls`. */
export async function list(context: CommandContext, { all }: { readonly all?: true }): Promise<void> {
  const { output } = context
  const report = await fetchReport(context)
  const alerts = report.alerts.filter(({ state }) => all || state !== 'resolved')
  output.document({ ...report, alerts })
  warnMissingNodes(output, report.unreached)
  const rows = alerts.map(({ rule, subject, state, severity, sinceMs, silencedUntilMs, values }) => ({
    rule,
    subject,
    state: silencedUntilMs === undefined ? state : `${state}, silenced`,
    severity,
    since: agoText(sinceMs),
    values: Object.entries(values)
      .map((entry) => entry.join(' = '))
      .join(', '),
  }))
  printTable(context, rows, `no alerts; rules: ${report.rules.map(({ name }) => name).join(', ') || 'none'}`)
  for (const { rule, subject, untilMs, by, reason } of report.silences) {
    const left = durationText(Math.max(0, untilMs - Date.now()))
    output.line(
      oneLine(
        `${by} silenced ${rule}${subject ? ` on ${subject}` : ''} for another ${left}${reason ? `: ${reason}` : ''}`,
      ),
    )
  }
  const stuck = report.deliveries.filter(({ event, error }) => event !== 'test' && error)
  if (stuck[0])
    output.progress(
      oneLine(`undelivered notifications: ${stuck.length} (${stuck[0].error}); see \`roost alerts log\``),
      'warning',
    )
  if (report.rules.every(({ notify }) => notify.length === 0)) output.progress(`to be notified, run ${NOTIFY_HINT}`)
}

/** Implements `roost alerts rules`. */
export async function rules(context: CommandContext): Promise<void> {
  const report = await fetchReport(context)
  context.output.document({ rules: report.rules })
  const rows = report.rules.map(({ name, owner = 'built in', on, when, forMs, clear = '', cooldownMs, notify }) => ({
    ...{ name, owner, on, when },
    for: durationText(forMs),
    clear,
    cooldown: durationText(cooldownMs),
    notify: notify.join(', '),
  }))
  printTable(context, rows, 'no rules')
}

/** Implements `roost alerts log`. */
export async function log(context: CommandContext): Promise<void> {
  const { deliveries, unreached } = await fetchReport(context)
  context.output.document({ deliveries, unreached })
  warnMissingNodes(context.output, unreached)
  const rows = deliveries.map(({ atMs, rule, subject, event, to, state, attemptsCount, node = '', error = '' }) => ({
    when: agoText(atMs),
    ...{ rule, subject, event, to, state, attempts: String(attemptsCount), node, error },
  }))
  printTable(context, rows, 'no notifications in the last two days')
}

function printTable({ output }: CommandContext, rows: readonly Record<string, string>[], ifEmpty: string): void {
  if (!rows[0]) return output.line(ifEmpty)
  const printable = rows.map((row) =>
    Object.fromEntries(Object.entries(row).map(([key, cell]) => [key, oneLine(cell)])),
  )
  output.table(printable, Object.keys(rows[0]))
}
