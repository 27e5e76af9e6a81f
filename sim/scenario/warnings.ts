/** Detects empty experiments: runs whose results look perfect only because nothing put them to the test. */
import { parseUserExpression, unknownNames, unknownNameText } from '../../overlay/attributes/index.ts'
import type { Population } from '../population/index.ts'
import type { SimulatedQuery } from '../queries/index.ts'
import type { Outcome } from './measurements/query-runner.ts'
import type { ScenarioContext, Section, Sections, Settings } from './scenario.ts'

/** Generated queries sometimes match nothing by chance. More than this share of them distorts the cost per query. */
const EMPTY_SHARE_MAX = 0.1
/** If a larger share of a sample is missing, its 99th percentile may lie among the missing values. */
const OMITTED_SHARE_MAX = 0.01
const FAULT_COUNTS = ['crashes', 'pauses', 'clockJumps', 'partitions', 'slow', 'fullDisks', 'damages', 'drains']

export const TCP_LOSS_WARNING =
  '--connections tcp does not retransmit: --loss drops whole messages, which real TCP would only delay.'

/** Warns if the share of the nodes that a flag gives amounts to none. */
export function warnIfNone(context: ScenarioContext, flag: string, count: number): void {
  context.warnIf?.(() => count === 0 && `${flag} affected no node. Use a larger share or more --nodes.`)
}

export function emptyQueriesWarning(outcomes: readonly Outcome[]): string | false {
  if (outcomes.length === 0) return 'No query finished, because their nodes failed. Use more --queries or less churn.'
  const emptyCount = outcomes.filter(({ liveCount }) => liveCount === 0).length
  const advice = 'Use more --nodes, a larger --share or wider queries.'
  if (emptyCount === outcomes.length) return `No machine matched any query, so recall was not measured. ${advice}`
  return (
    emptyCount > EMPTY_SHARE_MAX * outcomes.length &&
    `No machine matched ${emptyCount} of ${outcomes.length} queries, which count only towards cost. ${advice}`
  )
}

/** Names the attributes that queries read and the population lacks. */
export function attributeWarnings(queries: readonly SimulatedQuery[], population: Population): string[] {
  return [...new Set(queries)]
    .flatMap(({ where }) =>
      unknownNames(parseUserExpression(where), [], { names: population.attributeNames, isClosed: true }),
    )
    .map((unknown) => `--queries: ${unknownNameText(unknown, `no machine of ${population.source}`)}`)
}

/** Reports an inventory or a latency matrix whose size does not fit the grid's. */
export function sizeWarnings(nodesCount: number, population: Population | undefined, siteCount = 0): string[] {
  const { source, rowCount = nodesCount } = population ?? {}
  return [
    rowCount > nodesCount &&
      `${source}: the grid starts with only the first ${nodesCount} of ${rowCount} machines. Use more --nodes.`,
    rowCount < nodesCount &&
      `${source} lists only ${rowCount} of ${nodesCount} machines. The others are random copies, with noise on continuous columns.`,
    siteCount > nodesCount &&
      `--latency: the grid starts on only the first ${nodesCount} of ${siteCount} sites. Use more --nodes.`,
  ].filter((warning) => warning !== false)
}

/** Returns the warnings that follow from a run's results alone. */
export function resultWarnings(sections: Sections, { faults, cycles = Infinity }: Settings): string[] {
  const { jobs, files, replica, partition, swizzle, overlay, smoke } = sections
  const faultCounts = FAULT_COUNTS.flatMap((name) => (jobs ?? files ?? replica)?.[name] ?? [])
  return [
    faults !== 0 &&
      faultCounts.length > 0 &&
      faultCounts.every((count) => count === 0) &&
      'No fault was injected, so fault tolerance was not tested. Use more --cycles or --nodes.',
    jobs?.['ran'] === 0 &&
      'No job completed, so scheduling was not measured. Check that the --workload fits the machines.',
    (files ?? replica)?.['answered'] === 0 &&
      'No operation was answered, so consistency was not tested. Use more --cycles.',
    files?.['replacedMs'] === 0 &&
      'The lost machine had only surplus replicas, so its repair was not measured. Use another --seed.',
    replica?.['takeovers'] === 0 && 'No leader was replaced, so failover was not measured. Use more --cycles.',
    Number(partition?.['healCycle'] ?? swizzle?.['healedCycle']) > cycles &&
      'The run ended before the network healed. Use more --cycles.',
    overlay?.['recall'] === null && 'No machine matched the query, so recall was not measured. Use more --nodes.',
    smoke?.['crashedCount'] === 0 && 'No node crashed. Use more --nodes.',
    ...omissionWarnings(sections),
  ].filter((warning) => warning !== false)
}

/** Warns about times that look too good, because the events that took longest never ended and so have no time. */
function omissionWarnings({ membership, selection, replica, jobEvents, survival, jobs }: Sections): (string | false)[] {
  const count = (section: Section | undefined, field: string): number => Number(section?.[field] ?? 0)
  const omits = (figure: string, omitted: number, measured: number, what: string): string | false =>
    measured > 0 &&
    omitted > OMITTED_SHARE_MAX * (omitted + measured) &&
    `${figure} may be too low: it omits ${omitted} of ${omitted + measured} ${what}`
  const delivered = Math.round(count(jobEvents, 'count') * count(jobEvents, 'deliveredShare'))
  const [ran, submitted] = [count(jobs, 'ran'), count(jobs, 'submitted')]
  return [
    ran > 0 &&
      ran < submitted &&
      `Only ${ran} of ${submitted} jobs completed, so there is no makespan. Waits, slowdown, fairness and utilisation cover only those jobs, whereas the central schedulers ran all.`,
    omits(
      'The detection time',
      count(membership, 'undetected'),
      count(membership, 'detections'),
      'detections, which were still due when the run ended. Use more --cycles.',
    ),
    omits(
      'The query latency',
      count(selection, 'askersLost'),
      count(selection, 'queries'),
      'queries, whose node failed.',
    ),
    omits(
      'The failover time',
      count(replica, 'pendingTakeovers'),
      count(replica, 'takeovers'),
      'failovers, which were still due when the run ended. Use more --cycles.',
    ),
    omits(
      'The operation latency',
      count(replica, 'failed'),
      count(replica, 'answered'),
      'operations, which failed or timed out.',
    ),
    omits(
      'The delivery time',
      count(jobEvents, 'count') - delivered,
      delivered,
      'events, which did not arrive in time.',
    ),
    omits(
      'The time to complete',
      count(survival, 'submitted') - count(survival, 'completed'),
      count(survival, 'completed'),
      'jobs, which did not complete.',
    ),
  ]
}
