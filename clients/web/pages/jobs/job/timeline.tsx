import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { cpuMsOf, eventText, type EventFormat } from '../../../../../aem/protocol/index.ts'
import type { Job } from '../../../../../aem/service/index.ts'
import { formatBytes, formatDuration, formatTime, plural, useNow, type Roster } from '../../../lib/index.ts'
import { Button, Card } from '../../../ui/index.ts'
import { shortJobId, toneOf } from '../common/index.ts'
import type { History } from './history.tsx'
import { periodsOf } from './periods.ts'

const EVENTS_PAGE_COUNT = 200
const NAMED_COUNT_MAX = 4

interface Props extends History {
  readonly job: Job
  readonly names: Roster
}

export function Timeline(props: Props): JSX.Element {
  return (
    <div class="stack">
      <Attempts {...props} />
      {props.events.length > 0 && <Events {...props} />}
    </div>
  )
}

function Attempts({ job, attempts, names }: Props): JSX.Element {
  const periods = periodsOf(job, attempts, useNow())
  const totalMs = Math.max(1, (periods.at(-1)?.untilMs ?? 0) - job.submittedAtMs)
  const share = (ms: number): string => `${(100 * ms) / totalMs}%`
  return (
    <Card title="Attempts">
      <ol class="jobs-timeline" aria-label="Attempts">
        {periods.map(({ label, state, fromMs, untilMs, nodes, reason }) => (
          <li class={`tone-${toneOf(state)}`}>
            <strong>{label}</strong>
            <div class="jobs-track">
              <span style={{ width: share(fromMs - job.submittedAtMs) }} />
              <span style={{ width: share(untilMs - fromMs) }} />
            </div>
            <span class="small muted">
              {formatDuration(untilMs - fromMs)}
              {nodes.length > 0 &&
                ` on ${nodes.length > NAMED_COUNT_MAX ? plural(nodes.length, 'machine') : nodes.map(names.node).join(', ')}`}
              {reason && ` · ${names.inText(reason)}`}
            </span>
          </li>
        ))}
      </ol>
      <div class="jobs-axis small muted">
        <span>{formatTime(job.submittedAtMs)}</span>
        <span>{job.endedAtMs === undefined ? 'now' : `${formatDuration(totalMs)} later`}</span>
      </div>
    </Card>
  )
}

function Events({ job, events, names }: Props): JSX.Element {
  const [count, setCount] = useState(EVENTS_PAGE_COUNT)
  const format: EventFormat = {
    ...names,
    job: shortJobId,
    usage: (usage) =>
      `CPU ${formatDuration(cpuMsOf(usage))}${usage.memoryBytes ? `, memory ${formatBytes(usage.memoryBytes)}` : ''}`,
  }
  const more = events.length > count && (
    <Button small onClick={() => setCount(2 * count)}>
      Show earlier events
    </Button>
  )
  return (
    <Card title="Events" actions={more}>
      <ol class="jobs-events" aria-label="Events">
        {events.slice(-count).map((event) => (
          <li key={event.number} class="jobs-entry">
            <strong>{event.type}</strong>
            <span>
              {eventText('reason' in event ? { ...event, reason: names.inText(event.reason) } : event, format)}
            </span>
            <span class="muted" title={formatTime(event.atMs)}>
              +{formatDuration(Math.max(0, event.atMs - job.submittedAtMs))}
            </span>
          </li>
        ))}
      </ol>
    </Card>
  )
}
