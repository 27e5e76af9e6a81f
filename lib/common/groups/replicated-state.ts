import { basename, join } from 'node:path'
import {
  asRoostError,
  nameRecordShape,
  probeCandidates,
  Registry,
  ReplicaPlacement,
  RoostError,
  shape,
} from '../../../overlay/index.ts'
import type {
  CallEnv,
  GroupInspector,
  GroupState,
  NameRecord,
  PeerId,
  RegistryRequest,
} from '../../../overlay/index.ts'
import type { AnyService, AskOptions, GroupAsker, Host, ReplicatedService } from '../../../overlay/contract/index.ts'
import { boundedJson } from '../../http/index.ts'
import { NameRecords } from './name-records.ts'
import { registryVoters } from './registry-voters.ts'

/** The name of the only group of a kind. */
const NAME = 'state'
const ASK_MS = 15_000
const PROBE_MS = 5_000
const CREATE_MS = 30_000
const FIND_MS = 3_000
const PLACEMENT_MS = 5_000
const REPORT_BYTES_MAX = 4 * 1024 ** 2

const attemptShape = shape.record({ attempt: shape.integer() })
const reportShape = shape.record({ dormantKinds: shape.optional(shape.list(shape.text(64), 65_536)) })
const requestShape = shape.union({
  look: shape.record({}),
  confirm: shape.record({}),
  claim: attemptShape,
  release: attemptShape,
  create: shape.record({ by: shape.peerId }),
})

export interface ReplicatedStateOptions<Command, Reply, Query> {
  /** Identifies the state in the grid: 1 to 24 characters from `a-z`, `0-9` and `-`. */
  readonly kind: string
  /** Returns an empty state machine. */
  create(): ReplicatedService<Command, Reply, Query>
  /** Validates the state machine's replies. */
  readonly reply: shape.Shape<Reply>
}

/** A client that throws the state machine's errors, or `GROUP_UNREACHABLE`. Default timeout: 15 s. */
export interface ReplicatedState<Command, Reply, Query = Command> {
  /** Applies a command once, and resolves when it is durable. If an error is not `certain`, it may have been applied. */
  execute(command: Command, options?: Partial<AskOptions>): Promise<Reply>
  /** Answers a query from a state that includes every command acknowledged earlier. */
  read(query: Query, options?: Partial<AskOptions>): Promise<Reply>
}

/**
 * Gives a plugin one state machine for the whole grid. The first request creates its Raft group, and the leader keeps
 * it on 3 machines that run the plugin. Call it in `start`; it stops with the plugin.
 */
export async function openReplicatedState<Command, Reply, Query = Command>(
  host: Host,
  { kind, create, reply }: ReplicatedStateOptions<Command, Reply, Query>,
): Promise<ReplicatedState<Command, Reply, Query>> {
  const inspector = inspectorOf(kind, (leaving) => group.obstaclesToLeaving(leaving))
  await host.groups.register(kind, () => create(), { inspector, hasDynamicVotes: true })
  const client = host.groups.client<Command, Reply, Query>(kind, NAME, reply)
  const group = new StateGroup(host, kind)
  // This rejects when the plugin stops.
  group.maintain(client).catch(() => {})
  return {
    execute: (command, options) =>
      group.ensure().then(() => client.execute(command, { timeoutMs: ASK_MS, ...options })),
    read: (query, options) => group.ensure().then(() => client.read(query, { timeoutMs: ASK_MS, ...options })),
  }
}

/** Tells `roost leave` and `roost node rm` whether the group can move. It never runs the plugin's state machine. */
function inspectorOf(kind: string, obstaclesTo: (leaving: PeerId | undefined) => Promise<string[]>): GroupInspector {
  const ignore = (): null => null
  const blank: AnyService = {
    command: ignore,
    query: ignore,
    apply: ignore,
    read: ignore,
    snapshot: () => [],
    restore: () => ignore,
  }
  return {
    title: (name) => `group ${kind}.${name}`,
    blank: () => blank,
    describe: async (_service, { leaving }) => ({ summary: '', losses: await obstaclesTo(leaving), warnings: [] }),
    files: () => [],
  }
}

/** Creates the group of a kind exactly once, and places its replicas. */
class StateGroup {
  readonly #host: Host
  readonly #kind: string
  readonly #env: CallEnv<RegistryRequest, NameRecord>
  readonly #registry: Registry
  readonly #placement: ReplicaPlacement
  /** The machines that have answered since the plugin started here, with or without the plugin. */
  readonly #heard = new Set<PeerId>()
  /** The machines that had a replica, but not the plugin, when they were last asked. */
  readonly #dormant = new Set<PeerId>()
  #ensured: Promise<void> | undefined

  constructor(host: Host, kind: string) {
    const { runtime, groups, nodes } = host
    this.#host = host
    this.#kind = kind
    const parseRequest = (value: unknown): RegistryRequest => {
      const request = requestShape(value, 'request')
      return request.type === 'create' ? { ...request, isForced: false } : request
    }
    this.#env = host.serve<RegistryRequest, NameRecord>(
      {
        id: `/roost/state-${kind}/1`,
        messageBytesMax: 1_024,
        parseRequest,
        parseReply: (value) => nameRecordShape(value, 'reply'),
      },
      { answer: (from, request) => this.#registry.answer(from, NAME, request) },
    )
    const canHost = (node: PeerId): Promise<boolean> => this.#call(node, { type: 'look' }).then(Boolean, () => false)
    this.#placement = new ReplicaPlacement(host, probeCandidates({ runtime, groups, nodes, canHost }))
    this.#registry = new Registry({
      kind: { name: kind, cannotCreate: (_name, reason) => mayExist(kind, reason) },
      records: new NameRecords(join(host.dataDir, 'replicated', kind)),
      votersFor: () => registryVoters(host, kind),
      ask: async (node, _name, request) => {
        const record = await this.#ask(node, request)
        this.#heard.add(node)
        return record
      },
      chooseReplicas: () => this.#placement.choose(NAME, [host.self]),
      sleep: (delayMs) => this.#env.sleep(delayMs),
      runtime,
      groups,
    })
  }

  ensure(): Promise<void> {
    this.#ensured ??= this.#findOrCreate().catch((error: unknown) => {
      this.#ensured = undefined
      throw error
    })
    return this.#ensured
  }

  /** Learns whether the group exists, and replaces lost replicas whenever this node leads it. */
  async maintain(client: Pick<GroupAsker<never, never, never>, 'change'>): Promise<never> {
    const { log } = this.#host
    for (;;) {
      await this.#env.sleep(PLACEMENT_MS)
      await this.#learnFromNewcomers()
      const group = this.#group()
      if (group?.role !== 'leader') continue
      await this.#placement.step(group, client).catch((thrown: unknown) => {
        log.warn({ kind: this.#kind, error: asRoostError(thrown) }, 'failed to move a replica; will retry')
      })
    }
  }

  obstaclesToLeaving(leaving: PeerId | undefined): Promise<string[]> {
    return this.#placement.obstaclesToLeaving(this.#group(), leaving)
  }

  #group(): GroupState | undefined {
    return this.#host.groups.list().find(({ kind, name }) => kind === this.#kind && name === NAME)
  }

  async #findOrCreate(): Promise<void> {
    const { groups, self } = this.#host
    if (this.#registry.look(NAME).type === 'exists') return
    const published = await groups.find(this.#kind, { timeoutMs: FIND_MS })
    if (!published.includes(NAME) && !(await this.#registry.survey(NAME)).exists) {
      this.#requireAllHeard()
      await this.#registry.ensureGroup(NAME, self)
    }
    await this.#confirm()
  }

  /**
   * A machine without the plugin has no vote, so two majorities need not overlap while the plugin is being rolled out.
   * A machine that has been silent ever since this one got the plugin may therefore have created the group alone.
   */
  #requireAllHeard(): void {
    const namesOf = (ids: readonly PeerId[]): string => ids.map((id) => this.#host.nodes.get(id)?.name ?? id).join(', ')
    const dormant = registryVoters(this.#host, this.#kind).filter((id) => this.#dormant.has(id))
    if (dormant.length > 0)
      throw new RoostError('GROUP_UNREACHABLE', `${this.#kind} is stored on ${namesOf(dormant)}, without its plugin`, {
        hint: 'start the plugin there; `roost doctor` on that machine says if it has failed to load',
      })
    const unheard = this.#unheard()
    if (unheard.length > 0)
      throw mayExist(this.#kind, `no answer from ${namesOf(unheard)} since the plugin started here`)
  }

  async #learnFromNewcomers(): Promise<void> {
    if (this.#registry.look(NAME).type === 'exists') return
    if (!this.#unheard().some((id) => this.#host.nodes.get(id)?.state === 'alive')) return
    if ((await this.#registry.survey(NAME)).exists) await this.#confirm()
  }

  #unheard(): PeerId[] {
    return registryVoters(this.#host, this.#kind).filter((id) => !this.#heard.has(id))
  }

  async #confirm(): Promise<void> {
    // Without the record, the next start asks the grid again.
    await this.#registry.answer(this.#host.self, NAME, { type: 'confirm' }).catch(() => {})
  }

  /**
   * Resolves with undefined if the node does not have the plugin. Rejects if the plugin is starting or has failed there,
   * because that node may know of a group, and if the node still has a replica.
   */
  async #ask(node: PeerId, request: RegistryRequest): Promise<NameRecord | undefined> {
    const record = await this.#call(node, request)
    if (record) this.#dormant.delete(node)
    if (record) return record
    // A daemon serves HTTP only once its plugins have started, and answers for a failed one with its error.
    const { peerFetch, dataDir } = this.#host
    const response = await peerFetch(node)(`http://peer/${basename(dataDir)}/.probe`, {
      signal: AbortSignal.timeout(PROBE_MS),
    })
    await response.body?.cancel()
    if (response.status >= 500) throw new RoostError('PLUGIN_FAILED', `the plugin is not running on ${node}`)
    if (await this.#hasDormantReplica(node)) {
      this.#dormant.add(node)
      throw new RoostError('PLUGIN_FAILED', `${node} has a replica, but does not run the plugin`)
    }
    this.#dormant.delete(node)
    return this.#call(node, request)
  }

  async #hasDormantReplica(node: PeerId): Promise<boolean> {
    const response = await this.#host.peerFetch(node)('http://peer/node/replicas', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '{}',
      signal: AbortSignal.timeout(PROBE_MS),
    })
    const report = await boundedJson(response, REPORT_BYTES_MAX)
    if (!response.ok) throw new RoostError('PLUGIN_FAILED', `${node} did not list its replicas`)
    return reportShape(report, 'report').dormantKinds?.includes(this.#kind) === true
  }

  async #call(node: PeerId, request: RegistryRequest): Promise<NameRecord | undefined> {
    try {
      return await this.#env.call(node, request, { timeoutMs: request.type === 'create' ? CREATE_MS : PROBE_MS })
    } catch (thrown) {
      if (asRoostError(thrown).code === 'PROTOCOL_UNKNOWN') return undefined
      throw thrown
    }
  }
}

function mayExist(kind: string, reason: string): RoostError {
  return new RoostError('GROUP_UNREACHABLE', `cannot tell whether the grid already stores ${kind}: ${reason}`, {
    hint: "run the plugin on most of the grid's machines, and start or remove those that are down",
  })
}
