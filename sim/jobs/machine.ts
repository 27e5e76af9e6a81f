import { RoostError, type CallEnv, type PeerId, type Rng } from '../../overlay/index.ts'
import { LEASE_DRIFT_SHARE, LEASE_STOP_MS } from '../../aem/protocol/base/timing.ts'
import {
  CHECKPOINTED_CODE,
  parseUnitId,
  expandRecord,
  type ControllerEntry,
  type ControllerStore,
  type JobEvent,
  type JobId,
  type JobStore,
  type Launcher,
  type LedgerStore,
  type PeerList,
  type MaintenanceWindow,
  type Saver,
  type Suspender,
  type UnitEvent,
  type UnitExit,
  type UnitId,
  type UnitOrder,
  type UnitStore,
  type UsageRecord,
  type OfferedGpu,
  type JobReply,
  type JobRequest,
} from '../../aem/protocol/index.ts'
import type { Simulation } from '../engine/index.ts'
import { fetchWork, saverOf, SavedWork, fetchEarlierWork, type Reach } from './checkpoints.ts'
import { Journals } from './journals.ts'

export interface MachineBugs {
  /** Unit logs lose their start events, and a repeated start launches a second process. */
  readonly amnesia?: boolean
  /** The disk drops the last event of a batch from several array elements. */
  readonly halfWrites?: boolean
  /** The job store acknowledges before anything is on disk. */
  readonly lyingDisk?: boolean
  /** The ledger sometimes acknowledges records without writing them. */
  readonly lyingLedger?: boolean
  /** Units keep running after their lease expires. */
  readonly ignoresLeases?: boolean
  /** Frozen units continue after a while, without a renewal. */
  readonly thawsUnrenewed?: boolean
  /** A machine that wakes up continues units whose leases have expired. */
  readonly thawsOnWaking?: boolean
  /** A process's exit is reported halfway through its run. */
  readonly earlyExits?: boolean
  /** Monotonic clocks run at half speed. */
  readonly slowClocks?: boolean
  /** Machines acknowledge checkpoints without storing them. */
  readonly forgetfulSavers?: boolean
  /** The units of a gang thaw before all sandboxes are captured. */
  readonly thawsEarly?: boolean
  /** The copies of a standby service start without being activated. */
  readonly startsStandbys?: boolean
  /** A restarted daemon does not learn which GPUs its units have. */
  readonly forgetsGpus?: boolean
  /** Units keep the time limit with which they started. */
  readonly ignoresNewLimits?: boolean
  /** A restarted daemon takes a tentative time limit for a committed one. */
  readonly commitsOnRestart?: boolean
  /** Claims of ranges do not survive a power loss. */
  readonly losesClaims?: boolean
  /** A restarted daemon does not look for the elements that runners have started. */
  readonly skipsJournals?: boolean
}

/** The timers and random source of one incarnation of the daemon. Its sleeps never finish after a crash. */
type MachineTime = Pick<CallEnv<never, never>, 'sleep' | 'rng' | 'wallMs'>

interface Period {
  readonly fromMs: number
  untilMs: number
}

export interface Process {
  readonly order: UnitOrder
  /** The start, in virtual time. */
  readonly beganMs: number
  endedMs: number
  exit: UnitExit | undefined
  /** The approximate end, if the process is not interrupted. */
  readonly dueMs: number
  /** The work restored from a checkpoint at the start. */
  readonly doneMs: number
  /** The periods in which the process was frozen, for lack of a lease or in a sleeping machine. The last one may be open. */
  readonly frozen: Period[]
  /** The last peer list delivered to the unit, if it has changed since the start. */
  peerList?: PeerList
  /** The time limit in force, which may be infinite. */
  limitMs: number
  /** How the process ends if it gets enough time. */
  completion?: { readonly afterMs: number; readonly exit: UnitExit }
}

/** The parts of a machine that survive daemon restarts: its stores and its processes. */
export class Machine {
  readonly cores: number
  gpus: readonly OfferedGpu[] = []
  readonly jobLogs = new Map<JobId, JobEvent[]>()
  readonly unitLogs = new Map<UnitId, UnitEvent[]>()
  /** The virtual time of each unit's first log entry, or of its claim. */
  readonly confirmedMs = new Map<UnitId, number>()
  readonly registry = new Map<PeerId, ControllerEntry>()
  readonly ledger = new Map<UnitId, UsageRecord>()
  /** The exit codes of leased elements that a controller on this machine has acknowledged. */
  readonly acknowledgedResults = new Map<JobId, number>()
  readonly processes = new Map<UnitId, Process>()
  /** Every process ever started, in order. */
  readonly started: Process[] = []
  /** Every start and thaw of a process, in order. */
  readonly continued: Process[] = []
  /** What each frozen process does when it is thawed. */
  readonly #onThaw = new Map<Process, () => void>()
  /** The maintenance windows set by the owner, including past ones. */
  maintenance: readonly MaintenanceWindow[] = []
  /** Each unit's lease expiry, by the machine's own clock. */
  readonly #leases = new Map<UnitId, number>()
  readonly #clockRate: number
  /** Suspended units, each with the exit to apply when it resumes, if any. */
  readonly suspended = new Map<UnitId, UnitExit | undefined>()
  /** The non-terminating signals delivered so far. */
  readonly signals: { readonly unitId: UnitId; readonly signal: string }[] = []
  /** The copies of services that fail their health checks. */
  readonly unhealthy = new Set<UnitId>()
  /** The copies of services that the daemon publishes. */
  readonly published = new Set<UnitId>()
  readonly work = new SavedWork()
  readonly journals: Journals
  /** Whether runners can serve leased elements here. */
  hasRunners = true
  /** How much longer than usual some units take to get their inputs, by job. */
  readonly stagingMs = new Map<JobId, number>()
  /** The number of appends to all logs. */
  writeCount = 0
  /** The share of writes that fail. The same share succeeds but reports failure. */
  diskFaultShare = 0.01
  /** Makes every unit on this machine fail at once. */
  isBroken = false
  /** If set, every unit on this machine ends like this before its command runs. */
  setupFailure: UnitExit | undefined
  /** If set, the machine refuses all units for this reason, even with free capacity. */
  objection: string | undefined
  readonly #sim: Simulation
  readonly #rng: Rng
  readonly #bugs: MachineBugs
  #incarnation = 0
  #onExit: (unitId: UnitId, exit: UnitExit) => void = () => undefined

  constructor(sim: Simulation, cores: number, rng: Rng, bugs: MachineBugs) {
    this.#sim = sim
    this.cores = cores
    this.#rng = rng
    this.#bugs = bugs
    this.journals = new Journals(this, bugs)
    this.#clockRate = bugs.slowClocks ? 0.5 : 1 + (rng.real() - 0.5) * LEASE_DRIFT_SHARE
  }

  get uptimeMs(): number {
    return this.#sim.nowMs * this.#clockRate
  }

  get running(): UnitOrder[] {
    return [...this.processes.values()].filter((process) => process.exit === undefined).map((process) => process.order)
  }

  /** Stops reporting exits to a daemon that has died. The next one finds them when it recovers. */
  loseDaemon(): void {
    this.#onExit = () => undefined
  }

  /** Creates the stores and launcher for a new daemon. Their data and processes outlive it. */
  begin(
    env: MachineTime,
    onExit: (unitId: UnitId, exit: UnitExit) => void,
    reach: Reach,
  ): {
    jobs: JobStore
    units: UnitStore
    registry: ControllerStore
    ledger: LedgerStore
    launcher: Launcher & Suspender
    saver: Saver
  } {
    const incarnation = ++this.#incarnation
    for (const unitId of this.work.frozen) this.#resume(unitId)
    this.published.clear()
    this.#onExit = (unitId, exit) => {
      if (this.#incarnation === incarnation) onExit(unitId, exit)
    }
    const launcher = this.#launcher(env, reach)
    return {
      jobs: this.#store(env, this.jobLogs, { isLying: this.#bugs.lyingDisk === true }),
      units: this.#store(env, this.unitLogs, {
        drops: this.#bugs.amnesia ? ['starting', 'started'] : [],
        onBegun: (unitId) => this.#noteConfirmed(unitId),
      }),
      registry: this.#controllerStore(env),
      launcher,
      saver: saverOf(env, {
        work: this.work,
        reach,
        doneMs: (unitId) => this.#doneMs(unitId),
        jobOf: (unitId) => this.processes.get(unitId)!.order.jobId,
        isForgetful: this.#bugs.forgetfulSavers === true,
        thawsEarly: this.#bugs.thawsEarly === true,
        launcher,
        isSuspended: (unitId) => this.suspended.has(unitId),
        nowMs: () => this.#sim.nowMs,
      }),
      ledger: this.#ledgerStore(env),
    }
  }

  /** Watches the replies of this machine's daemon for acknowledged results. */
  readonly observe = (_from: PeerId, request: JobRequest, replying: Promise<JobReply>): void => {
    if (request.type !== 'range-sync') return
    const note = (reply: JobReply): void => {
      for (const { unitId, exit } of [
        ...request.results.map(({ record }) => record),
        ...(request.packed ?? []).flatMap(expandRecord),
      ])
        if (reply.type === 'ranges' && !reply.unrecorded.includes(unitId) && exit.kind === 'exited')
          this.acknowledgedResults.set(parseUnitId(unitId)!.jobId, exit.code)
    }
    replying.then(note, () => undefined)
  }

  /** Freezes all processes, as a suspend does. Their leases keep running out. */
  sleep(): void {
    for (const process of this.processes.values()) this.#freeze(process)
  }

  /** Thaws the processes that still have a lease, or need none. */
  wake(): void {
    for (const [unitId, process] of this.processes)
      if ((this.#leases.get(unitId) ?? Infinity) > this.uptimeMs || this.#bugs.thawsOnWaking) this.#thaw(process)
  }

  #noteConfirmed(unitId: UnitId): void {
    if (!this.processes.has(unitId)) this.confirmedMs.set(unitId, this.#sim.nowMs)
  }

  loseProcesses(): void {
    this.journals.losePower()
    this.#incarnation++
    for (const process of this.processes.values())
      if (process.exit === undefined) this.#note(process, { kind: 'vanished', reason: 'the machine lost its power' })
  }

  /** Creates a log store whose appends have one delay before the write and another before the acknowledgement. */
  #store<Id extends string, Event extends { number: number; type: string }>(
    env: MachineTime,
    logs: Map<Id, Event[]>,
    { isLying = false, drops = [], onBegun }: { isLying?: boolean; drops?: string[]; onBegun?: (id: Id) => void },
  ): {
    append: (id: Id, events: readonly Event[]) => Promise<void>
    read: (id: Id, from: number) => Promise<Event[]>
    list: () => Promise<Id[]>
    remove: (id: Id) => Promise<void>
  } {
    const moment = (): Promise<void> => env.sleep(env.rng.below(40) / 10)
    const write = (id: Id, events: readonly Event[]): void => {
      const log = logs.get(id) ?? []
      // Overwrite anything left by an append that was reported as failed.
      log.length = Math.min(log.length, events[0]!.number - 1)
      for (const event of events) if (!drops.includes(event.type)) log[event.number - 1] = this.#kept(event)
      if (!logs.has(id)) onBegun?.(id)
      logs.set(id, log)
      this.writeCount++
    }
    return {
      append: async (id, events) => {
        if (isLying) {
          env.sleep(3_000).then(
            () => write(id, events),
            () => undefined,
          )
          return
        }
        await moment()
        if (env.rng.real() < this.diskFaultShare) throw new RoostError('DISK_FULL', 'no space left')
        write(id, events)
        await moment()
        if (env.rng.real() < this.diskFaultShare) throw new RoostError('STORE_FAILED', 'the write was not acknowledged')
      },
      read: async (id, from) => {
        await moment()
        return (logs.get(id) ?? []).filter((event) => event.number >= from).map((event) => this.#readBack(event))
      },
      list: async () => [...logs.keys()],
      remove: async (id) => {
        logs.delete(id)
      },
    }
  }

  #kept<Event extends { type: string }>(event: Event): Event {
    const kept = structuredClone(event) as Event & { events?: unknown[] }
    if (this.#bugs.halfWrites && kept.events && kept.events.length > 1) kept.events.pop()
    return kept
  }

  #readBack<Event>(event: Event): Event {
    const copy = structuredClone(event) as Event & { order?: { devices?: unknown }; tentativeMs?: number }
    if (this.#bugs.commitsOnRestart && 'tentativeMs' in copy) Object.assign(copy, { timeMs: copy.tentativeMs })
    if (this.#bugs.forgetsGpus) delete copy.order?.devices
    return copy
  }

  #controllerStore(env: MachineTime): ControllerStore {
    return {
      put: async (controller) => {
        await env.sleep(env.rng.below(40) / 10)
        this.registry.set(controller.home, controller)
      },
      list: async () => [...this.registry.values()],
      remove: async (origin) => void this.registry.delete(origin),
    }
  }

  #ledgerStore(env: MachineTime): LedgerStore {
    return {
      put: async (records) => {
        if (this.#bugs.lyingLedger && env.rng.below(4) === 0) return
        await env.sleep(env.rng.below(40) / 10)
        if (env.rng.real() < this.diskFaultShare) throw new RoostError('DISK_FULL', 'no space left')
        for (const record of records.flatMap(expandRecord)) this.ledger.set(record.unitId, structuredClone(record))
        await env.sleep(env.rng.below(40) / 10)
      },
    }
  }

  #launcher(env: MachineTime, reach: Reach): Launcher & Suspender {
    const recovered = (): { order: UnitOrder; state: 'running' | 'exited'; exit?: UnitExit }[] =>
      [...this.processes.values()].map(({ order, exit }) =>
        exit ? { order, state: 'exited', exit } : { order, state: 'running' },
      )
    const stopped = new Set<UnitId>()
    const uptimeMs = (): number => this.uptimeMs
    const launcher: Launcher & Suspender = {
      holdsLeases: true,
      openJournal: async (id, order) => {
        const onClaimed = (unitId: UnitId): void => this.#noteConfirmed(unitId)
        return this.hasRunners ? this.journals.open(id, order, env, { start: launcher.start, onClaimed }) : undefined
      },
      recoverJournals: async () => this.journals.recover(env.wallMs),
      get uptimeMs() {
        return uptimeMs()
      },
      refusalFor: () => this.objection,
      setTimeLimit: ({ unitId, limits: { timeMs = Infinity } }) => {
        const process = this.processes.get(unitId)
        if (process?.exit?.kind === 'timeout') return 'the unit has already reached its time limit'
        if (!process || process.exit || process.limitMs === timeMs || this.#bugs.ignoresNewLimits) return undefined
        process.limitMs = timeMs
        if (isFrozen(process)) this.#onThaw.set(process, () => this.#planEnd(process))
        else this.#planEnd(process)
        return undefined
      },
      isFrozen: (unitId) => this.#isUnleased(unitId),
      copies: {
        check: async (unitId) => (this.unhealthy.has(unitId) ? 'it does not answer' : undefined),
        isPaused: (unitId) => this.suspended.has(unitId),
        setPublished: async (unitId, isPublished) => void this.published[isPublished ? 'add' : 'delete'](unitId),
      },
      start: async (order, leasedUntilMs, mayStart) => {
        if (leasedUntilMs !== undefined) this.#lease(order.unitId, leasedUntilMs)
        await env.sleep(env.rng.below(30) + (this.stagingMs.get(order.jobId) ?? 0))
        // With the `forgetfulSavers` bug, the restored sandbox is empty.
        const isSaved = order.saved && !this.#bugs.forgetfulSavers
        let doneMs = isSaved ? await fetchWork(order, order.saved!, { env, reach }) : 0
        const { earlierFiles } = order
        if (earlierFiles?.unitId && this.processes.has(earlierFiles.unitId))
          doneMs = Math.round(this.#doneMs(earlierFiles.unitId))
        else if (earlierFiles && !this.#bugs.forgetfulSavers)
          doneMs = await fetchEarlierWork(order, earlierFiles, { env, reach })
        while (mayStart?.() === false && !this.#bugs.startsStandbys) {
          await env.sleep(200)
          if (stopped.has(order.unitId)) throw new RoostError('CANCELLED', 'the unit was stopped before it started')
        }
        const expiredMs = (): number => this.uptimeMs - (this.#leases.get(order.unitId) ?? Infinity)
        while (expiredMs() > 0 && expiredMs() < (order.frozenMsMax ?? 0) && !stopped.has(order.unitId))
          await env.sleep(1_000)
        if (this.processes.has(order.unitId) && !this.#bugs.amnesia) return
        this.#begin(order, doneMs)
        await env.sleep(env.rng.below(10))
      },
      lease: async (unitId, untilMs) => {
        await env.sleep(env.rng.below(10))
        this.#lease(unitId, untilMs)
      },
      regroup: async (unitId, peerList) => {
        await env.sleep(env.rng.below(10))
        const process = this.processes.get(unitId)
        if (process && (process.peerList?.asOf ?? 0) < peerList.asOf) process.peerList = peerList
      },
      signal: async (unitId, signal) => {
        await env.sleep(1)
        // A command with a grace period uses all of it.
        const { order } = this.processes.get(unitId) ?? {}
        const isFatal = signal === 'KILL' || (signal === 'TERM' && !(order?.graceMs && order.index === 0))
        if (!order) stopped.add(unitId)
        if (!isFatal) this.signals.push({ unitId, signal })
        else if (signal === 'KILL' && this.#isUnleased(unitId)) this.#end(unitId, { kind: 'unleased' })
        // A suspended process handles the signal when it resumes.
        else if (this.suspended.has(unitId)) this.suspended.set(unitId, { kind: 'signalled', signal })
        else this.#end(unitId, { kind: 'signalled', signal })
      },
      suspend: async (unitId) => {
        await env.sleep(1)
        if (this.processes.get(unitId)?.exit === undefined && !this.suspended.has(unitId))
          this.suspended.set(unitId, undefined)
      },
      resume: async (unitId) => {
        await env.sleep(1)
        this.#resume(unitId)
      },
      recover: async () => {
        await env.sleep(1)
        return this.#bugs.amnesia ? [] : recovered()
      },
      usageOf: (unitId) => {
        const process = this.processes.get(unitId)
        return process && { userMs: usedMs(process, this.#sim.nowMs) }
      },
      forget: async (unitId) => {
        this.processes.delete(unitId)
      },
    }
    return launcher
  }

  #resume(unitId: UnitId): void {
    const exit = this.suspended.get(unitId)
    this.suspended.delete(unitId)
    this.work.frozen.delete(unitId)
    for (const freeze of this.work.freezes)
      if (freeze.unitId === unitId) freeze.untilMs = Math.min(freeze.untilMs, this.#sim.nowMs)
    if (exit) this.#end(unitId, exit)
  }

  /** Enforces a lease as the shim does: independently of the daemon, and with a small delay. */
  #lease(unitId: UnitId, untilMs: number): void {
    this.#leases.set(unitId, untilMs)
    const stopMs = this.#rng.below(LEASE_STOP_MS)
    if (untilMs > this.uptimeMs) this.#thaw(this.processes.get(unitId))
    if (this.#bugs.ignoresLeases) return
    const unlessRenewed = (afterMs: number, act: () => void): void =>
      void this.#sim.act(Math.max(0, (untilMs - this.uptimeMs) / this.#clockRate + afterMs), () => {
        if (this.#leases.get(unitId) === untilMs) act()
      })
    const kill = (): void => this.#end(unitId, { kind: 'unleased' })
    unlessRenewed(stopMs, () => {
      const process = this.processes.get(unitId)
      if (!process?.order.frozenMsMax || process.exit) return kill()
      this.#freeze(process)
      if (this.#bugs.thawsUnrenewed) unlessRenewed(2 * LEASE_STOP_MS, () => this.#thaw(process))
      unlessRenewed(process.order.frozenMsMax, kill)
    })
  }

  /** Returns whether a process is frozen, or is about to be. */
  #isUnleased(unitId: UnitId): boolean {
    const { order, exit } = this.processes.get(unitId) ?? {}
    return order?.frozenMsMax !== undefined && !exit && (this.#leases.get(unitId) ?? Infinity) <= this.uptimeMs
  }

  #freeze(process: Process): void {
    if (!process.exit && !isFrozen(process)) process.frozen.push({ fromMs: this.#sim.nowMs, untilMs: Infinity })
  }

  #thaw(process: Process | undefined): void {
    if (!process || process.exit || !isFrozen(process)) return
    process.frozen.at(-1)!.untilMs = this.#sim.nowMs
    this.continued.push(process)
    this.#onThaw.get(process)?.()
    this.#onThaw.delete(process)
  }

  /** Calls `act` when a process has run for this long in all, unless its time limit changes first. */
  #afterRunning(process: Process, runMs: number, act: () => void): void {
    const again = (): void => this.#afterRunning(process, runMs, act)
    const { length } = process.frozen
    const { limitMs } = process
    this.#sim.act(Math.max(0, runMs - ranMs(process, this.#sim.nowMs)), () => {
      if (process.limitMs !== limitMs) return
      if (process.exit || process.frozen.length === length) act()
      else if (isFrozen(process)) this.#onThaw.set(process, again)
      else again()
    })
  }

  /**
   * Starts a process described by `order.run`. `exit CODE in MS` takes exactly that long, and `exit CODE after MS`
   * takes 50% to 150% of it. With a trailing `by MS`, the process exits with 85 after that much work, and does the rest
   * when it restarts from its checkpoint. `A, every N B` and `A, from N B` make some elements of an array run B.
   */
  #begin(order: UnitOrder, doneMs: number): void {
    const [, code, how, ms, by = Infinity] = /^exit (\d+) (after|in) (\d+)(?: by (\d+))?$/.exec(commandOf(order))!
    const beganMs = this.#sim.nowMs
    const dueMs = beganMs + Number(ms) - doneMs
    const process: Process = {
      order,
      beganMs,
      dueMs,
      endedMs: Infinity,
      exit: undefined,
      doneMs,
      frozen: [],
      limitMs: order.limits.timeMs ?? Infinity,
    }
    this.processes.set(order.unitId, process)
    if ((this.#leases.get(order.unitId) ?? Infinity) < this.uptimeMs)
      return this.#end(order.unitId, { kind: 'unleased' })
    if (this.setupFailure) return this.#end(order.unitId, this.setupFailure)
    this.started.push(process)
    this.continued.push(process)
    // In a job with tasks, the other units run until they are stopped.
    if (order.tasks && order.index > 0) return
    const leftMs = Number(ms) * (how === 'in' ? 1 : 0.5 + this.#rng.real()) - doneMs
    const isComplete = leftMs <= Number(by)
    const afterMs = this.isBroken ? 10 : Math.max(1, isComplete ? leftMs : Number(by))
    const endCode = isComplete ? Number(code) : CHECKPOINTED_CODE
    process.completion = { afterMs, exit: { kind: 'exited', code: this.isBroken ? 127 : endCode } }
    this.#planEnd(process)
  }

  #planEnd(process: Process): void {
    const { order, completion, limitMs: timeMs } = process
    if (!completion) return
    const { afterMs } = completion
    const exit: UnitExit = afterMs < timeMs ? completion.exit : { kind: 'timeout' }
    if (this.#bugs.earlyExits) this.#sim.act(afterMs / 2, () => this.#onExit(order.unitId, exit))
    this.#afterRunning(process, Math.min(afterMs, timeMs), () => {
      if (this.suspended.has(order.unitId)) this.suspended.set(order.unitId, exit)
      else this.#end(order.unitId, exit)
    })
  }

  #doneMs(unitId: UnitId): number {
    const process = this.processes.get(unitId)!
    return process.doneMs + ranMs(process, this.#sim.nowMs)
  }

  #end(unitId: UnitId, exit: UnitExit): void {
    const process = this.processes.get(unitId)
    if (!process || process.exit) return
    this.#note(process, exit)
    if (exit.kind === 'exited') this.journals.exited(unitId, exit.code, usedMs(process))
    this.#onExit(unitId, exit)
  }

  #note(process: Process, exit: UnitExit): void {
    process.exit = exit
    process.endedMs = this.#sim.nowMs
  }
}

function commandOf({ run, array }: UnitOrder): string {
  const [usual = '', ...exceptions] = String(run).split(', ')
  for (const exception of exceptions) {
    const [rule, number, ...words] = exception.split(' ')
    if (array && (rule === 'every' ? array.index % Number(number) === 0 : array.index >= Number(number)))
      return words.join(' ')
  }
  return usual
}

/** Returns a process's CPU time. Every process keeps one core busy unless it is frozen. */
export function usedMs(process: Process, nowMs = Infinity): number {
  return Math.round(ranMs(process, nowMs))
}

function ranMs(process: Process, nowMs: number): number {
  return runsOf(process).reduce((sum, { fromMs, untilMs }) => sum + Math.max(0, Math.min(untilMs, nowMs) - fromMs), 0)
}

/** Returns the periods in which a process was not frozen. */
export function runsOf({ beganMs, endedMs, frozen }: Process): Period[] {
  const starts = [beganMs, ...frozen.map(({ untilMs }) => untilMs)].filter(Number.isFinite)
  return starts.map((fromMs, at) => ({ fromMs, untilMs: frozen[at]?.fromMs ?? endedMs }))
}

export function isFrozen({ frozen }: Process): boolean {
  return frozen.at(-1)?.untilMs === Infinity
}
