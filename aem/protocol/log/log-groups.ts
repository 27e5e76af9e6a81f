import {
  asRoostError,
  RoostError,
  type CallEnv,
  type GroupState,
  type PeerId,
  type Plain,
} from '../../../overlay/index.ts'
import {
  BOARD_STATEMENT_BYTES_MAX,
  jobIdOf,
  parseElementId,
  plainBytes,
  submittedIdOf,
  type JobId,
} from '../base/index.ts'
import { isFinal, viewOf, type JobEvent, type JobView, type Mandate } from '../model/index.ts'
import type { JobStore } from '../ports/index.ts'
import { elementEvents } from './element-log.ts'
import { boardNameOf, BOARDS_KIND, type BoardHost, type ControllerHost, type GroupOfBoard } from './group.ts'
import { BoardKeeper, type BoardReplica } from './leader-watcher.ts'
import type { LoneJobs } from './local-store.ts'
import { describeUnavailableLog, type JobLogStatus } from './log-status.ts'
import { oddUpTo, OwnBoard } from './own-group.ts'
import { boardReply, inAppends, JobBoard, type BoardHears } from './replicated-log.ts'

/** How long a submission waits for somebody who controls the jobs of this node. On a busy machine an election alone may take 13 s. */
const READY_MS_MAX = 30_000
/** How long a daemon that starts waits for its jobs: an election fits in. */
const TAKE_UP_MS_MAX = 3_000
const POLL_MS = 25
/** How long submissions wait for this node's board to be made; after that they are taken with one copy, and go onto it when it is there. */
const FOUND_MS_MAX = 2_000
/** How often boards are looked after, and how often between this node looks whether somebody else leads its own too early. */
const TEND_MS = 10_000
const ASTRAY_MS = 1_000
/** Jobs that go onto the board at the same time. */
const ADOPTED_COUNT_MAX = 64

type Sleeper = Pick<CallEnv<never, never>, 'sleep'>

export interface BoardsDependencies {
  readonly host: BoardHost
  readonly service: ControllerHost
  /** Nodes that are to keep the log of each job, this one among them. */
  readonly copiesCount: number
  /** Jobs that this node keeps alone, as long as it has no board. */
  readonly loneJobs: LoneJobs
  /** The same logs, for what the board has taken over to be removed from. */
  readonly jobLogs: JobStore
  readonly inputs: BoardInputs
  /** For which home a statement says to be signed; whether it is, is not looked into. */
  readonly homeOf: (statement: Plain & {}) => unknown
  /** Takes the log of a job that leaves a board. */
  readonly archive: (jobId: JobId, log: readonly JobEvent[]) => Promise<void>
  /** Those of a board's jobs that have ended which are to leave it. */
  readonly expired: (ended: readonly JobView[]) => readonly JobId[]
}

/** The files that jobs came with. */
export interface BoardInputs {
  /** Gives those of a job to others, and says how many of these have them then. */
  spread(
    job: Pick<JobView, 'id' | 'inputs'> & { readonly statement: Plain & {} },
    others: readonly PeerId[],
  ): Promise<number>
  remove(jobId: JobId): Promise<void>
}

/**
 * The boards that this node has replicas of: its own, made with the first job that is submitted here while there are nodes enough, and those of
 * others that chose this node to keep theirs. While this node leads a board's group it controls its jobs (`BoardKeeper`).
 */
export class Boards {
  readonly #dependencies: BoardsDependencies
  readonly #own: string
  readonly #boards = new Map<string, JobBoard>()
  readonly #askers = new Map<string, GroupOfBoard>()
  readonly #ownBoard: OwnBoard
  #env: Sleeper | undefined
  #keeper: BoardKeeper | undefined
  /** Jobs and the others who have been given their input files, until the next look after the board. */
  readonly #given = new Set<string>()
  #isLooking = false
  #isFounding = false
  /** Until when submissions wait for the board that is being made. */
  #foundUntilMs: number | undefined

  constructor(dependencies: BoardsDependencies) {
    this.#dependencies = dependencies
    const { host, copiesCount } = dependencies
    this.#own = this.#nameOf(host.self)
    this.#ownBoard = new OwnBoard({
      host,
      copiesCount,
      name: this.#own,
      asker: () => this.#asker(this.#own),
      head: () => this.#boards.get(this.#own)?.head,
      sleep: (delayMs) => this.#env!.sleep(delayMs),
      equip: (others) => this.#spreadInputs(others),
    })
  }

  /** How many nodes are to keep the jobs that are submitted here. */
  get copiesWanted(): number {
    return oddUpTo(this.#dependencies.copiesCount)
  }

  /** How many nodes keep the jobs of a home, as far as this node knows. Those who may not hold them yet do not count. */
  copiesOf(home: PeerId): number {
    return this.holdersOf(home).length > 1 ? (this.#groupOf(home)?.configuration.voters.length ?? 1) : 1
  }

  /** Whether this node keeps jobs of anybody. */
  get isEmpty(): boolean {
    return !this.#dependencies.host.groups.list().some(({ kind }) => kind === BOARDS_KIND)
  }

  /**
   * Opens the boards that are on the disk, and holds what this node is chosen for until the daemon stops. Resolves when somebody controls
   * the jobs of this node again, or after a while without.
   */
  async start(env: Sleeper): Promise<void> {
    const { host, service, loneJobs, inputs, archive } = this.#dependencies
    this.#env = env
    const hears: BoardHears = {
      onHome: (home, board) => this.#boards.set(this.#nameOf(home), board),
      onRemoved: (jobId, log, home) => {
        if (!this.#isSubmittedAt(home, jobId, log)) return
        archive(jobId, log).catch((error: unknown) => host.log.warn({ job: jobId, error }, 'a job is not archived'))
        inputs.remove(jobId).catch((error: unknown) => host.log.warn({ job: jobId, error }, 'input files stay'))
      },
    }
    const keeper = (this.#keeper = new BoardKeeper(service, () => this.#replicas(), {
      onTrouble: (board, error) => this.#trouble(board, error),
      onTaken: (home, store) => (home === host.self ? this.#adopt(store) : Promise.resolve()),
    }))
    await host.groups.register(BOARDS_KIND, () => {
      this.#beginLooking()
      return new JobBoard(hears)
    })
    if (this.#unfinished().length > 0) this.#beginLooking()
    const untilMs = host.runtime.nowMs + TAKE_UP_MS_MAX
    while (loneJobs.isClosed && this.#holder() === undefined && host.runtime.nowMs < untilMs) {
      keeper.look()
      await env.sleep(POLL_MS)
    }
  }

  /** Any member can make a board, have others keep it, and write onto it what it likes: that says nothing of the jobs of other homes. */
  #isSubmittedAt(home: PeerId, jobId: JobId, [first]: readonly JobEvent[]): boolean {
    const { host, homeOf } = this.#dependencies
    if (first?.type !== 'submitted' || first.statement === undefined) return false
    const isOfHome = first.controller === home && homeOf(first.statement) === home
    return isOfHome && first.jobId === jobId && jobIdOf(first.statement, host.runtime.crypto) === jobId
  }

  /** Most nodes keep no board and are submitted no job: they have nothing to wake up for. */
  #beginLooking(): void {
    if (this.#isLooking) return
    this.#isLooking = true
    for (const work of [this.#keeper!.run(this.#env!), this.#tend(this.#env!)])
      work.catch((thrown: unknown) => this.#trouble(this.#own, thrown))
  }

  /**
   * Who controls the jobs that are submitted here, with as many copies as there are nodes for: this node, unless another took over while it
   * was away. `GROUP_UNREACHABLE` where nobody is found in time, as when most of those who keep them are away.
   */
  async ownHolder(): Promise<PeerId> {
    const { host, loneJobs } = this.#dependencies
    this.#beginLooking()
    if (!loneJobs.isClosed && this.#ownBoard.reachableCount > 1) await this.#founded()
    const untilMs = host.runtime.nowMs + READY_MS_MAX
    for (;;) {
      const holder = this.#holder()
      if (holder !== undefined) return holder
      if (host.runtime.nowMs > untilMs) throw this.#unavailableError()
      await this.#env!.sleep(POLL_MS)
    }
  }

  #unavailableError(): RoostError {
    const { host } = this.#dependencies
    const replicas = this.#ownBoard.group?.configuration.voters.map(({ peer }) => peer) ?? []
    return new RoostError('GROUP_UNREACHABLE', describeUnavailableLog({ home: host.self, replicas }, host), {
      certain: true,
      hint: 'start the machines that are down (see `roost nodes`), then try again',
    })
  }

  /** Returns the status of every job log that has a replica on this node. Works without a quorum. */
  statuses(): JobLogStatus[] {
    const { host, service } = this.#dependencies
    return host.groups.list().flatMap(({ kind, name, configuration, leader }) => {
      if (kind !== BOARDS_KIND) return []
      const replicas = configuration.voters.map(({ peer }) => peer)
      const home = this.#boards.get(name)?.head?.mandate.home ?? replicas.find((peer) => this.#nameOf(peer) === name)
      if (home === undefined) return []
      return {
        home,
        replicas,
        hasLeader: leader !== undefined,
        isControlled: service.tenures.some((tenure) => tenure.home === home),
      }
    })
  }

  /** Has the board made, and waits for that for a moment once. */
  async #founded(): Promise<void> {
    const { host, loneJobs } = this.#dependencies
    this.#foundUntilMs ??= host.runtime.nowMs + FOUND_MS_MAX
    this.#found()
    while (!loneJobs.isClosed && host.runtime.nowMs < this.#foundUntilMs) await this.#env!.sleep(POLL_MS)
  }

  #found(): void {
    if (this.#isFounding) return
    this.#isFounding = true
    this.#requireShortJobs()
      .then(() => this.#ownBoard.found())
      .then(() => this.#keeper!.look())
      .catch((thrown: unknown) => this.#trouble(this.#own, thrown))
      .finally(() => (this.#isFounding = false))
  }

  /** A job of a former version, or from before it was to be kept by several, may be too large for a board: it ends first. */
  async #requireShortJobs(): Promise<void> {
    const { loneJobs } = this.#dependencies
    for (const { id } of this.#unfinished()) {
      const [first] = await loneJobs.read(id, 1)
      if (
        first?.type === 'submitted' &&
        plainBytes(first.statement!, BOARD_STATEMENT_BYTES_MAX) > BOARD_STATEMENT_BYTES_MAX
      )
        throw new RoostError(
          'MESSAGE_TOO_LARGE',
          `job ${id} is too large to be kept by several nodes, and has to end first`,
        )
    }
  }

  /** Resolves when this node controls its jobs, where it is about to: while they go onto its board they are nowhere else. */
  async takenUp(): Promise<void> {
    const { host, service, loneJobs } = this.#dependencies
    const isAbout = (): boolean =>
      loneJobs.isClosed &&
      this.#ownBoard.group?.role === 'leader' &&
      !service.tenures.some(({ home }) => home === host.self)
    const untilMs = host.runtime.nowMs + TAKE_UP_MS_MAX
    while (isAbout() && host.runtime.nowMs < untilMs) await this.#env!.sleep(POLL_MS)
  }

  #holder(): PeerId | undefined {
    const { host, service, loneJobs } = this.#dependencies
    const own = service.tenures.find(({ home }) => home === host.self)
    // While its jobs go onto the board this node still controls them as one that keeps them alone, and can write none.
    if (own !== undefined && (own.mandate !== undefined || !loneJobs.isClosed)) return host.self
    const holder = this.#boards.get(this.#own)?.head?.holder
    if (holder === undefined || holder === host.self) return undefined
    // Membership knows nothing of one that is in another cell by now.
    const state = host.nodes.get(holder)?.state
    return state === 'alive' || (state === undefined && this.#ownBoard.group?.leader === holder) ? holder : undefined
  }

  /** Whose jobs this node may come to control, itself included. */
  get kept(): readonly Mandate[] {
    const { self } = this.#dependencies.host
    return [...this.#boards.values()].flatMap(({ head }) => (head?.mandate.holders.includes(self) ? head.mandate : []))
  }

  /** Who may hold the board of a home that this node keeps; nobody where it keeps none. */
  holdersOf(home: PeerId): readonly PeerId[] {
    return this.#boards.get(this.#nameOf(home))?.head?.mandate.holders ?? []
  }

  /** Whether a peer may have files of a home's jobs kept here: who may hold their board, and the home while that is being made. */
  mayGive(peer: PeerId, home: PeerId): boolean {
    return this.holdersOf(home).includes(peer) || (peer === home && this.#groupOf(home) !== undefined)
  }

  #groupOf(home: PeerId): GroupState | undefined {
    const name = this.#nameOf(home)
    return this.#dependencies.host.groups.list().find((one) => one.kind === BOARDS_KIND && one.name === name)
  }

  /** Whether the log of a job is on a board here, or on its way onto one. */
  async keeps(jobId: JobId): Promise<boolean> {
    const { loneJobs, jobLogs } = this.#dependencies
    const isMoving = loneJobs.isClosed && !this.#ownBoard.isShared
    if (isMoving && (await jobLogs.read(jobId, 1)).length > 0) return true
    return [...this.#boards.values()].some((board) => board.log(jobId, 1).length > 0)
  }

  /** The jobs on the boards that this node keeps whose ids begin so. */
  ids(prefix: string): readonly JobId[] {
    return [...this.#boards.values()].flatMap((board) => board.jobs().filter((id) => id.startsWith(prefix)))
  }

  /** A job on a board that this node keeps, as far as it has heard. */
  view(jobId: JobId): JobView | undefined {
    const element = parseElementId(jobId)?.element
    for (const board of this.#boards.values()) {
      const log = board.log(submittedIdOf(jobId), 1)
      if (log.length > 0) return viewOf(element === undefined ? log : elementEvents(log, element))
    }
    return undefined
  }

  /**
   * Takes the jobs onto the board that this node kept alone until now, before anybody else may hold it. What a crash left half done is gone on
   * with.
   */
  async #adopt(board: JobStore): Promise<void> {
    if (this.#ownBoard.isShared) return
    const { jobLogs, loneJobs, host, service } = this.#dependencies
    await loneJobs.close()
    service.yield(host.self)
    const jobIds = [...(await jobLogs.list())]
    const adopter = async (): Promise<void> => {
      for (let jobId = jobIds.shift(); jobId !== undefined; jobId = jobIds.shift()) await this.#adoptJob(jobId, board)
    }
    await Promise.all(Array.from({ length: ADOPTED_COUNT_MAX }, adopter))
    await this.#ownBoard.share()
  }

  /** Whoever goes on with a job needs the files that it came with. What was given before the jobs went onto the board is not given again. */
  async #spreadInputs(others: readonly PeerId[]): Promise<void> {
    const { host, inputs, jobLogs } = this.#dependencies
    if (others.length === 0) return
    const board = this.#boards.get(this.#own)
    for (const id of new Set([...(await jobLogs.list()), ...(board?.jobs() ?? [])])) {
      const log = board?.log(id, 1) ?? []
      const events = log.length > 0 ? log : await jobLogs.read(id, 1)
      const [first] = events
      const view = viewOf(events)
      const given = [id, ...others].join(' ')
      if (first?.type !== 'submitted' || view === undefined || view.inputs.length === 0) continue
      if (isFinal(view.state) || this.#given.has(given)) continue
      const copiesCount = 1 + (await inputs.spread({ id, statement: first.statement!, inputs: view.inputs }, others))
      host.log.info({ job: id, copiesCount }, 'input files are kept by several nodes')
      if (2 * copiesCount <= 1 + others.length)
        throw new RoostError('GROUP_UNREACHABLE', `only ${copiesCount} nodes keep the input files of job ${id}`)
      this.#given.add(given)
    }
  }

  async #adoptJob(jobId: JobId, board: JobStore): Promise<void> {
    const { jobLogs, host } = this.#dependencies
    const there = await board.read(jobId, 1)
    try {
      for (const events of inAppends(await jobLogs.read(jobId, there.length + 1))) await board.append(jobId, events)
    } catch (error) {
      if (asRoostError(error).code !== 'MESSAGE_TOO_LARGE') throw error
      host.log.warn({ job: jobId, error }, 'a job that has ended is too large for a board, and is shown no more')
      return
    }
    await jobLogs.remove(jobId)
    host.log.info({ job: jobId }, 'a job is kept by several nodes from now on')
  }

  #replicas(): BoardReplica[] {
    const { groups } = this.#dependencies.host
    return groups
      .list()
      .filter(({ kind }) => kind === BOARDS_KIND)
      .map(({ name, role }) => ({
        name,
        isLeader: role === 'leader',
        board: this.#mayHold(name) ? this.#boards.get(name) : undefined,
        asker: this.#asker(name),
      }))
  }

  #unfinished(): readonly JobView[] {
    const { service, host } = this.#dependencies
    return service.views().filter(({ controller, state }) => controller === host.self && !isFinal(state))
  }

  /** A home that has named nobody else has jobs that are not on its board yet. */
  #mayHold(name: string): boolean {
    const { self } = this.#dependencies.host
    const mandate = this.#boards.get(name)?.head?.mandate
    return mandate?.home === self || mandate?.holders.includes(self) === true
  }

  async #tend(env: Sleeper): Promise<void> {
    for (let look = 1; ; look++) {
      await env.sleep(ASTRAY_MS)
      try {
        if (this.#ownBoard.isAstray) await this.#ownBoard.takeBack()
        if (look % (TEND_MS / ASTRAY_MS) === 0) await this.#tendOnce()
      } catch (error) {
        if (asRoostError(error).code === 'CANCELLED') throw error
        this.#dependencies.host.log.debug({ error }, 'the board of jobs could not be looked after')
      }
    }
  }

  async #tendOnce(): Promise<void> {
    if (this.#ownBoard.isFounded) {
      await this.#ownBoard.mend()
      this.#given.clear()
    } else if (
      !this.#dependencies.loneJobs.isClosed &&
      this.#ownBoard.reachableCount > 1 &&
      (this.#unfinished().length > 0 || this.#ownBoard.group !== undefined)
    )
      this.#found()
    await this.#forgetOld()
  }

  /** Ended jobs beyond their count and age, of every board that is held here. */
  async #forgetOld(): Promise<void> {
    const { service, expired } = this.#dependencies
    for (const { home, mandate } of service.tenures) {
      if (!mandate) continue
      const ended = service.views().filter((view) => view.controller === home && isFinal(view.state))
      await Promise.all(expired(ended).map((jobId) => service.forget(jobId)))
    }
  }

  #trouble(board: string, thrown: unknown): void {
    if (asRoostError(thrown).code !== 'CANCELLED')
      this.#dependencies.host.log.warn({ board, error: thrown }, 'trouble with a board of jobs')
  }

  #asker(name: string): GroupOfBoard {
    const asker = this.#askers.get(name) ?? this.#dependencies.host.groups.client(BOARDS_KIND, name, boardReply)
    this.#askers.set(name, asker)
    return asker
  }

  #nameOf(home: PeerId): string {
    return boardNameOf(home, this.#dependencies.host.runtime.crypto)
  }
}
