import type { PeerId, Protocol, Service } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { BoundedMap } from '../util/index.ts'
import {
  GROUP_COUNT_MAX,
  REPLICA_DEFAULTS,
  type Ack,
  type AnyService,
  type DepartureKind,
  type GroupConfiguration,
  type Heartbeat,
  type ReplicaEnv,
  type ReplicaEvent,
  type ReplicaMessage,
  type ReplicaOptions,
  type ReplicaReply,
  type ReplicaRequest,
  type ReplicaStorage,
  type ReplicaTimer,
  type StorageWrite,
  type StoredReplica,
  type VoterChoice,
} from './model/index.ts'
import { answerRequest } from './request-handler.ts'
import { Replica, type ReplicaStatus } from './raft/index.ts'

/** The number of groups tracked. The oldest is evicted and may then be reported again early. */
const REPORTED_COUNT_MAX = 64
/** The minimum interval between two invitation events for one group. */
const INVITATION_MS = 1_000

const HAND_OVER_POLL_MS = 25

/** The state machine and storage of a replica. */
export interface ReplicaParts {
  readonly service: AnyService
  readonly storage: ReplicaStorage
}

export interface ReplicasDependencies {
  /**
   * Decides whether to accept messages from a peer that is not in the group's log, such as a leader that joined while
   * this node was behind. Default: accept, since only grid members can connect. Replicas trust each other; Raft
   * tolerates crashes but not Byzantine faults.
   */
  readonly mayTakePart?: (group: string, peer: PeerId) => boolean
  /** Decides whether a peer may change a group's membership or leader. Default: only members may. */
  readonly mayManage?: (group: string, peer: PeerId, configuration: GroupConfiguration) => boolean
  /** Answers reads that need no leader. */
  readonly answerStale?: (from: PeerId, request: ReplicaRequest & { readonly type: 'read' }) => Promise<ReplicaReply>
  /** Returns the group that answers client requests for one that is not open here. */
  readonly successorOf?: (group: string) => string | undefined
  /** Answers a request for a group that is not open here. Default: `no-member`. */
  readonly answerAbsent?: (request: ReplicaRequest) => ReplicaReply | undefined
  /** Returns how a group's voters are chosen. Default: every member votes. */
  readonly voterChoiceOf?: (group: string, configuration: GroupConfiguration) => VoterChoice | undefined
  /** Returns whether this node has work that depends on a group. Default: if it has sent a command lately. */
  readonly isInUse?: (group: string) => boolean | undefined
}

/**
 * Hosts all of this node's replicas, multiplexed over one message protocol and one RPC service. One node creates a
 * group; every other replica is opened either empty or from disk.
 */
export class Replicas
  implements Protocol<ReplicaMessage, ReplicaTimer, ReplicaEvent>, Service<ReplicaRequest, ReplicaReply>
{
  readonly #dependencies: ReplicasDependencies
  readonly #options: ReplicaOptions
  /** The replicas by group id. The value is undefined until the replica's first write is durable. */
  readonly #replicas = new Map<string, Replica | undefined>()
  readonly #invitations = new InvitationLimit()
  #env!: ReplicaEnv
  #generation = 0
  #departure: DepartureKind | undefined
  #isHeartbeatTimerSet = false

  constructor(dependencies: ReplicasDependencies = {}, options: Partial<ReplicaOptions> = {}) {
    this.#dependencies = dependencies
    this.#options = { ...REPLICA_DEFAULTS, ...options }
  }

  start(env: ReplicaEnv): void {
    this.#env = env
  }

  /**
   * Bootstraps a group with this node as its only voter. `learners` are promoted as they catch up. The id must never
   * have been used, or two histories would share it. Throws `BUSY` beyond `GROUP_COUNT_MAX` groups.
   */
  create(group: string, parts: ReplicaParts, { learners = [] }: { readonly learners?: readonly PeerId[] } = {}): void {
    const incarnation = this.#drawIncarnation()
    const configuration = { voters: [{ peer: this.#env.self, incarnation }], learners }
    const hardState = { term: 1, incarnation }
    const entries = [{ index: 1, term: 1, atMs: 0, type: 'members', configuration }] as const
    this.#openNew(group, parts, { hardState, entries })
  }

  /**
   * Opens a replica from its stored state. Without one it starts empty and has no vote until the leader has caught it
   * up and promoted it, even if this node was a voter before.
   */
  open(group: string, parts: ReplicaParts, stored: StoredReplica | undefined): void {
    if (stored === undefined)
      this.#openNew(group, parts, { hardState: { term: 0, incarnation: this.#drawIncarnation() }, entries: [] })
    else {
      this.#requireCapacity(group)
      this.#begin(group, parts, stored)
    }
  }

  /** Stops a replica and keeps its data on disk. */
  close(group: string): void {
    this.#replicas.get(group)?.end()
    this.#replicas.delete(group)
  }

  /** Returns a replica's status, or undefined if it is not open yet. */
  status(group: string): ReplicaStatus | undefined {
    return this.#replicas.get(group)?.status
  }

  /** Returns a replica for inspection by tests and diagnostics. */
  replica(group: string): Replica | undefined {
    return this.#replicas.get(group)
  }

  get groups(): readonly string[] {
    return [...this.#replicas.keys()]
  }

  /**
   * Lets the groups move their votes before this node stops or sleeps, until `takeBack`. Resolves when all have done what
   * their rule allows, or after the timeout, with the groups that have no majority without this node. A silent peer may
   * only have stalled, so it is awaited for half the timeout.
   */
  async handOver(
    timeoutMs: number,
    sleep: (delayMs: number) => Promise<void>,
    kind: DepartureKind = 'stop',
  ): Promise<string[]> {
    const untilMs = this.#env.nowMs + timeoutMs
    this.#setDeparture(kind)
    const isUnderWay = (group: string): boolean => this.#replicas.get(group)?.isHandingOver(timeoutMs / 2) === true
    const attempted = new Set(this.groups.filter(isUnderWay))
    while (this.#departure && this.groups.some(isUnderWay) && this.#env.nowMs < untilMs) await sleep(HAND_OVER_POLL_MS)
    return this.groups.filter((group) => {
      const { core, isNeeded } = this.#replicas.get(group) ?? {}
      if (isNeeded !== undefined) return isNeeded
      // A group that could not commit the change has no working majority, however many voters it lists.
      if (attempted.has(group) && core?.mayCampaign) return true
      return core?.isVoter && core.log.configuration.voters.length < 3
    })
  }

  /** Accepts votes again, after `handOver`. */
  takeBack(): void {
    this.#setDeparture(undefined)
  }

  #setDeparture(departure: DepartureKind | undefined): void {
    this.#departure = departure
    for (const replica of this.#replicas.values()) replica?.setDeparture(departure)
  }

  /**
   * Transfers leadership of all groups before shutdown. Calls `done` when every transfer has succeeded or reached the
   * election timeout.
   */
  resign(done: () => void): void {
    let left = 1
    const settle = (): void => {
      if (--left === 0) done()
    }
    for (const replica of this.#replicas.values()) {
      const transferee = replica?.leadership?.transferee
      if (transferee === undefined) continue
      left++
      if (replica!.leadership!.handOver(transferee, settle) !== 'taken') settle()
    }
    settle()
  }

  receive(from: PeerId, message: ReplicaMessage): void {
    if (message.type === 'beats') this.#receiveHeartbeats(from, message.beats)
    else if (message.type === 'acks') this.#receiveAcks(from, message.acks)
    else {
      const replica = this.#replicaFor(message.group, from, message.type === 'append' || message.type === 'chunk')
      replica?.receive(from, message)
    }
  }

  wake(timer: ReplicaTimer): void {
    if (timer.type === 'beat') this.#heartbeat()
    else {
      const replica = this.#replicas.get(timer.group)
      if (replica?.generation === timer.generation) replica.wake(timer)
    }
  }

  /** Handles a client request. */
  answer(from: PeerId, request: ReplicaRequest): Promise<ReplicaReply> {
    const { answerStale } = this.#dependencies
    if (request.type === 'read' && request.isStale && answerStale) return answerStale(from, request)
    return new Promise((resolve) => {
      const group = this.#replicas.has(request.group)
        ? request.group
        : (this.#dependencies.successorOf?.(request.group) ?? request.group)
      const replica = this.#replicas.get(group)
      if (replica) answerRequest(replica, from, request, this.#mayManage(replica, group, from), resolve)
      else if (this.#replicas.has(group)) resolve({ type: 'busy' })
      else resolve(this.#dependencies.answerAbsent?.(request) ?? { type: 'no-member' })
    })
  }

  #mayManage(replica: Replica, group: string, peer: PeerId): boolean {
    const { configuration } = replica.status
    const { mayManage = isMember } = this.#dependencies
    return mayManage(group, peer, configuration)
  }

  #openNew(group: string, parts: ReplicaParts, stored: StoredReplica): void {
    this.#requireCapacity(group)
    this.#replicas.set(group, undefined)
    const { hardState, entries } = stored
    const write: StorageWrite = entries.length > 0 ? { hardState, entries } : { hardState }
    parts.storage.persist(write, (error) => {
      if (!this.#replicas.has(group)) return
      if (error) this.#fail(group, error)
      else this.#begin(group, parts, stored)
    })
  }

  #requireCapacity(group: string): void {
    if (this.#replicas.has(group)) throw new RoostError('CONFLICT', `group ${group} is already open`)
    if (this.#replicas.size >= GROUP_COUNT_MAX)
      throw new RoostError('BUSY', `this node has reached its limit of ${GROUP_COUNT_MAX} replica groups`)
  }

  #begin(group: string, { service, storage }: ReplicaParts, stored: StoredReplica): void {
    const replica = new Replica(
      group,
      {
        env: this.#env,
        storage,
        service,
        stored,
        voteRule: (configuration) => this.#dependencies.voterChoiceOf?.(group, configuration),
        isInUse: () => this.#dependencies.isInUse?.(group),
        generation: ++this.#generation,
        onFailed: (error) => this.#fail(group, error),
        onLeading: () => this.#setHeartbeatTimer(),
      },
      this.#options,
    )
    this.#replicas.set(group, replica)
    replica.setDeparture(this.#departure)
    replica.begin()
  }

  #fail(group: string, error: RoostError): void {
    this.close(group)
    this.#env.emit({ type: 'failed', group, error })
  }

  #receiveHeartbeats(from: PeerId, batch: readonly Heartbeat[]): void {
    const acks: Ack[] = []
    for (const heartbeat of batch) {
      const ack = this.#replicaFor(heartbeat.group, from, true)?.receiveHeartbeat(from, heartbeat)
      if (ack) acks.push(ack)
    }
    if (acks.length > 0) this.#env.send(from, { type: 'acks', acks })
  }

  #receiveAcks(from: PeerId, acks: readonly Ack[]): void {
    for (const ack of acks) this.#replicaFor(ack.group, from, false)?.receiveAck(from, ack)
  }

  /** Returns the replica for a message, if the sender is allowed. `leads` marks messages that only a leader sends. */
  #replicaFor(group: string, from: PeerId, leads: boolean): Replica | undefined {
    const replica = this.#replicas.get(group)
    if (replica?.knows(from)) return replica
    if (!(this.#dependencies.mayTakePart?.(group, from) ?? true)) return undefined
    if (replica === undefined && leads && !this.#replicas.has(group)) this.#invite(group, from)
    return replica
  }

  #invite(group: string, from: PeerId): void {
    if (this.#invitations.allows(group, this.#env.nowMs)) this.#env.emit({ type: 'invited', group, from })
  }

  /** Sends each peer one message with the heartbeats of all groups, so that idle groups add no messages. */
  #heartbeat(): void {
    this.#isHeartbeatTimerSet = false
    const heartbeatsByPeer = new Map<PeerId, Heartbeat[]>()
    const add = (to: PeerId, heartbeat: Heartbeat): void => {
      const batch = heartbeatsByPeer.get(to)
      if (batch) batch.push(heartbeat)
      else heartbeatsByPeer.set(to, [heartbeat])
    }
    for (const replica of this.#replicas.values()) replica?.heartbeat(add)
    for (const [peer, batch] of heartbeatsByPeer) this.#env.send(peer, { type: 'beats', beats: batch })
    if ([...this.#replicas.values()].some((replica) => replica?.leadership)) this.#setHeartbeatTimer()
  }

  #setHeartbeatTimer(): void {
    if (this.#isHeartbeatTimerSet) return
    this.#isHeartbeatTimerSet = true
    this.#env.wakeAfter(this.#options.heartbeatMs, { type: 'beat' })
  }

  #drawIncarnation(): number {
    const { rng } = this.#env
    return rng.next() * 0x20_0000 + rng.below(0x20_0000)
  }
}

function isMember(_group: string, peer: PeerId, { voters, learners }: GroupConfiguration): boolean {
  return voters.some((voter) => voter.peer === peer) || learners.includes(peer)
}

/** Rate-limits invitation events, because a leader contacts a new member several times per second. */
class InvitationLimit {
  readonly #reportedMs = new BoundedMap<string, number>(REPORTED_COUNT_MAX)

  allows(group: string, nowMs: number): boolean {
    if (nowMs - (this.#reportedMs.get(group) ?? -Infinity) < INVITATION_MS) return false
    this.#reportedMs.renew(group, nowMs)
    return true
  }
}
