import type { JobSummary } from '../../../../aem/service/http/index.ts'
import type { AlertReport } from '../../../../plugins/monitor/alerts/schemas.ts'
import type { DoctorReply, MachineRow } from '../../../../node/api/index.ts'
import { formatDuration, plural, shortId } from '../../lib/format.ts'

/** How long a job may wait before it counts as stuck, and how long a failure stays listed. */
const STUCK_MS = 600_000
const FAILED_MS = 86_400_000
/** More findings of one kind are merged into one, so that they cannot bury the others. */
const ALIKE_COUNT_MAX = 3

export const FAILED_STATES: readonly string[] = ['failed', 'timeout', 'lost']

export type Alert = AlertReport['alerts'][number]

export interface Finding {
  readonly key: string
  readonly kind: 'Alert' | 'Machine' | 'Doctor' | 'Job'
  readonly tone: 'danger' | 'warning'
  readonly title: string
  readonly detail: string
  readonly link?: readonly [path: string[], query?: Record<string, string>]
  readonly sinceMs?: number | undefined
  readonly alert?: Alert
}

export interface Sources {
  readonly machines: readonly MachineRow[]
  readonly jobs: readonly JobSummary[]
  readonly alerts: Pick<AlertReport, 'alerts' | 'deliveries'> | undefined
  readonly doctor: (DoctorReply & { readonly machine: string }) | undefined
}

/** Returns what needs attention, most serious first. It includes silenced alerts. */
export function findingsOf({ machines, jobs, alerts, doctor }: Sources, nowMs: number): Finding[] {
  const firing = alerts?.alerts.filter(({ state }) => state === 'firing') ?? []
  const reported = new Set(firing.filter(({ ruleId }) => ruleId === 'machine-gone').map(({ subjectId }) => subjectId))
  return [
    ...firing.map(alertFinding),
    ...machineFindings(
      machines.filter(({ id }) => !reported.has(id)),
      nowMs,
    ),
    ...deliveryFindings(alerts?.deliveries ?? []),
    ...(doctor ? doctorFindings(doctor) : []),
    ...jobFindings(jobs, nowMs),
  ].sort((one, other) => Number(other.tone === 'danger') - Number(one.tone === 'danger'))
}

export function isWaiting({ state }: JobSummary): boolean {
  return ['submitted', 'queued', 'matched', 'staging-in'].includes(state)
}

function alertFinding(alert: Alert): Finding {
  const { ruleId, rule, subjectId, subject, on, severity, summary, values, sinceMs } = alert
  return {
    key: `${ruleId} ${subjectId}`,
    kind: 'Alert',
    tone: severity === 'critical' ? 'danger' : 'warning',
    title: summary,
    detail: [`Rule ${rule}`, ...Object.entries(values).map(([name, value]) => `${name} = ${value}`)].join(', '),
    link: on === 'machine' ? [['machines', subjectId]] : [['files'], { volume: subject, tab: 'copies' }],
    sinceMs,
    alert,
  }
}

function deliveryFindings(deliveries: AlertReport['deliveries']): Finding[] {
  const undelivered = deliveries.filter(({ state }) => state !== 'sent' && state !== 'sending')
  return Array.from(
    Map.groupBy(undelivered, ({ to }) => to),
    ([to, alike]) => ({
      key: `delivery ${to}`,
      kind: 'Alert',
      tone: 'warning',
      title: `${plural(alike.length, 'notification')} not delivered to ${to}`,
      detail: alike.at(-1)?.error ?? 'See `roost alerts`.',
    }),
  )
}

function machineFindings(machines: readonly MachineRow[], nowMs: number): Finding[] {
  return Object.entries({ dead: 'down', suspect: 'not answering' }).flatMap(([state, text]) => {
    const findings = machines
      .filter((machine) => machine.state === state && !machine.isAway)
      .map(({ id, name, owner, sinceMs }): Finding => ({
        key: id,
        kind: 'Machine',
        tone: state === 'dead' ? 'danger' : 'warning',
        title: `${name} is ${text}`,
        detail: `Check its power and network.${owner ? ` It belongs to ${owner}.` : ''}`,
        link: [['machines', id]],
        sinceMs: sinceMs === undefined ? undefined : nowMs - sinceMs,
      }))
    return merged(findings, `${plural(findings.length, 'machine')} are ${text}`, [['machines'], { state }])
  })
}

function doctorFindings({ checks, machine }: NonNullable<Sources['doctor']>): Finding[] {
  return checks
    .filter(({ state }) => state !== 'ok')
    .map(({ name, state, detail, hint }) => ({
      key: `doctor ${name} ${detail}`,
      kind: 'Doctor',
      tone: state === 'failed' ? 'danger' : 'warning',
      title: `${name.charAt(0).toUpperCase()}${name.slice(1)} (${machine}): ${detail}`,
      detail: hint ?? '',
    }))
}

function jobFindings(jobs: readonly JobSummary[], nowMs: number): Finding[] {
  const findingOf = ({ id, name, reason, endedAtMs }: JobSummary, text: string): Finding => ({
    key: `${id} ${endedAtMs}`,
    kind: 'Job',
    tone: 'warning',
    title: `${name || shortId(id)} ${text}`,
    detail: reason,
    link: [['jobs', id]],
    sinceMs: endedAtMs,
  })
  const failed = jobs
    .filter(({ state, endedAtMs = 0 }) => FAILED_STATES.includes(state) && nowMs - endedAtMs < FAILED_MS)
    .map((job) => findingOf(job, 'failed'))
  const waitedMs = (job: JobSummary): number => nowMs - (job.waitingSinceMs ?? job.submittedAtMs)
  // A reason such as "starts after job X" means that the job waits on purpose.
  const stuck = jobs
    .filter((job) => job.state === 'queued' && !job.reason.startsWith('starts ') && waitedMs(job) >= STUCK_MS)
    .map((job) => findingOf(job, `is still waiting after ${formatDuration(waitedMs(job))}`))
  return [
    ...merged(failed, `${plural(failed.length, 'job')} failed in the last day`, [['jobs'], { state: 'failed' }]),
    ...merged(stuck, `${plural(stuck.length, 'job')} have waited over ${formatDuration(STUCK_MS)}`, [
      ['jobs'],
      { state: 'waiting' },
    ]),
  ]
}

function merged(findings: Finding[], title: string, link: NonNullable<Finding['link']>): Finding[] {
  const [first] = findings
  if (!first || findings.length <= ALIKE_COUNT_MAX) return findings
  return [{ ...first, title, link, sinceMs: undefined, detail: `For example, ${first.title}.` }]
}
