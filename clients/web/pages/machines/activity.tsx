import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import type { Top, TopNode } from '../../../../aem/service/http/index.ts'
import type { MachineDetail } from '../../../../node/api/index.ts'
import { formatBytes, formatCount, href, shortId, useQuery, useRoster } from '../../lib/index.ts'
import { Button, Card, confirm, Loaded, Meter, Stat, Table, Time, Unanswered, type Column } from '../../ui/index.ts'
import type { Control } from './control.ts'
import { UsageStats } from './usage-stats.tsx'
import { formatAmount, unitsOnGpu, type RunningUnit } from './usage.ts'

type Gpu = NonNullable<TopNode['gpus']>[number] & { readonly index: number; readonly units: readonly RunningUnit[] }

const UNIT_COLUMNS: Column<RunningUnit>[] = [
  { id: 'job', header: 'Job', cell: (unit) => unit.name || shortId(unit.jobId), sort: (unit) => unit.name },
  { id: 'owner', header: 'Owner', cell: (unit) => unit.owner, sort: (unit) => unit.owner, optional: true },
  {
    id: 'cores',
    header: 'Cores used / reserved',
    cell: (unit) => share('Cores', unit.reading?.cores, unit.cores),
    sort: (unit) => unit.reading?.cores,
    minWidth: 180,
  },
  {
    id: 'memory',
    header: 'Memory used / reserved',
    cell: (unit) => share('Memory', unit.reading?.memoryBytes, unit.memoryBytes, formatBytes),
    sort: (unit) => unit.reading?.memoryBytes,
    minWidth: 220,
    optional: true,
  },
  {
    id: 'started',
    header: 'Started',
    cell: ({ startedAtMs }) => (startedAtMs ? <Time ms={startedAtMs} /> : 'starting'),
    sort: (unit) => unit.startedAtMs,
    width: 130,
    align: 'right',
    optional: true,
  },
]

const GPU_COLUMNS: Column<Gpu>[] = [
  { id: 'model', header: 'Device', cell: ({ index, model = 'GPU' }) => `${index}: ${model}` },
  {
    id: 'jobs',
    header: 'Reserved by',
    cell: ({ units, isBusy }) => units.map(({ name }) => name).join(', ') || (isBusy ? 'Busy outside roost' : 'Free'),
  },
  {
    id: 'load',
    header: 'Load',
    cell: ({ utilizationPercent: load }) =>
      load === undefined ? '–' : <Meter label="GPU load" value={load} max={100} text={`${Math.round(load)}%`} />,
  },
  {
    id: 'memory',
    header: 'Memory',
    cell: (gpu) => share('GPU memory', gpu.usedBytes, gpu.memoryBytes, formatBytes),
    minWidth: 220,
    optional: true,
  },
]

/** Shows what runs on a machine now, with what each unit has reserved next to what it uses. */
export function Activity({
  machine,
  change,
}: {
  machine: MachineDetail
  change: Control['change'] | undefined
}): JSX.Element {
  const top = useQuery<Top>(`/aem/top/nodes/${machine.id}`)
  const { member } = useRoster()
  const [sample] = top.data?.nodes ?? []
  const units = useMemo(
    () => sample?.units.map((unit) => ({ ...unit, owner: member(unit.owner) })) ?? [],
    [sample, member],
  )
  const gpus = sample?.gpus?.map((gpu, index) => ({ ...gpu, index, units: unitsOnGpu(sample, gpu.id) }))
  return (
    <>
      <div class="stats">
        <UsageStats machines={[machine]} samples={top.data?.nodes ?? []} />
        <Stat
          label="Running units"
          value={formatCount(sample?.units.length ?? machine.unitsCount)}
          detail={`Load average ${formatAmount(machine.load)}`}
        />
      </div>
      <Loaded query={top}>{({ unreached }) => <Unanswered nodes={unreached.map(() => machine.name)} />}</Loaded>
      {units.length > 0 && (
        <Card title="Running now" flush>
          <Table
            label="Running units"
            rows={units}
            columns={change ? [...UNIT_COLUMNS, evictColumn(change)] : UNIT_COLUMNS}
            rowKey={(unit) => unit.unitId}
            rowHref={(unit) => href(['jobs', unit.jobId])}
          />
        </Card>
      )}
      {gpus && (
        <Card title="GPUs" flush>
          <Table label="GPUs" rows={gpus} columns={GPU_COLUMNS} rowKey={(gpu) => gpu.id} />
        </Card>
      )}
    </>
  )
}

function evictColumn(change: Control['change']): Column<RunningUnit> {
  const evict = async ({ jobId, name }: RunningUnit): Promise<void> => {
    const message =
      'It stays off this machine for an hour, and restarts without using a retry. A job that may not run twice is cancelled.'
    if (await confirm({ title: `Evict ${name || shortId(jobId)}?`, message, confirmLabel: 'Evict' }))
      await change({ operation: 'evict', request: { jobId } })
  }
  const cell = (unit: RunningUnit): JSX.Element => (
    <Button small onClick={() => evict(unit)}>
      Evict
    </Button>
  )
  return { id: 'evict', header: 'Action', cell, width: 90, align: 'right' }
}

function share(label: string, used: number | undefined, max: number | undefined, format = formatAmount): JSX.Element {
  if (!max)
    return (
      <>
        {format(used)} <span class="muted">/ –</span>
      </>
    )
  return <Meter label={label} value={used ?? 0} max={max} text={`${format(used)} / ${format(max)}`} />
}
