import { mkdirSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { NameRecords, registryVoters, rosterMachines } from '../../../../lib/common/groups/index.ts'
import { asRoostError, isAway, nameRecordShape, Registry, RoostError } from '../../../../overlay/index.ts'
import type { NameRecord, PeerId, RegistryRequest, Shape } from '../../../../overlay/index.ts'
import {
  ASK,
  FLEET_GROUP,
  FLEET_KIND,
  FleetClient,
  FleetHost,
  isSwitchedOff,
  probeShape,
  stepReply,
} from '../../protocol/index.ts'
import type { RequireAdmin, SurveyPorts } from '../../protocol/index.ts'
import { requireAdmin } from '../../../../lib/common/signing/index.ts'
import type { Fleet } from '../part.ts'
import { askNode } from '../peers.ts'
import { pathOf } from './paths.ts'

const PROBE_MS = 5_000
const FIND_MS = 3_000

/** Connects the fleet's replica group to the daemon: finds or creates it, and hosts a replica if asked to. */
export class FleetGroup {
  readonly client: FleetClient
  readonly replicas: FleetHost
  readonly registry: Registry
  readonly requireAdmin: RequireAdmin
  readonly #fleet: Fleet

  constructor(fleet: Fleet) {
    const { host, signal } = (this.#fleet = fleet)
    const { self, runtime, groups, nodes, trust, log } = host
    const sleep = (delayMs: number): Promise<void> => delay(delayMs, undefined, { signal })
    const survey: SurveyPorts = {
      probe: async (node) => (await this.#ask(node, 'probe', {}, probeShape, PROBE_MS)) ?? 'disabled',
      isDown: (node) => ['dead', 'left'].includes(nodes.get(node)?.state ?? ''),
      isAway: (node) => isAway(nodes.get(node)),
      nameOf: (node) => (nodes.get(node) ?? rosterMachines(host).find(({ id }) => id === node))?.name ?? node,
    }
    this.requireAdmin = (signed, action) => requireAdmin(trust, signed, action, 'lasting')
    this.client = new FleetClient({
      ...survey,
      self,
      groups,
      exists: () => this.#exists(),
      ensure: () => this.ensure(),
    })
    this.replicas = new FleetHost(
      {
        ...survey,
        // An admin has asked for a rollout, so it risks more than a repair, which starts by itself.
        isAway: (node) => isSwitchedOff(nodes.get(node), runtime),
        runtime,
        groups,
        nodes,
        log,
        sleep,
        requireAdmin: this.requireAdmin,
        onHosting: () => mkdirSync(pathOf(host, 'replica'), { recursive: true }),
        canHost: (node) => this.#askRegistry(node, { type: 'look' }).then(Boolean, () => false),
        isRemoved: (node) => trust.isNodeRemoved?.(node) ?? false,
        step: async (node, request) =>
          (await this.#ask(node, 'step', request, stepReply, request.verb === 'poll' ? PROBE_MS : ASK.timeoutMs)) ?? {
            type: 'ended',
            outcome: { state: 'failed', detail: 'its daemon no longer runs the fleet plugin' },
          },
      },
      this.client,
    )
    this.registry = new Registry({
      kind: { name: FLEET_KIND, cannotCreate: (_, reason) => cannotTell(reason) },
      runtime,
      groups,
      sleep,
      records: new NameRecords(pathOf(host, 'names')),
      votersFor: (name) => registryVoters(host, name),
      ask: (node, _, request) => this.#askRegistry(node, request),
      chooseReplicas: (name) => this.replicas.placement.choose(name, [self]),
    })
  }

  /** Returns whether this machine or the directory knows of the group. */
  async isKnown(): Promise<boolean> {
    const { self, directory } = this.#fleet.host
    if (this.registry.look(FLEET_GROUP).type === 'exists') return true
    const published = await directory.applications.resolve(`${FLEET_KIND}.${FLEET_GROUP}`, { timeoutMs: FIND_MS })
    if (!published.some(({ attributes }) => 'GroupId' in attributes)) return false
    // The record is only a cache here, so a full disk must not fail the request.
    await this.registry.answer(self, FLEET_GROUP, { type: 'confirm' }).catch(() => {})
    return true
  }

  /** Creates the group unless it exists. `forcedBy` is an admin who vouches that no machine that is down has it. */
  async ensure(forcedBy?: PeerId): Promise<void> {
    if (forcedBy === undefined && (await this.isKnown())) return
    await this.registry.ensureGroup(FLEET_GROUP, forcedBy ?? this.#fleet.host.self, forcedBy !== undefined)
  }

  async #exists(): Promise<boolean> {
    if (await this.isKnown()) return true
    const { exists, answers, silentCount } = await this.registry.survey(FLEET_GROUP)
    if (exists || answers.length > silentCount) return exists
    throw cannotTell(`only ${answers.length} of ${answers.length + silentCount} machines answered`)
  }

  #askRegistry(node: PeerId, request: RegistryRequest): Promise<NameRecord | undefined> {
    return this.#ask(
      node,
      'registry',
      request,
      nameRecordShape,
      request.type === 'create' ? 2 * ASK.timeoutMs : PROBE_MS,
    )
  }

  /** Resolves with undefined if the node does not run this plugin. */
  async #ask<Reply>(
    node: PeerId,
    route: string,
    body: object,
    reply: Shape<Reply>,
    timeoutMs: number,
  ): Promise<Reply | undefined> {
    const timeout = new AbortController()
    const timer = setTimeout(() => timeout.abort(), timeoutMs).unref()
    try {
      return reply(await askNode(this.#fleet.host, node, `/group/${route}`, body, timeout.signal), route)
    } catch (thrown) {
      if (asRoostError(thrown).code === 'ROUTE_NOT_FOUND') return undefined
      throw thrown
    } finally {
      clearTimeout(timer)
    }
  }
}

function cannotTell(reason: string): RoostError {
  return new RoostError('GROUP_UNREACHABLE', `cannot tell whether the grid has stored profiles: ${reason}`, {
    hint: 'start the other machines; if you are sure that none has them, run `roost fleet init --force`',
  })
}
