import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { JobList } from '../../../../aem/service/http/index.ts'
import type { AlertReport } from '../../../../plugins/monitor/alerts/schemas.ts'
import type { DoctorReply, MachineRow } from '../../../../node/api/index.ts'
import { api, formatCount, formatTime, href, plural, useQuery, useSession, type Query } from '../../lib/index.ts'
import { Badge, Button, Card, Message, Notice, Time } from '../../ui/index.ts'
import { Silence } from '../alerts/silence.tsx'
import { withRerunsJoined } from '../jobs/common/reruns.ts'
import { hasFailedLately, FAILED_STATES, findingsOf, type Finding } from './findings.ts'

/** How many findings are shown at first, and how many each click adds. */
const FIRST_COUNT = 6
const MORE_COUNT = 50

export function Attention({
  machines,
  active,
}: {
  machines: readonly MachineRow[]
  active: Query<JobList>
}): JSX.Element {
  const { isOwner, node } = useSession()
  const alerts = useQuery<AlertReport>('/monitor/alerts')
  const doctor = useQuery<DoctorReply>(isOwner ? '/doctor' : undefined, { everyMs: 30_000 })
  const failed = useQuery('failed jobs', { load: loadFailed, everyMs: 15_000 })
  const sources = Object.entries({
    alerts,
    'waiting jobs': active,
    'failed jobs': failed,
    ...(isOwner && { 'this machine': doctor }),
  })
  const jobs = [active, failed].flatMap(({ data }) => data?.jobs ?? [])
  const all = findingsOf(
    { machines, jobs, alerts: alerts.data, doctor: doctor.data && { ...doctor.data, machine: node.name } },
    Date.now(),
  )
  const { open = [], silenced = [] } = Object.groupBy(all, ({ alert }) =>
    alert?.silencedUntilMs ? 'silenced' : 'open',
  )
  const unchecked = sources.filter(([, { error }]) => error)
  const down = new Set(machines.filter(({ state }) => state !== 'alive').map(({ name }) => name))
  const unreached = alerts.data?.unreached?.filter(({ name }) => !down.has(name)) ?? []
  return (
    <Card title="Needs attention">
      <div class="stack">
        {unchecked.length > 0 && (
          <Notice tone="warning" title={`Could not check ${unchecked.map(([name]) => name).join(', ')}`}>
            {unchecked[0]?.[1].error?.message}
          </Notice>
        )}
        {unreached[0] && (
          <Notice tone="warning" title={`Could not check the alerts of ${plural(unreached.length, 'machine')}`}>
            {unreached[0].name}: {unreached[0].reason}
          </Notice>
        )}
        {open.length > 0 && <Findings label="Needs attention" findings={open} />}
        {open.length + unchecked.length + unreached.length === 0 && (
          <p class="muted">{sources.every(([, { data }]) => data) ? 'Nothing needs attention.' : 'Checking…'}</p>
        )}
        {silenced.length > 0 && (
          <details class="machines-details">
            <summary>{plural(silenced.length, 'silenced alert')}</summary>
            <Findings label="Silenced alerts" findings={silenced} />
          </details>
        )}
      </div>
    </Card>
  )
}

/** Loads the failed jobs. An array counts as failed only if its reruns have not repaired it, and none is under way. */
async function loadFailed(signal: AbortSignal): Promise<Pick<JobList, 'jobs'>> {
  const list = async (query: Record<string, string | number>): Promise<JobList['jobs']> =>
    (await api.get<JobList>('/aem/jobs?reserved=false&details=true', { query, signal })).jobs
  const failed = await list({ state: FAILED_STATES.join(',') })
  const arrays = failed.filter((job) => job.elements && hasFailedLately(job, Date.now()))
  if (arrays.length === 0) return { jobs: failed }
  const sinceMs = Math.floor(Math.min(...arrays.map(({ submittedAtMs }) => submittedAtMs)))
  const later = await list({ all: 'true', sinceMs })
  const jobs = await withRerunsJoined([...new Map([...failed, ...later].map((job) => [job.id, job])).values()], signal)
  return { jobs: jobs.filter(({ state }) => FAILED_STATES.includes(state)) }
}

function Findings({ label, findings }: { label: string; findings: readonly Finding[] }): JSX.Element {
  const [count, setCount] = useState(FIRST_COUNT)
  return (
    <ul class="overview-findings" aria-label={label}>
      {findings.slice(0, count).map(({ key, kind, tone, title, detail, link, sinceMs, alert, related = [] }) => (
        <li key={key}>
          <span class="overview-kind">
            <Badge tone={tone} dot>
              {kind}
            </Badge>
          </span>
          <div class="overview-finding">
            {link ? <a href={href(...link)}>{title}</a> : <Message text={title} />}
            <div class="muted small">
              {alert?.silencedUntilMs ? (
                `Silenced until ${formatTime(alert.silencedUntilMs)}`
              ) : (
                <Message text={detail} />
              )}
            </div>
            {related.length > 0 && (
              <details class="overview-related">
                <summary class="small">{plural(related.length, 'related problem')}</summary>
                <Findings label={`Related to ${title}`} findings={related} />
              </details>
            )}
          </div>
          {alert?.canSilence && <Silence alert={alert} />}
          {sinceMs !== undefined && (
            <span class="muted small">
              <Time ms={sinceMs} />
            </span>
          )}
        </li>
      ))}
      {findings.length > count && (
        <li>
          <Button small onClick={() => setCount(count + MORE_COUNT)}>
            Show more ({formatCount(findings.length - count)})
          </Button>
        </li>
      )}
    </ul>
  )
}
