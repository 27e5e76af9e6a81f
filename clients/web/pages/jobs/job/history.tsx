import type { JSX } from 'preact'
import { useRef } from 'preact/hooks'
import { attemptsOf, type Attempt, type JobEvent } from '../../../../../aem/protocol/index.ts'
import type { Job } from '../../../../../aem/service/index.ts'
import { api, useQuery } from '../../../lib/index.ts'
import { Loaded } from '../../../ui/index.ts'

export interface History {
  readonly events: readonly JobEvent[]
  readonly attempts: readonly Attempt[]
}

/** Loads a job's log, and then only the events that it gains. Give it the job's id as its key. */
export function WithHistory({
  job,
  children,
}: {
  readonly job: Job
  readonly children: (history: History) => JSX.Element
}): JSX.Element {
  const events = useRef<JobEvent[]>([]).current
  const load = async (signal: AbortSignal): Promise<History> => {
    for (let from = 0; events.length < job.lastNumber && events.length >= from;) {
      from = events.length + 1
      for await (const event of api.lines<JobEvent>(`/aem/jobs/${job.id}/events`, { query: { from }, signal }))
        if (event.number === events.length + 1) events.push(event)
    }
    const shown = events.filter((event) => event.type !== 'elements' || event.events.length > 0)
    return { events: shown, attempts: attemptsOf(events) }
  }
  return (
    <Loaded query={useQuery(`events ${job.id} ${job.lastNumber}`, { load, keepPrevious: true })}>{children}</Loaded>
  )
}
