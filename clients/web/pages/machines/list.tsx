import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import type { MachineListing, MachineRow } from '../../../../node/api/index.ts'
import { formatBytes, formatCount, href, plural, useDebounced, useParam, useQuery, withQuery } from '../../lib/index.ts'
import { Button, Card, Empty, Loaded, Notice, Page, Select, Table, type Column } from '../../ui/index.ts'
import { Explanation, QueryError } from './explanation.tsx'
import { QueryBox } from './query-box.tsx'
import { LastSeen, StatusBadge } from './status-badge.tsx'
import { STATUSES, statusOf } from './status.ts'

const ERROR_ID = 'machines-query-error'
const STATUS_OPTIONS = [
  { value: '', label: 'Any state' },
  ...Object.entries(STATUSES).map(([value, { label }]) => ({ value, label })),
]

const COLUMNS: Column<MachineRow>[] = [
  { id: 'name', header: 'Name', cell: (row) => row.name, sort: (row) => row.name, grow: 1.5 },
  { id: 'state', header: 'State', cell: (row) => <StatusBadge machine={row} />, sort: statusOf, width: 130 },
  {
    id: 'seen',
    header: 'Last seen',
    cell: (row) => <LastSeen machine={row} />,
    sort: (row) => (row.state === 'alive' ? Number.MAX_SAFE_INTEGER : row.lastSeenAtMs),
    width: 92,
    optional: true,
  },
  {
    id: 'version',
    header: 'Version',
    cell: (row) => row.version ?? '–',
    sort: (row) => row.version,
    width: 74,
    optional: true,
  },
  {
    id: 'owner',
    header: 'Owner',
    cell: (row) => row.owner ?? '–',
    sort: (row) => row.owner,
    minWidth: 80,
    optional: true,
  },
  { id: 'site', header: 'Site', cell: (row) => row.site ?? '–', sort: (row) => row.site, minWidth: 70, optional: true },
  {
    id: 'cores',
    header: 'Free cores',
    cell: (row) => freeOf(row.freeCores, row.cores),
    sort: (row) => row.freeCores,
    align: 'right',
    width: 96,
  },
  {
    id: 'memory',
    header: 'Free memory',
    cell: (row) => freeOf(row.freeMemoryBytes, row.memoryBytes, formatBytes),
    sort: (row) => row.freeMemoryBytes,
    align: 'right',
    width: 156,
    optional: true,
  },
  {
    id: 'gpus',
    header: 'Free GPUs',
    cell: (row) => freeOf(row.freeGpus, row.gpus),
    sort: (row) => row.freeGpus,
    align: 'right',
    width: 96,
    optional: true,
  },
  {
    id: 'load',
    header: 'Load',
    cell: (row) => row.load?.toFixed(1) ?? '–',
    sort: (row) => row.load,
    align: 'right',
    width: 62,
    optional: true,
  },
  { id: 'labels', header: 'Labels', cell: labelsOf, grow: 1.5, minWidth: 80, optional: true },
]

export function MachineListPage(): JSX.Element {
  const [text, setText] = useParam('q')
  const [status, setStatus] = useParam('state')
  const query = useDebounced(text)
  const listing = useQuery<MachineListing>(withQuery('/machines', { q: query || undefined }), { keepPrevious: true })
  const { data } = listing
  const mistake = listing.error?.code?.startsWith('EXPRESSION_') ? listing.error : undefined
  const rows = useMemo(() => data?.machines.filter((row) => !status || statusOf(row) === status) ?? [], [data, status])
  const share = mistake || rows.length === data?.totalCount ? '' : `${formatCount(rows.length)} of `
  return (
    <Page
      title="Machines"
      actions={
        <Button icon="plus" href={href(['people'], { tab: 'tickets' })}>
          Add a machine
        </Button>
      }
    >
      <div class="toolbar">
        <QueryBox value={text} onChange={setText} errorId={mistake && ERROR_ID} />
        <Select label="State" hideLabel value={status} onChange={setStatus} options={STATUS_OPTIONS} />
        <span class="muted small machines-count" role="status">
          {data && share + plural(data.totalCount, 'machine')}
        </span>
      </div>
      {mistake ? (
        <QueryError id={ERROR_ID} query={query} error={mistake} />
      ) : (
        <Loaded query={listing}>
          {({ explanation, totalCount, isComplete }) => (
            <>
              {!isComplete && (
                <Notice tone="info">Part of the grid has not answered yet, so machines may be missing.</Notice>
              )}
              {explanation && <Explanation query={query} explanation={explanation} totalCount={totalCount} />}
              <Card flush>
                <Table
                  label="Machines"
                  rows={rows}
                  columns={COLUMNS}
                  rowKey={(row) => row.id}
                  rowHref={(row) => href(['machines', row.id])}
                  defaultSort="name"
                  empty={
                    <Empty
                      icon="search"
                      title="No machine matches"
                      action={<Button href={href(['machines'])}>Show all machines</Button>}
                    >
                      Type part of a name, or a query such as <code>{'Memory >= 16GiB'}</code>.
                    </Empty>
                  }
                />
              </Card>
            </>
          )}
        </Loaded>
      )}
    </Page>
  )
}

function freeOf(free: number | undefined, total: number, format = formatCount): JSX.Element {
  return total === 0 ? (
    <>–</>
  ) : (
    <>
      {format(free)} <span class="muted">/ {format(total)}</span>
    </>
  )
}

function labelsOf({ labels }: MachineRow): JSX.Element {
  const text = Object.entries(labels)
    .map(([name, value]) => `${name}=${String(value)}`)
    .join(', ')
  return (
    <span class="muted small" title={text}>
      {text}
    </span>
  )
}
