import type { SchemaJson } from '@cedar-policy/cedar-wasm/nodejs'
import type { MemberProfile, Members, NodeInfo, Nodes } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError, type PolicyRequest } from '../../overlay/index.ts'
import { withLabels } from '../measure/index.ts'
import type { PolicyCase, PolicyExplanation, PolicyQuery, PolicyTestReport } from '../api/index.ts'
import { resolveName } from '../vo/index.ts'
import type { Question } from './entities.ts'
import type { GridPolicy } from './grid-policy.ts'
import type { PolicyDecisions } from './policy-decisions.ts'
import { denialText, isDenying, type RuleSet } from './rule-set.ts'
import { parseList, requireKnown, sampleRequest } from './sample-request.ts'
import { isNodeAction } from './schema.ts'

export interface ExplainerDependencies {
  readonly grid: Pick<GridPolicy, 'rules' | 'review' | 'schemas' | 'profileOf'>
  readonly decisions: Pick<PolicyDecisions, 'profileOf' | 'askNode'>
  readonly members: Pick<Members, 'resolve'>
  readonly nodes: Pick<Nodes, 'list'>
  /** Throws if the roster forbids a request, whatever the policy says. */
  readonly requireAccess: (request: PolicyRequest) => void
}

/** A question that a user typed. `machine` is set if it is about a real node. */
interface Sample extends Question {
  readonly machine: NodeInfo | undefined
  /** Whether the user has overridden the member's role or groups. */
  readonly isHypothetical: boolean
}

/** Implements `roost vo policy explain` and `test`, with the evaluator that decides real requests. */
export class PolicyExplainer {
  readonly #parts: ExplainerDependencies

  constructor(parts: ExplainerDependencies) {
    this.#parts = parts
  }

  /** Explains a request under a draft, or else under the policies in force. */
  async explain(query: PolicyQuery, draft?: string): Promise<PolicyExplanation> {
    const { grid, decisions, requireAccess } = this.#parts
    const { ruleSet } = draft === undefined ? grid.rules : grid.review(draft)
    const sample = this.#sampleOf(query, ruleSet.cedar.parseSchema(grid.schemas.current))
    const explanation = explanationOf(ruleSet, sample)
    if (explanation.decision === 'deny' || draft !== undefined || sample.isHypothetical) return explanation
    try {
      requireAccess(sample.request)
    } catch (thrown) {
      return { ...explanation, decision: 'deny', reason: asRoostError(thrown).message }
    }
    const reason = sample.machine && (await decisions.askNode(sample.request, sample.machine))
    return reason === undefined ? explanation : { ...explanation, decision: 'deny', reason }
  }

  /** Validates a draft and compares its decisions with the expected ones. An invalid case fails on its own. */
  test(draft: string, cases: readonly PolicyCase[]): PolicyTestReport {
    const { grid } = this.#parts
    const { ruleSet, warnings } = grid.review(draft)
    const schema = ruleSet.cedar.parseSchema(grid.schemas.current)
    const results = cases.map(({ expect, rule, ...query }) => {
      try {
        const { decision, reason, rules } = explanationOf(ruleSet, this.#sampleOf(query, schema))
        const isByRule = rule === undefined || rules.some((one) => one.id === rule && isDenying(one))
        return { isPassed: decision === expect && isByRule, decision, reason }
      } catch (thrown) {
        const { message, hint } = asRoostError(thrown)
        return { isPassed: false, reason: hint ? `${message}; ${hint}` : message }
      }
    })
    return { ruleCount: ruleSet.rules.length, results, warnings }
  }

  #sampleOf({ member: name, action, attributes }: PolicyQuery, schema: SchemaJson<string>): Sample {
    const { grid, decisions, members, nodes } = this.#parts
    const { 'member.role': role, 'member.groups': groups, node: nodeName, ...rest } = attributes
    const isHypothetical = role !== undefined || groups !== undefined
    if (role !== undefined) requireKnown('role', role, ['admin', 'member', 'node'])
    const member = {
      ...this.#memberOf(name, isHypothetical),
      ...(role !== undefined && { role }),
      ...(groups !== undefined && { groups: parseList(groups) }),
    }
    const { labels = [], given = [] } = Object.groupBy(Object.entries(rest), ([key]) =>
      key.startsWith('node.') ? 'labels' : 'given',
    )
    const request = sampleRequest({ member: member.id, action, given: Object.fromEntries(given) }, schema, (other) =>
      other === name ? member.id : members.resolve(other).id,
    )
    const profileOf: Question['profileOf'] = (id) => (id === member.id ? member : grid.profileOf(id))
    if (nodeName === undefined && labels.length === 0) return { request, profileOf, isHypothetical, machine: undefined }
    if (!isNodeAction(action)) throw new RoostError('USAGE', `${action} does not depend on a node`)
    const machine =
      nodeName === undefined
        ? undefined
        : resolveName(
            nodeName,
            nodes.list().filter(({ state }) => state !== 'left'),
            'node',
          )
    const added = Object.fromEntries(labels.map(([key, value]) => [key.slice('node.'.length), value]))
    const node = decisions.profileOf({
      id: machine?.id ?? '',
      attributes: withLabels(machine?.attributes ?? {}, added),
    })
    return { request, profileOf, node, isHypothetical, machine }
  }

  #memberOf(name: string, mayBeUnknown: boolean): MemberProfile {
    try {
      return this.#parts.members.resolve(name)
    } catch (thrown) {
      const { code, message } = asRoostError(thrown)
      if (code !== 'MEMBER_NOT_FOUND') throw thrown
      if (mayBeUnknown) return { id: name, name, role: 'member', groups: [] }
      throw new RoostError(code, message, {
        hint: 'for someone who has not joined, add member.role=member or member.groups=GROUP',
      })
    }
  }
}

function explanationOf(ruleSet: RuleSet, question: Question): PolicyExplanation {
  const { request, profileOf } = question
  const outcomes = ruleSet.evaluate(question)
  const denial = denialText(outcomes)
  const member = profileOf(request.member)
  const shown = Object.entries(request.resource.attributes).map(([name, value]) => [
    name,
    typeof value === 'object' && 'member' in value ? profileOf(value.member).name : value,
  ])
  const isOpen = outcomes.some(({ outcome }) => outcome === 'depends-on-node')
  return {
    decision: denial !== undefined ? 'deny' : isOpen ? 'depends' : 'allow',
    reason: denial ?? (isOpen ? 'a rule is about nodes; add node=NAME or node.LABEL=VALUE' : 'no rule forbids it'),
    member: { ...member, groups: [...member.groups] },
    resource: Object.fromEntries(shown),
    rules: outcomes.map(({ rule: { id, line, reason, text }, outcome }) => ({ id, line, reason, text, outcome })),
  }
}
