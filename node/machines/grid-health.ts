import type { NodeInfo } from '../../overlay/contract/index.ts'
import { boundedJson } from '../../lib/http/index.ts'
import { timeText } from '../../lib/terminal/index.ts'
import { isAway, lastSeenAtMs, protocolMismatch } from '../../overlay/index.ts'
import type { Network } from '../net/index.ts'
import { doctorReplySchema, type Core, type DoctorReply, type GridDoctorReply } from '../api/index.ts'
import type { SurveyDependencies } from './survey.ts'

type Check = DoctorReply['checks'][number]

export interface GridHealthDependencies extends SurveyDependencies {
  readonly core: Pick<Core, 'doctor'>
  readonly network: Pick<Network, 'self' | 'peerFetch'>
}

/**
 * The checks whose details other members may read, by the first word of their name. Other checks can contain paths,
 * settings or the output of the owner's commands, so only their state is shared.
 */
const PUBLIC_CHECKS = /^(admins?|certificate|clock|listening|membership|peers?|quorum|reach|retiring|versions|volume)\b/
/** How long an answer to peers is reused, because computing it sends requests to further peers. */
const REUSE_MS = 2_000
const ANSWER_MS_MAX = 20_000
const ANSWER_BYTES_MAX = 262_144

/** Collects the health checks of all nodes for `roost doctor --grid`, and answers other nodes that do so. */
export class GridHealth {
  readonly #parts: GridHealthDependencies
  #shared: Promise<DoctorReply> | undefined

  constructor(parts: GridHealthDependencies) {
    this.#parts = parts
  }

  /** Returns this node's checks as other members may see them. */
  shared(): Promise<DoctorReply> {
    return (this.#shared ??= this.#parts.core
      .doctor()
      .then(({ checks }) => ({ checks: checks.map(redact) }))
      .finally(() => setTimeout(() => (this.#shared = undefined), REUSE_MS).unref()))
  }

  /** Returns the checks of every node, by name. A node that cannot be checked has one check that says why. */
  async collect(signal: AbortSignal): Promise<GridDoctorReply> {
    const { grid, roster } = this.#parts
    const census = await grid.census()
    const current = census.nodes.filter(({ id }) => ['active', 'unknown'].includes(roster.view.standingOf('node', id)))
    // This node may have just started, so the roster's other machines are tried too.
    const all = [...current, ...census.forgotten.map((node): NodeInfo => ({ ...node, state: 'suspect' }))]
    const { answers } = await grid.ask(all, (node, inTime) => this.#ask(node, inTime), {
      signal,
      timeoutMs: ANSWER_MS_MAX,
    })
    const checks = new Map(answers.map(({ node, value }) => [node, value]))
    const nodes = all.map((node) => ({
      id: node.id,
      name: node.name,
      checks: checks.get(node) ?? [this.#explainSilence(node)],
    }))
    return { nodes: nodes.sort((one, other) => one.name.localeCompare(other.name, 'en', { numeric: true })) }
  }

  async #ask({ id, name }: NodeInfo, signal: AbortSignal): Promise<Check[]> {
    const { network } = this.#parts
    if (id === network.self) return (await this.shared()).checks
    const response = await network.peerFetch(id)('http://peer/doctor/shared', { signal })
    const reply = doctorReplySchema.safeParse(await boundedJson(response, ANSWER_BYTES_MAX))
    if (reply.success) return reply.data.checks
    return [{ name: 'daemon', state: 'warning', detail: 'sent no checks', hint: `run \`roost doctor\` on ${name}` }]
  }

  #explainSilence(node: NodeInfo): Check {
    if (node.protocol !== undefined) {
      const { message, hint } = protocolMismatch(node.name, node.protocol)
      return { name: 'daemon', state: 'failed', detail: message, hint }
    }
    if (isAway(node))
      return {
        name: 'daemon',
        state: 'ok',
        detail: `away, last seen ${timeText(lastSeenAtMs(node, this.#parts.runtime))}`,
      }
    const detail = node.state === 'left' ? 'stopped' : node.state === 'dead' ? 'down' : 'did not answer'
    const hint = `start roost on ${node.name}; if the machine is gone for good, retire it with \`roost node rm\``
    return { name: 'daemon', state: 'failed', detail, hint }
  }
}

function redact(check: Check): Check {
  const { name, state } = check
  if (PUBLIC_CHECKS.test(name)) return check
  if (name === 'disk') return { ...check, detail: check.detail.replace(/ in .*/s, '') }
  if (state === 'ok') return { name, state, detail: 'no problem' }
  return { name, state, detail: 'only its owner can see the details', hint: 'run `roost doctor` on that machine' }
}
