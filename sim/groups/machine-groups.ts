import type { Nodes } from '../../overlay/discovery/index.ts'
import type { PeerId } from '../../overlay/env/index.ts'
import { asRoostError, RoostError } from '../../overlay/error/index.ts'
import {
  GroupClient,
  GroupDissolution,
  GroupRecovery,
  MemoryDisk,
  replicaCallWire,
  Replicas,
  replicasOf,
  replicaWire,
  splitGroupId,
  StaleReads,
  type AnyService,
  type DepartureKind,
  type GroupAsker,
  type GroupEnv,
  type GroupHooks,
  type GroupKind,
  type Groups,
  type GroupState,
  type RecoveryHost,
  type ReplicaEvent,
  type ReplicaParts,
  type Tombstones,
} from '../../overlay/replica/index.ts'
import { isGroupInUse, voterChoiceOf } from '../../overlay/small-groups/index.ts'
import { DiskTimers, type NodeHost } from '../engine/index.ts'
import { fixedMajority } from './fixed-majority.ts'
import { SILENT } from './silent.ts'

const SYNC_MS = 2
const RETRY_MS = 100

/** Maps each group's name to its members, as last reported by its leader. */
export type GroupDirectory = Map<string, { readonly id: string; members: readonly PeerId[]; isDissolved?: true }>

export interface MachineGroupsParts {
  readonly node: NodeHost
  /** Without it, every member of a group votes. */
  readonly nodes?: Pick<Nodes, 'get'>
  /** Selects fixed majorities, as a baseline. */
  readonly hasFixedVotes?: boolean | undefined
  readonly timers: DiskTimers
  /** One disk per group. Synced data survives restarts. */
  readonly disks: Map<string, MemoryDisk>
  readonly tombstones?: Tombstones
  readonly directory: GroupDirectory
  readonly onEvent: (event: ReplicaEvent) => void
}

/** The `Groups` service that a simulated daemon gives to a plugin. */
export class MachineGroups implements Groups {
  readonly recovery: GroupRecovery
  readonly dissolution: GroupDissolution
  readonly #parts: MachineGroupsParts
  readonly #replicas: Replicas = new Replicas({
    answerStale: (from, request) => this.stale.answer(from, request),
    answerAbsent: (request) => this.dissolution.answer(request),
    successorOf: (group) => this.recovery.successorOf(group),
    voterChoiceOf: (group, configuration) => {
      const { nodes, hasFixedVotes } = this.#parts
      if (hasFixedVotes) return fixedMajority(configuration)
      return nodes && voterChoiceOf(group, configuration, { nodes, hooks: this.recovery.hooksOf(group) })
    },
    isInUse: (group) => isGroupInUse(group, this.recovery.hooksOf(group)),
  })
  readonly stale: StaleReads = new StaleReads(this.#replicas, () => this.#env)
  readonly #env: GroupEnv
  readonly #services = new Map<string, AnyService>()
  /** The parsed group ids, because `list` runs several times per second. */
  readonly #names = new Map<string, Pick<GroupState, 'kind' | 'name'>>()
  readonly #kinds = new Map<string, GroupKind>()

  constructor(parts: MachineGroupsParts) {
    this.#parts = parts
    parts.node.mount(replicaWire, this.#replicas, (event) => this.#observe(event))
    this.#env = parts.node.serve(replicaCallWire, this.#replicas)
    const { disks, directory, tombstones = new Map() } = parts
    const host: RecoveryHost = {
      env: this.#env,
      kinds: this.#kinds,
      log: SILENT,
      stored: () => [...disks.keys()],
      replica: (id) => this.#replicas.replica(id),
      load: async (id) => ({ storage: this.#storageOf(id), stored: disks.get(id)?.stored }),
      open: async (id) => this.#open(id),
      close: (id) => this.#replicas.close(id),
      delete: async (id) => void disks.delete(id),
    }
    this.recovery = new GroupRecovery(host)
    this.dissolution = new GroupDissolution({
      ...host,
      tombstones,
      connected: () => [...new Set([...directory.values()].flatMap(({ members }) => members))],
      async delete(id) {
        disks.delete(id)
        directory.set(id, { id, members: directory.get(id)?.members ?? [], isDissolved: true })
      },
    })
  }

  async register(kind: string, make: (name: string) => AnyService, hooks?: GroupHooks): Promise<void> {
    this.#kinds.set(kind, { ...hooks, make })
    for (const [id, { stored }] of this.#parts.disks) if (stored && kindOf(id) === kind) this.#open(id)
  }

  async create(
    kind: string,
    name: string,
    { members = [] }: { readonly members?: readonly PeerId[] } = {},
  ): Promise<string> {
    const id = this.#idOf(kind, name)
    if (this.#parts.directory.has(id) || !this.dissolution.mayJoin(id))
      throw new RoostError('CONFLICT', `group ${id} already exists`)
    this.#replicas.create(id, this.#partsOf(id), { learners: members })
    while (!this.#parts.directory.has(id)) await this.#env.sleep(RETRY_MS)
    return id
  }

  client<Command, Reply, Query>(
    kind: string,
    name: string,
    reply: (value: unknown, path: string) => Reply,
    { onReplaced }: { readonly onReplaced?: () => void } = {},
  ): GroupAsker<Command, Reply, Query> {
    const clients = new Map<string, GroupAsker<Command, Reply, Query>>()
    let resolved = this.#idOf(kind, name)
    const rethrow = (thrown: unknown): never => {
      const { code } = asRoostError(thrown)
      if (code === 'GROUP_DISSOLVED' || (code === 'GROUP_UNREACHABLE' && resolved !== this.#idOf(kind, name))) {
        resolved = this.#idOf(kind, name)
        onReplaced?.()
      } else if (code === 'GROUP_UNREACHABLE' && resolved !== `${kind}.${name}` && !this.#parts.directory.has(resolved))
        throw new RoostError(code, `group ${kind}.${name} was not found`, { certain: true })
      throw thrown
    }
    const watch = (request: Promise<Reply>): Promise<Reply> => (onReplaced ? request.catch(rethrow) : request)
    const current = (): GroupAsker<Command, Reply, Query> => {
      const id = this.recovery.rebuildOf(`${kind}.${name}`)?.successor ?? resolved
      const client = clients.get(id) ?? this.#clientOf<Command, Reply, Query>(id, reply)
      clients.set(id, client)
      return client
    }
    return {
      execute: (command, options) => watch(current().execute(command, options)),
      read: (query, options) => watch(current().read(query, options)),
      change: (action, peer, options) => current().change(action, peer, options),
      handOver: (to, options) => current().handOver(to, options),
    }
  }

  /** Returns the first id for a name that no dissolved group has used. */
  #idOf(kind: string, name: string): string {
    let id = `${kind}.${name}`
    for (let count = 1; this.#parts.directory.get(id)?.isDissolved; count++) id = `${kind}.${name}.${count}`
    return id
  }

  #clientOf<Command, Reply, Query>(
    group: string,
    reply: (value: unknown, path: string) => Reply,
  ): GroupAsker<Command, Reply, Query> {
    const resolve = async (): Promise<readonly PeerId[]> => {
      const own = this.#replicas.status(group)
      const ofLog = replicasOf(own?.configuration)
      if (own?.leader !== undefined) return [own.leader, ...ofLog]
      return [...new Set([...(this.#parts.directory.get(group)?.members ?? []), ...ofLog])]
    }
    return new GroupClient<Command, Reply, Query>({ group, env: this.#env, resolve, reply, local: this.#replicas })
  }

  async find(kind: string): Promise<readonly string[]> {
    const ids = [...this.#parts.directory].flatMap(([id, { isDissolved }]) =>
      kindOf(id) === kind && !isDissolved ? id : [],
    )
    return [...new Set(ids.map((id) => splitGroupId(id).name))]
  }

  list(): readonly GroupState[] {
    const states: GroupState[] = []
    for (const id of this.#replicas.groups) {
      const status = this.#replicas.status(id)
      if (status === undefined) continue
      const { role, leader, configuration, appliedIndex, term } = status
      const { kind, name } = this.#names.get(id)!
      const leadership = this.#replicas.replica(id)?.leadership
      states.push({
        id,
        kind,
        name,
        role,
        leader,
        configuration,
        appliedIndex,
        term,
        hasFreshQuorum: leadership?.hasFreshQuorum,
        syncedStandbys: leadership?.syncedStandbys,
      })
    }
    return states
  }

  /** Lets the groups move this machine's votes until `takeBack`, and returns the ids of the groups that still depend on it. */
  handOver(timeoutMs: number, kind: DepartureKind = 'stop'): Promise<string[]> {
    return this.#replicas.handOver(timeoutMs, (delayMs) => this.#env.sleep(delayMs), kind)
  }

  takeBack(): void {
    this.#replicas.takeBack()
  }

  /** Returns the local replica's state machine for a group. */
  serviceOf(id: string): AnyService | undefined {
    return this.#services.get(id)
  }

  #observe(event: ReplicaEvent): void {
    const { node, directory, disks, onEvent } = this.#parts
    const { group } = event
    onEvent(event)
    this.recovery.onEvent(event)
    if (event.type === 'invited' && this.dissolution.mayJoin(group)) this.#open(group)
    if (event.type === 'removed') {
      this.#replicas.close(group)
      this.#services.delete(group)
      disks.delete(group)
    }
    const status = this.#replicas.status(group)
    if (status?.role !== 'leader') return
    const members = [node.self, ...replicasOf(status.configuration)]
    directory.set(group, { ...directory.get(group), id: group, members })
  }

  #open(group: string): void {
    if (this.#kinds.has(kindOf(group)) && this.recovery.mayOpen(group) && !this.#replicas.groups.includes(group))
      this.#replicas.open(group, this.#partsOf(group), diskOf(this.#parts.disks, group).stored)
  }

  #partsOf(group: string): ReplicaParts {
    const service = this.#kinds.get(kindOf(group))!.make(splitGroupId(group).name)
    this.#services.set(group, service)
    this.#names.set(group, splitGroupId(group))
    return { service, storage: this.#storageOf(group) }
  }

  #storageOf(group: string): ReplicaParts['storage'] {
    const { timers, disks, node } = this.#parts
    return diskOf(disks, group).storage({
      after: (delayMs, run) => timers.after(delayMs, run),
      delayMs: (what) => (what === 'read' ? 0.5 : 1) * SYNC_MS * (1 + 0.5 * node.runtime.rng.real()),
    })
  }
}

function kindOf(group: string): string {
  return group.slice(0, group.indexOf('.'))
}

function diskOf(disks: Map<string, MemoryDisk>, group: string): MemoryDisk {
  const disk = disks.get(group) ?? new MemoryDisk()
  disks.set(group, disk)
  return disk
}
