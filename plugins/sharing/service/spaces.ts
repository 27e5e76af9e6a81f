import { join } from 'node:path'
import { NameRecords, registryVoters, rosterMachines } from '../../../lib/common/groups/index.ts'
import { boundedJson } from '../../../lib/http/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import { asRoostError, errorFromRecord, nameRecordShape, Registry, RoostError } from '../../../overlay/index.ts'
import type { PeerId, NameRecord, RegistryRequest } from '../../../overlay/index.ts'
import {
  ASK,
  DEFAULT_SPACE,
  SPACE_KIND,
  SPACE_NAMES,
  SPACES_COUNT_MAX,
  SpaceClient,
  WAIT_MS,
} from '../protocol/index.ts'
import type { Settings, SpaceHost } from '../protocol/index.ts'
import type { Permissions } from './permissions.ts'
import type { SpaceList, SpaceView } from './schemas.ts'

const PROBE_MS = 5_000
const FIND_MS = 3_000
const REPLY_BYTES_MAX = 8_192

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
  readonly registry: Registry
  readonly #parts: SharingDependencies
  readonly #records: NameRecords
  /** The clients of the groups that exist, and pending lookups. */
  readonly #clients = new Map<string, Promise<SpaceClient>>()

  constructor(parts: SharingDependencies) {
    const { host, replicas, sleep } = (this.#parts = parts)
    this.#records = new NameRecords(join(host.dataDir, 'names'))
    this.registry = new Registry({
      kind: SPACE_NAMES,
      runtime: host.runtime,
      groups: host.groups,
      records: this.#records,
      sleep,
      votersFor: (name) => registryVoters(host, name),
      ask: (node, name, request) => this.#ask(node, name, request),
      chooseReplicas: (name) => replicas.placement.choose(name, [host.self]),
    })
  }

  /** Runs a request on a space. The default space is created if necessary. */
  async use<Result>(name: string, by: PeerId, run: (client: SpaceClient) => Promise<Result>): Promise<Result> {
    const client = await this.#clientOf(name, by)
    try {
      return await run(client)
    } catch (thrown) {
      if (name !== DEFAULT_SPACE || asRoostError(thrown).code !== 'SPACE_NOT_FOUND') throw thrown
    }
    await client.execute({ type: 'create', by, others: 'write', isOwned: false }).catch((thrown: unknown) => {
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
    const isOwned = name !== DEFAULT_SPACE
    await this.requireRoomFor(name)
    await this.registry.ensureGroup(name, by, isForced)
    if (isForced) this.#clients.delete(name)
    const client = await this.#clientOf(name, by)
    await client.execute({ type: 'create', by, isOwned, others: others ?? (isOwned ? 'none' : 'write') })
    return this.describe(client)
  }

  async describe(client: SpaceClient, timeoutMs?: number): Promise<SpaceView> {
    const { host, permissions } = this.#parts
    const { settings, revision, objectsCount, bytes, replicas } = await client.read({ type: 'info' }, timeoutMs)
    const owner = permissions.heirOf(settings.owner)
    const machines = new Map(rosterMachines(host).map(({ id, name }) => [id, name]))
    return {
      name: client.name,
      ...(owner && { owner, ownerName: host.trust.members?.get(owner)?.name ?? owner }),
      others: settings.others,
      revision,
      objectsCount,
      bytes,
      replicas: replicas.map((id) => machines.get(id) ?? id).sort(),
    }
  }

  async list(): Promise<SpaceList> {
    const { groups } = this.#parts.host
    const published = await groups.find(SPACE_KIND, { timeoutMs: FIND_MS })
    const local = [...this.#records.names(), ...groups.list().map(({ name }) => name)]
    const names = new Set([...published, ...local.filter((name) => this.registry.look(name).type === 'exists')])
    const probes = await Promise.all(
      [...names].sort().map((name) =>
        this.describe(this.#connect(name), PROBE_MS).catch((thrown: unknown) => {
          const { code, message } = asRoostError(thrown)
          return code === 'SPACE_NOT_FOUND' ? [] : { name, reason: message }
        }),
      ),
    )
    const all = probes.flat()
    return { spaces: all.filter((one) => 'revision' in one), unreachable: all.filter((one) => 'reason' in one) }
  }

  canHost(node: PeerId, name: string): Promise<boolean> {
    return this.#ask(node, name, { type: 'look' }).then(Boolean, () => false)
  }

  /** Throws `SPACE_FULL` if the grid has too many other spaces. Only their groups know which have been removed. */
  async requireRoomFor(name: string): Promise<void> {
    if (name === DEFAULT_SPACE || this.#records.names().length < SPACES_COUNT_MAX) return
    const { spaces } = await this.list()
    if (spaces.filter((space) => space.name !== name).length >= SPACES_COUNT_MAX)
      throw new RoostError('SPACE_FULL', `a grid has at most ${SPACES_COUNT_MAX} spaces`, {
        hint: 'remove one with `roost space rm`, or separate your objects by key prefix',
      })
  }

  #clientOf(name: string, by: PeerId): Promise<SpaceClient> {
    const cached = this.#clients.get(name)
    if (cached) return cached
    const found = this.#find(name, by).then(() => this.#connect(name))
    this.#clients.set(name, found)
    found.catch(() => this.#clients.delete(name))
    return found
  }

  /** Resolves if the name has a group. */
  async #find(name: string, by: PeerId): Promise<void> {
    const { self, directory } = this.#parts.host
    if (this.registry.look(name).type === 'exists') return
    const published = await directory.applications.resolve(`${SPACE_KIND}.${name}`, { timeoutMs: FIND_MS })
    if (!published.some(({ attributes }) => 'GroupId' in attributes))
      await (name === DEFAULT_SPACE ? this.registry.ensureGroup(name, by) : this.#requireRegistered(name))
    // The record is only a cache here, so a full disk must not fail the request.
    await this.registry.answer(self, name, { type: 'confirm' }).catch(() => {})
  }

  async #requireRegistered(name: string): Promise<void> {
    const { exists, answers, silentCount } = await this.registry.survey(name)
    const caveat = silentCount >= answers.length ? ', but most machines did not answer' : ''
    if (!exists)
      throw new RoostError(caveat ? 'GROUP_UNREACHABLE' : 'SPACE_NOT_FOUND', `space ${name} not found${caveat}`)
  }

  #connect(name: string): SpaceClient {
    const { host, sleep } = this.#parts
    return new SpaceClient(name, {
      groups: host.groups,
      sleep,
      waitAt: async (node, space, revision) => {
        await this.#post(node, `/waits/${space}`, { revision }, WAIT_MS + 1_000)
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
