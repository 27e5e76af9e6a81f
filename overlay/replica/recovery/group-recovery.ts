import { Mutex, type Log, type PeerId } from '../../env/index.ts'
import { RoostError } from '../../error/index.ts'
import type { GroupEnv } from '../client/index.ts'
import { peersOf, type AnyService, type ReplicaEvent, type ReplicaStorage, type StoredReplica } from '../model/index.ts'
import type { Replica } from '../raft/index.ts'
import {
  GENERATION_STRIDE,
  inheritedFrom,
  latestRebuilds,
  splitGroupId,
  type OwnerRebuild,
  type Rebuild,
  type RecoveryOrders,
  type LogPosition,
} from './generations.ts'
import type { GroupHooks, MergeNote, RecoveryView, SetAsideBranch } from './hooks.ts'
import { ownerOrderKey, OwnerOrders } from './owner-orders.ts'
import type { ReplicaReport } from './quorums.ts'
import { ReplicaCopy, writeGeneration } from './replica-copy.ts'

export interface GroupKind extends GroupHooks {
  make(name: string): AnyService
}

/** A node's replicas and their storage, by group id. */
export interface RecoveryHost {
  readonly env: GroupEnv
  readonly log: Log
  readonly kinds: ReadonlyMap<string, GroupKind>
  stored(): readonly string[]
  replica(id: string): Replica | undefined
  /** Reads a replica that is not open, and allocates its storage if it has none. */
  load(id: string): Promise<{ readonly storage: ReplicaStorage; readonly stored: StoredReplica | undefined }>
  /** Starts a stored replica, unless it is open or `mayOpen` forbids it. */
  open(id: string): Promise<void>
  close(id: string): void
  delete(id: string): Promise<void>
}

/**
 * Carries out the orders to rebuild groups that have lost their quorum. Like etcd's `--force-new-cluster`, a rebuild
 * makes one surviving replica the only voter. Unlike it, the result is a group with a new id, so the old replicas can
 * neither vote in it nor be overwritten by it. A node that knows the order opens no other generation and sends no request
 * to one. Its own old replica is set aside: it stays on disk, closed. See docs/design/replication.md#recovery.
 */
export class GroupRecovery implements RecoveryView {
  readonly #host: RecoveryHost
  readonly #mutex = new Mutex()
  /** The successors that this run has started to build. Building one twice would give its id two histories. */
  readonly #started = new Set<string>()
  readonly #building = new Set<string>()
  /** The set-aside replicas that are known to have nothing that the current generation lacks. */
  readonly #redundant = new Set<string>()
  #orders: RecoveryOrders = { rebuilds: [], retiring: new Set() }
  readonly #ownerOrders = new OwnerOrders()
  /** The orders that this node obeys. */
  #rebuilds: readonly (Rebuild & Partial<OwnerRebuild>)[] = []
  #latest: ReadonlyMap<string, Rebuild> = new Map()
  #run: number | undefined

  readonly branches: NonNullable<RecoveryView['branches']> = {
    // Any node can invite this one to a group with the same name, so only ids that an order names are trusted.
    list: (kind) =>
      this.#superseded().filter(
        (id) => splitGroupId(id).kind === kind && !this.#redundant.has(id) && this.#isOrdered(id),
      ),
    read: (id, merged = []) => this.#mutex.run(() => this.#readBranch(id, merged)),
    discard: (id) => this.#mutex.run(() => this.discard(id)),
  }

  constructor(host: RecoveryHost) {
    this.#host = host
  }

  get retiring(): ReadonlySet<PeerId> {
    return this.#orders.retiring
  }

  /** Adopts the latest orders. Superseded replicas stop at once; rebuilding continues in the background. */
  follow(orders: RecoveryOrders): void {
    const key = ({ rebuilds, ownerRebuilds = [] }: RecoveryOrders): string =>
      [...rebuilds.map(({ successor }) => successor), ...ownerRebuilds.map(ownerOrderKey)].join()
    const isSame = key(orders) === key(this.#orders)
    this.#orders = orders
    if (isSame) return
    const before = this.#superseded()
    this.#ownerOrders.follow(orders.ownerRebuilds ?? [])
    this.#obey(before)
    void this.judgeOwnerOrders()
  }

  /** Checks the orders of members against this node's replicas, and obeys those of owners. It never rejects. */
  async judgeOwnerOrders(): Promise<void> {
    if (this.#ownerOrders.undecided.length === 0) return
    await this.#inBackground(async () => {
      const [before, undecidedCount] = [this.#superseded(), this.#ownerOrders.undecided.length]
      await this.#ownerOrders
        .judge(this.#host.stored(), async (id) => {
          const [inspector, service] = [this.hooksOf(id)?.inspector, await this.inspect(id)]
          return inspector && service && { inspector, service }
        })
        .finally(() => {
          if (this.#ownerOrders.undecided.length !== undecidedCount) this.#obey(before)
        })
    })
  }

  /** The keys of the owners' orders that are in force here; see `ownerOrderKey`. */
  get obeyedOwnerOrders(): string[] {
    return this.#ownerOrders.obeyed.filter((order) => this.#latest.get(order.group) === order).map(ownerOrderKey)
  }

  /** Lists the ids that members claim to have given `kind.name`, as far as this node can neither confirm nor refute it. */
  claimedSuccessors(group: string): string[] {
    const { generation = 0 } = this.#latest.get(group) ?? {}
    return this.#ownerOrders.undecided.flatMap((order) =>
      order.group === group && order.generation > generation && !this.#isOrdered(order.successor)
        ? order.successor
        : [],
    )
  }

  mergeNotes(): MergeNote[] {
    return [...this.#host.kinds.values()].flatMap((kind) => kind.mergeNotes?.() ?? [])
  }

  /** Puts the orders into force. `before` lists the replicas that were set aside until now. */
  #obey(before: readonly string[]): void {
    const host = this.#host
    this.#rebuilds = [...this.#orders.rebuilds, ...this.#ownerOrders.obeyed]
    this.#latest = latestRebuilds(this.#rebuilds)
    this.#redundant.clear()
    for (const id of this.#superseded().filter((one) => !before.includes(one))) {
      host.close(id)
      this.hooksOf(id)?.onSetAside?.(splitGroupId(id).name)
    }
    for (const rebuild of this.#latest.values()) {
      const { node, run, successor } = rebuild
      if (node !== host.env.self || run !== this.#run || this.#started.has(successor)) continue
      this.#started.add(successor)
      this.#building.add(successor)
      void this.#inBackground(() => this.#rebuild(rebuild))
    }
    for (const id of before) if (this.isCurrent(id)) void this.#inBackground(() => host.open(id))
    void this.#inBackground(() => this.#dropRedundant())
  }

  /** Returns the order in force for `kind.name`. */
  rebuildOf(group: string): Rebuild | undefined {
    return this.#latest.get(group)
  }

  /** Returns whether an id is its group's current generation. A successor is not until its order has arrived. */
  isCurrent(id: string): boolean {
    const { group, isRebuilt } = splitGroupId(id)
    const rebuild = this.#latest.get(group)
    if (rebuild ? rebuild.successor === id : !isRebuilt) return true
    // A node that has nothing to judge an owner's order by may join its successor, as it would join any group.
    return this.#isClaimed(id) && this.#host.stored().every((one) => one === id || splitGroupId(one).group !== group)
  }

  mayOpen(id: string): boolean {
    return this.isCurrent(id) && !this.#building.has(id)
  }

  isGivenUp(peer: PeerId): boolean {
    return (
      this.retiring.has(peer) ||
      [...latestRebuilds(this.#orders.rebuilds).values()].some(({ lost }) => lost.includes(peer))
    )
  }

  mayHoldSetAside(kind: string, name: string): boolean {
    const group = `${kind}.${name}`
    return this.#superseded().some((id) => splitGroupId(id).group === group && !this.#redundant.has(id))
  }

  /** Returns the group that answers client requests for an id that is not open here. */
  successorOf(id: string): string | undefined {
    const rebuild = this.#latest.get(splitGroupId(id).group)
    // A client that cannot judge an owner's order keeps asking for the generation that it knows.
    const isEarlier = rebuild?.original === id || (rebuild && 'owner' in rebuild && rebuild.source === id)
    return isEarlier && this.hooksOf(id)?.servesOriginalId ? rebuild?.successor : undefined
  }

  hooksOf(id: string): GroupKind | undefined {
    return this.#host.kinds.get(splitGroupId(id).kind)
  }

  /** Describes what this node would have to put into groups before it is retired. */
  unreplicated(): string[] {
    return [...this.#host.kinds.values()].flatMap((kind) => kind.unreplicated?.() ?? [])
  }

  onEvent({ type, group: id }: ReplicaEvent): void {
    if (type !== 'members') return
    if (this.#isClaimed(id)) void this.judgeOwnerOrders()
    const isSuccessor = this.#latest.get(splitGroupId(id).group)?.successor === id
    if (isSuccessor && this.#host.replica(id)) void this.#inBackground(() => this.#dropRedundant())
  }

  /** Describes this node's replicas. Those of plugins that are not running are left out. */
  async reports(): Promise<ReplicaReport[]> {
    const host = this.#host
    const run = (this.#run ??= host.env.rng.next())
    const building = [...this.#building]
    const empty = { lastIndex: 0, lastTerm: 0, voters: [host.env.self], learners: [], run }
    const reports: ReplicaReport[] = building.map((id) => ({ id, state: 'rebuilding', ...empty }))
    for (const id of host.stored()) {
      const replica = host.replica(id)
      const isReadable = replica || (!this.isCurrent(id) && this.hooksOf(id) && host.stored().includes(id))
      if (!isReadable || building.some((one) => splitGroupId(one).group === splitGroupId(id).group)) continue
      const { lastIndex, lastTerm, configuration } = replica?.core.log ?? (await this.copyOf(id))
      const voters = configuration.voters.map(({ peer }) => peer)
      const leader = replica?.core.leader
      reports.push({
        id,
        state: stateOf(replica),
        lastIndex,
        lastTerm,
        voters,
        learners: configuration.learners,
        run,
        ...(leader && { leader }),
      })
    }
    return reports
  }

  /** Lists the kinds of the stored replicas that no running plugin has registered. */
  dormantKinds(): string[] {
    const { kinds } = this.#host
    return [...new Set(this.#host.stored().map((id) => splitGroupId(id).kind))].filter((kind) => !kinds.has(kind))
  }

  /** Lists the set-aside replicas that have changes that the current generation lacks, after `afterIndex`. */
  setAside(): Promise<{ readonly id: string; readonly afterIndex: number }[]> {
    return this.#mutex.run(() => this.#findDiverged())
  }

  /** Deletes a set-aside replica. */
  async discard(id: string): Promise<void> {
    if (!this.isCurrent(id)) await this.#host.delete(id)
  }

  /** Reads one of this node's replicas, whether it is open or not. */
  async copyOf(id: string): Promise<ReplicaCopy> {
    const replica = this.#host.replica(id)
    if (replica) return ReplicaCopy.of(replica)
    if (!this.#host.stored().includes(id)) throw new RoostError('CONFLICT', `this node has no replica of group ${id}`)
    const { storage, stored } = await this.#host.load(id)
    return new ReplicaCopy(storage, stored)
  }

  /** Returns a replica's latest state for reading, or undefined if its kind has no inspector. */
  async inspect(id: string): Promise<AnyService | undefined> {
    const inspector = this.hooksOf(id)?.inspector
    if (!inspector) return undefined
    const core = this.#host.replica(id)?.core
    if (core?.isCurrent && core.log.termAt(core.commitIndex) === core.term && core.leader === core.self)
      return core.machine.service
    const service = inspector.blank()
    await (await this.copyOf(id)).replay(service, () => this.#host.env.sleep(0))
    return service
  }

  async #readBranch(id: string, merged: readonly LogPosition[]): Promise<SetAsideBranch | undefined> {
    const inspector = this.hooksOf(id)?.inspector
    if (!inspector || !this.#superseded().includes(id)) return undefined
    const [copy, inherited] = [await this.copyOf(id), inheritedFrom(id, this.#rebuilds)]
    const afterIndex = copy.divergenceFrom(inherited)
    if (afterIndex === undefined) return undefined
    const replay = async (untilIndex: number): Promise<AnyService> =>
      (await copy.replay(inspector.blank(), () => this.#host.env.sleep(0), untilIndex)).service
    const isMerged = merged.some((position) => copy.divergenceFrom(position) === undefined)
    const shared = isMerged ? [Infinity] : [inherited, ...merged].flatMap((position) => copy.sharedWith(position) ?? [])
    return {
      branch: await replay(Infinity),
      base: shared.length === 0 ? undefined : await replay(Math.max(...shared)),
      afterIndex,
      lastIndex: copy.lastIndex,
      lastTerm: copy.lastTerm,
      liveIndexMin: inherited.generation && inherited.generation * GENERATION_STRIDE,
    }
  }

  async #rebuild({ source, successor, generation, owner }: Rebuild & Partial<OwnerRebuild>): Promise<void> {
    const host = this.#host
    const kind = this.hooksOf(source)
    try {
      if (!kind) throw new RoostError('CONFLICT', `no running plugin can read group ${source}`)
      const service = kind.make(splitGroupId(source).name)
      const copy = await this.copyOf(source)
      const machine = await copy.replay(service, () => host.env.sleep(0))
      await kind.inspector?.adapt?.(service, { successor, owner, members: peersOf(copy.configuration) })
      await writeGeneration(machine, (await host.load(successor)).storage, generation, host.env)
    } finally {
      kind?.onSetAside?.(splitGroupId(source).name)
      this.#building.delete(successor)
    }
    host.log.warn({ source, group: successor }, 'rebuilt a replica group that had lost its quorum')
    await host.open(successor)
    // The successor has all of it, including any entries that arrived after the order was signed.
    if (this.isCurrent(successor)) await this.discard(source)
  }

  /** Deletes the set-aside replicas that have nothing of their own, once this node votes in their successors. */
  async #dropRedundant(): Promise<void> {
    await this.#findDiverged()
    for (const id of this.#redundant) {
      const successor = this.#latest.get(splitGroupId(id).group)?.successor
      const core = successor === undefined ? undefined : this.#host.replica(successor)?.core
      if (core?.isVoter || core?.isStandby) await this.discard(id)
    }
  }

  async #findDiverged(): Promise<{ id: string; afterIndex: number }[]> {
    const diverged = []
    for (const id of this.#superseded().filter((one) => !this.#redundant.has(one))) {
      const afterIndex = (await this.copyOf(id)).divergenceFrom(inheritedFrom(id, this.#rebuilds))
      if (afterIndex === undefined) this.#redundant.add(id)
      else diverged.push({ id, afterIndex })
    }
    return diverged
  }

  #isOrdered(id: string): boolean {
    return this.#rebuilds.some(({ original, source, successor }) => [original, source, successor].includes(id))
  }

  #isClaimed(id: string): boolean {
    return this.claimedSuccessors(splitGroupId(id).group).includes(id)
  }

  #superseded(): string[] {
    return this.#host.stored().filter((id) => !this.isCurrent(id))
  }

  #inBackground(work: () => Promise<void>): Promise<void> {
    return this.#mutex
      .run(work)
      .catch((error: unknown) => this.#host.log.error({ error }, 'failed to recover a replica group'))
  }
}

function stateOf(replica: Replica | undefined): ReplicaReport['state'] {
  if (!replica) return 'set-aside'
  const { core, leadership } = replica
  if (leadership?.hasFreshQuorum && core.isCurrent && core.log.termAt(core.commitIndex) === core.term) return 'leader'
  return core.isVoter ? 'voter' : 'learner'
}
