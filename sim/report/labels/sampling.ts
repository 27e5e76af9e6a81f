import type { SectionStyle } from '../style.ts'

const ATTACK_LABELS = {
  attackerShare: ['Honest links that lead to attackers', 'share'],
  eclipsed: ['Nodes that know only attackers', 'count'],
} as const

/** The sections about peer sampling. */
export const SAMPLING_SECTIONS: Readonly<Record<string, SectionStyle>> = {
  sampling: {
    title: 'Peer sampling',
    labels: {
      ...ATTACK_LABELS,
      inDegreeSd: ['Standard deviation of in-degree', 'links'],
      clustering: ['Clustering coefficient', 'ratio'],
      clusteringError: ['Sampling error of the clustering coefficient', 'ratio'],
      clusteringRandom: ['Clustering coefficient of a random graph', 'ratio'],
      pathLength: ['Mean shortest path', 'hops'],
      pathLengthError: ['Sampling error of the mean shortest path', 'hops'],
      deadLinkShare: ['Links to dead nodes', 'share'],
      components: ['Connected components', 'count'],
      outsideLargest: ['Nodes outside the largest component', 'share'],
    },
    headlines: ['sampling.pathLength', 'sampling.clustering', 'sampling.inDegreeSd', 'sampling.deadLinkShare'],
    findings: (values) => [
      values['sampling.components'] === 1
        ? 'At the end, the live nodes formed one connected graph with a mean shortest path of {sampling.pathLength}.'
        : 'At the end, the grid was split into {sampling.components} components, with {sampling.outsideLargest} of the nodes outside the largest.',
      'The clustering coefficient was {sampling.clustering}, against {sampling.clusteringRandom} for a random graph.',
      'In-degrees had a standard deviation of {sampling.inDegreeSd}, and {sampling.deadLinkShare} of the links led to dead nodes.',
    ],
    charts: [
      { title: 'Links to attackers', axis: ['Honest links', 'share'], lines: { attackerShare: '' } },
      { title: 'Nodes that know only attackers', axis: ['Nodes', 'count'], lines: { eclipsed: '' } },
      { title: 'Links to dead nodes', axis: ['Links', 'share'], lines: { deadLinkShare: '' } },
      { title: 'Nodes outside the largest component', axis: ['Live nodes', 'share'], lines: { outsideLargest: '' } },
      { title: 'Spread of in-degrees', axis: ['Standard deviation', 'links'], lines: { inDegreeSd: '' } },
      {
        title: 'Clustering',
        axis: ['Coefficient', 'ratio'],
        lines: { clustering: 'peer views', clusteringRandom: 'random graph' },
      },
      { title: 'Mean shortest path', axis: ['Length', 'hops'], lines: { pathLength: '' } },
    ],
  },
  massacre: {
    title: 'Mass failure',
    labels: {
      killedCount: ['Nodes killed', 'count'],
      connectedAfterCycles: ['Time until connected', 'cycles'],
      deadUnderPercentAfterCycles: ['Time until under 1% of links are dead', 'cycles'],
    },
    headlines: ['massacre.connectedAfterCycles', 'massacre.deadUnderPercentAfterCycles'],
    findings: () => [
      [
        'After {massacre.killedCount} of the nodes failed at once, the survivors were connected within {massacre.connectedAfterCycles}.',
        'After {massacre.killedCount} of the nodes failed at once, the survivors did not reconnect before the run ended.',
      ],
      [
        'Dead links fell below 1% within {massacre.deadUnderPercentAfterCycles}.',
        'Dead links did not fall below 1% before the run ended.',
      ],
    ],
  },
  attack: {
    title: 'Attack',
    labels: {
      attack: ['Strategy', 'text'],
      attackersShare: ['Hostile nodes', 'share'],
      attackerShareMax: ['Peak share of links to attackers', 'share'],
      eclipsedMax: ['Peak number of eclipsed nodes', 'count'],
      refusedCount: ['Messages rejected', 'count'],
    },
    headlines: ['attack.attackerShareMax', 'sampling.attackerShare', 'shuffles.attackerShare', 'attack.eclipsedMax'],
    findings: (values) => [
      'With the {attack.attack} attack, {attack.attackersShare} of the nodes captured at most {attack.attackerShareMax} of the honest links.',
      'They ended with {sampling.attackerShare} under secure peer sampling, against {shuffles.attackerShare} of the unprotected views.',
      values['attack.eclipsedMax'] === 0
        ? 'No honest node was eclipsed.'
        : 'Up to {attack.eclipsedMax} of the honest nodes knew only attackers.',
    ],
  },
  shuffles: {
    title: 'Unprotected peer sampling',
    labels: { ...ATTACK_LABELS, attackerShare: ['Unprotected links that lead to attackers', 'share'] },
    charts: [
      { title: 'Links to attackers, unprotected', axis: ['Honest links', 'share'], lines: { attackerShare: '' } },
    ],
  },
}
