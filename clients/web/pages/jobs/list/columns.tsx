import type { JSX } from 'preact'
import { describeEstimate, isFinal, JOB_STATES } from '../../../../../aem/protocol/index.ts'
import type { JobSummary } from '../../../../../aem/service/index.ts'
import { formatCount } from '../../../lib/index.ts'
import { Time, type Column } from '../../../ui/index.ts'
import { ArrayBar, Elapsed, shortJobId, StateBadge, type Names } from '../common/index.ts'

/** Returns the list's columns. A narrow list has none for details, so a running array's bar replaces its state. */
export function jobColumns(names: Names, isNarrow: boolean): Column<JobSummary>[] {
  const ownerOf = ({ owner }: JobSummary): string => names.member(owner)
  return [
    { id: 'name', header: 'Name', grow: 2, cell: ({ name, id }) => name.trim() || id, sort: ({ name }) => name },
    {
      id: 'state',
      header: 'State',
      width: 116,
      cell: ({ state, elements }) =>
        isNarrow && elements && state === 'running' ? (
          <div class="jobs-progress">
            <ArrayBar counts={elements} />
          </div>
        ) : (
          <StateBadge state={state} />
        ),
      sort: ({ state }) => JOB_STATES.indexOf(state),
    },
    { id: 'status', header: 'Details', grow: 3, optional: true, cell: (job) => statusOf(job, names) },
    { id: 'owner', header: 'Owner', minWidth: 80, optional: true, cell: ownerOf, sort: ownerOf },
    {
      id: 'id',
      header: 'ID',
      width: 112,
      optional: true,
      cell: ({ id }) => <span class="mono muted">{shortJobId(id)}</span>,
    },
    {
      id: 'time',
      header: 'Run time',
      width: 112,
      align: 'right',
      optional: true,
      cell: (job) => <Elapsed period={job} />,
      sort: ({ startedAtMs, endedAtMs = Date.now() }) => startedAtMs && endedAtMs - startedAtMs,
    },
    {
      id: 'submitted',
      header: 'Submitted',
      width: 128,
      align: 'right',
      optional: true,
      cell: ({ submittedAtMs }) => <Time ms={submittedAtMs} />,
      sort: ({ submittedAtMs }) => submittedAtMs,
    },
  ]
}

function statusOf(
  { elements, state, reason, nodes = [], unitsCount, estimate }: JobSummary,
  names: Names,
): JSX.Element {
  if (elements) {
    const sum = (states: readonly JobSummary['state'][]): string =>
      formatCount(states.reduce((total, one) => total + (elements[one] ?? 0), 0))
    return (
      <div class="jobs-progress">
        <ArrayBar counts={elements} />
        <span class="small muted">
          {sum(JOB_STATES.filter(isFinal))} of {sum(JOB_STATES)}
        </span>
      </div>
    )
  }
  const isRoutine =
    nodes.length > 0 && (state === 'done' || (state === 'running' && !/suspended|paused|cancel|lost/.test(reason)))
  const others = unitsCount > nodes.length ? ` and ${unitsCount - nodes.length} more` : ''
  const text = isRoutine ? `on ${nodes.map(names.node).join(', ')}${others}` : names.inText(reason)
  const start = estimate && describeEstimate(estimate, Date.now())
  return (
    <span class="muted" title={start ? `${text}; ${start}` : text}>
      {estimate?.atMs === undefined ? text : start}
    </span>
  )
}
