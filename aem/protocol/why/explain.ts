import type { Coverage, PeerId, Runtime } from '../../../overlay/index.ts'
import type { Shortfall } from '../model/index.ts'
import { needsOf, unitSizeOf, effectiveWhere, type JobDescription } from '../jobspec/index.ts'
import { conditionsOf, type Wanted } from './condition.ts'
import { groupVerdicts, type Group } from './group.ts'
import { headlineOf, isMatching, relaxationOf, talliesOf, type Relaxation, type Tally } from './headline.ts'
import { verdictOf, type NodeFacts, type VerdictKind } from './verdict.ts'

/** An explanation of why a job is not running, covering every node that was checked. */
export interface Explained {
  /** A one-sentence summary, with a suggested change if there is one. */
  readonly headline: string
  readonly wantedCount: number
  /** The number of nodes that meet the requirements, whether busy or free. */
  readonly matchingCount: number
  readonly groups: readonly Group[]
  /** The failure counts of each condition, in the order written. */
  readonly conditions: readonly Tally[]
  readonly relaxation?: Relaxation
  readonly nodes: readonly ExplainedNode[]
  readonly isWhole: boolean
}

export interface ExplainedNode {
  readonly id: PeerId
  readonly name: string
  readonly kind: VerdictKind
  readonly reason: string
  /** All conditions that the node fails. */
  readonly failed: readonly string[]
  readonly roomAtMs?: number
}

/**
 * Classifies nodes by what prevents a job from running on them. Like HTCondor's `condor_q -better-analyze`, it splits
 * the requirements into conditions and reports which fail where. It also suggests a change, and shows each node's
 * actual values.
 */
export function explain(
  description: JobDescription,
  allNodes: readonly NodeFacts[],
  {
    coverage,
    runtime,
    shortfall,
  }: {
    readonly coverage: Coverage
    readonly runtime: Pick<Runtime, 'wallMs' | 'rng'>
    /** The nodes that the job still needs, which matters for a growing job. */
    readonly shortfall?: Pick<Shortfall, 'count' | 'taken'> | undefined
  },
): Explained {
  const { count = description.nodes, taken } = shortfall ?? {}
  const sharesNodes = description.service !== undefined && description.service.port === undefined
  const nodes = allNodes.filter(({ id }) => sharesNodes || !taken?.has(id))
  const beside = allNodes.filter(({ id }) => taken?.has(id))
  const wanted = { ...wantedOf(description), nodes: count, beside }
  const conditions = conditionsOf(wanted)
  const verdicts = nodes.map((node) => verdictOf(node, { conditions, wanted }, runtime))
  const tallies = talliesOf(verdicts, conditions)
  const relaxation = relaxationOf(verdicts, tallies, wanted)
  return {
    headline:
      nodes.length === 0 && beside.length > 0
        ? 'every known node already runs one of its units'
        : headlineOf(verdicts, conditions, { wanted, coverage, relaxation, wallMs: runtime.wallMs }),
    wantedCount: wanted.nodes,
    matchingCount: verdicts.filter(isMatching).length,
    groups: groupVerdicts(verdicts, conditions),
    conditions: tallies,
    ...(relaxation !== undefined && { relaxation }),
    nodes: verdicts.map(({ node, kind, text, failed, roomAtMs: availableAtMs }) => ({
      id: node.id,
      name: node.name,
      kind,
      reason: text,
      failed: failed.map((index) => conditions[index]!.text),
      ...(availableAtMs !== undefined && { roomAtMs: availableAtMs }),
    })),
    isWhole: coverage.isWhole,
  }
}

export function wantedOf(description: JobDescription): Wanted {
  const { nodes, arrangement, reserve, limits } = description
  return {
    where: effectiveWhere(description),
    needs: needsOf(description),
    nodes,
    arrangement: arrangement ?? reserve,
    ...unitSizeOf(description),
    limitMs: limits.timeMs,
  }
}
