import type { ApplicationDirectory, GroupAsker, Groups, GroupState, Log } from '../../overlay/contract/index.ts'
import {
  asRoostError,
  backoffMs,
  GroupDissolution,
  GroupRecovery,
  KeyedMutex,
  Mutex,
  replicaCallWire,
  Replicas,
  replicasOf,
  replicaWire,
  RoostError,
  splitGroupId,
  StaleReads,
  isGroupInUse,
  voterChoiceOf,
  type DepartureKind,
  type GroupConfiguration,
  type GroupEnv,
  type GroupKind,
  type Nodes,
  type PeerId,
  type ProtocolHost,
  type RecoveryHost,
  type ReplicaEvent,
  type Shape,
  type Tombstones,
} from '../../overlay/index.ts'
import { GROUP_ATTRIBUTE, MEMBERS_ATTRIBUTE, NamedGroup } from './group-client.ts'
import { applicationOf, checkName, makeGroupId, parseGroupId, type GroupId } from './group-id.ts'
import type { GroupDatabase } from './group-database.ts'
import { missingVotersOf } from './missing-voters.ts'

/** The initial delay before reopening a replica after a disk error. It doubles up to `REOPEN_MS_MAX`. */
const REOPEN_MS_MIN = 1_000
const REOPEN_MS_MAX = 60_000
/** How long shutdown waits for leadership transfers. */
const RESIGN_MS_MAX = 2_000
/** How long the creator of a group may take to become its leader. */
const CREATE_MS_MAX = 5_000
const CREATE_POLL_MS = 10
/** The maximum number of groups of one kind that a search returns. */
const FOUND_COUNT_MAX = 1_000

export interface DaemonGroupsParts {
  /** Whether this machine is a client, which uses groups but hosts no replicas. */
  readonly isClient?: boolean
  /** An ephemeral machine hosts none either. */
  readonly isEphemeral?: boolean | undefined
  readonly network: ProtocolHost
  readonly nodes: Pick<Nodes, 'get'>
  readonly applications: ApplicationDirectory
  readonly database: GroupDatabase
  readonly tombstones: Tombstones
  readonly log: Log
  readonly connected: () => readonly PeerId[]
  /** Called in the caller's context when its command has been stored on one machine only. */
  readonly onSingleCopy?: () => void
}

/**
 * Hosts this daemon's replica groups. Stored replicas start when a plugin registers their kind, invitations are
 * accepted for registered kinds, and each leader publishes its group in the application directory.
 */
export class DaemonGroups {
  readonly recovery: GroupRecovery
  readonly #dissolution: GroupDissolution
  readonly #parts: DaemonGroupsParts
  readonly #replicas: Replicas = new Replicas({
    answerStale: (from, request) => this.stale.answer(from, request),
    answerAbsent: (request) => this.#dissolution.answer(request),
    successorOf: (group) => this.recovery.successorOf(group),
    voterChoiceOf: (group, configuration) =>
      voterChoiceOf(group, configuration, { nodes: this.#parts.nodes, hooks: this.recovery.hooksOf(group) }),
    isInUse: (group) => isGroupInUse(group, this.recovery.hooksOf(group)),
  })
  readonly stale: StaleReads = new StaleReads(this.#replicas, () => this.#env)
  readonly #env: GroupEnv
  readonly #kinds = new Map<string, GroupKind>()
  /** Groups that are being loaded or created. */
  readonly #opening = new Set<string>()
  readonly #published = new Set<string>()
  readonly #reopenings = new Map<string, { readonly timer: NodeJS.Timeout; readonly count: number }>()
  /** Why replicas last stopped. `failures` drops those that have recovered. */
  readonly #failures = new Map<string, RoostError>()
  /** Keeps two concurrent calls from giving one name two groups. */
  readonly #creations = new KeyedMutex()
  readonly #mutex = new Mutex()
  #isStopped = false
  /** Restored replicas that must stay closed for now. */
  readonly #withheld = new Set<string>()
  /** Called with `KIND.NAME` when a replica learns its group's members from another leader. */
  onFollowed: ((name: string) => void) | undefined

  constructor(parts: DaemonGroupsParts) {
    this.#parts = parts
    parts.network.mount(replicaWire, this.#replicas, (event) => this.#onEvent(event))
    this.#env = parts.network.serve(replicaCallWire, this.#replicas)
    const { database, log, tombstones, connected } = parts
    const host: RecoveryHost = {
      env: this.#env,
      kinds: this.#kinds,
      log,
      stored: () => database.list().map(({ group }) => group),
      replica: (group) => this.#replicas.replica(group),
      load: async (group) => {
        if (!database.has(group)) await database.add(group, splitGroupId(group).kind)
        return database.load(group)
      },
      open: (group) => this.#open(group),
      close: (group) => this.#close(group),
      delete: (group) => database.forget(group),
    }
    this.recovery = new GroupRecovery(host)
    this.#dissolution = new GroupDissolution({ ...host, tombstones, connected })
  }

  /** Returns one plugin's view of the groups. The argument receives the cleanups to run when the plugin stops. */
  for(onRelease: (end: () => void) => void): Groups {
    return {
      register: async (kind, make, hooks) => {
        checkName(kind)
        if (this.#parts.isClient || this.#parts.isEphemeral) return
        if (this.#kinds.has(kind))
          throw new RoostError('CONFLICT', `another plugin has registered the group kind ${kind}`)
        this.#kinds.set(kind, { ...hooks, make })
        onRelease(() => this.#unregister(kind))
        await this.recovery.judgeOwnerOrders()
        for (const { group } of this.#parts.database.list().filter((stored) => stored.kind === kind))
          await this.#open(group)
      },
      create: (kind, name, options) =>
        this.#creations.run(applicationOf({ kind, name }), () => this.#create({ kind, name }, options?.members ?? [])),
      client: (kind, name, reply, options) =>
        this.#client({ kind: checkName(kind), name: checkName(name) }, reply, options),
      find: (kind, options) => this.#find(checkName(kind), options),
      list: () => this.list(),
      recovery: this.recovery,
      dissolution: this.#dissolution,
      stale: this.stale,
    }
  }

  list(): readonly GroupState[] {
    return this.#replicas.groups.flatMap((id) => {
      const status = this.#replicas.status(id)
      if (status === undefined) return []
      const { role, leader, configuration, appliedIndex, term } = status
      const hasFreshQuorum = (): boolean => this.#hasFreshQuorum(id, configuration)
      return [
        {
          id,
          ...parseGroupId(id)!,
          role,
          leader,
          configuration,
          appliedIndex,
          term,
          syncedStandbys: this.#replicas.replica(id)?.leadership?.syncedStandbys,
          get hasFreshQuorum() {
            return hasFreshQuorum()
          },
        },
      ]
    })
  }

  /** Lists this node's replicas that have stopped, as `kind.name`, although they may be open for another try. */
  failures(): { readonly name: string; readonly error: RoostError }[] {
    for (const [group, { data }] of this.#failures) {
      const core = this.#replicas.replica(group)?.core
      const isPast = core && !core.isRestoring && core.machine.appliedIndex >= Number(data?.['index'] ?? 0)
      if (isPast) this.#failures.delete(group)
    }
    return [...this.#failures].map(([group, error]) => ({ name: applicationOf(parseGroupId(group)!), error }))
  }

  /** Lists the groups in the directory, as `kind.name`. A record outlives its leader for a while. */
  async published(timeoutMs: number): Promise<{ group: string; members: readonly PeerId[] }[]> {
    const { applications } = await this.#parts.applications.find(`${GROUP_ATTRIBUTE} =!= undefined`, {
      count: FOUND_COUNT_MAX,
      timeoutMs,
    })
    return applications.flatMap(({ attributes }) => {
      const [id, members] = [parseGroupId(String(attributes[GROUP_ATTRIBUTE])), attributes[MEMBERS_ATTRIBUTE]]
      return id && Array.isArray(members) ? { group: applicationOf(id), members: members.map(String) } : []
    })
  }

  /** Closes a replica and deletes its data. */
  discard(group: string): void {
    this.#close(group)
    void this.#parts.database.forget(group).catch((error: unknown) => {
      this.#parts.log.warn({ group, error }, 'failed to delete the data of a removed replica')
    })
  }

  /** Closes a replica and keeps it closed, or lets it open again. */
  withhold(group: string, isWithheld: boolean): void {
    if (isWithheld) {
      this.#withheld.add(group)
      this.#close(group)
    } else if (this.#withheld.delete(group) && this.#parts.database.has(group)) void this.#open(group)
  }

  /** Asks a peer whether it has an open replica. At most, this opens a session that expires unused. */
  async isHostedBy(peer: PeerId, group: string, timeoutMs: number): Promise<boolean> {
    return (await this.#env.call(peer, { type: 'open', group }, { timeoutMs })).type !== 'no-member'
  }

  metrics(): Readonly<Record<string, number>> {
    const { batches, writes } = this.#parts.database.counts
    return { groups_count: this.#replicas.groups.length, syncs_total: batches, writes_total: writes }
  }

  /** Lets the groups move this machine's votes until `takeBack`, and returns the groups that still depend on it. */
  async handOver(timeoutMs: number, kind: DepartureKind): Promise<readonly GroupId[]> {
    const needed = await this.#replicas.handOver(timeoutMs, (delayMs) => this.#env.sleep(delayMs), kind)
    return needed.flatMap((id) => parseGroupId(id) ?? [])
  }

  takeBack(): void {
    this.#replicas.takeBack()
  }

  /** Transfers leadership wherever possible, so that groups need no election when this daemon stops. */
  async resign(): Promise<void> {
    let timer: NodeJS.Timeout | undefined
    await Promise.race([
      new Promise<void>((resolve) => this.#replicas.resign(resolve)),
      new Promise<void>((resolve) => (timer = setTimeout(resolve, RESIGN_MS_MAX))),
    ])
    clearTimeout(timer)
  }

  /** Closes all replicas and the database. Acknowledged writes are already durable. */
  async stop(): Promise<void> {
    this.#isStopped = true
    for (const { timer } of this.#reopenings.values()) clearTimeout(timer)
    for (const group of this.#replicas.groups) this.#replicas.close(group)
    await this.#parts.database.close()
  }

  /** Also counts connections, because those of a killed daemon close before it has missed a heartbeat. */
  #hasFreshQuorum(group: string, configuration: GroupConfiguration): boolean {
    if (!this.#replicas.replica(group)?.leadership?.hasFreshQuorum) return false
    const [voters, reachable] = [membersOf(configuration), [this.#env.self, ...this.#parts.connected()]]
    return 2 * voters.filter((peer) => reachable.includes(peer)).length > voters.length
  }

  #client<Command, Reply, Query>(
    name: GroupId,
    reply: Shape<Reply>,
    options: Parameters<Groups['client']>[3],
  ): GroupAsker<Command, Reply, Query> {
    const fullName = applicationOf(name)
    return new NamedGroup(name, {
      env: this.#env,
      applications: this.#parts.applications,
      local: this.#replicas,
      reply,
      ...options,
      dissolution: this.#dissolution,
      onSingleCopy: this.#parts.onSingleCopy,
      missingVoters: (group) =>
        this.list().flatMap((one) => (one.id === group ? missingVotersOf(one, this.#parts.nodes) : [])),
      ownFailure: () => this.failures().find((failure) => failure.name === fullName)?.error,
      rebuild: () => this.recovery.rebuildOf(fullName),
      claimed: () => this.recovery.claimedSuccessors(fullName),
      ownId: () => this.#replicas.groups.find((id) => applicationOf(parseGroupId(id)!) === fullName),
    })
  }

  async #find(
    kind: string,
    { timeoutMs, onIncomplete, onShared }: Parameters<Groups['find']>[1],
  ): Promise<readonly string[]> {
    const { applications, isComplete } = await this.#parts.applications.find(`regexp("^${kind}[.]", Name)`, {
      count: FOUND_COUNT_MAX,
      timeoutMs,
    })
    if (!isComplete) onIncomplete?.()
    const ids = new Set(applications.map(({ attributes }) => String(attributes[GROUP_ATTRIBUTE])))
    const ofKind = [...ids].filter((id) => parseGroupId(id)?.kind === kind)
    const byName = Map.groupBy(ofKind, (id) => splitGroupId(id).name)
    for (const [name, shared] of byName) if (shared.length > 1) onShared?.(name, shared)
    return [...byName.keys()].sort()
  }

  async #create(named: GroupId, members: readonly PeerId[]): Promise<string> {
    const { database, applications, network } = this.#parts
    const name = { kind: checkName(named.kind), name: checkName(named.name) }
    const fullName = applicationOf(name)
    if (this.#parts.isClient) throw new RoostError('DENIED', `a client cannot host group ${fullName}`)
    if (this.#parts.isEphemeral) throw new RoostError('DENIED', `an ephemeral machine cannot host group ${fullName}`)
    const make = this.#kinds.get(name.kind)?.make
    if (make === undefined) throw new RoostError('USAGE', `no plugin has registered the group kind ${name.kind}`)
    const isHere = database.list().some(({ group }) => applicationOf(parseGroupId(group)!) === fullName)
    if (
      isHere ||
      this.recovery.rebuildOf(fullName) ||
      (await applications.resolve(fullName, { mustAnswer: true })).some(
        ({ attributes }) => !this.#dissolution.isObsolete(String(attributes[GROUP_ATTRIBUTE])),
      )
    )
      throw new RoostError('CONFLICT', `group ${fullName} already exists`)
    const group = makeGroupId(name, network.runtime.rng)
    this.#opening.add(group)
    try {
      await database.add(group, name.kind)
      const { storage } = await database.load(group)
      const learners = members.filter((peer) => peer !== network.self)
      this.#replicas.create(group, { service: make(name.name), storage }, { learners })
    } finally {
      this.#opening.delete(group)
    }
    const untilMs = this.#env.nowMs + CREATE_MS_MAX
    while (!this.#published.has(group)) {
      if (this.#env.nowMs > untilMs)
        throw new RoostError('GROUP_UNREACHABLE', `group ${fullName} has no leader yet`, { certain: false })
      await this.#env.sleep(CREATE_POLL_MS)
    }
    await this.#mutex.idle()
    return group
  }

  #unregister(kind: string): void {
    this.#kinds.delete(kind)
    const groups = [...this.#replicas.groups, ...this.#failures.keys()]
    for (const group of groups.filter((id) => parseGroupId(id)?.kind === kind)) this.#close(group)
  }

  #onEvent(event: ReplicaEvent): void {
    const { log } = this.#parts
    const { group } = event
    this.recovery.onEvent(event)
    switch (event.type) {
      case 'leading':
        log.info({ group, term: event.term }, 'became leader of a replica group')
        return this.#publish(group)
      case 'following':
        return this.#unpublish(group)
      case 'members':
        if ((this.#replicas.status(group)?.leader ?? this.#env.self) !== this.#env.self)
          this.onFollowed?.(applicationOf(parseGroupId(group)!))
        if (!this.#hasFailed(group)) this.#reopenings.delete(group)
        if (this.#published.has(group)) this.#publish(group)
        return
      case 'invited':
        return this.#join(group, event.from)
      case 'removed':
        log.info({ group }, 'removed from a replica group')
        return this.discard(group)
      case 'failed':
        log.error({ group, error: event.error }, 'a replica failed; will reopen')
        this.#failures.set(group, event.error)
        this.#unpublish(group)
        return this.#reopenLater(group)
      case 'refused':
        log.warn({ group, peer: event.peer, reason: event.reason }, 'replica rejected an invalid message')
    }
  }

  /** Accepts a leader's invitation. It is ignored if no plugin has registered the kind, and the leader then retries. */
  #join(group: string, from: PeerId): void {
    const { database, log } = this.#parts
    const id = parseGroupId(group)
    if (!id || !this.#kinds.has(id.kind) || !this.recovery.mayOpen(group)) return
    if (this.#opening.has(group) || this.#reopenings.has(group) || !this.#dissolution.mayJoin(group)) return
    void (async () => {
      if (!database.has(group)) {
        log.info({ group, from }, 'joining a replica group')
        await database.add(group, id.kind)
      }
      await this.#open(group)
    })().catch((error: unknown) => log.warn({ group, from, error }, 'failed to join a replica group'))
  }

  /** Starts a replica from its stored state, and schedules a retry if the disk fails. */
  async #open(group: string): Promise<void> {
    const kind = this.recovery.hooksOf(group)
    if (!kind || !this.recovery.mayOpen(group)) return
    if (this.#opening.has(group) || this.#replicas.groups.includes(group) || this.#isStopped) return
    if (this.#withheld.has(group)) return
    this.#opening.add(group)
    try {
      const { storage, stored } = await this.#parts.database.load(group)
      if (this.#withheld.has(group)) return
      // The plugin may have stopped, or the group been rebuilt, in the meantime.
      if (this.recovery.hooksOf(group) === kind && this.recovery.mayOpen(group) && !this.#isStopped)
        this.#replicas.open(group, { service: kind.make(splitGroupId(group).name), storage }, stored)
    } catch (thrown) {
      this.#parts.log.error({ group, error: asRoostError(thrown) }, 'failed to open a replica; will retry')
      this.#reopenLater(group)
    } finally {
      this.#opening.delete(group)
    }
  }

  #reopenLater(group: string): void {
    if (this.#isStopped) return
    const before = this.#reopenings.get(group)
    clearTimeout(before?.timer)
    const count = before?.count ?? 0
    const timer = setTimeout(() => void this.#open(group), backoffMs(count, REOPEN_MS_MIN, REOPEN_MS_MAX))
    this.#reopenings.set(group, { timer, count: count + 1 })
  }

  #hasFailed(group: string): boolean {
    return this.#failures.has(group) && this.failures().some(({ name }) => name === applicationOf(parseGroupId(group)!))
  }

  #close(group: string): void {
    this.#failures.delete(group)
    clearTimeout(this.#reopenings.get(group)?.timer)
    this.#reopenings.delete(group)
    this.#unpublish(group)
    this.#replicas.close(group)
  }

  #publish(group: string): void {
    this.#published.add(group)
    this.#enqueueUpdate(group, async () => {
      const status = this.#replicas.status(group)
      if (status?.role !== 'leader' || !this.#published.has(group)) return
      const { self } = this.#parts.network
      await this.#parts.applications.publish({
        name: applicationOf(parseGroupId(group)!),
        endpoints: [`roost-group://${self}:1/${group}`],
        attributes: { [GROUP_ATTRIBUTE]: group, [MEMBERS_ATTRIBUTE]: replicasOf(status.configuration) },
      })
    })
  }

  #unpublish(group: string): void {
    if (!this.#published.delete(group)) return
    this.#enqueueUpdate(group, async () => {
      if (!this.#published.has(group)) await this.#parts.applications.remove(applicationOf(parseGroupId(group)!))
    })
  }

  /** Runs directory updates in order, so that the last one wins. */
  #enqueueUpdate(group: string, act: () => Promise<void>): void {
    void this.#mutex.run(act).catch((thrown: unknown) => {
      const error = asRoostError(thrown)
      // The directory retries a record that no node has accepted yet, and withdrawing a missing record is harmless.
      const isExpected = error.code === 'RECORD_REFUSED' || error.code === 'APPLICATION_NOT_FOUND'
      if (!isExpected && !this.#isStopped) this.#parts.log.warn({ group, error }, 'failed to publish a replica group')
    })
  }
}

function membersOf({ voters }: GroupConfiguration): readonly PeerId[] {
  return voters.map(({ peer }) => peer)
}
