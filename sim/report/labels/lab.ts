import type { Label, SectionStyle } from '../style.ts'

function labelsWith(suffix: string): Record<string, Label> {
  return {
    samples: [`Moments sampled${suffix}`, 'count'],
    servedTimeShare: [`Up time served${suffix}`, 'share'],
    promptTimeShare: [`Up time served within 1 s${suffix}`, 'share'],
    withServerTimeShare: [`Up time served in reach of the servers${suffix}`, 'share'],
    delay: [`Time over nohup${suffix}`, 'ratio'],
    steadyDelay: [`Time over nohup if the machine stays up${suffix}`, 'ratio'],
    steadyJobs: [`Long jobs whose machine stayed up${suffix}`, 'count'],
    lateSteadyJobs: [`Of these, late or failed${suffix}`, 'count'],
    frozenMs: [`Time frozen on machines that were up${suffix}`, 'ms'],
    frozenShare: [`Share of job time frozen${suffix}`, 'share'],
    longJobs: [`Long jobs accepted${suffix}`, 'count'],
    failedJobs: [`Long jobs that failed${suffix}`, 'count'],
    resumableUsefulShare: [`Useful work of resumable jobs${suffix}`, 'share'],
    otherUsefulShare: [`Useful work of other jobs${suffix}`, 'share'],
    turnaroundMs: [`Mean time to finish a long job${suffix}`, 'ms'],
    requests: [`Requests${suffix}`, 'count'],
    serverRequests: [`Requests on servers${suffix}`, 'count'],
    serverFailures: [`Failed requests on servers${suffix}`, 'count'],
    serverServedShare: [`Served on servers${suffix}`, 'share'],
    serverPromptShare: [`Served on servers within 1 s${suffix}`, 'share'],
    connectedServedShare: [`Served on connected servers${suffix}`, 'share'],
    otherServedShare: [`Served on other machines${suffix}`, 'share'],
  }
}

/** The sections about a lab whose machines come and go. */
export const LAB_SECTIONS: Readonly<Record<string, SectionStyle>> = {
  lab: {
    title: 'Lab',
    labels: labelsWith(''),
    headlines: [
      'lab.servedTimeShare',
      'lab.withServerTimeShare',
      'lab.steadyDelay.max',
      'lab.frozenShare',
      'lab.resumableUsefulShare',
      'lab.failedJobs',
    ],
    findings: () => [
      'No acknowledged job or write was lost in {lab.requests} requests; {lab.failedJobs} of {lab.longJobs} long jobs failed.',
      [
        'Machines were served for {lab.servedTimeShare} of their up time, and for {lab.withServerTimeShare} of it in reach of the servers; the target for that is 99.9%.',
        'Machines were served for {lab.servedTimeShare} of their up time.',
      ],
      'Jobs whose machine stayed up took at most {lab.steadyDelay.max} times as long as under nohup; {lab.lateSteadyJobs} of {lab.steadyJobs} missed the target of 1.02.',
    ],
    notes: [
      'Up time is sampled by {lab.samples} requests at random moments. One is served if it succeeds within 1 s, or within 30 s while no machine or network comes back.',
      'The simulation has help that a real grid lacks: an oracle replaces discovery, so machines always find each other and agree on who is up; the grid is complete before the first request; and a resumable job saves continuously, with files that are copied in under 1 s.',
    ],
    charts: [
      {
        title: 'Up time served',
        axis: ['Up time', 'share'],
        bars: {
          'lab.servedTimeShare': 'roost',
          'offline.servedTimeShare': 'offline volume',
          'fixedMajority.servedTimeShare': 'fixed majorities',
          'oldPolicy.servedTimeShare': 'old policy',
        },
      },
      {
        title: 'Worst time over nohup if the machine stays up',
        axis: ['Time over nohup', 'ratio'],
        bars: {
          'lab.steadyDelay.max': 'roost',
          'fixedMajority.steadyDelay.max': 'fixed majorities',
          'oldPolicy.steadyDelay.max': 'old policy',
        },
      },
      {
        title: 'Useful work',
        axis: ['CPU time', 'share'],
        bars: {
          'lab.resumableUsefulShare': 'resumable jobs',
          'oldPolicy.resumableUsefulShare': 'resumable jobs, old policy',
          'lab.otherUsefulShare': 'other jobs',
          'oldPolicy.otherUsefulShare': 'other jobs, old policy',
        },
      },
      {
        title: 'Requests served',
        axis: ['Requests', 'share'],
        bars: {
          'lab.serverServedShare': 'servers',
          'oldPolicy.serverServedShare': 'servers, old policy',
          'lab.otherServedShare': 'other machines',
          'oldPolicy.otherServedShare': 'other machines, old policy',
        },
      },
    ],
  },
  offline: {
    title: 'Offline volume',
    labels: labelsWith(', offline volume'),
    headlines: ['offline.servedTimeShare'],
    findings: () => [
      'On an offline volume, machines were served for {offline.servedTimeShare} of their up time; the target is 99%.',
    ],
  },
  fixedMajority: {
    title: 'Fixed majorities',
    labels: labelsWith(', fixed majorities'),
    headlines: ['fixedMajority.servedTimeShare', 'fixedMajority.steadyDelay.max'],
    findings: () => [
      'With fixed majorities, machines were served for {fixedMajority.servedTimeShare} of their up time.',
    ],
  },
  oldPolicy: {
    title: 'Old policy',
    labels: labelsWith(', old policy'),
    headlines: ['oldPolicy.resumableUsefulShare'],
    findings: () => [
      'Under the old policy, useful work was {oldPolicy.resumableUsefulShare}, and servers served {oldPolicy.serverServedShare} of their requests.',
    ],
  },
  calendar: {
    title: 'Calendar',
    labels: {
      speedup: ['Compression of time', 'ratio'],
      wrongGuesses: ['Machines with a wrong first guess', 'count'],
      unknownMachines: ['Machines without signs', 'count'],
      misjudged: ['Started as', 'text'],
    },
    notes: [
      'The calendar and the jobs run {calendar.speedup} times faster than real life, but timeouts do not. This helps, because a lease outlasts most outages and no wait of hours expires. It also harms, because each failover weighs that much more.',
    ],
  },
}
