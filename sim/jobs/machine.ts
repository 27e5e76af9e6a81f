import { RoostError, type CallEnv, type PeerId, type Rng } from '../../overlay/index.ts'
import { LEASE_DRIFT_SHARE, LEASE_STOP_MS } from '../../aem/protocol/base/timing.ts'
import {
  CHECKPOINTED_CODE,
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
} from '../../aem/protocol/index.ts'
import type { Simulation } from '../engine/index.ts'
import { fetchWork, saverOf, SavedWork, type Reach } from './saved-work.ts'

export interface MachineBugs {
  /** Processes are started again by a second start, and logs forget that they were. */
  readonly amnesia?: boolean
  /** Of what several elements of an array write together the disk keeps all but the last. */
  readonly halfWrites?: boolean
  /** The job store acknowledges before anything is on disk. */
  readonly lyingDisk?: boolean
  /** The ledger says now and then that it has written what it has not. */
  readonly lyingLedger?: boolean
  /** Units run on when their lease is over. */
  readonly deafShims?: boolean
  /** A daemon is told that a process has ended when half of its time is over. */
  readonly hastyExits?: boolean
  /** The steady clocks of machines are half as fast as they should be. */
  readonly slowClocks?: boolean
  /** Machines say that the sandboxes of units are kept, and drop them. */
  readonly forgetfulSavers?: boolean
}

/** The time and chance of the daemon's life that a store or launcher belongs to: nothing of it goes on after a crash. */
type MachineTime = Pick<CallEnv<never, never>, 'sleep' | 'rng'>

export interface Process {
  readonly order: UnitOrder
  /** In the time of the simulation. */
  readonly beganMs: number
  endedMs: number
  exit: UnitExit | undefined
  /** About when it would end if nothing happened to it. */
  readonly dueMs: number
  /** How much of its work was done when it began. */
  readonly doneMs: number
  /** Which others its programs know of, where that has changed. */
  lineup?: PeerList
}

/** What a machine keeps while its daemon comes and goes: two stores and the processes, which run on without it. */
export class Machine {
  readonly cores: number
  readonly jobLogs = new Map<JobId, JobEvent[]>()
  readonly unitLogs = new Map<UnitId, UnitEvent[]>()
  /** When each unit was first written down, in the time of the simulation. */
  readonly confirmedMs = new Map<UnitId, number>()
  readonly registry = new Map<PeerId, ControllerEntry>()
  readonly ledger = new Map<UnitId, UsageRecord>()
  readonly processes = new Map<UnitId, Process>()
  /** Every process that ever began, in order. */
  readonly started: Process[] = []
  /** What its owner has said, past times included. */
  maintenance: readonly MaintenanceWindow[] = []
  /** Until when units may run, by the machine's own clock. */
  readonly #leases = new Map<UnitId, number>()
  readonly #clockRate: number
  /** Units that stand still, with the end that came meanwhile. */
  readonly suspended = new Map<UnitId, UnitExit | undefined>()
  /** Those that end nothing. */
  readonly signals: { readonly unitId: UnitId; readonly signal: string }[] = []
  readonly work = new SavedWork()
  /** Of all its logs. */
  writeCount = 0
  /** The share of all writes that fail, and of those that land but seem to have failed. */
  diskFaultShare = 0.01
  /** Whatever is started here fails at once. */
  isBroken = false
  /** Why it runs no units at all, though it has room. */
  objection: string | undefined
  readonly #sim: Simulation
  readonly #rng: Rng
  readonly #bugs: MachineBugs
  #life = 0
  #onExit: (unitId: UnitId, exit: UnitExit) => void = () => undefined

  constructor(sim: Simulation, cores: number, rng: Rng, bugs: MachineBugs) {
    this.#sim = sim
    this.cores = cores
    this.#rng = rng
    this.#bugs = bugs
    this.#clockRate = bugs.slowClocks ? 0.5 : 1 + (rng.real() - 0.5) * LEASE_DRIFT_SHARE
  }

  get uptimeMs(): number {
    return this.#sim.nowMs * this.#clockRate
  }

  get running(): UnitOrder[] {
    return [...this.processes.values()].filter((process) => process.exit === undefined).map((process) => process.order)
  }

  /** A daemon begins: its stores and launcher are gone with it, what they wrote and started is not. */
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
    const life = ++this.#life
    this.#onExit = (unitId, exit) => {
      if (this.#life === life) onExit(unitId, exit)
    }
    return {
      jobs: this.#store(env, this.jobLogs, { isLying: this.#bugs.lyingDisk === true }),
      units: this.#store(env, this.unitLogs, {
        drops: this.#bugs.amnesia ? ['starting', 'started'] : [],
        onBegun: (unitId) => this.confirmedMs.set(unitId, this.#sim.nowMs),
      }),
      registry: this.#governorStore(env),
      launcher: this.#launcher(env, reach),
      saver: saverOf(env, {
        work: this.work,
        reach,
        doneMs: (unitId) => this.#doneMs(unitId),
        jobOf: (unitId) => this.processes.get(unitId)!.order.jobId,
        isForgetful: this.#bugs.forgetfulSavers === true,
      }),
      ledger: this.#ledgerStore(env),
    }
  }

  loseProcesses(): void {
    this.#life++
    for (const process of this.processes.values())
      if (process.exit === undefined) this.#note(process, { kind: 'vanished', reason: 'the machine lost its power' })
  }

  /** An append takes a moment before it lands and another before it is known to have. */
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
      // What an append that seemed to have failed has left is replaced whole.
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
        if (env.rng.real() < this.diskFaultShare) throw new RoostError('STORE_FAILED', 'written, but nobody knows')
      },
      read: async (id, from) => {
        await moment()
        return (logs.get(id) ?? []).filter((event) => event.number >= from).map((event) => structuredClone(event))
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

  #governorStore(env: MachineTime): ControllerStore {
    return {
      put: async (governor) => {
        await env.sleep(env.rng.below(40) / 10)
        this.registry.set(governor.home, governor)
      },
      list: async () => [...this.registry.values()],
      remove: async (home) => void this.registry.delete(home),
    }
  }

  #ledgerStore(env: MachineTime): LedgerStore {
    return {
      put: async (records) => {
        if (this.#bugs.lyingLedger && env.rng.below(4) === 0) return
        await env.sleep(env.rng.below(40) / 10)
        if (env.rng.real() < this.diskFaultShare) throw new RoostError('DISK_FULL', 'no space left')
        for (const record of records) this.ledger.set(record.unitId, structuredClone(record))
        await env.sleep(env.rng.below(40) / 10)
      },
    }
  }

  #launcher(env: MachineTime, reach: Reach): Launcher & Suspender {
    const recovered = (): { order: UnitOrder; state: 'running' | 'exited'; exit?: UnitExit }[] =>
      [...this.processes.values()].map(({ order, exit }) =>
        exit ? { order, state: 'exited', exit } : { order, state: 'running' },
      )
    const uptimeMs = (): number => this.uptimeMs
    return {
      holdsLeases: true,
      get uptimeMs() {
        return uptimeMs()
      },
      objectionTo: () => this.objection,
      start: async (order, leasedUntilMs) => {
        if (leasedUntilMs !== undefined) this.#lease(order.unitId, leasedUntilMs)
        await env.sleep(env.rng.below(30))
        // Who has dropped what it was to keep gives an empty sandbox.
        const isSaved = order.saved && !this.#bugs.forgetfulSavers
        const doneMs = isSaved ? await fetchWork(order, order.saved!, { env, reach }) : 0
        if (this.processes.has(order.unitId) && !this.#bugs.amnesia) return
        this.#begin(order, doneMs)
        await env.sleep(env.rng.below(10))
      },
      lease: async (unitId, untilMs) => {
        await env.sleep(env.rng.below(10))
        this.#lease(unitId, untilMs)
      },
      regroup: async (unitId, lineup) => {
        await env.sleep(env.rng.below(10))
        const process = this.processes.get(unitId)
        if (process && (process.lineup?.asOf ?? 0) < lineup.asOf) process.lineup = lineup
      },
      signal: async (unitId, signal) => {
        await env.sleep(1)
        if (signal !== 'TERM' && signal !== 'KILL') this.signals.push({ unitId, signal })
        // What stands still hears of it when it goes on.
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
        const exit = this.suspended.get(unitId)
        this.suspended.delete(unitId)
        if (exit) this.#end(unitId, exit)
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
  }

  /** As the shim does it: whether the daemon lives or not, and not at once. */
  #lease(unitId: UnitId, untilMs: number): void {
    this.#leases.set(unitId, untilMs)
    const stopMs = this.#rng.below(LEASE_STOP_MS)
    if (!this.#bugs.deafShims)
      this.#sim.act((untilMs - this.uptimeMs) / this.#clockRate + stopMs, () => {
        if (this.#leases.get(unitId) === untilMs) this.#end(unitId, { kind: 'unleased' })
      })
  }

  /**
   * `run` says what the process does: `exit CODE in MS`, or `exit CODE after MS`, which takes half as long or half as long again. With `by MS` behind it ends with 85 when it has done
   * so much of its work, and has the rest to do when it begins with what it has left.
   */
  #begin(order: UnitOrder, doneMs: number): void {
    const [, code, how, ms, by = Infinity] = /^exit (\d+) (after|in) (\d+)(?: by (\d+))?$/.exec(String(order.run))!
    const beganMs = this.#sim.nowMs
    const dueMs = beganMs + Number(ms) - doneMs
    const process: Process = { order, beganMs, dueMs, endedMs: Infinity, exit: undefined, doneMs }
    this.processes.set(order.unitId, process)
    if ((this.#leases.get(order.unitId) ?? Infinity) < this.uptimeMs)
      return this.#end(order.unitId, { kind: 'unleased' })
    this.started.push(process)
    const leftMs = Number(ms) * (how === 'in' ? 1 : 0.5 + this.#rng.real()) - doneMs
    const isComplete = leftMs <= Number(by)
    const afterMs = this.isBroken ? 10 : Math.max(1, isComplete ? leftMs : Number(by))
    const { timeMs = Infinity } = order.limits
    const endCode = isComplete ? Number(code) : CHECKPOINTED_CODE
    const exit: UnitExit =
      afterMs < timeMs ? { kind: 'exited', code: this.isBroken ? 127 : endCode } : { kind: 'timeout' }
    if (this.#bugs.hastyExits) this.#sim.act(afterMs / 2, () => this.#onExit(order.unitId, exit))
    this.#sim.act(Math.min(afterMs, timeMs), () => {
      if (this.suspended.has(order.unitId)) this.suspended.set(order.unitId, exit)
      else this.#end(order.unitId, exit)
    })
  }

  #doneMs(unitId: UnitId): number {
    const { beganMs, endedMs, doneMs } = this.processes.get(unitId)!
    return doneMs + Math.min(endedMs, this.#sim.nowMs) - beganMs
  }

  #end(unitId: UnitId, exit: UnitExit): void {
    const process = this.processes.get(unitId)
    if (!process || process.exit) return
    this.#note(process, exit)
    this.#onExit(unitId, exit)
  }

  #note(process: Process, exit: UnitExit): void {
    process.exit = exit
    process.endedMs = this.#sim.nowMs
  }
}

/** Every process keeps one processor busy from its beginning to its end. */
export function usedMs({ beganMs, endedMs }: Process, nowMs = Infinity): number {
  return Math.round(Math.min(endedMs, nowMs) - beganMs)
}
