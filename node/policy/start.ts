import type { Log, Nodes, WholeGrid } from '../../overlay/contract/index.ts'
import { requireInviter } from '../../overlay/index.ts'
import type { DataDirectory } from '../data/index.ts'
import type { Network } from '../net/index.ts'
import type { PolicySurface } from '../api/index.ts'
import type { Vo } from '../vo/index.ts'
import { ApplicationPolicy } from './application-policy.ts'
import { PolicyExplainer } from './explainer.ts'
import type { GridPolicy } from './grid-policy.ts'
import { NodePolicy } from './node-policy.ts'
import { PolicyDecisions } from './policy-decisions.ts'

export interface Policies {
  readonly placement: PolicyDecisions
  readonly applications: ApplicationPolicy
  readonly surface: PolicySurface
}

interface Parts {
  readonly vo: Vo
  readonly network: Network
  readonly nodes: Nodes
  readonly wholeGrid: WholeGrid
  readonly data: DataDirectory
  readonly log: Log
}

/** Loads this node's own policy, and connects it and the grid policy to those who consult them. */
export async function startPolicies(
  grid: GridPolicy,
  { vo, network, nodes, wholeGrid, data, log }: Parts,
): Promise<Policies> {
  const { members, roster } = vo
  const own = new NodePolicy({
    file: data.file('policy.json'),
    members,
    nodes,
    log,
    nowMs: () => network.runtime.nowMs,
  })
  await own.load()
  const decisions = new PolicyDecisions({ grid, own, roster, trust: vo.trust, nodes, network })
  const explainer = new PolicyExplainer({
    grid,
    decisions,
    members,
    nodes: { list: () => wholeGrid.known() },
    requireAccess: ({ member, action }) => {
      vo.requireAccess(member)
      if (action === 'vo.invite') requireInviter(roster.view, member)
    },
  })
  return {
    placement: decisions,
    applications: new ApplicationPolicy(network.self, grid, decisions),
    surface: { explainer, own, refreshNodes: () => wholeGrid.census() },
  }
}
