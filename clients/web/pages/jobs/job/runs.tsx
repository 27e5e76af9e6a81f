import type { JSX } from 'preact'
import { JOB_STATES } from '../../../../../aem/protocol/index.ts'
import type { JobSummary } from '../../../../../aem/service/index.ts'
import { formatCount, href } from '../../../lib/index.ts'
import { Card, Table, Time, type Column } from '../../../ui/index.ts'
import { shortJobId } from '../common/index.ts'

/** Lists an array and its partial reruns, each with its own outcome. */
export function Runs({ id, runs }: { readonly id: string; readonly runs: readonly JobSummary[] }): JSX.Element {
  const columns: Column<JobSummary>[] = [
    {
      id: 'run',
      header: 'Run',
      minWidth: 170,
      cell: (run) => (
        <>
          <span class="mono">{shortJobId(run.id)}</span>
          {run.id === id && <span class="muted"> (below)</span>}
        </>
      ),
    },
    {
      id: 'elements',
      header: 'Elements',
      grow: 2,
      cell: ({ elements = {} }) =>
        JOB_STATES.flatMap((state) => (elements[state] ? `${formatCount(elements[state])} ${state}` : [])).join(', '),
    },
    {
      id: 'submitted',
      header: 'Submitted',
      align: 'right',
      optional: true,
      cell: ({ submittedAtMs }) => <Time ms={submittedAtMs} />,
    },
  ]
  return (
    <Card flush title="Runs" description="The newest run of each element counts.">
      <Table
        label="Runs"
        rows={runs}
        rowKey={(run) => run.id}
        rowHref={(run) => href(['jobs', run.id])}
        columns={columns}
      />
    </Card>
  )
}
