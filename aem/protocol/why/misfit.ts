import { attributeOf, type Runtime } from '../../../overlay/index.ts'
import type { JobDescription } from '../jobspec/index.ts'
import { conditionsOf } from './condition.ts'
import { wantedOf } from './explain.ts'
import { isMatching, relaxationOf, scatteredText, shortfallOf, talliesOf } from './headline.ts'
import { isKnowable, type NodeFacts, type Verdict } from './verdict.ts'

/**
 * Explains why these nodes could not run a job even if all of them were up and idle, or returns undefined if they could.
 * It needs only their descriptors: conditions on values that change are assumed to hold at some time.
 */
export function findMisfit(
  description: JobDescription,
  nodes: readonly Pick<NodeFacts, 'id' | 'name' | 'attributes'>[],
  runtime: Pick<Runtime, 'wallMs' | 'rng'>,
): string | undefined {
  const wanted = wantedOf(description)
  const conditions = conditionsOf(wanted)
  const verdicts: Verdict[] = []
  let matchingCount = 0
  for (const known of nodes) {
    if (attributeOf(known.attributes, 'JobCores') === 0) continue
    const node = { ...known, state: 'alive', hasAnswered: false } as const
    const failed = conditions.flatMap((condition, index) =>
      isKnowable(condition, node) && !condition.holds(node.attributes, runtime) ? index : [],
    )
    if (failed.length === 0 && ++matchingCount >= wanted.nodes && !wanted.arrangement) return undefined
    verdicts.push({
      node: { ...node, hasAnswered: true },
      failed,
      kind: failed.length > 0 ? 'condition' : 'free',
      text: '',
    })
  }
  if (verdicts.length === 0) return 'no node offers cores to jobs'
  if (matchingCount >= wanted.nodes) return scatteredText(verdicts.filter(isMatching), wanted)
  const coverage = { nodesCount: verdicts.length, isWhole: true }
  const shortfall = shortfallOf(verdicts, conditions, { matchingCount, wanted, coverage })
  const cause = relaxationOf(verdicts, talliesOf(verdicts, conditions), wanted)?.condition
  return cause === undefined || shortfall.includes(cause)
    ? shortfall
    : `${shortfall}; enough would match without \`${cause}\``
}
