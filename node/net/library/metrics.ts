import type { Metrics } from '@libp2p/interface'
import type { Explanation, RoostError } from '../../../overlay/index.ts'
import type { Participant } from './participant.ts'

export interface ServiceMetrics {
  countSearch(explanation: Explanation): void
  countError(error: RoostError): void
}

/** Registers the service's metrics, if libp2p has any. libp2p itself counts the traffic of each protocol. */
export function registerMetrics(
  metrics: Metrics | undefined,
  protocolPrefix: string,
  participant: () => Participant | undefined,
): ServiceMetrics {
  const prefix = `libp2p_${protocolPrefix.replaceAll(/\W/g, '_')}_discovery`
  metrics?.registerMetricGroup(`${prefix}_members`, {
    label: 'state',
    help: "The nodes of this node's cell",
    calculate: () => {
      const counts = { alive: 0, suspect: 0, dead: 0, left: 0 }
      for (const { state } of participant()?.cell() ?? []) counts[state]++
      return counts
    },
  })
  const searches = metrics?.registerCounterGroup(`${prefix}_searches_total`, {
    label: 'reason',
    help: 'Ended searches',
  })
  const durations = metrics?.registerHistogram(`${prefix}_search_seconds`, { help: 'The durations of searches' })
  const replies = metrics?.registerCounterGroup(`${prefix}_asked_total`, { label: 'reply', help: 'Asked nodes' })
  const errors = metrics?.registerCounterGroup(`${prefix}_errors_total`, { label: 'code', help: 'Calls of onError' })
  return {
    countSearch({ reason, elapsedMs, confirmedCount, unfitCount, silentCount }) {
      searches?.increment({ [reason]: true })
      durations?.observe(elapsedMs / 1_000)
      replies?.increment({ match: confirmedCount, mismatch: unfitCount, none: silentCount })
    },
    countError: ({ code }) => errors?.increment({ [code]: true }),
  }
}
