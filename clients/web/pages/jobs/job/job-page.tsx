import type { JSX } from 'preact'
import { useMemo, useRef, useState } from 'preact/hooks'
import { isFinal, parseElementId, submittedIdOf } from '../../../../../aem/protocol/index.ts'
import type { Job } from '../../../../../aem/service/index.ts'
import { api, href, sentence, useParam, useQuery, useSession, type Query, useRoster } from '../../../lib/index.ts'
import { Button, Card, Empty, Loaded, Notice, Page, Tabs } from '../../../ui/index.ts'
import { groupsOfRuns, shortJobId, StateBadge, SubmitWarnings, useWholeArray } from '../common/index.ts'
import { Logs, StderrTail } from '../logs/index.ts'
import { Actions } from './actions.tsx'
import { Charts } from './charts.tsx'
import { Dependencies } from './dependencies.tsx'
import { Details, Units } from './details.tsx'
import { Elements, OneElement } from './elements.tsx'
import { WithHistory } from './history.tsx'
import { LiveStats } from './live-stats.tsx'
import { Results } from './results.tsx'
import { Runs } from './runs.tsx'
import { JobTerminal } from './terminal.tsx'
import { Timeline } from './timeline.tsx'
import { WhyItWaits } from './why.tsx'

const CRUMBS = [{ label: 'Jobs', href: '/jobs' }]
const TABS = [
  { id: 'overview', label: 'Overview' },
  { id: 'logs', label: 'Logs' },
  { id: 'timeline', label: 'Timeline' },
  { id: 'charts', label: 'Charts' },
  { id: 'results', label: 'Results' },
]

/** Shows the job with this id, id prefix or number. */
export function JobPage({ name }: { readonly name: string }): JSX.Element {
  const last = useRef<Job | undefined>(undefined)
  const load = async (signal: AbortSignal): Promise<Job> => {
    if (last.current && !last.current.isStale && isFinal(last.current.state)) return last.current
    const asked = last.current?.id ?? name
    const job = await api.get<Job>(`/aem/jobs/${encodeURIComponent(asked)}`, { signal })
    // Only a request with the full id is signed, and so gets the owner's view.
    return (last.current = job.id === asked ? job : await api.get<Job>(`/aem/jobs/${job.id}`, { signal }))
  }
  const query = useQuery(`job ${name}`, { load, everyMs: 1_500 })
  if (query.data) return <JobView job={query.data} query={query} />
  return (
    <Page title="Job" crumbs={CRUMBS}>
      {query.error?.code === 'JOB_NOT_FOUND' ? (
        <Card>
          <Empty icon="search" title="No such job" action={<Button href="/jobs">Show all jobs</Button>}>
            {sentence(query.error.message)}
          </Empty>
        </Card>
      ) : (
        <Loaded query={query}>{() => null}</Loaded>
      )}
    </Page>
  )
}

function JobView({ job, query }: { readonly job: Job; readonly query: Query<Job> }): JSX.Element {
  const names = useRoster()
  const isOwn = useSession().member?.id === job.owner
  const [chosen, setTab] = useParam('tab', 'overview')
  const [hasTerminal, setHasTerminal] = useState(false)
  const tab = TABS.some(({ id }) => id === chosen) ? chosen : 'overview'
  const element = parseElementId(job.id)?.element
  const name = job.name.trim() || shortJobId(job.id)
  const runs = useWholeArray(job)
  const joined = runs.data ?? undefined
  const { state, status, reason } = joined ?? job
  const groups = useMemo(() => joined?.whole?.groups ?? groupsOfRuns([job]), [joined, job])
  const panel = (): JSX.Element => {
    if (!isOwn && (tab === 'logs' || tab === 'results'))
      return (
        <Card>
          <Empty icon="shield" title="Private">
            Only {names.member(job.owner)} can read this job's {tab}.
          </Empty>
        </Card>
      )
    if (tab === 'charts') return <Charts job={job} />
    if (tab === 'results') return <Results job={{ ...job, state, status }} />
    if (tab === 'overview')
      return (
        <div class="stack">
          <SubmitWarnings id={job.id} />
          {job.state === 'running' && <LiveStats job={job} />}
          <WhyItWaits job={job} names={names} />
          {isOwn && <StderrTail job={job} groups={groups} names={names} />}
          {job.array && <Elements groups={groups} />}
          {joined?.whole && <Runs id={job.id} runs={joined.whole.runs} />}
          <Dependencies job={job} />
          <Details job={job} names={names} />
          <Units job={job} names={names} />
        </div>
      )
    const View = tab === 'logs' ? Logs : Timeline
    const show = (one: Job): JSX.Element => (
      <WithHistory key={one.id} job={one}>
        {(history) => <View job={one} names={names} {...history} />}
      </WithHistory>
    )
    return job.array ? <OneElement groups={groups}>{show}</OneElement> : show(job)
  }
  return (
    <Page
      title={element === undefined ? name : `${name} [${element}]`}
      crumbs={
        element === undefined ? CRUMBS : [...CRUMBS, { label: name, href: href(['jobs', submittedIdOf(job.id)]) }]
      }
      badge={<StateBadge state={state} status={status} />}
      description={sentence(names.inText(reason))}
      actions={<Actions job={job} joined={joined} groups={groups} onTerminal={() => setHasTerminal(true)} />}
    >
      {hasTerminal && <JobTerminal job={job} names={names} onClose={() => setHasTerminal(false)} />}
      {job.isStale && (
        <Notice tone="warning" title="This may be out of date">
          The job's controller cannot be reached, so this page shows what this machine has.
          {job.staleReason && ` It waits because ${job.staleReason}.`}
        </Notice>
      )}
      {runs.error && (
        <Notice tone="warning" title="Could not look for reruns">
          {sentence(runs.error.message)}
        </Notice>
      )}
      {job.warning && <Notice tone="warning">{sentence(names.inText(job.warning.text))}</Notice>}
      <Tabs label="Job" value={tab} onChange={setTab} tabs={TABS}>
        <Loaded query={query}>{panel}</Loaded>
      </Tabs>
    </Page>
  )
}
