import { boundedJson } from '../../lib/http/index.ts'
import { timeText } from '../../lib/terminal/index.ts'
import { isAway, lastSeenAtMs, Semaphore } from '../../overlay/index.ts'
import type { Network } from '../net/index.ts'
import { doctorReplySchema, type Core, type DoctorReply, type GridDoctorReply } from '../api/index.ts'
import { Survey, type SurveyDependencies, type SurveyedMachine } from './survey.ts'

type Check = DoctorReply['checks'][number]

export interface GridHealthDependencies extends SurveyDependencies {
  readonly core: Pick<Core, 'doctor'>
  readonly network: Pick<Network, 'self' | 'peerFetch'>
}

/**
 * The checks whose details other members may read, by the first word of their name. Other checks can contain paths,
 * settings or the output of the owner's commands, so only their state is shared.
 */
const PUBLIC_CHECKS =
  /^(admins?|certificate|clock|listening|membership|older|peers?|quorum|reach|rebuilt|renewal|retiring|versions|volume)\b/
/** How long an answer to peers is reused, because computing it sends requests to further peers. */
const REUSE_MS = 2_000
const ASKED_AT_ONCE_MAX = 16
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
    const { machines } = await new Survey(this.#parts).read()
    const { view } = this.#parts.roster
    const all = new Map<string, Pick<SurveyedMachine, 'id' | 'name'> & Partial<SurveyedMachine>>()
    // The survey may not have finished, so the roster's other machines are asked too.
    for (const { id, name = id, isClient } of view.nodes.values())
      if (!isClient && view.standingOf('node', id) === 'active') all.set(id, { id, name })
    for (const machine of machines) all.set(machine.id, machine)
    const permits = new Semaphore(ASKED_AT_ONCE_MAX)
    const nodes = await Promise.all(
      [...all.values()].map(async ({ id, name }) => ({
        id,
        name,
        checks: await permits.run(() => this.#ask(id, name, signal)),
      })),
    )
    return { nodes: nodes.sort((one, other) => one.name.localeCompare(other.name, 'en', { numeric: true })) }
  }

  async #ask(id: string, name: string, cancelled: AbortSignal): Promise<Check[]> {
    const { network, nodes } = this.#parts
    if (id === network.self) return (await this.shared()).checks
    const down = (detail: string): Check[] => {
      const hint = `start roost on ${name}; if the machine is gone for good, retire it with \`roost node rm\``
      return [{ name: 'daemon', state: 'failed', detail, hint }]
    }
    const node = nodes.list().find((one) => one.id === id)
    if (node && isAway(node))
      return [
        { name: 'daemon', state: 'ok', detail: `away, last seen ${timeText(lastSeenAtMs(node, this.#parts.runtime))}` },
      ]
    const state = node?.state
    if (state === 'dead' || state === 'left') return down(state === 'left' ? 'stopped' : 'down')
    try {
      const signal = AbortSignal.any([cancelled, AbortSignal.timeout(ANSWER_MS_MAX)])
      const response = await network.peerFetch(id)('http://peer/doctor/shared', { signal })
      const reply = doctorReplySchema.safeParse(await boundedJson(response, ANSWER_BYTES_MAX))
      if (reply.success) return reply.data.checks
      const detail = response.status === 404 ? 'runs an older roost, which does not share its checks' : 'sent no checks'
      return [{ name: 'daemon', state: 'warning', detail, hint: `run \`roost doctor\` on ${name}` }]
    } catch {
      return down('did not answer')
    }
  }
}

function redact(check: Check): Check {
  const { name, state } = check
  if (PUBLIC_CHECKS.test(name)) return check
  if (name === 'disk') return { ...check, detail: check.detail.replace(/ in .*/s, '') }
  if (state === 'ok') return { name, state, detail: 'no problem' }
  return { name, state, detail: 'only its owner can see the details', hint: 'run `roost doctor` on that machine' }
}
