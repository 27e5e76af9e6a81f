import type { Finding, SectionStyle, Values } from '../style.ts'

const RECOVERY_LABELS = {
  connectedCycle: ['Cycle in which the grid was connected', 'count'],
  foundCycle: ['Cycle from which all queries succeeded', 'count'],
  queriesCount: ['Queries that tested recovery', 'count'],
} as const

/** Describes a section about recovery from the fault that the sentence `fault` reports. */
function recovery(section: string, fault: string, style: SectionStyle): SectionStyle {
  const connected = `The grid was connected in cycle {${section}.connectedCycle}`
  const found = `found as many machines as they wanted, or 99% of the matches, from cycle {${section}.foundCycle} on.`
  const measured: Finding = [
    `${connected}, and queries ${found}`,
    `${connected}, but the last queries still missed matches.`,
    `Queries ${found}`,
    'The last queries still missed matches.',
  ]
  const unmeasured: Finding = [`${connected}, but no query tested its recovery.`, 'No query tested recovery.']
  return {
    ...style,
    labels: { ...style.labels, ...RECOVERY_LABELS },
    headlines: [`${section}.connectedCycle`, `${section}.foundCycle`],
    findings: (values) => [fault, values[`${section}.queriesCount`] === 0 ? unmeasured : measured],
  }
}

function queryEffort(values: Values): string {
  return values['selection.contacts.mean'] === 0
    ? 'Queries took all candidates from local tables'
    : 'A query sent {selection.contacts.mean} on average'
}

/** The sections about queries and membership. */
export const DISCOVERY_SECTIONS: Readonly<Record<string, SectionStyle>> = {
  selection: {
    title: 'Queries',
    labels: {
      queries: ['Queries answered', 'count'],
      contacts: ['Contacts per query', 'requests'],
      contactsWithChecks: ['Contacts with liveness checks', 'requests'],
      roundTrips: ['Round trips per query', 'count'],
      findMs: ['Query latency', 'ms'],
      recall: ['Recall of all live matches', 'share'],
      recallSettled: ['Recall of settled nodes', 'share'],
      satisfied: ['Satisfied queries', 'share'],
      cutOff: ['Nodes that joined only through attackers', 'count'],
      recallUnlessCutOff: ['Recall without those nodes', 'share'],
      satisfiedUnlessCutOff: ['Satisfied queries without those nodes', 'share'],
      wrong: ['Wrong results', 'count'],
      askersLost: ['Queries whose origin died', 'count'],
      bytesPerNodePerCycle: ['Selection traffic per node and cycle', 'bytes'],
      bytesPerNodePerCycleError: ['Sampling error of selection traffic', 'bytes'],
      stateDescriptors: ['Self-reported state per node', 'descriptors'],
      loadCv: ['Coefficient of variation of query load', 'ratio'],
      loadCvChance: ['Coefficient of variation of random load', 'ratio'],
      groupings: ['Attributes of the groupings', 'text'],
    },
    headlines: [
      'selection.satisfied',
      'selection.recallSettled',
      'selection.contacts.mean',
      'selection.findMs.p50',
      'selection.stateDescriptors.p50',
    ],
    findings: (values) => [
      [
        'Queries found {selection.recall} of the live matches, and {selection.recallSettled} of those up for two cycles.',
        'Of the queries with a match, {selection.satisfied} found as many machines as they wanted, or all settled matches.',
        values['selection.queries'] === 0
          ? 'No query was answered.'
          : 'None of the {selection.queries} queries had a settled match to find.',
      ],
      values['selection.queries'] !== 0 &&
        `${queryEffort(values)}, with a median latency of {selection.findMs.p50} (99th percentile: {selection.findMs.p99}).`,
    ],
    charts: [
      {
        title: 'Query results',
        axis: ['Queries or matches', 'share'],
        lines: {
          satisfied: 'satisfied queries',
          recallSettled: 'recall of settled nodes',
          recall: 'recall of all nodes',
        },
      },
      {
        title: 'Contacts per query',
        axis: ['Contacts', 'requests'],
        lines: { contactsMean: 'mean', contactsP99: '99th percentile' },
      },
      { title: 'Selection traffic', axis: ['Sent per node and cycle', 'bytes'], lines: { bytesPerNodePerCycle: '' } },
      {
        title: 'Self-reported state per node',
        axis: ['State', 'descriptors'],
        lines: { stateDescriptorsP50: 'median', stateDescriptorsMax: 'maximum' },
      },
    ],
  },
  cost: {
    title: 'Traffic of all protocols',
    labels: {
      sentBytesPerNodePerSecond: ['Total traffic per node', 'bytes/s'],
      upkeepBytesPerNodePerSecond: ['Maintenance traffic per node', 'bytes/s'],
      busiestNodeBytesPerSecond: ['Traffic of the busiest node', 'bytes/s'],
      bytesPerQuery: ['Traffic per query', 'bytes'],
      messagesPerQuery: ['Messages per query', 'count'],
      'byProtocol.selection': ['Traffic per node for cells', 'bytes/s'],
      'byProtocol.secureSampling': ['Traffic per node for secure sampling', 'bytes/s'],
      'byProtocol.sampling': ['Traffic per node for shuffles', 'bytes/s'],
      'byProtocol.membership': ['Traffic per node for failure detection', 'bytes/s'],
      'byProtocol.queries': ['Traffic per node for queries', 'bytes/s'],
    },
    headlines: [
      'selection.stateDescriptors.max',
      'selection.contactsWithChecks.mean',
      'cost.sentBytesPerNodePerSecond',
      'cost.busiestNodeBytesPerSecond',
    ],
    findings: () => [
      'A node sent {cost.sentBytesPerNodePerSecond} on average, and the busiest one sent and received {cost.busiestNodeBytesPerSecond}.',
      'Cells took {cost.byProtocol.selection} per node, secure sampling {cost.byProtocol.secureSampling}, shuffles {cost.byProtocol.sampling} and failure detection {cost.byProtocol.membership}.',
    ],
    charts: [
      {
        title: 'Traffic by protocol',
        axis: ['Sent per node', 'bytes/s'],
        bars: {
          'cost.byProtocol.selection': 'cells',
          'cost.byProtocol.secureSampling': 'secure sampling',
          'cost.byProtocol.sampling': 'shuffles',
          'cost.byProtocol.membership': 'failure detection',
          'cost.byProtocol.queries': 'queries',
        },
      },
    ],
  },
  uplink: {
    title: 'Uplinks',
    labels: {
      delayMs: ['Time in the uplink', 'ms'],
      droppedShare: ['Messages dropped by full queues', 'share'],
    },
    headlines: ['uplink.delayMs.p99', 'uplink.droppedShare'],
    findings: () => [
      'A message took {uplink.delayMs.p50} to leave its uplink (99th percentile: {uplink.delayMs.p99}), and full queues dropped {uplink.droppedShare}.',
    ],
  },
  membership: {
    title: 'Failure detection',
    labels: {
      detections: ['Detections by all observers', 'count'],
      undetected: ['Detections still due at the end', 'count'],
      undetectedShare: ['Share of detections still due', 'share'],
      detectMs: ['Detection time', 'ms'],
      falsePositives: ['False positives', 'count'],
      bytesPerNodePerSecond: ['Membership traffic per node', 'bytes/s'],
      bytesPerNodePerSecondError: ['Sampling error of membership traffic', 'bytes/s'],
    },
    headlines: ['membership.detectMs.p50', 'membership.bytesPerNodePerSecond', 'membership.falsePositives'],
    findings: (values) => [
      `Failures were detected after a median of {membership.detectMs.p50} (99th percentile: {membership.detectMs.p99})${values['membership.undetected'] ? ', not counting the {membership.undetectedShare} of detections that were still due at the end' : ''}.`,
      values['membership.falsePositives'] === 0
        ? 'Failure detection cost {membership.bytesPerNodePerSecond} per node, and no live node was declared dead.'
        : 'Failure detection cost {membership.bytesPerNodePerSecond} per node, and {membership.falsePositives} of its verdicts named a node that was alive or only cut off.',
    ],
    charts: [
      {
        title: 'Detection time',
        axis: ['Time since the failure', 'ms'],
        lines: { detectMsP50: 'median', detectMsP99: '99th percentile' },
      },
      {
        title: 'Detections',
        axis: ['Per cycle, by all observers', 'count'],
        lines: { detections: 'correct', falsePositives: 'false positives' },
      },
      { title: 'Live nodes', axis: ['Nodes', 'count'], lines: { up: '' } },
      { title: 'Membership traffic', axis: ['Sent per node', 'bytes/s'], lines: { bytesPerNodePerSecond: '' } },
    ],
  },
  partition: recovery(
    'partition',
    'The network was split from cycle {partition.splitCycle} until cycle {partition.healCycle}.',
    {
      title: 'Partition',
      labels: {
        splitCycle: ['Cycle of the split', 'count'],
        healCycle: ['Cycle in which the network healed', 'count'],
      },
      events: { splitCycle: 'split', healCycle: 'healed' },
    },
  ),
  'flash-crowd': recovery(
    'flash-crowd',
    'In cycle 1, {flash-crowd.crowdCount} nodes joined a grid of {flash-crowd.firstCount}.',
    {
      title: 'Flash crowd',
      labels: { firstCount: ['Nodes at the start', 'count'], crowdCount: ['Nodes that joined at once', 'count'] },
    },
  ),
  swizzle: recovery(
    'swizzle',
    'One by one, {swizzle.stoppedCount} nodes were cut off; the last returned in cycle {swizzle.healedCycle}.',
    {
      title: 'Shifting partitions',
      labels: {
        stoppedCount: ['Nodes cut off', 'count'],
        healedCycle: ['Cycle in which the last node returned', 'count'],
      },
      events: { healedCycle: 'healed' },
    },
  ),
  overlay: {
    title: 'Convergence',
    labels: {
      joinMs: ['Time to agree after joining', 'ms'],
      joinAgreement: ['Nodes that agreed after joining', 'share'],
      killedCount: ['Nodes killed', 'count'],
      detectMs: ['Time to agree after the failure', 'ms'],
      lossAgreement: ['Nodes that agreed after the failure', 'share'],
      recall: ['Recall', 'share'],
      wrongCount: ['Wrong results', 'count'],
      findMs: ['Query latency', 'ms'],
      returnMs: ['Time to agree after the return', 'ms'],
      returnAgreement: ['Nodes that agreed after the return', 'share'],
      refusedCount: ['Messages rejected', 'count'],
      messagesPerNodePerSecond: ['Message rate per node', 'messages/s'],
    },
    headlines: ['overlay.joinMs', 'overlay.detectMs', 'overlay.returnMs', 'overlay.recall'],
    findings: () => [
      [
        'All nodes agreed on the live set {overlay.joinMs} after joining, {overlay.detectMs} after {overlay.killedCount} of them failed, and {overlay.returnMs} after those returned.',
        'The nodes did not converge in time: {overlay.joinAgreement} knew the live set after joining, {overlay.lossAgreement} after the failure and {overlay.returnAgreement} after the return.',
      ],
      'After the failure, a query found {overlay.recall} of the matches in {overlay.findMs}.',
    ],
    charts: [
      {
        title: 'Time until all nodes agree',
        axis: ['Time', 'ms'],
        bars: {
          'overlay.joinMs': 'after joining',
          'overlay.detectMs': 'after the failure',
          'overlay.returnMs': 'after the return',
        },
      },
    ],
  },
  smoke: {
    title: 'Rumour',
    labels: {
      crashedCount: ['Nodes that crashed', 'count'],
      spreadMs: ['Time from restart to full coverage', 'ms'],
      sentCount: ['Messages sent', 'count'],
      lostCount: ['Messages lost', 'count'],
    },
    headlines: ['smoke.spreadMs', 'smoke.sentCount', 'smoke.lostCount'],
    findings: () => [
      'The rumour reached every node unaltered, {smoke.spreadMs} after {smoke.crashedCount} of them restarted.',
      'That took {smoke.sentCount} messages, of which the network lost {smoke.lostCount}.',
    ],
    charts: [
      {
        title: 'Nodes that have the rumour',
        axis: ['Nodes', 'share'],
        lines: { informedShare: '' },
        xTitle: 'Time (s)',
      },
    ],
  },
}
