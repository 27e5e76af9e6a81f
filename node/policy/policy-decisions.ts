import type { Nodes, Trust } from '../../overlay/contract/index.ts'
import { nodePolicyWire } from '../../overlay/index.ts'
import type {
  PeerId,
  PlacementPolicy,
  PolicyDecision,
  PolicyNode,
  PolicyRequest,
  ProtocolHost,
  Roster,
} from '../../overlay/index.ts'
import { AnswerCache } from './answer-cache.ts'
import type { NodeProfile } from './entities.ts'
import type { GridPolicy } from './grid-policy.ts'
import { NODE_POLICY_ATTRIBUTE, type NodePolicy } from './node-policy.ts'
import { firstLine, PROGRAM_MS } from './program.ts'

/** How long another node's answer is reused. A new version of its policy takes effect at once. */
const REMOTE_ANSWER_MS = 5_000
/** How long requests are classified by member after a node's own policy has denied one. */
const NARROWED_MS = 60_000
const DENIAL_CHARS_MAX = 400

export interface PolicyDecisionsDependencies {
  readonly grid: Pick<GridPolicy, 'rules' | 'denial' | 'profileOf'>
  readonly own: Pick<NodePolicy, 'isSet' | 'denial'>
  readonly roster: Pick<Roster, 'view' | 'watch'>
  readonly trust: Pick<Trust, 'user'>
  readonly nodes: Pick<Nodes, 'get'>
  readonly network: Pick<ProtocolHost, 'self' | 'runtime' | 'serve'>
}

/** Combines the grid policy with nodes' own policies. Those stay private, so it asks each node that has one. */
export class PolicyDecisions implements PlacementPolicy {
  readonly #parts: PolicyDecisionsDependencies
  readonly #answers: AnswerCache
  readonly #ask: (node: PeerId, request: PolicyRequest) => Promise<string | undefined>
  #narrowedUntilMs = -Infinity

  constructor(parts: PolicyDecisionsDependencies) {
    this.#parts = parts
    this.#answers = new AnswerCache(() => parts.network.runtime.nowMs)
    const env = parts.network.serve(nodePolicyWire, {
      answer: async (_from, request) => {
        const denial = await this.#ownDenial(request)
        return denial === undefined ? {} : { denial: firstLine(denial, DENIAL_CHARS_MAX) }
      },
    })
    this.#ask = async (node, request) => {
      const { denial } = await env.call(node, nodePolicyWire.parseRequest(request), { timeoutMs: PROGRAM_MS + 1_000 })
      return denial && firstLine(denial, DENIAL_CHARS_MAX)
    }
  }

  denial(request: PolicyRequest): string | undefined {
    return this.#parts.grid.denial(request)
  }

  denialOn(request: PolicyRequest, node: PolicyNode): PolicyDecision {
    const { grid, network } = this.#parts
    const denial = grid.rules.mayCover(request.action) ? grid.denial(request, this.profileOf(node)) : undefined
    if (denial !== undefined) return denial
    const decision = node.id === network.self ? this.#ownDenial(request) : this.#remoteDenial(request, node)
    const describe = (reason: string | undefined): string | undefined => {
      if (reason !== undefined) this.#narrowedUntilMs = network.runtime.nowMs + NARROWED_MS
      return nodeDenialText(request, reason)
    }
    return decision instanceof Promise ? decision.then(describe) : describe(decision)
  }

  /** Asks a node what its own policy says now. Rejects if the node is unreachable. */
  async askNode(request: PolicyRequest, { id, attributes }: PolicyNode): Promise<string | undefined> {
    if (id === this.#parts.network.self) return nodeDenialText(request, await this.#ownDenial(request))
    return attributes?.[NODE_POLICY_ATTRIBUTE] === undefined
      ? undefined
      : nodeDenialText(request, await this.#ask(id, request))
  }

  classOf(request: PolicyRequest): string {
    const { grid, network } = this.#parts
    if (network.runtime.nowMs < this.#narrowedUntilMs) return JSON.stringify(request)
    return grid.rules.classOf({ request, profileOf: grid.profileOf })
  }

  watch(listener: () => void): () => void {
    const { roster, own } = this.#parts
    return roster.watch(() => {
      if (roster.view.policy || own.isSet) listener()
    })
  }

  profileOf({ id, attributes = this.#parts.nodes.get(id)?.attributes ?? {} }: PolicyNode): NodeProfile {
    const { roster, network, trust } = this.#parts
    // Members sign admissions, so a node does not take the roster's word for who owns it.
    const isOwner = (owner: PeerId | undefined): owner is PeerId =>
      owner !== undefined && (id !== network.self || owner === trust.user)
    const owners = [...(roster.view.nodes.get(id)?.owners ?? [])].filter(isOwner)
    return { name: String(attributes['Name'] ?? id), owners, attributes }
  }

  #ownDenial(request: PolicyRequest): PolicyDecision {
    const { grid, own, network } = this.#parts
    if (!own.isSet) return undefined
    return own.denial({ request, profileOf: grid.profileOf, node: this.profileOf({ id: network.self }) })
  }

  /** Asks another node. If it does not reply, it stays a candidate, since it checks again before it runs anything. */
  #remoteDenial(request: PolicyRequest, { id, attributes }: PolicyNode): PolicyDecision {
    const edition = attributes?.[NODE_POLICY_ATTRIBUTE]
    if (edition === undefined) return undefined
    return this.#answers.get(JSON.stringify([id, edition, request]), async () => ({
      denial: await this.#ask(id, request).catch(() => undefined),
      keepMs: REMOTE_ANSWER_MS,
    }))
  }
}

function nodeDenialText({ action }: PolicyRequest, reason: string | undefined): string | undefined {
  return reason === undefined ? undefined : `the node's own policy forbids ${action}: ${reason}`
}
