/** One plot of the HTML report, with a line for each metric over the cycles. */
export interface Chart {
  readonly title: string
  /** The label of the y axis. */
  readonly unit: string
  /** Maps the metrics of a section's series to their labels in the legend. */
  readonly lines: Readonly<Record<string, string>>
}

/** The plots of each section, in page order. Plots without data are omitted. */
export const CHARTS: Readonly<Record<string, readonly Chart[]>> = {
  selection: [
    {
      title: 'Query results',
      unit: 'share',
      lines: {
        satisfied: 'satisfied queries',
        recallSettled: 'recall, nodes up for two cycles',
        recall: 'recall, all nodes',
      },
    },
    { title: 'Nodes asked for descriptors', unit: 'contacts per query', lines: { contactsMean: 'mean' } },
    {
      title: 'Table maintenance traffic',
      unit: 'bytes per node per cycle',
      lines: { bytesPerNodePerCycle: 'selection' },
    },
    { title: 'State', unit: 'descriptors per node', lines: { stateDescriptorsP50: 'median' } },
  ],
  jobs: [
    { title: 'Jobs', unit: 'jobs', lines: { waiting: 'waiting', running: 'running' } },
    { title: 'Busy cores', unit: 'share of cores', lines: { busyShare: 'busy' } },
  ],
  membership: [
    { title: 'Nodes', unit: 'nodes', lines: { up: 'up' } },
    {
      title: 'Failure detection time',
      unit: 'ms',
      lines: { detectMsP50: 'median', detectMsP99: '99th percentile' },
    },
    {
      title: 'Nodes declared dead',
      unit: 'count per cycle',
      lines: { detections: 'correct', falsePositives: 'false positives' },
    },
    { title: 'Membership traffic', unit: 'bytes per node per second', lines: { bytesPerNodePerSecond: 'membership' } },
  ],
  sampling: [
    { title: 'Links to nodes that are down', unit: 'share of links', lines: { deadLinkShare: 'dead' } },
    { title: 'Nodes outside the largest component', unit: 'share of nodes', lines: { outsideLargest: 'outside' } },
    {
      title: 'Spread of in-degrees',
      unit: 'standard deviation',
      lines: { inDegreeSd: 'in-degree' },
    },
    {
      title: 'Clustering',
      unit: 'coefficient',
      lines: { clustering: 'views', clusteringRandom: 'a random graph' },
    },
    { title: 'Shortest path length', unit: 'links', lines: { pathLength: 'mean' } },
    { title: 'Attackers', unit: 'share of honest links', lines: { attackerShare: 'links to attackers' } },
    { title: 'Eclipsed nodes', unit: 'nodes', lines: { eclipsed: 'nodes that know only attackers' } },
  ],
}
