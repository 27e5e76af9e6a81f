import type { JSX } from 'preact'
import { describeEstimate, hasUnfetchedResults, JOB_STATES } from '../../../../../aem/protocol/index.ts'
import type { JobSummary } from '../../../../../aem/service/index.ts'
import { formatCount, UNKNOWN, type Roster } from '../../../lib/index.ts'
import { Time, type Column } from '../../../ui/index.ts'
import { formatAmount } from '../../machines/usage.ts'
import { progressText } from '../common/whole-array.ts'
import { activeRunsOf, ArrayBar, Elapsed, folderName, shortJobId, StateBadge, type LiveUse } from '../common/index.ts'

/** Returns the list's columns. A narrow list has none for details, so a running array's bar replaces its state. */
export function jobColumns(names: Roster, isNarrow: boolean, uses: ReadonlyMap<string, LiveUse>): Column<JobSummary>[] {
  const ownerOf = ({ owner }: JobSummary): string => names.member(owner)
  const useOf = (job: JobSummary): LiveUse | undefined =>
    job.state === 'running' ? uses.get(activeRunsOf(job).at(-1)!.id) : undefined
  return [
    {
      id: 'name',
      header: 'Name',
      grow: 2,
      minWidth: 150,
      cell: ({ name, id }) => name.trim() || id,
      sort: ({ name }) => name,
    },
    {
      id: 'state',
      header: 'State',
      width: isNarrow ? 116 : 188,
      cell: ({ state, status, elements }) =>
        isNarrow && elements && status === 'running' ? (
          <div class="jobs-progress">
            <ArrayBar counts={elements} />
          </div>
        ) : (
          <StateBadge state={state} status={status} />
        ),
      sort: ({ state }) => JOB_STATES.indexOf(state),
    },
    { id: 'status', header: 'Details', grow: 3, optional: true, cell: (job) => statusOf(job, names) },
    { id: 'owner', header: 'Owner', minWidth: 80, optional: true, cell: ownerOf, sort: ownerOf },
    resourceColumn('cores', 'Cores', useOf),
    resourceColumn('gpus', 'GPUs', useOf),
    {
      id: 'id',
      header: 'ID',
      width: 96,
      optional: true,
      cell: ({ id }) => <span class="mono muted">{shortJobId(id)}</span>,
    },
    {
      id: 'time',
      header: 'Run time',
      width: 100,
      align: 'right',
      optional: true,
      cell: (job) => <Elapsed period={job} />,
      sort: ({ startedAtMs, endedAtMs = Date.now() }) => startedAtMs && endedAtMs - startedAtMs,
    },
    {
      id: 'submitted',
      header: 'Submitted',
      width: 108,
      align: 'right',
      optional: true,
      cell: ({ submittedAtMs }) => <Time ms={submittedAtMs} />,
      sort: ({ submittedAtMs }) => submittedAtMs,
    },
  ]
}

/** Returns the columns of the member's own runs, which tell them apart by what they ran and from where. */
export function runColumns(names: Roster, isNarrow: boolean): Column<JobSummary>[] {
  const shared = (id: string): Column<JobSummary> =>
    jobColumns(names, isNarrow, new Map()).find((one) => one.id === id)!
  const commandOf = ({ run, name, id }: JobSummary): string => run?.command ?? (name.trim() || id)
  const placeOf = ({ run }: JobSummary): string =>
    [folderName(run?.directory), run?.branch].filter(Boolean).join(' on ')
  const noteOf = (job: JobSummary): string => {
    const name = commandOf(job).includes(job.name) ? '' : job.name
    const narrow = isNarrow ? [hasUnfetchedResults(job) && 'unfetched', placeOf(job)] : []
    return [...narrow, name, job.elements && progressText(job.elements)].filter(Boolean).join(' · ')
  }
  return [
    {
      id: 'command',
      header: 'Command',
      grow: 3,
      minWidth: 150,
      cell: (job) => <Lines first={commandOf(job)} second={noteOf(job)} />,
      sort: commandOf,
    },
    { ...shared('state'), width: isNarrow ? 116 : 132 },
    {
      id: 'folder',
      header: 'Folder',
      optional: true,
      cell: ({ run }) => (run?.directory ? <span title={run.directory}>{folderName(run.directory)}</span> : UNKNOWN),
      sort: ({ run }) => run?.directory,
    },
    {
      id: 'branch',
      header: 'Branch',
      minWidth: 80,
      optional: true,
      cell: ({ run }) => run?.branch ?? UNKNOWN,
      sort: ({ run }) => run?.branch,
    },
    {
      id: 'results',
      header: 'Results',
      width: 88,
      optional: true,
      cell: (job) =>
        hasUnfetchedResults(job) ? (
          'unfetched'
        ) : (
          <span class="muted">{job.results?.isFetched ? 'fetched' : UNKNOWN}</span>
        ),
      sort: (job) => Number(!hasUnfetchedResults(job)),
    },
    shared('id'),
    shared('submitted'),
  ]
}

function Lines({ first, second }: { readonly first: string; readonly second: string | undefined }): JSX.Element {
  return (
    <span class="jobs-two-lines" title={second ? `${first}\n${second}` : first}>
      <span class="truncate">{first}</span>
      {second && <span class="truncate small muted">{second}</span>}
    </span>
  )
}

/** Shows what a running job uses and has reserved, and what any other job requests. */
function resourceColumn(
  id: 'cores' | 'gpus',
  header: string,
  useOf: (job: JobSummary) => LiveUse | undefined,
): Column<JobSummary> {
  const amountOf = (job: JobSummary): number | undefined =>
    useOf(job)?.[id].reserved || (job.perUnit && job.perUnit[id] * (job.elements ? 1 : job.unitsCount))
  const cell = (job: JobSummary): JSX.Element | string => {
    const [amount, use] = [amountOf(job), useOf(job)?.[id]]
    if (!amount) return UNKNOWN
    if (use?.used === undefined)
      return (
        <span class="muted" title="Requested">
          {formatCount(amount)}
          {job.elements && !use && ' each'}
        </span>
      )
    return (
      <span title={`${formatAmount(use.used)} in use, ${formatCount(amount)} reserved`}>
        {formatAmount(use.used)} <span class="muted">/ {formatCount(amount)}</span>
      </span>
    )
  }
  return { id, header, cell, sort: amountOf, width: id === 'cores' ? 80 : 64, align: 'right', optional: true }
}

function statusOf(
  { elements, status, reason, nodes = [], unitsCount, estimate }: JobSummary,
  names: Roster,
): JSX.Element {
  if (elements) {
    return (
      <div class="jobs-counts">
        <div class="small muted truncate" title={progressText(elements)}>
          {progressText(elements)}
        </div>
        <ArrayBar counts={elements} />
      </div>
    )
  }
  const isRoutine = nodes.length > 0 && (status === 'done' || (status === 'running' && !/restarting|lost/.test(reason)))
  const others = unitsCount > nodes.length ? ` and ${unitsCount - nodes.length} more` : ''
  const text = isRoutine ? `on ${nodes.map(names.node).join(', ')}${others}` : names.inText(reason)
  const start = estimate && describeEstimate(estimate, Date.now())
  return (
    <span class="muted" title={start ? `${text}; ${start}` : text}>
      {estimate?.atMs === undefined ? text : start}
    </span>
  )
}
