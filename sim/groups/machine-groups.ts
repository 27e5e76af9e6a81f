import type { PeerId } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import {
  GroupClient,
  MemoryDisk,
  replicaCallWire,
  Replicas,
  replicaWire,
  type AnyService,
  type GroupAsker,
  type GroupEnv,
  type Groups,
  type GroupState,
  type ReplicaEvent,
  type ReplicaParts,
} from '../../overlay/replica/index.ts'
import { DiskTimers, type NodeHost } from '../engine/index.ts'

const SYNC_MS = 2
const RETRY_MS = 100

/** Maps each group's name to its members, as last reported by its leader. */
export type GroupDirectory = Map<string, { readonly id: string; members: readonly PeerId[] }>

export interface MachineGroupsParts {
  readonly node: NodeHost
  readonly timers: DiskTimers
  /** One disk per group. Synced data survives restarts. */
  readonly disks: Map<string, MemoryDisk>
  readonly directory: GroupDirectory
  readonly onEvent: (event: ReplicaEvent) => void
}

/** The `Groups` service that a simulated daemon gives to a plugin. */
export class MachineGroups implements Groups {
  readonly #parts: MachineGroupsParts
  readonly #replicas = new Replicas()
  readonly #env: GroupEnv
  readonly #services = new Map<string, AnyService>()
  readonly #kinds = new Map<string, () => AnyService>()

  constructor(parts: MachineGroupsParts) {
    this.#parts = parts
    parts.node.mount(replicaWire, this.#replicas, (event) => this.#observe(event))
    this.#env = parts.node.serve(replicaCallWire, this.#replicas)
  }

  async register(kind: string, make: () => AnyService): Promise<void> {
    this.#kinds.set(kind, make)
    for (const [id, { stored }] of this.#parts.disks)
      if (stored && kindOf(id) === kind) this.#replicas.open(id, this.#partsOf(id), stored)
  }

  async create(
    kind: string,
    name: string,
    { members = [] }: { readonly members?: readonly PeerId[] } = {},
  ): Promise<string> {
    const id = `${kind}.${name}`
    if (this.#parts.directory.has(id)) throw new RoostError('CONFLICT', `group ${id} already exists`)
    this.#replicas.create(id, this.#partsOf(id), { learners: members })
    while (!this.#parts.directory.has(id)) await this.#env.sleep(RETRY_MS)
    return id
  }

  client<Command, Reply, Query>(
    kind: string,
    name: string,
    reply: (value: unknown, path: string) => Reply,
  ): GroupAsker<Command, Reply, Query> {
    const group = `${kind}.${name}`
    const resolve = async (): Promise<readonly PeerId[]> => {
      const own = this.#replicas.status(group)
      const ofLog = own ? own.configuration.voters.map(({ peer }) => peer) : []
      if (own?.leader !== undefined) return [own.leader, ...ofLog]
      return [...new Set([...(this.#parts.directory.get(group)?.members ?? []), ...ofLog])]
    }
    return new GroupClient<Command, Reply, Query>({ group, env: this.#env, resolve, reply, local: this.#replicas })
  }

  async find(kind: string): Promise<readonly string[]> {
    return [...this.#parts.directory.keys()].filter((id) => kindOf(id) === kind).map((id) => id.slice(kind.length + 1))
  }

  list(): readonly GroupState[] {
    const states: GroupState[] = []
    for (const id of this.#replicas.groups) {
      const status = this.#replicas.status(id)
      if (status === undefined) continue
      const { role, leader, configuration, appliedIndex, term } = status
      const dot = id.indexOf('.')
      states.push({
        id,
        kind: id.slice(0, dot),
        name: id.slice(dot + 1),
        role,
        leader,
        configuration,
        appliedIndex,
        term,
      })
    }
    return states
  }

  /** Returns the local replica's state machine for a group. */
  serviceOf(id: string): AnyService | undefined {
    return this.#services.get(id)
  }

  #observe(event: ReplicaEvent): void {
    const { node, directory, disks, onEvent } = this.#parts
    const { group } = event
    onEvent(event)
    if (event.type === 'invited' && this.#kinds.has(kindOf(group)) && !this.#replicas.groups.includes(group))
      this.#replicas.open(group, this.#partsOf(group), diskOf(disks, group).stored)
    if (event.type === 'removed') {
      this.#replicas.close(group)
      this.#services.delete(group)
      disks.delete(group)
    }
    const status = this.#replicas.status(group)
    if (status?.role !== 'leader') return
    const members = [node.self, ...status.configuration.voters.map(({ peer }) => peer)]
    directory.set(group, { id: group, members })
  }

  #partsOf(group: string): ReplicaParts {
    const { timers, disks, node } = this.#parts
    const service = this.#kinds.get(kindOf(group))!()
    this.#services.set(group, service)
    return {
      service,
      storage: diskOf(disks, group).storage({
        after: (delayMs, run) => timers.after(delayMs, run),
        delayMs: (what) => (what === 'read' ? 0.5 : 1) * SYNC_MS * (1 + 0.5 * node.runtime.rng.real()),
      }),
    }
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
