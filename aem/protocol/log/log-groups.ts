import {
  asRoostError,
  oddUpTo,
  ReplicaPlacement,
  replicasOf,
  RoostError,
  type CallEnv,
  type GroupHooks,
  type PeerId,
} from '../../../overlay/index.ts'
import { submittedIdOf, type JobId } from '../base/index.ts'
import { delegatesOf, isFinal, type JobEvent, type JobView } from '../model/index.ts'
import type { JobStore } from '../ports/index.ts'
import {
  LOG_GROUP_KIND,
  membersOf,
  withoutAbsentStandbys,
  type LogHost,
  type ControllerHost,
  type LogGroupClient,
} from './group.ts'
import { InterimJobs } from './interim-jobs.ts'
import { LeaderWatcher, type LogReplica } from './leader-watcher.ts'
import type { LocalJobStore } from './local-store.ts'
import { jobLogInspector } from './log-inspector.ts'
import type { JobLogStatus } from './log-status.ts'
import { moveLocalJobs, requireReplicable } from './move-local-jobs.ts'
import { hasFullChain } from './orphaned-log.ts'
import { OwnLogGroup } from './own-group.ts'
import { logReply, ReplicatedJobLog, type LogListeners } from './replicated-log.ts'
import { stopJobsOfStaleLog } from './restored-jobs.ts'
import { SubmissionRouter, type SubmissionRoute } from './submission-router.ts'
import { LocalReplicas } from './local-replicas.ts'
import { LogUse } from './log-use.ts'
import { LogMaintenance } from './log-maintenance.ts'

/** How long a starting daemon waits for its jobs to get a controller. It covers one election. */
const TAKE_UP_MS_MAX = 3_000
const POLL_MS = 25
/** How long submissions wait for the group to be created. After that they are stored locally and replicated later. */
const CREATE_MS_MAX = 2_000

type Sleeper = Pick<CallEnv<never, never>, 'sleep'>

export interface LogGroupsDependencies {
  readonly host: LogHost
  readonly agent: ControllerHost
  /** The desired number of replicas, including this node. */
  readonly copiesCount: number
  /** The store for this node's jobs until it has a replicated log. */
  readonly localJobs: LocalJobStore
  /** The raw logs behind `localJobs`, from which jobs are removed once they are replicated. */
  readonly jobLogs: JobStore
  /** Deletes the input files of a job that was removed from a replicated log. */
  readonly removeInputs: (jobId: JobId) => Promise<void>
  /** Returns whether a job's first event agrees with the signed request in it. */
  readonly matchesStatement: NonNullable<LogListeners['isGenuine']>
  /** Archives a job that was removed from a replicated log. */
  readonly archive: (jobId: JobId, log: readonly JobEvent[]) => Promise<void>
  /** Returns whether results of local units or saved files have yet to be backed up. A retirement waits for them. */
  readonly hasUnsentResults?: () => boolean
  /** Returns the members who own a machine. */
  readonly ownersOf?: ((node: PeerId) => readonly string[]) | undefined
  /** Called when a replica opens on this node. */
  readonly onReplica?: () => void
  /** Selects the finished jobs that are past their retention. */
  readonly expired: (ended: readonly JobView[]) => readonly JobId[]
}

/**
 * Manages the job log groups that have a replica on this node. Its own group is created with the first submission once
 * the grid has enough nodes. The others belong to nodes that chose this one as a replica. While this node leads a
 * group, it controls that group's jobs (`LeaderWatcher`).
 */
export class LogGroups extends LocalReplicas {
  readonly #dependencies: LogGroupsDependencies
  readonly #own: string
  readonly #clients = new Map<string, LogGroupClient>()
  readonly #ownGroup: OwnLogGroup
  readonly #placement: ReplicaPlacement
  readonly #interim: InterimJobs
  readonly #router: SubmissionRouter
  readonly #use: LogUse
  #env: Sleeper | undefined
  #watcher: LeaderWatcher | undefined
  #isPolling = false
  #isCreating = false
  /** The deadline until which submissions wait for the group to be created. */
  #createUntilMs: number | undefined

  constructor(dependencies: LogGroupsDependencies) {
    super(dependencies.host)
    this.#dependencies = dependencies
    const { host, copiesCount } = dependencies
    this.#own = this.nameOf(host.self)
    this.#use = new LogUse(host.runtime)
    this.#placement = new ReplicaPlacement(host)
    this.#interim = new InterimJobs(dependencies.agent, dependencies.localJobs)
    this.#ownGroup = new OwnLogGroup({
      host,
      copiesCount,
      name: this.#own,
      client: () => this.#client(this.#own),
      head: () => this.logs.get(this.#own)?.head,
      hasInterimJobs: () => dependencies.agent.interim !== undefined,
      hasUnfinishedJobs: () => (this.logs.get(this.#own)?.unfinished.size ?? 0) > 0,
      sleep: (delayMs) => this.#env!.sleep(delayMs),
    })
    this.#router = new SubmissionRouter({
      host,
      agent: dependencies.agent,
      localJobs: dependencies.localJobs,
      ownGroup: this.#ownGroup,
      interim: this.#interim,
      client: () => this.#client(this.#own),
      loggedLeader: () => this.logs.get(this.#own)?.head?.holder,
      pause: () => this.#env!.sleep(POLL_MS),
    })
  }

  /** The desired number of replicas of this node's job log. */
  get copiesWanted(): number {
    return oddUpTo(this.#dependencies.copiesCount)
  }

  /** Returns the known number of replicas of an origin's log. It is 1 until the origin has delegated to the others. */
  copiesOf(origin: PeerId): number {
    const { agent, host } = this.#dependencies
    if (origin === host.self && agent.interim !== undefined) return 1
    const group = this.groupOf(origin)
    if (!group || this.replicasOf(origin).length <= 1) return 1
    return withoutAbsentStandbys(replicasOf(group.configuration), group, host).length
  }

  /** Returns whether a node has been down for so long that it would lose its place in a log with unfinished jobs. */
  isOverdue(node: PeerId): boolean {
    return node !== this.#dependencies.host.self && this.#placement.isOverdue(node, { isUrgent: true })
  }

  /**
   * Opens the replicas on disk and starts watching for leadership. Resolves when this node's jobs have a controller, or
   * after `TAKE_UP_MS_MAX`.
   */
  async start(env: Sleeper): Promise<void> {
    const { host, agent, localJobs } = this.#dependencies
    this.#env = env
    const watcher = (this.#watcher = new LeaderWatcher(agent, () => this.#replicas(), {
      onError: (jobLog, error) => this.#logError(jobLog, error),
      replicasOf: (origin) => this.activeReplicasOf(origin),
      onTaken: async (origin, store) => {
        if (host.restored) await stopJobsOfStaleLog(host, this.nameOf(origin), store)
        if (origin === host.self)
          await this.#interim.whilePaused(() => moveLocalJobs(this.#dependencies, this.#ownGroup, store))
      },
    }))
    const hooks: GroupHooks = {
      hasDynamicVotes: true,
      mayLead: (name, peer) => this.#mayVoteAlone(name, peer),
      isInUse: (name) => this.#isInUse(name),
      isDispensable: (name, peer) => this.logs.get(name)?.head?.mandate.home === peer,
      inspector: jobLogInspector(host.runtime.crypto, (node) => this.#dependencies.ownersOf?.(node) ?? []),
      onSetAside: (name) => {
        watcher.release(name)
        this.logs.delete(name)
      },
      unreplicated: () =>
        this.#hasLocalJobs || this.#dependencies.hasUnsentResults?.()
          ? 'the jobs and results that are stored only on that machine'
          : undefined,
    }
    const make = (name: string): ReplicatedJobLog => {
      this.#startPolling()
      this.#dependencies.onReplica?.()
      return new ReplicatedJobLog(this.#listenersOf(name))
    }
    await host.groups.register(LOG_GROUP_KIND, make, hooks)
    if (this.#hasLocalJobs) this.#startPolling()
    const untilMs = host.runtime.nowMs + TAKE_UP_MS_MAX
    while (localJobs.isClosed && this.#router.leader() === undefined && host.runtime.nowMs < untilMs) {
      watcher.look()
      await env.sleep(POLL_MS)
    }
  }

  /**
   * Connects a group's replica to this node. Any member can create a group and write anything to it, so a log speaks
   * only for the origin that its group is named after.
   */
  #listenersOf(name: string): LogListeners {
    const { host, removeInputs, archive, matchesStatement } = this.#dependencies
    // This node's own log may have jobs from before its key was replaced.
    const isOrigin = (node: PeerId): boolean => name === this.#own || this.nameOf(node) === name
    return {
      self: host.self,
      nowMs: () => host.runtime.nowMs,
      isGenuine: (event) => isOrigin(event.controller) && matchesStatement(event),
      onOrigin: (origin, jobLog) => {
        if (this.nameOf(origin) === name) this.logs.set(name, jobLog)
      },
      onRemoved: (jobId, log) => {
        const [first] = log
        if (first?.type !== 'submitted' || this.nameOf(first.controller) !== name) return
        archive(jobId, log).catch((error: unknown) => host.log.warn({ job: jobId, error }, 'failed to archive job'))
        removeInputs(jobId).catch((error: unknown) =>
          host.log.warn({ job: jobId, error }, 'failed to remove input files'),
        )
      },
    }
  }

  /** Starts the background loops on first use. Most nodes have no replica and no jobs, and need no timers. */
  #startPolling(): void {
    if (this.#isPolling) return
    this.#isPolling = true
    const maintenance = new LogMaintenance({
      ...this.#dependencies,
      ownName: this.#own,
      ownGroup: this.#ownGroup,
      logs: this.logs,
      interim: this.#interim,
      client: (name) => this.#client(name),
      releaseOwn: () => this.#watcher?.release(this.#own),
      createIfNeeded: () => this.#createIfNeeded(),
      logError: (name, thrown) => this.#logError(name, thrown),
    })
    for (const work of [this.#watcher!.run(this.#env!), maintenance.run(this.#env!)])
      work.catch((thrown: unknown) => this.#logError(this.#own, thrown))
  }

  /**
   * Returns the controller of this node's jobs, first creating the group if there are enough nodes. It is this node
   * unless a failover has happened. Throws `GROUP_UNREACHABLE` if no leader appears in time, for example without a
   * quorum.
   */
  async ownLeader(): Promise<PeerId> {
    return (await this.routeSubmission({ mayBeInterim: false })).leader
  }

  /**
   * Chooses the controller for a new job, like `ownLeader`. With `mayBeInterim`, it falls back to the interim controller
   * instead of failing. Pass that only for a job that cannot be in the replicated log already, or it could run twice.
   */
  async routeSubmission({ mayBeInterim }: { readonly mayBeInterim: boolean }): Promise<SubmissionRoute> {
    const { localJobs } = this.#dependencies
    this.#startPolling()
    if (!localJobs.isClosed && this.#ownGroup.reachableCount > 1) await this.#waitForCreation()
    return this.#router.route(mayBeInterim)
  }

  get #hasLocalJobs(): boolean {
    const { agent, host, localJobs } = this.#dependencies
    return localJobs.isClosed
      ? agent.interim !== undefined
      : agent.views().some(({ controller }) => controller === host.self)
  }

  /** Throws `CONFLICT` if this node accepts no jobs. Call it before `ownLeader`. */
  requireAccepting(): void {
    if (this.#ownGroup.isRetiring)
      throw new RoostError('CONFLICT', 'this machine is being removed from the grid, and accepts no jobs', {
        hint: 'submit the job on another machine',
      })
  }

  /** Returns the status of every job log that has a replica on this node. Works without a quorum. */
  statuses(): JobLogStatus[] {
    const { host, agent } = this.#dependencies
    return host.groups.list().flatMap(({ kind, name, configuration, leader }) => {
      if (kind !== LOG_GROUP_KIND) return []
      const replicas = configuration.voters.map(({ peer }) => peer)
      const origin =
        this.logs.get(name)?.head?.mandate.home ?? replicasOf(configuration).find((peer) => this.nameOf(peer) === name)
      if (origin === undefined) return []
      return {
        home: origin,
        replicas,
        hasLeader: leader !== undefined,
        isControlled: agent.leaderships.some((leadership) => leadership.origin === origin),
      }
    })
  }

  /** Returns the origins of the logs that this node leads, but whose replicas it cannot replace for lack of room to sign. */
  originsWithFullChains(): PeerId[] {
    const { host, agent } = this.#dependencies
    return agent.leaderships.flatMap(({ origin }) => {
      const head = this.logs.get(this.nameOf(origin))?.head
      return head && hasFullChain(head, host.self) ? origin : []
    })
  }

  /** Starts creating the group and waits for it. All callers share one deadline. */
  async #waitForCreation(): Promise<void> {
    const { host, localJobs } = this.#dependencies
    this.#createUntilMs ??= host.runtime.nowMs + CREATE_MS_MAX
    this.#create()
    while (!localJobs.isClosed && host.runtime.nowMs < this.#createUntilMs) await this.#env!.sleep(POLL_MS)
  }

  #createIfNeeded(): void {
    if (
      !this.#dependencies.localJobs.isClosed &&
      this.#ownGroup.reachableCount > 1 &&
      (this.#unfinished().length > 0 ||
        this.#ownGroup.group !== undefined ||
        (this.#ownGroup.isRetiring && this.#hasLocalJobs))
    )
      this.#create()
  }

  #create(): void {
    if (this.#isCreating) return
    this.#isCreating = true
    requireReplicable(this.#dependencies.localJobs, this.#unfinished())
      .then(() => this.#ownGroup.create())
      .then(() => this.#watcher!.look())
      .catch((thrown: unknown) => this.#logError(this.#own, thrown))
      .finally(() => (this.#isCreating = false))
  }

  /**
   * Waits briefly if this node is about to resume control of its jobs, which are not visible while they move to the
   * replicated log.
   */
  async waitForTakeover(): Promise<void> {
    const { host, agent, localJobs } = this.#dependencies
    const isAbout = (): boolean =>
      localJobs.isClosed &&
      this.#ownGroup.group?.role === 'leader' &&
      !agent.leaderships.some(({ origin }) => origin === host.self)
    const untilMs = host.runtime.nowMs + TAKE_UP_MS_MAX
    while (isAbout() && host.runtime.nowMs < untilMs) await this.#env!.sleep(POLL_MS)
  }

  /** Returns whether a job is in one of this node's replicas, or is being moved into one. */
  async keeps(jobId: JobId): Promise<boolean> {
    const { localJobs, jobLogs } = this.#dependencies
    const isMoving = localJobs.isClosed && !this.#ownGroup.isShared
    if (isMoving && (await jobLogs.read(jobId, 1)).length > 0) return true
    if (this.unappliedIds().includes(jobId)) return true
    return [...this.logs.values()].some((jobLog) => jobLog.log(jobId, 1, 1).length > 0)
  }

  #replicas(): LogReplica[] {
    const { groups } = this.#dependencies.host
    return groups
      .list()
      .filter(({ kind }) => kind === LOG_GROUP_KIND)
      .map((group) => {
        const { name, role } = group
        const [jobLog, isDelegated] = [this.logs.get(name), this.#mayLead(name, this.#dependencies.host.self)]
        const origin = jobLog?.head?.mandate.home ?? ''
        const isOrphan = groups.recovery?.retiring.has(origin) === true
        const adopts = !isDelegated && isOrphan && !membersOf(group).includes(origin)
        return {
          name,
          isLeader: role === 'leader',
          jobLog: isDelegated || adopts ? jobLog : undefined,
          client: this.#client(name),
          adopts,
        }
      })
  }

  #unfinished(): readonly JobView[] {
    const { agent, host } = this.#dependencies
    return agent.views().filter(({ controller, state }) => controller === host.self && !isFinal(state))
  }

  /** Returns whether a node may claim a log. An origin delegates only after all of its jobs are in the log. */
  #mayLead(name: string, peer: PeerId): boolean {
    const delegation = this.logs.get(name)?.head?.mandate
    return delegation?.home === peer || delegatesOf(delegation).includes(peer)
  }

  /** Keeps the last vote with a node that can control the jobs. Only the origin can move its interim jobs into the log. */
  #mayVoteAlone(name: string, peer: PeerId): boolean {
    const { host, agent } = this.#dependencies
    if (name === this.#own && agent.interim !== undefined) return peer === host.self
    const origin = this.logs.get(name)?.head?.mandate.home
    if (origin === undefined) return this.nameOf(peer) === name
    return this.#mayLead(name, peer) || (name !== this.#own && host.groups.recovery?.retiring.has(origin) === true)
  }

  /** Returns whether this node runs or queues a log's jobs, or has submitted any that are unfinished. */
  #isInUse(name: string): boolean {
    const jobLog = this.logs.get(name)
    if (!jobLog) return name === this.#own
    const { agent } = this.#dependencies
    const { unfinished } = jobLog
    if (name === this.#own) return unfinished.size > 0 || agent.interim !== undefined
    return this.#use.isInUse(
      jobLog,
      () => unfinished.size > 0 && agent.hasWorkOf((id) => unfinished.has(submittedIdOf(id))),
    )
  }

  #logError(jobLog: string, thrown: unknown): void {
    if (asRoostError(thrown).code !== 'CANCELLED')
      this.#dependencies.host.log.warn({ board: jobLog, error: thrown }, 'job log operation failed')
  }

  #client(name: string): LogGroupClient {
    const client = this.#clients.get(name) ?? this.#dependencies.host.groups.client(LOG_GROUP_KIND, name, logReply)
    this.#clients.set(name, client)
    return client
  }
}
