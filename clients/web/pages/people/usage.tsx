import type { JSX } from 'preact'
import type { UsageSums } from '../../../../aem/service/index.ts'
import {
  api,
  formatBytes,
  formatCount,
  formatNumber,
  formatPercent,
  HOUR_MS,
  periodStartMs,
  useParam,
  useQuery,
} from '../../lib/index.ts'
import {
  Button,
  Card,
  download,
  Empty,
  Loaded,
  Meter,
  Notice,
  Segmented,
  Select,
  Table,
  Unanswered,
  type Column,
} from '../../ui/index.ts'
import { PERIOD_OPTIONS, type PanelProps } from './shared.tsx'

type Total = UsageSums['totals'][number]

/** Each report asks every machine. */
const POLL_MS = 15_000
const GROUPINGS = [
  { value: 'user', label: 'Member' },
  { value: 'node', label: 'Machine' },
  { value: 'day', label: 'Day' },
  { value: 'month', label: 'Month' },
] as const

export function Usage({ nameOf }: PanelProps): JSX.Element {
  const [wanted, setBy] = useParam('by', 'user')
  const [period, setPeriod] = useParam('since', '30d')
  const { value: by, label } = GROUPINGS.find(({ value }) => value === wanted) ?? GROUPINGS[0]
  const query = useQuery<UsageSums>(`usage ${by} ${period}`, {
    everyMs: POLL_MS,
    load: (signal) => api.get('/aem/usage', { query: { by, fromMs: periodStartMs(period) }, signal }),
  })
  const isDate = by === 'day' || by === 'month'
  const keyOf = ({ key }: Total): string => (isDate ? key : nameOf(key))
  const mostMs = query.data?.totals.reduce((most, { coreMs }) => Math.max(most, coreMs), 0) ?? 0
  const columns: Column<Total>[] = [
    { id: 'name', header: label, cell: keyOf, sort: keyOf },
    {
      id: 'core-hours',
      header: 'Core-hours',
      grow: 2,
      minWidth: 170,
      sort: ({ coreMs }) => coreMs,
      cell: (total) => (
        <Meter
          label={`Core-hours of ${keyOf(total)}`}
          value={total.coreMs}
          max={mostMs}
          text={hoursText(total.coreMs)}
        />
      ),
    },
    numberColumn('CPU use', ({ cpuMs, coreMs }) => cpuMs / coreMs, formatPercent),
    numberColumn('GPU-hours', ({ gpuMs = 0 }) => gpuMs, hoursText),
    numberColumn('Jobs', ({ jobsCount }) => jobsCount, formatCount),
    numberColumn('Failed units', ({ failedCount }) => failedCount, formatCount),
    numberColumn('Peak memory', ({ memoryBytes }) => memoryBytes, formatBytes),
  ]
  const exportRecords = (): Promise<void> =>
    download('usage.csv', `/aem/usage/records?format=csv&fromMs=${periodStartMs(period) ?? 0}`)
  return (
    <>
      <div class="toolbar">
        <Segmented label="Group by" value={by} onChange={setBy} options={GROUPINGS} />
        <Select hideLabel label="Period" value={period} onChange={setPeriod} options={PERIOD_OPTIONS} />
        <span class="spacer" />
        <Button icon="download" onClick={exportRecords}>
          Export CSV
        </Button>
      </div>
      <Loaded query={query}>
        {({ totals, unreached, isDegraded }) => (
          <>
            <Unanswered nodes={unreached.map(({ node }) => nameOf(node))} />
            {isDegraded && (
              <Notice tone="warning">Part of the grid could not be searched, so usage may be higher than shown.</Notice>
            )}
            <Card flush>
              <Table
                label="Usage"
                rows={totals}
                columns={columns}
                rowKey={({ key }) => key}
                defaultSort={isDate ? '-name' : '-core-hours'}
                empty={
                  <Empty icon="chart" title="No usage in this period">
                    A job is counted when its units finish.
                  </Empty>
                }
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  )
}

function hoursText(ms: number): string {
  return ms > 0 && ms < HOUR_MS / 100 ? '< 0.01' : formatNumber(ms / HOUR_MS)
}

function numberColumn(
  header: string,
  valueOf: (total: Total) => number,
  format: (value: number) => string,
): Column<Total> {
  return {
    id: header.toLowerCase(),
    header,
    align: 'right',
    optional: true,
    sort: valueOf,
    cell: (total) => format(valueOf(total)),
  }
}
