import type { AlertReport, DeliveryReport, RuleReport } from '../../../../plugins/monitor/alerts/schemas.ts'
import { formatDuration, href, UNKNOWN } from '../../lib/index.ts'
import { Badge, Time, type Column, type Tone } from '../../ui/index.ts'
import { subjectLink, valuesOf, type Alert } from '../overview/findings.ts'
import { Silence, Unsilence } from './silence.tsx'

const DELIVERY_TONES: Readonly<Record<DeliveryReport['state'], Tone>> = {
  sent: 'success',
  sending: 'info',
  waiting: 'warning',
  retrying: 'warning',
  failed: 'danger',
}

export const ALERT_COLUMNS: Column<Alert>[] = [
  {
    id: 'alert',
    header: 'Alert',
    grow: 3,
    cell: (alert) => (
      <a href={href(...subjectLink(alert))} title={alert.summary}>
        {alert.summary}
      </a>
    ),
    sort: ({ summary }) => summary,
  },
  {
    id: 'state',
    header: 'State',
    width: 110,
    cell: (alert) => (
      <Badge tone={toneOf(alert)} dot>
        {stateOf(alert)}
      </Badge>
    ),
    sort: stateOf,
  },
  textColumn('Severity', ({ severity }) => severity, { width: 90, optional: true }),
  textColumn('Rule', ({ rule }) => rule, { minWidth: 130, optional: true }),
  textColumn('Values', (alert) => valuesOf(alert).join(', '), { grow: 2, optional: true }),
  timeColumn('Since', ({ sinceMs }) => sinceMs),
  {
    id: 'actions',
    header: '',
    width: 130,
    align: 'right',
    cell: (alert) => alert.canSilence && alert.state !== 'resolved' && <Silence alert={alert} />,
  },
]

export const RULE_COLUMNS: Column<RuleReport>[] = [
  textColumn('Rule', ({ name }) => name, { minWidth: 150 }),
  textColumn('Condition', ({ when }) => when, { grow: 3 }),
  textColumn('On', ({ on }) => `${on}s`, { width: 100, optional: true }),
  textColumn('For', ({ forMs }) => (forMs > 0 ? formatDuration(forMs) : undefined), {
    width: 90,
    optional: true,
    sort: ({ forMs }) => forMs,
  }),
  textColumn('Severity', ({ severity }) => severity, { width: 90, optional: true }),
  textColumn('Owner', ({ owner }) => owner ?? 'built in', { optional: true }),
  textColumn('Notifies', ({ notify }) => notify.join(', '), { grow: 2, optional: true }),
]

export const SILENCE_COLUMNS: Column<AlertReport['silences'][number]>[] = [
  textColumn('Rule', ({ rule }) => rule),
  textColumn('Subject', ({ subject }) => subject ?? 'all'),
  textColumn('By', ({ by }) => by, { optional: true }),
  textColumn('Reason', ({ reason }) => reason, { grow: 2, optional: true }),
  timeColumn('Ends', ({ untilMs }) => untilMs),
  {
    id: 'actions',
    header: '',
    width: 130,
    align: 'right',
    cell: ({ ruleId, subjectId }) => <Unsilence ruleId={ruleId} subjectId={subjectId} />,
  },
]

export const DELIVERY_COLUMNS: Column<DeliveryReport>[] = [
  textColumn('Event', ({ rule, subject, event }) => (event === 'test' ? event : `${rule} ${event} on ${subject}`)),
  textColumn('To', ({ to }) => to),
  {
    id: 'state',
    header: 'State',
    width: 110,
    cell: ({ state }) => (
      <Badge tone={DELIVERY_TONES[state]} dot>
        {state}
      </Badge>
    ),
    sort: ({ state }) => state,
  },
  textColumn('Error', ({ error }) => error, { grow: 2, optional: true }),
  timeColumn('When', ({ atMs }) => atMs),
]

function stateOf({ state, silencedUntilMs }: Alert): Alert['state'] | 'silenced' {
  return silencedUntilMs && state !== 'resolved' ? 'silenced' : state
}

function toneOf(alert: Alert): Tone {
  const firing = alert.severity === 'critical' ? 'danger' : 'warning'
  return ({ firing, pending: 'info', silenced: 'neutral', resolved: 'success' } as const)[stateOf(alert)]
}

function textColumn<Row>(
  header: string,
  textOf: (row: Row) => string | undefined,
  layout: Omit<Column<Row>, 'id' | 'header' | 'cell'> = {},
): Column<Row> {
  return {
    id: header.toLowerCase(),
    header,
    cell: (row) => <span title={textOf(row)}>{textOf(row) || UNKNOWN}</span>,
    sort: textOf,
    ...layout,
  }
}

function timeColumn<Row>(header: string, timeOf: (row: Row) => number): Column<Row> {
  return {
    id: 'time',
    header,
    cell: (row) => <Time ms={timeOf(row)} />,
    sort: timeOf,
    width: 130,
    align: 'right',
    optional: true,
  }
}
