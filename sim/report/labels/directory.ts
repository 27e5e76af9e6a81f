import type { Label, SectionStyle } from '../style.ts'

function lookupLabels(what: string): Record<string, Label> {
  return {
    count: [`${what} measured`, 'count'],
    interrupted: [`${what} whose asker or target left`, 'count'],
    skipped: [`${what} skipped for lack of a live target`, 'count'],
    failed: [`${what} without the right answer`, 'count'],
    successShare: [`${what} that succeeded`, 'share'],
    staleShare: [`${what} with a stale answer`, 'share'],
    latencyMs: ['Lookup time', 'ms'],
  }
}

/** The sections about the DHT and pub/sub. */
export const DIRECTORY_SECTIONS: Readonly<Record<string, SectionStyle>> = {
  directory: {
    title: 'Job and application lookups',
    labels: {
      ...lookupLabels('Lookups'),
      departures: ['Nodes that left', 'count'],
      failovers: ['Controller failovers', 'count'],
    },
    headlines: [
      'directory.successShare',
      'directory.latencyMs.p50',
      'directory.latencyMs.p99',
      'jobRecords.staleShare',
      'jobEvents.pushedShare',
      'jobEvents.deliveredShare',
      'routing.hops',
      'routing.bytesPerNodePerSecond',
    ],
    findings: () => [
      'Of {directory.count} job and application lookups, {directory.successShare} succeeded and {directory.staleShare} were stale, while {directory.departures} nodes left. The median took {directory.latencyMs.p50}.',
      'Pub/sub delivered {jobEvents.pushedShare} of {jobEvents.count} job events; with reads of the job log, {jobEvents.deliveredShare} arrived within a minute.',
      'Kademlia lookups took {routing.hops} on average, with routing tables of {routing.tableSize} and cells of {routing.cellSize}.',
    ],
    notes: [
      'Nodes run the real kad-dht and gossipsub with the fallbacks off, over an in-memory transport. Signatures are real, but connections are not encrypted and admit every node.',
      'Discovery runs beside libp2p, so its traffic is not counted and its connections do not fill routing tables.',
    ],
    charts: [
      {
        title: 'Success',
        axis: ['Share', 'share'],
        lines: { successShare: 'lookups', pushedShare: 'events by pub/sub' },
      },
      { title: 'Traffic', axis: ['Sent per node', 'bytes/s'], lines: { bytesPerNodePerSecond: '' } },
    ],
  },
  jobLookups: { title: 'Job lookups', labels: lookupLabels('Job lookups') },
  applicationLookups: { title: 'Application lookups', labels: lookupLabels('Application lookups') },
  jobRecords: { title: 'Signed job records', labels: lookupLabels('Reads of job records') },
  jobEvents: {
    title: 'Job events',
    labels: {
      count: ['Events due at a watcher', 'count'],
      pushedShare: ['Events delivered by pub/sub', 'share'],
      deliveredShare: ['Events delivered within a minute', 'share'],
      latencyMs: ['Delivery time', 'ms'],
    },
  },
  routing: {
    title: 'Routing and traffic',
    labels: {
      lookups: ['Kademlia lookups', 'count'],
      hops: ['Mean hops per lookup', 'hops'],
      multiHopShare: ['Lookups with more than one hop', 'share'],
      requests: ['Mean requests per lookup', 'count'],
      tableSize: ['Mean size of a routing table', 'nodes'],
      cellSize: ['Mean size of a cell', 'nodes'],
      bytesPerNodePerSecond: ['Traffic sent per node', 'bytes/s'],
      connectionsPerNodePerMinute: ['Connections opened per node and minute', 'count'],
    },
  },
}
