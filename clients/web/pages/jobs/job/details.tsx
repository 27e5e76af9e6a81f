import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import { commandText, cpuMsOf, scriptOf } from '../../../../../aem/protocol/index.ts'
import type { Job } from '../../../../../aem/service/index.ts'
import { formatBytes, formatDuration, formatTime, href, plural, type Roster } from '../../../lib/index.ts'
import { Button, Card, CopyButton, Facts, Table, type Column } from '../../../ui/index.ts'
import { Elapsed } from '../common/index.ts'
import { Source } from './source.tsx'

interface Props {
  readonly job: Job
  readonly names: Roster
}

export function Details({ job, names }: Props): JSX.Element {
  const labels = Object.entries(job.labels).map((pair) => pair.join('='))
  const directory = job.description?.stage.directory
  return (
    <div class="grid">
      <Card title="Details">
        <Facts
          items={[
            [
              'ID',
              <span class="jobs-id">
                <span class="mono">{job.id}</span>
                <CopyButton text={job.id} label="Copy the job ID" />
              </span>,
            ],
            ['Owner', <a href={href(['jobs'], { user: job.owner })}>{names.member(job.owner)}</a>],
            job.parent !== undefined && ['Parent', <a href={href(['jobs', job.parent])}>{job.parent}</a>],
            ['Submitted', `${formatTime(job.submittedAtMs)} on ${names.node(job.controller)}`],
            job.startedAtMs !== undefined &&
              job.attempt <= 1 && ['Waited', formatDuration(job.startedAtMs - job.submittedAtMs)],
            job.startedAtMs !== undefined && ['Run time', <Elapsed period={job} />],
            job.attempt > 1 && ['Attempts', job.attempt],
            job.exitCode !== undefined && ['Exit status', String(job.exitCode)],
            directory !== undefined && ['Folder', directory],
            job.branch !== undefined && ['Git branch', job.branch],
            job.commit !== undefined && [
              'Git commit',
              <span class="mono">{job.commit.replace(/(?<=^.{12})\w+/, '')}</span>,
            ],
            labels.length > 0 && [
              'Labels',
              <span class="row">
                {labels.map((q) => (
                  <a key={q} href={href(['jobs'], { q })}>
                    {q}
                  </a>
                ))}
              </span>,
            ],
          ]}
        />
      </Card>
      <Card
        title="Request"
        actions={
          job.description && (
            <Button small href={href(['jobs', 'compare'], { to: job.id })}>
              Compare with…
            </Button>
          )
        }
      >
        {job.sealed !== undefined && <p class="muted">The command cannot be shown: {job.sealed}.</p>}
        {job.description ? (
          <Request description={job.description} />
        ) : (
          <p class="muted">Only {names.member(job.owner)} can see the command and change this job.</p>
        )}
      </Card>
    </div>
  )
}

function Request({ description }: { readonly description: NonNullable<Job['description']> }): JSX.Element {
  const { run, nodes, cores, memoryBytes, gpus, limits, where, container, envFrom } = description
  const size = [
    plural(cores, 'core'),
    memoryBytes && formatBytes(memoryBytes),
    gpus?.count && plural(gpus.count, 'GPU'),
  ]
  return (
    <div class="stack">
      <Source label="Command" text={scriptOf(run) ?? commandText(run)} />
      <Facts
        items={[
          ['Resources', size.filter(Boolean).join(', ') + (nodes > 1 ? ` on each of ${nodes} machines` : '')],
          ['Time limit', limits.timeMs === undefined ? 'None' : formatDuration(limits.timeMs)],
          where !== 'true' && ['Machines', <span class="mono">{where}</span>],
          container !== undefined && ['Container', container],
          envFrom !== undefined && ['Environment', envFrom.file],
        ]}
      />
    </div>
  )
}

export function Units({ job, names }: Props): JSX.Element | null {
  const columns = useMemo(
    (): Column<Job['units'][number]>[] => [
      { id: 'unit', header: 'Unit', width: 64, cell: ({ index }) => String(index) },
      {
        id: 'machine',
        header: 'Machine',
        cell: ({ node }) => (node ? <a href={href(['machines', node])}>{names.node(node)}</a> : '–'),
      },
      { id: 'status', header: 'Status', grow: 2, cell: ({ reason, status }) => names.inText(reason) || status },
      { id: 'time', header: 'Run time', align: 'right', optional: true, cell: (unit) => <Elapsed period={unit} /> },
      {
        id: 'cpu',
        header: 'CPU time',
        align: 'right',
        optional: true,
        cell: ({ usage }) => formatDuration(usage && cpuMsOf(usage)),
      },
      {
        id: 'memory',
        header: 'Peak memory',
        align: 'right',
        optional: true,
        cell: ({ usage }) => formatBytes(usage?.memoryBytes),
      },
    ],
    [names],
  )
  if (!job.units.some(({ node }) => node)) return null
  return (
    <Card title="Units" flush>
      <Table label="Units" rows={job.units} rowKey={({ index }) => String(index)} columns={columns} />
    </Card>
  )
}
