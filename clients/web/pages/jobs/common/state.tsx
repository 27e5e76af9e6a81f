import type { JSX } from 'preact'
import type { JobState } from '../../../../../aem/protocol/index.ts'
import { Badge, StackedBar, type Tone } from '../../../ui/index.ts'

/** In the order of an array's bar, which fills from the left. */
const TONES: Readonly<Record<JobState, Tone>> = {
  done: 'success',
  failed: 'danger',
  timeout: 'danger',
  lost: 'danger',
  cancelled: 'warning',
  'staging-out': 'info',
  running: 'accent',
  suspended: 'warning',
  'staging-in': 'info',
  matched: 'info',
  held: 'warning',
  queued: 'neutral',
  submitted: 'neutral',
}

export function toneOf(state: JobState): Tone {
  return TONES[state]
}

interface StateBadgeProps {
  readonly state: JobState
  /** The daemon's word for a job. A group of elements has only a state. */
  readonly status?: string
}

export function StateBadge({ state, status = state }: StateBadgeProps): JSX.Element {
  return (
    <Badge tone={status === state ? TONES[state] : 'warning'} dot>
      {status}
    </Badge>
  )
}

interface ArrayBarProps {
  readonly counts: Partial<Record<JobState, number>>
  readonly legend?: boolean
}

/** Shows all elements of an array as one bar, divided by state. */
export function ArrayBar({ counts, legend = false }: ArrayBarProps): JSX.Element {
  const parts = Object.entries(TONES).map(([label, tone]) => ({ label, tone, value: counts[label as JobState] ?? 0 }))
  return <StackedBar label="Elements" parts={parts.filter(({ value }) => value > 0)} legend={legend} />
}
