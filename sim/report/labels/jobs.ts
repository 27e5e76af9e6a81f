import type { BarChart, Label, SectionStyle } from '../style.ts'

const SCHEDULE_LABELS = {
  ran: ['Jobs completed', 'count'],
  waitMs: ['Waiting time', 'ms'],
  slowdown: ['Bounded slowdown', 'ratio'],
  utilisation: ['Utilisation', 'share'],
  makespanMs: ['Makespan', 'ms'],
  fairness: ["Jain's fairness index", 'ratio'],
} as const

const OUTCOME_LABELS = {
  submitted: ['Jobs submitted', 'count'],
  completedShare: ['Share of jobs completed', 'share'],
  lost: ['Jobs lost', 'count'],
  stranded: ['Jobs stranded', 'count'],
  unaccepted: ['Jobs never accepted', 'count'],
  departures: ['Nodes that left', 'count'],
} as const

const OUTCOMES_NOTE =
  'A lost job has ended without a result, or no machine that is up has its log. A stranded job has a log, but has not ended, usually for lack of a quorum.'

export const FAULT_LABELS = {
  crashes: ['Crashes', 'count'],
  pauses: ['Pauses', 'count'],
  clockJumps: ['Clock jumps', 'count'],
  partitions: ['Partitions', 'count'],
} as const

const JOB_KINDS = Object.entries({
  oneCore: 'one core',
  oneNode: 'several cores of one node',
  smallGang: '2 to 4 nodes',
  largeGang: '5 or more nodes',
  shortLimit: 'a limit of up to 10 s',
  longLimit: 'a limit over 10 s',
})

const WAIT_LABELS = Object.fromEntries(
  JOB_KINDS.flatMap(([kind, words]): [string, Label][] => [
    [`${kind}.jobs`, [`Jobs with ${words}`, 'count']],
    [`${kind}.meanMs`, [`Mean wait with ${words}`, 'ms']],
    [`${kind}.p99Ms`, [`99th percentile with ${words}`, 'ms']],
    [`${kind}.easyMeanMs`, [`EASY's mean wait with ${words}`, 'ms']],
    [`${kind}.easyP99Ms`, [`EASY's 99th percentile with ${words}`, 'ms']],
  ]),
)

function comparison(title: string, axis: Label, field: string): BarChart {
  return {
    title,
    axis,
    bars: { [`jobs.${field}`]: 'roost', [`easy.${field}`]: 'central EASY', [`fcfs.${field}`]: 'central FCFS' },
  }
}

/** The sections about scheduling. */
export const JOB_SECTIONS: Readonly<Record<string, SectionStyle>> = {
  jobs: {
    title: 'Jobs',
    labels: {
      ...SCHEDULE_LABELS,
      ...FAULT_LABELS,
      ...OUTCOME_LABELS,
      medianRunMs: ['Median run time', 'ms'],
      cores: ['Size of the grid', 'cores'],
      powerCuts: ['Power cuts', 'count'],
      isolations: ['Nodes cut off', 'count'],
      homes: ['Submit nodes', 'count'],
      boards: ['Replicated job logs', 'count'],
      fenced: ['Units stopped by lease expiry', 'count'],
      takeovers: ['Controller failovers', 'count'],
    },
    notes: [OUTCOMES_NOTE, 'Waiting times and utilisation count only the jobs that completed.'],
    headlines: [
      'jobs.completedShare',
      'jobs.waitMs.mean',
      'jobs.waitMs.p99',
      'jobs.utilisation',
      'jobs.slowdown.mean',
      'jobs.fairness',
    ],
    findings: (values) => [
      values['jobs.completedShare'] === 1
        ? 'Of {jobs.submitted} jobs, {jobs.ran} completed on {jobs.cores}; no unit ran twice at once, and no core was allocated twice.'
        : 'Of {jobs.submitted} jobs, {jobs.ran} completed, {jobs.lost} were lost, {jobs.stranded} were stranded and {jobs.unaccepted} were never accepted; no unit ran twice at once.',
      'Jobs waited {jobs.waitMs.mean} on average and {jobs.waitMs.p99} at the 99th percentile, against {easy.waitMs.mean} and {easy.waitMs.p99} under a central EASY scheduler without faults.',
      'Utilisation was {jobs.utilisation}, against {easy.utilisation} under EASY.',
    ],
    charts: [
      comparison('Mean waiting time', ['Time', 'ms'], 'waitMs.mean'),
      comparison('99th percentile of waiting time', ['Time', 'ms'], 'waitMs.p99'),
      comparison('Utilisation', ['Busy cores', 'share'], 'utilisation'),
      comparison('Makespan', ['Time', 'ms'], 'makespanMs'),
      { title: 'Jobs', axis: ['Jobs', 'count'], lines: { waiting: 'waiting', running: 'running' } },
      { title: 'Busy cores', axis: ['Cores', 'share'], lines: { busyShare: '' } },
    ],
  },
  healing: {
    title: 'Separate check after the measurement',
    labels: { revived: ['Departed machines brought back', 'count'] },
    notes: [
      'After the measurement, a separate check stopped the churn and brought back {healing.revived} departed machines with their disks. Every job then ended. No figure includes this.',
    ],
  },
  survival: {
    title: 'Jobs',
    labels: {
      ...OUTCOME_LABELS,
      completed: ['Jobs completed', 'count'],
      resultsLost: ['Lost after their end, with their results', 'count'],
      restarted: ['Completed after a restart', 'count'],
      delay: ['Time to complete over run time', 'ratio'],
      localShare: ["Expected share on the submitter's own machine", 'share'],
    },
    notes: [OUTCOMES_NOTE],
    headlines: ['survival.completedShare', 'survival.lost', 'survival.stranded', 'survival.delay.p99'],
    findings: () => [
      'Of {survival.submitted} jobs, {survival.completed} completed ({survival.completedShare}), while {survival.departures} machines left for good.',
      '{survival.lost} were lost, {survival.stranded} were stranded and {survival.unaccepted} were never accepted.',
      "On their submitters' own machines, {survival.localShare} would have completed.",
    ],
    charts: [
      { title: 'Running jobs', axis: ['Jobs', 'count'], lines: { running: '' } },
      { title: 'Machines that have left', axis: ['Machines', 'count'], lines: { departures: '' } },
    ],
  },
  waits: {
    title: 'Waiting time by kind of job',
    labels: WAIT_LABELS,
    findings: () => [
      'At the 99th percentile, single-core jobs waited {waits.oneCore.p99Ms}, gangs of 2 to 4 nodes {waits.smallGang.p99Ms}, and larger gangs {waits.largeGang.p99Ms}.',
    ],
    charts: [
      {
        title: '99th percentile of waiting time by kind of job',
        axis: ['Time', 'ms'],
        bars: Object.fromEntries(JOB_KINDS.map(([kind, words]) => [`waits.${kind}.p99Ms`, words])),
      },
    ],
  },
  estimates: {
    title: 'Start estimates',
    labels: {
      jobs: ['Jobs seen waiting', 'count'],
      estimatedShare: ['Jobs with an estimate', 'share'],
      medianWaitMs: ['Median wait after the estimate', 'ms'],
      medianErrorMs: ['Median error', 'ms'],
      p90ErrorMs: ['90th percentile of the error', 'ms'],
      onTimeShare: ['Started by the estimated time', 'share'],
    },
    findings: () => [
      "A job's first start estimate was off by a median of {estimates.medianErrorMs}, for a median wait of {estimates.medianWaitMs}; {estimates.onTimeShare} of those jobs had started by then.",
    ],
  },
  fcfs: { title: 'Central scheduler, first come first served', labels: SCHEDULE_LABELS },
  easy: { title: 'Central scheduler, EASY backfill', labels: SCHEDULE_LABELS },
}
