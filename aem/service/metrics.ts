import type { Host } from '../../overlay/contract/index.ts'
import { isFinal, type JobAgent } from '../protocol/index.ts'
import type { LogNotifier } from './http/index.ts'

/** Registers the job plugin's gauges. */
export function offerMetrics(host: Host, agent: JobAgent, growth: LogNotifier): void {
  const count = (isWanted: (state: ReturnType<JobAgent['views']>[number]['state']) => boolean): number =>
    agent.views().filter((view) => !view.reserved && isWanted(view.state)).length
  host.metrics.gauge('jobs_running_count', 'Running jobs controlled by this node', () =>
    count((state) => state === 'running'),
  )
  host.metrics.gauge('jobs_waiting_count', 'Waiting jobs controlled by this node', () =>
    count((state) => !isFinal(state) && state !== 'running'),
  )
  host.metrics.gauge('followers_count', 'Clients following job events on this node', () => growth.count)
}
