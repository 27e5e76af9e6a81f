import type { FindAnswer } from '../ports/index.ts'
import type { JobDescription } from '../spec/index.ts'

/** What a node that preempts says of itself: jobs of a higher priority than this can have room made there. */
export const PREEMPTS_ATTRIBUTE = 'PreemptsAbove'

/** The same nodes, with those in front that would make room for such a job. */
export function preemptingFirst(nodes: FindAnswer['candidates'], { priority = 0 }: JobDescription): typeof nodes {
  const preempts = ({ attributes }: (typeof nodes)[number]): boolean =>
    Number(attributes[PREEMPTS_ATTRIBUTE]) < priority
  return nodes.toSorted((one, other) => Number(preempts(other)) - Number(preempts(one)))
}
