import type { JSX } from 'preact'
import { useMemo, useRef, useState } from 'preact/hooks'
import { submittedIdOf } from '../../../../../aem/protocol/index.ts'
import type { JobList, JobSummary, Top } from '../../../../../aem/service/http/index.ts'
import {
  api,
  formatCount,
  href,
  isPhone,
  periodStartMs,
  RECENT_PERIODS,
  sentence,
  useParam,
  useQuery,
  useSession,
  useStore,
  type Query,
  useRoster,
  type Roster,
} from '../../../lib/index.ts'
import {
  Button,
  Card,
  Empty,
  Loaded,
  Notice,
  Page,
  SearchBox,
  Segmented,
  Select,
  Table,
  Tabs,
  Unanswered,
} from '../../../ui/index.ts'
import {
  activeRunsOf,
  JOBS_PATH,
  JOBS_SHOWN_MAX,
  liveUseByJob,
  NO_MEMBER,
  shortJobId,
  useRuns,
  withRerunsJoined,
} from '../common/index.ts'
import { BulkActions } from './bulk-actions.tsx'
import { jobColumns, runColumns } from './columns.tsx'
import { inStates, searchJobs, STATE_FILTERS, stateFilterOf, type StateFilter } from './filters.ts'

const PERIODS = [{ value: '', label: 'Any time' }, ...RECENT_PERIODS]
const VIEWS = [
  { value: '', label: 'All jobs' },
  { value: 'runs', label: 'My runs' },
]

export function ListPage(): JSX.Element {
  const { member } = useSession()
  const names = useRoster()
  const [search, setSearch] = useParam('q')
  const [state, setState] = useParam('state')
  const [user, setUser] = useParam('user')
  const [since, setSince] = useParam('since')
  const [selected, setSelected] = useState<ReadonlySet<string>>(new Set())
  const [view, setView] = useParam('view')
  const isMine = view === 'runs' && member !== undefined
  const filter = stateFilterOf(state)
  const owner = isMine ? member.id : (names.members.find(({ id }) => names.member(id) === user)?.id ?? user)
  const query = useJobs(owner, since, filter)
  const runs = useRuns(isMine ? query.data?.jobs : undefined)
  const jobs = isMine ? runs : query.data?.jobs
  const found = useMemo(() => searchJobs(jobs ?? [], search, names), [jobs, search, names])
  const rows = useMemo(() => inStates(found, filter?.states), [found, filter])
  const isNarrow = useStore(isPhone)
  const top = useQuery<Top>(
    !isNarrow && !isMine && rows.some((job) => job.state === 'running') ? '/aem/top' : undefined,
  )
  const samples = top.error ? undefined : top.data?.nodes
  const columns = useMemo(
    () =>
      isMine ? runColumns(names, isNarrow) : jobColumns(names, isNarrow, liveUseByJob(samples ?? [], submittedIdOf)),
    [names, isNarrow, isMine, samples],
  )
  const tabs = STATE_FILTERS.map(({ id, label, states }) => ({
    id,
    label,
    ...(query.data && { count: inStates(found, states).length }),
  }))
  // Jobs that a filter hides are not acted on.
  const chosen = selected.size === 0 ? [] : rows.filter(({ id }) => selected.has(id))
  const owners = names.members.map(({ id }) => ({
    value: id,
    label: names.member(id) + (id === member?.id ? ' (you)' : ''),
  }))
  const submit = (
    <Button variant="primary" icon="plus" href="/jobs/new" disabledReason={member ? undefined : NO_MEMBER}>
      New job
    </Button>
  )
  return (
    <Page
      title="Jobs"
      actions={
        <>
          {member && (
            <Button icon="file" href="/jobs/history">
              History of a file
            </Button>
          )}
          {submit}
        </>
      }
    >
      <div class="toolbar">
        {member && <Segmented label="View" value={isMine ? 'runs' : ''} onChange={setView} options={VIEWS} />}
        <SearchBox
          label="Search jobs"
          placeholder={isMine ? 'Command, folder, branch or ID' : 'Name, ID, machine or label=value'}
          value={search}
          onChange={setSearch}
        />
        {!isMine && (
          <Select
            label="Owner"
            hideLabel
            value={owner}
            onChange={setUser}
            options={[{ value: '', label: 'All owners' }, ...owners]}
          />
        )}
        <Select label="Submitted" hideLabel value={since} onChange={setSince} options={PERIODS} />
        {chosen.length > 0 && <CompareButton jobs={chosen} />}
        {chosen.length > 0 && <BulkActions jobs={chosen.flatMap(activeRunsOf)} />}
      </div>
      <Tabs label="State" value={filter?.id ?? ''} onChange={setState} tabs={tabs}>
        <Loaded query={query}>
          {(list) => (
            <div class="stack">
              <Gaps list={list} names={names} />
              <Card flush>
                <Table
                  label="Jobs"
                  rows={rows}
                  rowKey={idOf}
                  rowHref={({ id }) => href(['jobs', id])}
                  columns={columns}
                  defaultSort="-submitted"
                  selected={selected}
                  onSelect={setSelected}
                  empty={
                    search || state || user || since ? (
                      <NoMatches search={search.trim()} view={view} />
                    ) : (
                      <NoJobs list={list} />
                    )
                  }
                />
              </Card>
            </div>
          )}
        </Loaded>
      </Tabs>
    </Page>
  )
}

function CompareButton({ jobs }: { readonly jobs: readonly JobSummary[] }): JSX.Element {
  const { member } = useSession()
  const [from, to] = jobs.toSorted((one, other) => one.submittedAtMs - other.submittedAtMs).map(idOf)
  const canCompare = jobs.length === 2 && jobs.every(({ owner }) => owner === member?.id)
  return (
    <Button
      href={href(['jobs', 'compare'], { from, to })}
      disabledReason={canCompare ? undefined : 'Select two of your own jobs.'}
    >
      Compare
    </Button>
  )
}

function idOf({ id }: JobSummary): string {
  return id
}

/** Loads the jobs in all states. If that list is cut, it adds the older ones in the chosen states. */
function useJobs(user: string, period: string, filter: StateFilter | undefined): Query<JobList> {
  const last = useRef<JobList | undefined>(undefined)
  const state = filter?.states?.join()
  const load = async (signal: AbortSignal): Promise<JobList> => {
    const query = { user: user || undefined, sinceMs: periodStartMs(period) }
    const list = (last.current = await api.get<JobList>(JOBS_PATH, { query, signal }))
    const older =
      list.isWhole || !state ? [] : (await api.get<JobList>(JOBS_PATH, { query: { ...query, state }, signal })).jobs
    // During a failover, two controllers can also list the same job.
    const jobs = withNamedDependencies(new Map([...list.jobs, ...older].map((job) => [job.id, job])))
    return { ...list, jobs: await withRerunsJoined(jobs, signal) }
  }
  // A long list takes megabytes, so it is refreshed less often.
  const everyMs = (last.current?.jobs.length ?? 0) > 1_000 ? 10_000 : 2_000
  return useQuery(`jobs ${user} ${period} ${last.current?.isWhole === false ? state : undefined}`, {
    load,
    everyMs,
    keepPrevious: true,
  })
}

/** Replaces the ids in reasons such as "starts after job ID" with the jobs' names. */
function withNamedDependencies(jobs: ReadonlyMap<string, JobSummary>): JobSummary[] {
  const named = (reason: string, { job }: { readonly job: string }): string =>
    reason.replace(shortJobId(job), (id) => jobs.get(job)?.name || id)
  return Array.from(jobs.values(), (job) => (job.after ? { ...job, reason: job.after.reduce(named, job.reason) } : job))
}

function Gaps({
  list: { jobs, isWhole, isStale, unreached },
  names,
}: {
  readonly list: JobList
  readonly names: Roster
}): JSX.Element {
  const logs = unreached.filter(({ code }) => code === 'GROUP_UNREACHABLE')
  return (
    <>
      <Unanswered
        nodes={unreached.filter((one) => !logs.includes(one)).map(({ node, name }) => name ?? names.node(node))}
      />
      {isStale && logs.length === 0 && (
        <Notice tone="warning" title="Some jobs may be out of date">
          Their controller cannot be reached, so the list shows what this machine has.
        </Notice>
      )}
      {logs.map(({ node, reason, hasLocalCopy }) => (
        <Notice
          key={node}
          tone="warning"
          title={hasLocalCopy ? 'Some jobs may be out of date' : 'Some jobs are missing'}
        >
          {sentence(names.inText(reason))}
        </Notice>
      ))}
      {!isWhole && (
        <Notice tone="info" title="Older jobs are not listed">
          {jobs.length >= JOBS_SHOWN_MAX
            ? `The list holds the newest ${formatCount(JOBS_SHOWN_MAX)} jobs. Choose a state or an owner to see older ones.`
            : 'They have been archived, or their machine runs a version that lists only 1,000. Search for an ID to open one.'}
        </Notice>
      )}
    </>
  )
}

function NoMatches({ search, view }: { readonly search: string; readonly view: string }): JSX.Element {
  const actions = (
    <div class="row">
      <Button href={href(['jobs'], { view: view || undefined })}>Clear filters</Button>
      {/^[\da-z]{6,26}(_\d+)?$/i.test(search) && <Button href={href(['jobs', search])}>Open as a job ID</Button>}
    </div>
  )
  return (
    <Empty icon="search" title="No jobs match" action={actions}>
      Try other words, or another state.
    </Empty>
  )
}

function NoJobs({ list }: { readonly list: JobList }): JSX.Element {
  return (
    <Empty
      icon="jobs"
      title={list.unreached.length > 0 ? 'No jobs on the machines that answered' : 'No jobs yet'}
      command="roost run -- hostname"
    >
      Choose New job, or start one from a terminal.
    </Empty>
  )
}
