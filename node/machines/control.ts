import { randomUUID } from 'node:crypto'
import { boundedJson } from '../../lib/http/index.ts'
import { invalidRequest } from '../../lib/http/routes/index.ts'
import type { Caller, Fetch, Maintenance, Member, Nodes, Trust } from '../../overlay/contract/index.ts'
import { errorFromRecord, parseSignedStatement, RoostError, shape } from '../../overlay/index.ts'
import type { Attributes, Audit, PeerId } from '../../overlay/index.ts'
import { decode } from '../codec/index.ts'
import { fieldsText, machineChangeSchema, machineSettingsSchema } from '../api/index.ts'
import type { Core, LendingSurface, MachineChange, MachineSettings } from '../api/index.ts'
import type { SurveyDependencies } from './survey.ts'

const MESSAGE_BYTES_MAX = 262_144
/** How long a machine may take to answer. A new offer is applied to its running jobs first. */
const FORWARD_MS_MAX = 20_000

const targetShape = shape.record({ node: shape.peerId, incarnation: shape.optional(shape.text(64)) })

export interface ControlDependencies extends Pick<SurveyDependencies, 'roster'> {
  readonly network: { readonly self: PeerId; peerFetch(peer: PeerId): Fetch }
  readonly nodes: Pick<Nodes, 'get'>
  readonly trust: Pick<Trust, 'check' | 'user'>
  readonly audit: Pick<Audit, 'describe'>
  readonly core: Pick<Core, 'label' | 'setAvailability' | 'drain' | 'undrain'>
  readonly lending: LendingSurface
  readonly maintenance: Pick<Maintenance, 'windows'>
  readonly self: { labels(): Attributes }
  readonly isClient: boolean
}

/**
 * Lets a member read and change the settings of their own machines from any node. The machine trusts only the member's
 * signature, never the node that forwards it. A change names the machine and the current run of its daemon: the nonce
 * cache prevents a replay within a run, and the incarnation prevents one after a restart, whatever the clocks say.
 */
export class MachineControl {
  readonly #parts: ControlDependencies
  readonly #incarnation = randomUUID()

  constructor(parts: ControlDependencies) {
    this.#parts = parts
  }

  settings(): MachineSettings {
    const { self, maintenance, lending } = this.#parts
    return {
      incarnation: this.#incarnation,
      labels: self.labels() as MachineSettings['labels'],
      windows: [...maintenance.windows()],
      lending: lending.report(),
    }
  }

  async handle(verb: 'inspect' | 'control', node: string, bytes: Uint8Array, caller: Caller): Promise<MachineSettings> {
    const { trust, network, audit } = this.#parts
    const action = `node.${verb}`
    const signed = parseSignedStatement(decode(bytes, { bytesMax: MESSAGE_BYTES_MAX }))
    const member = trust.check(signed, action, { fresh: true })
    audit.describe(action, { member: member.id, object: this.#nameOf(node) })
    const target = targetShape(signed.statement.body, 'body')
    const change = verb === 'control' ? this.#readChange(signed.statement.body) : undefined
    if (target.node !== node || (node !== network.self && caller.via === 'peer'))
      throw new RoostError('DENIED', 'the request was signed for another machine')
    if (node !== network.self) return this.#forward(verb, node, bytes)
    this.#requireOwner(member)
    if (change && target.incarnation !== this.#incarnation)
      throw new RoostError('STATEMENT_STALE', `${this.#nameOf(node)} has restarted since its settings were read`, {
        hint: 'read them again, and repeat the change',
      })
    if (change) await this.#apply(change)
    return this.settings()
  }

  #readChange(body: unknown): MachineChange {
    const parsed = machineChangeSchema.safeParse(body)
    if (!parsed.success) throw invalidRequest(parsed.error, 'body')
    const change = parsed.data
    const request = 'request' in change ? change.request : {}
    this.#parts.audit.describe('node.control', {
      action: `node.${change.operation}`,
      detail: fieldsText(request, Object.keys(request)),
    })
    return change
  }

  /** The roster alone is not enough, because other members write to it. The daemon must also run as the signer. */
  #requireOwner({ id, name }: Member): void {
    const { trust, roster, network, isClient } = this.#parts
    if (id !== trust.user || !roster.view.isOwnMachine(id, network.self))
      throw new RoostError(
        'DENIED',
        `${this.#nameOf(network.self)} does not run as ${name}; only its owner can change it`,
        {
          hint: 'use `roost node` on that machine',
        },
      )
    if (isClient) throw new RoostError('CONFLICT', 'this machine is a client, which lends nothing')
  }

  #apply(change: MachineChange): Promise<unknown> {
    const { core, lending } = this.#parts
    switch (change.operation) {
      case 'label':
        return core.label(change.request)
      case 'availability':
        return core.setAvailability(change.request.setting)
      case 'drain':
        return core.drain(change.request)
      case 'undrain':
        return core.undrain()
      case 'offer':
        return lending.setOffer(change.request)
      case 'pause':
        return lending.startPause(change.request)
      case 'resume':
        return lending.endPause()
      case 'evict':
        return lending.evict(change.request)
    }
  }

  async #forward(verb: string, node: PeerId, bytes: Uint8Array): Promise<MachineSettings> {
    const name = this.#nameOf(node)
    let reply: unknown
    try {
      const init = { method: 'POST', body: bytes.slice(), signal: AbortSignal.timeout(FORWARD_MS_MAX) }
      const response = await this.#parts.network.peerFetch(node)(`http://peer/machines/${node}/${verb}`, init)
      reply = await boundedJson(response, MESSAGE_BYTES_MAX)
    } catch (cause) {
      throw new RoostError('PEER_UNREACHABLE', `${name} did not answer`, {
        cause,
        certain: verb === 'inspect',
        hint: 'check that it is up, and look at its settings before you repeat a change',
      })
    }
    const settings = machineSettingsSchema.safeParse(reply)
    if (settings.success) return settings.data
    throw errorFromRecord((reply as { error?: unknown } | null)?.error)
  }

  #nameOf(node: string): string {
    return this.#parts.nodes.get(node)?.name ?? this.#parts.roster.view.nodes.get(node)?.name ?? node
  }
}
