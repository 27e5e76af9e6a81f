import type { JobSummary } from '../../../../aem/service/http/index.ts'
import type { AlertReport } from '../../../../plugins/monitor/alerts/schemas.ts'
import type { DoctorReply, MachineRow } from '../../../../node/api/index.ts'
import { formatCount, formatDuration, plural, sentence, shortId } from '../../lib/format.ts'
import { Causes, UNDELIVERED } from './causes.ts'

/** How long a job may wait before it counts as stuck, and how long a failure stays listed. */
const STUCK_MS = 600_000
const FAILED_MS = 86_400_000
/** More findings of one kind are merged into one, so that they cannot bury the others. */
const ALIKE_COUNT_MAX = 3

/** The checks of `roost doctor` whose warnings mean that work is waiting. */
const STALLING_CHECKS = ['quorum', 'rollouts']

export const FAILED_STATES: readonly string[] = ['failed', 'timeout', 'lost']

export type Alert = AlertReport['alerts'][number]

type Link = readonly [path: string[], query?: Record<string, string>]

export interface Finding {
  readonly key: string
  /** Findings with the same cause share a row. */
  readonly cause: string
  readonly kind: 'Alert' | 'Machine' | 'Doctor' | 'Job'
  readonly tone: 'danger' | 'warning'
  readonly title: string
  readonly detail: string
  readonly link?: Link
  readonly sinceMs?: number | undefined
  readonly alert?: Alert
  /** Whether work is waiting or interrupted because of this. */
  readonly stallsWork?: boolean
  /** The row that stands for many findings of this kind. Its title is their number followed by `text`. */
  readonly many?: { readonly text: string; readonly link: Link }
  /** The findings that are folded into this one's row. */
  readonly related?: readonly Finding[]
}

export interface Sources {
  readonly machines: readonly MachineRow[]
  readonly jobs: readonly JobSummary[]
  readonly alerts: Pick<AlertReport, 'alerts' | 'deliveries'> | undefined
  readonly doctor: (DoctorReply & { readonly machine: string }) | undefined
}

/** Returns one finding for each cause, most serious first, and then the silenced alerts. */
export function findingsOf({ machines, jobs, alerts, doctor }: Sources, nowMs: number): Finding[] {
  const firing = alerts?.alerts.filter(({ state }) => state === 'firing') ?? []
  const reported = new Set(firing.filter(({ ruleId }) => ruleId === 'machine-gone').map(({ subjectId }) => subjectId))
  const causes = new Causes(machines)
  const {
    gone = [],
    other = [],
    silenced = [],
  } = Object.groupBy(
    firing.map((alert) => alertFinding(alert, causes)),
    ({ alert }) => (alert?.silencedUntilMs ? 'silenced' : alert?.ruleId === 'machine-gone' ? 'gone' : 'other'),
  )
  // The first finding of a cause heads its row, so causes come before their effects.
  const open = [
    ...gone,
    ...machineFindings(
      machines.filter(({ id }) => !reported.has(id)),
      nowMs,
    ),
    ...other,
    ...deliveryFindings(alerts?.deliveries ?? []),
    ...(doctor ? doctorFindings(doctor, causes) : []),
    ...jobFindings(jobs, causes, nowMs),
  ]
  const byCause = [...Map.groupBy(open, ({ cause }) => cause).values()].flatMap(foldRelated)
  const rows = [...Map.groupBy(byCause, ({ many, key }) => many?.text ?? key).values()].flatMap(mergeAlike)
  return [...rows.sort((one, next) => rankOf(one) - rankOf(next)), ...silenced]
}

/** Puts faults first, then stalled work, other warnings and failed jobs, and last the advice of `roost doctor`. */
function rankOf(row: Finding): number {
  const all = [row, ...(row.related ?? [])]
  const isAdvice = all.every(({ kind }) => kind === 'Doctor')
  if (row.tone === 'danger') return 0
  if (all.some(({ stallsWork }) => stallsWork)) return 1
  return isAdvice ? 3 : 2
}

export function hasFailedLately({ state, endedAtMs = 0 }: JobSummary, nowMs: number): boolean {
  return FAILED_STATES.includes(state) && nowMs - endedAtMs < FAILED_MS
}

export function isWaiting({ state }: JobSummary): boolean {
  return ['submitted', 'queued', 'matched', 'staging-in'].includes(state)
}

export function subjectLink({ on, subject, subjectId }: Alert): Link {
  return on === 'machine' ? [['machines', subjectId]] : [['files'], { volume: subject, tab: 'copies' }]
}

export function valuesOf({ values }: Alert): string[] {
  return Object.entries(values).map(([name, value]) => `${name} = ${value}`)
}

function alertFinding(alert: Alert, causes: Causes): Finding {
  const { ruleId, rule, subjectId, severity, summary, sinceMs } = alert
  return {
    key: `${ruleId} ${subjectId}`,
    cause: causes.ofAlert(alert),
    kind: 'Alert',
    tone: severity === 'critical' ? 'danger' : 'warning',
    title: summary,
    detail: [`Rule ${rule}`, ...valuesOf(alert)].join(', '),
    link: subjectLink(alert),
    many: { text: `alerts of the rule ${rule} are firing`, link: [['alerts']] },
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
      cause: UNDELIVERED,
      kind: 'Alert',
      tone: 'warning',
      title: `${plural(alike.length, 'notification')} not delivered to ${to}`,
      detail: alike.at(-1)?.error ?? 'See `roost alerts`.',
      link: [['alerts'], { tab: 'deliveries' }],
    }),
  )
}

function machineFindings(machines: readonly MachineRow[], nowMs: number): Finding[] {
  return Object.entries({ dead: 'down', suspect: 'not answering' }).flatMap(([state, text]) =>
    machines
      .filter((machine) => machine.state === state && !machine.isAway)
      .map(({ id, name, owner, sinceMs }): Finding => ({
        key: id,
        cause: id,
        kind: 'Machine',
        tone: state === 'dead' ? 'danger' : 'warning',
        title: `${name} is ${text}`,
        detail: `Check its power and network.${owner ? ` It belongs to ${owner}.` : ''}`,
        link: [['machines', id]],
        many: { text: `machines are ${text}`, link: [['machines'], { state }] },
        sinceMs: sinceMs === undefined ? undefined : nowMs - sinceMs,
      })),
  )
}

function doctorFindings({ checks, machine }: NonNullable<Sources['doctor']>, causes: Causes): Finding[] {
  return checks
    .filter(({ state }) => state !== 'ok')
    .map(({ name, state, detail, hint }) => ({
      key: `doctor ${name} ${detail}`,
      cause: causes.ofCheck({ name, state, detail, hint }, machine),
      kind: 'Doctor',
      tone: state === 'failed' ? 'danger' : 'warning',
      title: `${name.charAt(0).toUpperCase()}${name.slice(1)} (${machine}): ${detail}`,
      detail: sentence(hint ?? ''),
      stallsWork: STALLING_CHECKS.includes(name),
    }))
}

function jobFindings(jobs: readonly JobSummary[], causes: Causes, nowMs: number): Finding[] {
  const findingOf = (job: JobSummary, text: string, [filter, many]: readonly [string, string]): Finding => ({
    key: `${job.id} ${job.endedAtMs}`,
    cause: causes.ofJob(job),
    kind: 'Job',
    tone: 'warning',
    title: `${job.name || shortId(job.id)} ${text}`,
    detail: job.reason,
    link: [['jobs', job.id]],
    many: { text: many, link: [['jobs'], { state: filter }] },
    stallsWork: filter !== 'failed',
    sinceMs: job.endedAtMs,
  })
  const failed = jobs
    .filter((job) => hasFailedLately(job, nowMs))
    .map((job) => findingOf(job, 'failed', ['failed', 'jobs failed in the last day']))
  const waitedMs = (job: JobSummary): number => nowMs - (job.waitingSinceMs ?? job.submittedAtMs)
  // A reason such as "starts after job X" means that the job waits on purpose.
  const stuck = jobs
    .filter((job) => job.state === 'queued' && !job.reason.startsWith('starts ') && waitedMs(job) >= STUCK_MS)
    .map((job) =>
      findingOf(job, `is still waiting after ${formatDuration(waitedMs(job))}`, [
        'waiting',
        `jobs have waited over ${formatDuration(STUCK_MS)}`,
      ]),
    )
  // A job that is suspended for a machine's owner waits on purpose too.
  const interrupted = jobs
    .filter(({ interruption }) => interruption !== undefined && interruption !== 'suspended')
    .map((job) => findingOf(job, `is ${job.status}`, ['running', 'jobs are frozen, starved or out of contact']))
  return [...interrupted, ...stuck, ...failed]
}

function foldRelated(findings: Finding[]): Finding[] {
  const [first, ...related] = findings
  return first ? [{ ...first, tone: worstTone(findings), related }] : []
}

function mergeAlike(rows: Finding[]): Finding[] {
  const [first] = rows
  if (!first?.many || rows.length <= ALIKE_COUNT_MAX) return rows
  const { kind, cause } = first
  const { text, link } = first.many
  const all = rows.flatMap(({ related = [], ...row }) => [row, ...related])
  const title = `${formatCount(all.filter(({ many }) => many?.text === text).length)} ${text}`
  return [
    {
      key: text,
      cause,
      kind,
      tone: worstTone(rows),
      title,
      detail: `For example, ${first.title}.`,
      link,
      related: all,
    },
  ]
}

function worstTone(findings: readonly Finding[]): Finding['tone'] {
  return findings.some(({ tone }) => tone === 'danger') ? 'danger' : 'warning'
}
