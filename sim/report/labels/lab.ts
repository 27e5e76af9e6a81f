import type { Label, SectionStyle } from '../style.ts'

function labelsWith(suffix: string): Record<string, Label> {
  return {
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
    headlines: ['lab.resumableUsefulShare', 'lab.serverServedShare', 'lab.otherServedShare', 'lab.failedJobs'],
    findings: () => [
      'No acknowledged job or write was lost in {lab.requests} requests; {lab.failedJobs} of {lab.longJobs} long jobs failed.',
      'Useful work was {lab.resumableUsefulShare} of the CPU time of resumable jobs; the target is 95%.',
      'Servers failed {lab.serverFailures} of {lab.serverRequests} requests and served {lab.serverServedShare}; the target is 99.9%.',
    ],
    charts: [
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
  oldPolicy: {
    title: 'Old policy',
    labels: labelsWith(', old policy'),
    headlines: ['oldPolicy.resumableUsefulShare', 'oldPolicy.serverServedShare'],
    findings: () => [
      'Under the old policy, useful work was {oldPolicy.resumableUsefulShare}, and servers served {oldPolicy.serverServedShare} of their requests.',
    ],
  },
}
