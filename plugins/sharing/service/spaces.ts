import { join } from 'node:path'
import { NameRecords, registryVoters, rosterMachines } from '../../../lib/common/groups/index.ts'
import { boundedJson } from '../../../lib/http/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import {
  asRoostError,
  BoundedMap,
  errorFromRecord,
  nameRecordShape,
  Registry,
  RoostError,
} from '../../../overlay/index.ts'
import type { PeerId, NameRecord, RegistryPorts, RegistryRequest } from '../../../overlay/index.ts'
import {
  ASK,
  DEFAULT_SPACE,
  PERSONAL_GROUP,
  PERSONAL_NAMES,
  SPACE_KIND,
  SPACE_NAMES,
  SPACES_COUNT_MAX,
  SpaceClient,
  spaceNameOf,
  WAIT_MS,
} from '../protocol/index.ts'
import type { Settings, SpaceAddress, SpaceHost } from '../protocol/index.ts'
import { addressOf, personalNameOf } from './addresses.ts'
import type { Permissions } from './permissions.ts'
import type { SpaceList, SpaceView } from './schemas.ts'

const PROBE_MS = 5_000
const FIND_MS = 3_000
const REPLY_BYTES_MAX = 8_192
/** The limit on cached clients. The least recently used one is dropped. */
const CLIENTS_COUNT_MAX = 1_024

export interface SharingDependencies {
  readonly host: Host
  readonly replicas: SpaceHost
  readonly permissions: Permissions
  /** Aborts when the daemon starts to shut down. */
  readonly draining: AbortSignal
  sleep(delayMs: number): Promise<void>
}

/** Finds and creates the grid's spaces. */
export class Spaces {
  readonly #parts: SharingDependencies
  readonly #records: NameRecords
  readonly #registry: Registry
  readonly #personalRegistry: Registry
  /** The clients of the spaces whose groups exist, and pending lookups. */
  readonly #clients = new BoundedMap<string, Promise<SpaceClient>>(CLIENTS_COUNT_MAX)

  constructor(parts: SharingDependencies) {
    const { host, replicas, sleep } = (this.#parts = parts)
    this.#records = new NameRecords(join(host.dataDir, 'names'))
    const ports: RegistryPorts = {
      kind: SPACE_NAMES,
      runtime: host.runtime,
      groups: host.groups,
      records: this.#records,
      sleep,
      votersFor: (name) => registryVoters(host, name),
      ask: (node, name, request) => this.#ask(node, name, request),
      chooseReplicas: (name) => replicas.placement.choose(name, [host.self]),
    }
    this.#registry = new Registry(ports)
    this.#personalRegistry = new Registry({ ...ports, kind: PERSONAL_NAMES })
  }

  registryOf(group: string): Registry {
    return group === PERSONAL_GROUP ? this.#personalRegistry : this.#registry
  }

  /** Runs a request on the space that a member calls by a name. Their own default space is created if necessary. */
  async use<Result>(name: string, by: PeerId, run: (client: SpaceClient) => Promise<Result>): Promise<Result> {
    const address = addressOf(name, by, this.#parts.host.trust.members)
    const client = await this.#clientOf(address, by)
    try {
      return await run(client)
    } catch (thrown) {
      if (address.member !== by || asRoostError(thrown).code !== 'SPACE_NOT_FOUND') throw thrown
    }
    await client.execute({ type: 'create', by, others: 'none', isOwned: true }).catch((thrown: unknown) => {
      if (asRoostError(thrown).code !== 'SPACE_EXISTS') throw thrown
    })
    return run(client)
  }

  async create(
    name: string,
    by: PeerId,
    others: Settings['others'] | undefined,
    isForced: boolean,
  ): Promise<SpaceView> {
    const address = addressOf(name, by, this.#parts.host.trust.members)
    await this.requireRoomFor(address.group)
    await this.registryOf(address.group).ensureGroup(address.group, by, isForced)
    if (isForced) this.#clients.clear()
    const client = await this.#clientOf(address, by)
    await client.execute({ type: 'create', by, isOwned: true, others: others ?? 'none' })
    return this.describe(client, by)
  }

  /** Describes a space, by the name that it has for a member. */
  async describe(client: SpaceClient, by: PeerId, timeoutMs?: number): Promise<SpaceView> {
    const { host, permissions } = this.#parts
    const { member } = client.address
    const { settings, revision, objectsCount, bytes, replicas } = await client.read({ type: 'info' }, timeoutMs)
    const owner = permissions.heirOf(settings.owner)
    const machines = new Map(rosterMachines(host).map(({ id, name }) => [id, name]))
    return {
      name: member === undefined ? spaceNameOf(client.address) : personalNameOf(member, by, host.trust.members),
      ...(owner && { owner, ownerName: host.trust.members?.get(owner)?.name ?? owner }),
      others: settings.others,
      revision,
      objectsCount,
      bytes,
      replicas: replicas.map((id) => machines.get(id) ?? id).sort(),
    }
  }

  /** Lists all named spaces, and the personal ones that concern a member. */
  async list(by: PeerId): Promise<SpaceList> {
    const groups = await this.#listGroups()
    const probes = await Promise.all(groups.map((group) => this.#probe(group, by)))
    const all = probes.flat().sort((one, other) => (one.name < other.name ? -1 : 1))
    return { spaces: all.filter((one) => 'revision' in one), unreachable: all.filter((one) => 'reason' in one) }
  }

  canHost(node: PeerId, group: string): Promise<boolean> {
    return this.#ask(node, group, { type: 'look' }).then(Boolean, () => false)
  }

  /** Throws `SPACE_FULL` if the grid has too many other spaces. Only their groups know which have been removed. */
  async requireRoomFor(group: string): Promise<void> {
    const isCounted = (one: string): boolean => one !== DEFAULT_SPACE && one !== PERSONAL_GROUP
    if (!isCounted(group) || this.#records.names().length < SPACES_COUNT_MAX) return
    const others = (await this.#listGroups()).filter((one) => isCounted(one) && one !== group)
    const probes = await Promise.all(others.map((one) => this.#probe(one, this.#parts.host.self)))
    if (probes.flat().filter((one) => 'revision' in one).length >= SPACES_COUNT_MAX)
      throw new RoostError('SPACE_FULL', `a grid has at most ${SPACES_COUNT_MAX} spaces`, {
        hint: 'remove one with `roost space rm`, or separate your objects by key prefix',
      })
  }

  async #listGroups(): Promise<string[]> {
    const { groups } = this.#parts.host
    const published = await groups.find(SPACE_KIND, { timeoutMs: FIND_MS })
    const local = [...this.#records.names(), ...groups.list().map(({ name }) => name)]
    return [...new Set([...published, ...local.filter((name) => this.#registry.look(name).type === 'exists')])]
  }

  /** Describes the spaces in a group, or says why it does not answer. */
  async #probe(group: string, by: PeerId): Promise<(SpaceView | SpaceList['unreachable'][number])[]> {
    const client = this.#connect({ group })
    try {
      if (group !== PERSONAL_GROUP) return [await this.describe(client, by, PROBE_MS)]
      const listed = (await client.listPersonal(PROBE_MS)).filter((one) => this.#parts.permissions.concerns(by, one))
      return await Promise.all(
        listed.map(({ member }) => this.describe(this.#connect({ group, member }), by, PROBE_MS)),
      )
    } catch (thrown) {
      const { code, message } = asRoostError(thrown)
      const name = group === PERSONAL_GROUP ? DEFAULT_SPACE : spaceNameOf({ group })
      return code === 'SPACE_NOT_FOUND' ? [] : [{ name, reason: message }]
    }
  }

  #clientOf(address: SpaceAddress, by: PeerId): Promise<SpaceClient> {
    const name = spaceNameOf(address)
    const cached = this.#clients.use(name)
    if (cached) return cached
    const found = this.find(address, by).then(() => this.#connect(address))
    this.#clients.set(name, found)
    found.catch(() => this.#clients.delete(name))
    return found
  }

  /** Resolves if the address has a group. That of the personal spaces is created if necessary. */
  async find(address: SpaceAddress, by: PeerId): Promise<void> {
    const { self, directory } = this.#parts.host
    const { group } = address
    const registry = this.registryOf(group)
    if (registry.look(group).type === 'exists') return
    const published = await directory.applications.resolve(`${SPACE_KIND}.${group}`, { timeoutMs: FIND_MS })
    if (!published.some(({ attributes }) => 'GroupId' in attributes))
      await (group === PERSONAL_GROUP ? registry.ensureGroup(group, by) : this.#requireRegistered(address))
    // The record is only a cache here, so a full disk must not fail the request.
    await registry.answer(self, group, { type: 'confirm' }).catch(() => {})
  }

  async #requireRegistered(address: SpaceAddress): Promise<void> {
    const { exists, answers, silentCount } = await this.#registry.survey(address.group)
    const caveat = silentCount >= answers.length ? ', but most machines did not answer' : ''
    if (!exists)
      throw new RoostError(
        caveat ? 'GROUP_UNREACHABLE' : 'SPACE_NOT_FOUND',
        `space ${spaceNameOf(address)} not found${caveat}`,
      )
  }

  #connect(address: SpaceAddress): SpaceClient {
    const { host, sleep } = this.#parts
    return new SpaceClient(address, {
      groups: host.groups,
      sleep,
      waitAt: async (node, { group, member }, revision) => {
        await this.#post(node, `/waits/${group}`, { revision, member }, WAIT_MS + 1_000)
      },
    })
  }

  async #ask(node: PeerId, name: string, request: RegistryRequest): Promise<NameRecord | undefined> {
    const timeoutMs = request.type === 'create' ? 2 * ASK.timeoutMs : PROBE_MS
    try {
      return nameRecordShape(await this.#post(node, `/registry/${name}`, request, timeoutMs), 'registration')
    } catch (thrown) {
      if (asRoostError(thrown).code === 'ROUTE_NOT_FOUND') return undefined
      throw thrown
    }
  }

  async #post(node: PeerId, path: string, body: object, timeoutMs: number): Promise<unknown> {
    const { host, draining } = this.#parts
    const timeout = AbortSignal.timeout(timeoutMs)
    const init = { method: 'POST', body: JSON.stringify(body), signal: AbortSignal.any([timeout, draining]) }
    const response = await host
      .peerFetch(node)(`http://peer/shared${path}`, init)
      .catch((cause: unknown) => {
        throw timeout.aborted ? new RoostError('CALL_TIMEOUT', `node ${node} did not answer`, { cause }) : cause
      })
    const reply = await boundedJson(response, REPLY_BYTES_MAX)
    if (response.ok) return reply
    throw errorFromRecord((reply as { error?: unknown } | null)?.error)
  }
}
