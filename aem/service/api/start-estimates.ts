import { setTimeout as pause } from 'node:timers/promises'
import type { JobAgent, JobId, JobView, StartEstimate } from '../../protocol/index.ts'

/** The most jobs whose queues one list reads again. The others keep their last estimates until a later list. */
const REFRESHED_COUNT_MAX = 16
/** How long a list waits for those answers, so that a sleeping node does not slow it down. */
const REFRESH_MS_MAX = 100
/** How long a job's answers are reused. */
const FRESH_MS = 2_000

/** Provides the start estimates for job lists, at a bounded cost. */
export class StartEstimates {
  readonly #agent: Pick<JobAgent, 'estimate' | 'places'>
  /** When each job's queues were last read, keyed by its description so that an update makes them due. */
  readonly #askedMs = new WeakMap<JobView['description'], number>()

  constructor(agent: Pick<JobAgent, 'estimate' | 'places'>) {
    this.#agent = agent
  }

  async of(views: readonly JobView[]): Promise<ReadonlyMap<JobId, StartEstimate | undefined>> {
    const nowMs = performance.now()
    const askedMs = ({ description }: JobView): number => this.#askedMs.get(description) ?? -FRESH_MS
    const waiting = views.filter(({ placement, endedAtMs }) => placement === 'none' && endedAtMs === undefined)
    const due = waiting
      .filter((view) => !view.held && nowMs - askedMs(view) >= FRESH_MS)
      .sort((one, other) => askedMs(one) - askedMs(other))
      .slice(0, REFRESHED_COUNT_MAX)
    for (const { description } of due) this.#askedMs.set(description, nowMs)
    if (due.length > 0)
      await Promise.race([Promise.allSettled(due.map(({ id }) => this.#agent.places(id))), pause(REFRESH_MS_MAX)])
    return new Map(waiting.map((view) => [view.id, this.#agent.estimate(view)]))
  }
}
