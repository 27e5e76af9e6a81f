import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { runProgram, startTask, type TaskHost } from '../../../lib/common/index.ts'
import type { Log, Workload } from '../../../overlay/contract/index.ts'
import type { MachineLending } from '../../lending/index.ts'
import type { DaemonGroups } from '../../replica/index.ts'
import type { MaintenancePlan } from '../maintenance.ts'
import type { OwnAvailability } from './own-availability.ts'

/**
 * How long votes have to move. Before a suspend, this fits within logind's default delay of 5 s. A stop can wait for busy
 * machines, since every step takes a write to their disks.
 */
const HAND_OVER_MS = { sleep: 3_000, shutdown: 10_000 }
/** How long jobs have to save and move. With the rest of a stop, this fits within the service's 30 s. */
const VACATE_MS = 11_000
/** How long the announcement of a suspend has to reach other nodes. */
const ANNOUNCE_MS = 500
/** How soon after a job's start the machine is kept awake. */
const WAKE_LOCK_MS = 5_000
const SYSTEMCTL_MS = 1_000
const POLL_MS = 100

type NeededGroups = Awaited<ReturnType<DaemonGroups['handOver']>>

interface Parts {
  readonly groups: Pick<DaemonGroups, 'handOver' | 'takeBack'>
  readonly availability: OwnAvailability
  readonly maintenance: MaintenancePlan
  readonly lending: Pick<MachineLending, 'setDeparture' | 'pause'>
  readonly workload: () => Workload | undefined
  /** Publishes the node's attributes. */
  readonly announce: () => void
  readonly log: Log
}

/** Hands this machine's duties to others before it stops or sleeps, while its plugins and network still run. */
export class Departure {
  readonly #parts: Parts
  #handingOver: Promise<NeededGroups> | undefined
  #isShuttingDown = false
  #isStopping = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Starts following logind, if the system has it. Returns a function that stops that. */
  async followLogind(runtime: TaskHost['runtime']): Promise<() => void> {
    const bus = process.env['DBUS_SYSTEM_BUS_ADDRESS']
    if (bus === undefined ? !existsSync('/run/systemd/seats') : bus === '') return () => {}
    const { lending, workload, log } = this.#parts
    const logind = new (await import('./logind.ts')).Logind(this, log)
    const wakeLock = new (await import('./wake-lock.ts')).WakeLock()
    const task = startTask({ runtime, log }, { name: 'staying awake', intervalMs: WAKE_LOCK_MS }, () => {
      const isPaused = lending.pause !== undefined && lending.pause.exempts === undefined
      return wakeLock.update({ nowMs: runtime.nowMs, unitsCount: workload()?.unitsCount() ?? 0, isPaused })
    })
    return () => {
      task.stop()
      wakeLock.release()
      logind.stop()
    }
  }

  /**
   * Hands over this machine's votes, once. Returns the groups that still depend on it. A server keeps its votes from
   * machines that may sleep, unless it is drained or `yields`.
   */
  handOver({
    event = 'shutdown',
    yields = false,
  }: { readonly event?: 'sleep' | 'shutdown'; readonly yields?: boolean } = {}): Promise<NeededGroups> {
    const { groups, availability, maintenance, log } = this.#parts
    // A machine that suspends is no server, whatever the other nodes have heard so far, unless its owner says so.
    const isSleeper = event === 'sleep' && !availability.report().isStated
    const kind = yields || isSleeper || maintenance.isDrained ? 'yield' : 'stop'
    return (this.#handingOver ??= groups.handOver(HAND_OVER_MS[event], kind).catch((error: unknown) => {
      log.error({ error }, "failed to hand over this machine's votes")
      return []
    }))
  }

  /** Prepares for a suspend, which jobs survive, or for a shutdown, before which they must move. */
  async prepare(event: 'sleep' | 'shutdown'): Promise<void> {
    const { availability, maintenance, announce, log } = this.#parts
    this.#isShuttingDown ||= event === 'shutdown'
    if (event === 'sleep') availability.noteSuspend()
    availability.isGoingAway = event === 'sleep' || availability.report().kind !== 'always'
    maintenance.isSuspending = event === 'sleep'
    announce()
    const [needed] = await Promise.all([
      this.handOver({ event }),
      this.#isShuttingDown && this.#vacate('shutdown'),
      sleep(ANNOUNCE_MS),
    ])
    log.info({ event, needed }, 'ready to go away')
  }

  /** Takes up this machine's duties again, after it has woken or its shutdown was cancelled. */
  async resume(): Promise<void> {
    if (this.#isStopping) return
    const { groups, availability, maintenance, lending, announce } = this.#parts
    this.#handingOver = undefined
    this.#isShuttingDown = false
    availability.isGoingAway = false
    maintenance.isSuspending = false
    groups.takeBack()
    announce()
    await lending.setDeparture('shutdown', false)
  }

  /** Prepares for the end of the daemon. Jobs keep running, unless the machine shuts down or leaves the grid. */
  async beforeStop({ isLeaving }: { readonly isLeaving: boolean }): Promise<void> {
    this.#isStopping = true
    const handingOver = this.handOver({ yields: isLeaving })
    if (isLeaving) {
      await this.#vacate('leave')
      await this.#parts.workload()?.evacuation?.killUnits()
    } else if (this.#isShuttingDown || (await isSystemStopping())) await this.prepare('shutdown')
    await handingOver
  }

  async #vacate(cause: 'shutdown' | 'leave'): Promise<void> {
    const { lending, workload } = this.#parts
    const untilMs = performance.now() + VACATE_MS
    await lending.setDeparture(cause, true)
    while (workload()?.evacuation?.unitsCount() && performance.now() < untilMs) await sleep(POLL_MS)
  }
}

/** Detects a shutdown that logind has not announced. Only a systemd service has `INVOCATION_ID`. */
async function isSystemStopping(): Promise<boolean> {
  if (!process.env['INVOCATION_ID']) return false
  const { stdout } = await runProgram('systemctl', ['is-system-running'], { timeoutMs: SYSTEMCTL_MS })
  return stdout.trim() === 'stopping'
}
