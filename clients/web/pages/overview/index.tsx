import type { JSX } from 'preact'
import type { JobList, Top } from '../../../../aem/service/http/index.ts'
import type { MachineListing } from '../../../../node/api/index.ts'
import { formatCount, href, plural, useQuery, useSession } from '../../lib/index.ts'
import { Button, Loaded, Page, Stat } from '../../ui/index.ts'
import { History } from '../machines/history.tsx'
import { STATUSES, statusOf } from '../machines/status.ts'
import { UsageStats } from '../machines/usage-stats.tsx'
import { Attention } from './attention.tsx'
import { isWaiting } from './findings.ts'
import { MachineMap } from './machine-map.tsx'
import { NextSteps } from './next-steps.tsx'

export function Main(): JSX.Element {
  const { member } = useSession()
  const listing = useQuery<MachineListing>('/machines')
  const top = useQuery<Top>('/aem/top')
  const active = useQuery<JobList>('/aem/jobs?reserved=false&details=true&limit=10000')
  const samples = top.data?.nodes ?? []
  return (
    <Page
      title="Overview"
      actions={
        member && (
          <Button variant="primary" icon="plus" href={href(['jobs', 'new'])}>
            New job
          </Button>
        )
      }
    >
      <Loaded query={listing}>
        {({ machines, isComplete }) => {
          const upCount = machines.filter(({ state }) => state === 'alive').length
          const states = Array.from(Map.groupBy(machines, statusOf)).flatMap(([status, { length }]) =>
            status === 'up' ? [] : `${formatCount(length)} ${STATUSES[status].label.toLowerCase()}`,
          )
          return (
            <>
              {isComplete && machines.length === 1 && machines[0] && <NextSteps machine={machines[0]} />}
              <div class="stats">
                <Stat
                  label="Machines up"
                  value={`${formatCount(upCount)} of ${formatCount(machines.length)}`}
                  detail={states.join(', ') || 'None down or draining'}
                />
                <JobsStat list={active.data} />
                <UsageStats machines={machines} samples={samples} />
              </div>
              {top.data && samples.length < upCount && (
                <p class="muted small">
                  Reserved and used amounts cover {formatCount(samples.length)} of the {plural(upCount, 'machine')} that
                  are up.
                </p>
              )}
              <Attention machines={machines} active={active} />
              <History title="Capacity and use" />
              <MachineMap machines={machines} samples={samples} />
            </>
          )
        }}
      </Loaded>
    </Page>
  )
}

function JobsStat({ list }: { list: JobList | undefined }): JSX.Element {
  const { running = [], ...others } = Object.groupBy(
    list?.jobs.filter(({ state }) => state === 'running') ?? [],
    ({ status }) => status.replace(/^running, |, .*/, ''),
  )
  const stalled = Object.entries(others).map(([status, jobs = []]) => `${formatCount(jobs.length)} ${status}`)
  const waiting = list && `${list.isWhole ? '' : 'At least '}${formatCount(list.jobs.filter(isWaiting).length)} waiting`
  return (
    <Stat
      label="Jobs running"
      value={formatCount(list && running.length)}
      detail={waiting && [waiting, ...stalled].join(', ')}
    />
  )
}
