import { existsSync, mkdirSync } from 'node:fs'
import type { Server } from 'node:net'
import { availableParallelism, uptime } from 'node:os'
import { measureTotalMemory } from '../../common/index.ts'
import type { PluginCheck } from '../../overlay/contract/index.ts'
import { RoostError, type Attributes, type PeerId } from '../../overlay/index.ts'
import { diskError } from '../disk/index.ts'
import {
  OUTPUT_STREAMS,
  shorten,
  type AttachedProcess,
  type PeerList,
  type OutputStream,
  type RecoveredUnit,
  type UnitExit,
  type UnitId,
  type UnitOrder,
  type UnitUsage,
  type UnitWait,
} from '../protocol/index.ts'
import { attachableProcess, type AttachableProcess } from './attaching.ts'
import type { BackEnd } from './back-end.ts'
import { reopen, type Cgroup } from './cgroup/index.ts'
import { legacyConfinement } from './confinement.ts'
import { DiskQuotas } from './disk-quotas.ts'
import { unitEnvironment } from './environment.ts'
import { BuildError } from './environments/index.ts'
import type { RunningUnit } from './exec/index.ts'
import { checkCapabilities, capabilityAttributes } from './host-capabilities.ts'
import { servePortRegistry } from './isolation/index.ts'
import { usedBy, type Reading } from './metering/index.ts'
import { limitOutput } from './output-limit.ts'
import { UPTIME_FILE, type StartedShim } from './shim/index.ts'
import { freezerOf, endPacking, endProcesses, resume, suspend, traceOf } from './suspension.ts'
import { isRunning, Remover, signalGroup, type ProcessMark } from './system/index.ts'
import { UnitDirectory } from './unit-directory.ts'
import { findProcesses, send } from './unit-processes.ts'
import { UnitSetup, type SetupDependencies } from './unit-setup.ts'
import { hasEnded, newUnit, unitNotFound, requireRunning, unlessEnded, type Unit } from './unit.ts'
import { UnloadedUnits } from './unloaded-units.ts'
import { UsageSampler } from './usage-sampler.ts'
import { touchShortTmp, unlinkShortTmp } from './short-tmp.ts'

export interface LauncherDependencies extends SetupDependencies {
  /**
   * Called once for each unit that ends while the launcher is open, but not for those that `recover` returns as ended.
   */
  readonly onExit: (unitId: UnitId, exit: UnitExit) => void
}

export interface LauncherOptions {
  /** The delay between TERM and KILL at the time limit. */
  readonly graceMs: number
  /**
   * The size at which stdout and stderr are each rotated. If the disk cannot rotate, the unit gets a message on stderr,
   * SIGXFSZ, and KILL after the grace period. Checked every `CHECK_INTERVAL_MS` while the daemon runs, so a unit can
   * overshoot.
   */
  readonly outputBytesMax: number
  /** The node's disk limit for each sandbox. If absent, only the job's limit applies. */
  readonly diskBytesMax?: number | undefined
}

export const LAUNCHER_OPTIONS: LauncherOptions = { graceMs: 5_000, outputBytesMax: 1024 ** 3 }

/** How often to check output sizes and to poll shims that are not the daemon's children. */
const CHECK_INTERVAL_MS = 250
const TOUCH_INTERVAL_MS = 3_600_000
/** The maximum age of a reading that is shown to a user. */
const READING_AGE_MS_MAX = 900
/** How long a signal waits for a starting unit's first process. */
const GROUP_WAIT_MS = 5_000
const GROUP_POLL_MS = 10

/**
 * The `local` back end. Runs each unit in its own sandbox, session and process group, under a shim that outlives the
 * daemon, and in a cgroup if needed and available. The shim enforces the time limit, the cgroup the memory and process
 * limits, and disk-quotas.ts the disk limit. Without a cgroup, RLIMIT_DATA limits each process's memory and the process
 * count is unlimited.
 */
export class LocalLauncher implements BackEnd {
  readonly #dependencies: LauncherDependencies
  readonly #options: LauncherOptions
  readonly #setup: UnitSetup
  readonly #quotas: DiskQuotas
  readonly #sampler = new UsageSampler()
  readonly #remover = new Remover()
  readonly #unloaded = new UnloadedUnits()
  readonly #units = new Map<UnitId, Unit>()
  readonly #portRegistry: Server | undefined
  #timer: NodeJS.Timeout | undefined
  #touchedAtMs = 0
  #isClosed = false

  constructor(dependencies: LauncherDependencies, options: LauncherOptions = LAUNCHER_OPTIONS) {
    this.#dependencies = dependencies
    this.#options = options
    this.#setup = new UnitSetup({ ...dependencies, diskBytesMax: options.diskBytesMax }, options.graceMs, {
      units: () => this.#units.values(),
      unloaded: () => this.#unloaded.assignments,
    })
    this.#quotas = new DiskQuotas(options.diskBytesMax)
    mkdirSync(dependencies.root, { recursive: true, mode: 0o700 })
    if (dependencies.capabilities?.rules && process.platform === 'linux')
      this.#portRegistry = servePortRegistry(dependencies.self, (member) => this.#processesOf(member))
    this.#portRegistry?.on('error', (cause) => dependencies.log.debug({ cause }, 'failed to serve the port registry'))
  }

  /**
   * Whether this launcher can enforce leases. Leases need an uptime that includes sleep and that a shell can read,
   * which only Linux provides.
   */
  readonly holdsLeases = existsSync(UPTIME_FILE)

  get uptimeMs(): number {
    return uptime() * 1_000
  }

  async lease(unitId: UnitId, untilMs: number): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit === undefined || unit.state === 'ended') return
    unit.leasedUntilMs = untilMs
    if (unit.state === 'running') unit.directory!.lease(untilMs)
  }

  refusalFor(order: UnitOrder): string | undefined {
    return this.#setup.refusalFor(order)
  }

  async start(order: UnitOrder, leasedUntilMs?: number): Promise<void> {
    if (this.#units.has(order.unitId) || this.#unloaded.directoryOf(order.unitId)) return
    const unit = newUnit(order, 'preparing')
    unit.leasedUntilMs = leasedUntilMs
    this.#units.set(order.unitId, unit)
    try {
      if (order.attached) return await this.#attach(unit, order.attached)
      const cwd = await this.#setup.prepare(unit)
      this.#follow(unit, await this.#setup.begin(unit, cwd))
    } catch (thrown) {
      if (thrown instanceof BuildError) throw await keepFailedBuild(unit, thrown)
      this.#units.delete(order.unitId)
      unit.state = 'ended'
      await this.#setup.endSocket(unit)
      await this.#setup.removeCgroup(unit)
      if (unit.directory) unlinkShortTmp(unit.directory)
      if (unit.directory) await this.#setup.mounts.release(unit.directory)
      await unit.directory?.removeInBackground(this.#remover).catch(() => {})
      unit.ended.resolve()
      throw diskError(thrown, 'the unit could not be prepared', 'UNIT_FAILED')
    }
  }

  close(): void {
    this.#isClosed = true
    this.#portRegistry?.close()
    clearInterval(this.#timer)
    for (const unit of this.#units.values()) unit.preparation.abort()
  }

  async signal(unitId: UnitId, signal: string): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit === undefined || unit.state === 'ended') return
    if (unit.state === 'preparing') unit.preparation.abort()
    const group = await this.#groupOf(unit)
    if (group === undefined) return
    const name = `SIG${signal}` as NodeJS.Signals
    // An attached process may share its process group with unrelated processes.
    if (unit.order.attached) for (const { pid } of findProcesses(traceOf(unit.directory!))) send(pid, name)
    else signalGroup(group, name)
    // A frozen process does not exit until it is thawed.
    if (signal === 'KILL') await this.resume(unitId)
  }

  async suspend(unitId: UnitId): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit === undefined || (await this.#groupOf(unit)) === undefined) return
    const freezer = freezerOf(unit.directory!, unit.cgroup)
    // A unit that is marked as suspended may have been sent SIGCONT since.
    await unlessEnded(unit, this.isSuspended(unitId) ? freezer.freeze() : suspend(unit.directory!, freezer))
  }

  async resume(unitId: UnitId): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit?.state !== 'running') return
    await unlessEnded(unit, resume(unit.directory!, freezerOf(unit.directory!, unit.cgroup)))
  }

  isSuspended(unitId: UnitId): boolean {
    const unit = this.#units.get(unitId)
    return unit?.state === 'running' && unit.directory?.suspendedAtS !== undefined
  }

  async regroup(unitId: UnitId, peerList: PeerList): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit?.state === 'running') await this.#setup.regroup(unit, peerList)
  }

  nodeChanged(node: PeerId): void {
    for (const unit of this.#units.values())
      if (unit.state === 'running' && unit.order.peers.includes(node)) this.#setup.writePeerFiles(unit)
  }

  usageOf(unitId: UnitId): UnitUsage | undefined {
    const unit = this.#units.get(unitId)
    return unit?.usage ?? unit?.meter?.usage
  }

  usageAgeMsOf(unitId: UnitId): number | undefined {
    return this.#units.get(unitId)?.meter?.ageMs(performance.now())
  }

  emptyStreamsOf(unitId: UnitId): readonly OutputStream[] {
    const directory = this.#units.get(unitId)?.directory
    return OUTPUT_STREAMS.filter((stream) => directory?.isEmpty(stream))
  }

  readings(): ReadonlyMap<UnitId, Reading> {
    this.#sampler.sample(this.#units.values(), READING_AGE_MS_MAX)
    const running = [...this.#units.values()].filter(({ state, meter }) => state === 'running' && meter)
    return new Map(running.map(({ order, meter }) => [order.unitId, meter!.reading]))
  }

  readonly capacity = { cores: availableParallelism(), memoryBytes: measureTotalMemory() }

  checks(): readonly PluginCheck[] {
    return [...checkCapabilities(this.#dependencies.capabilities ?? {}), ...this.#setup.mounts.checks()]
  }

  attributes(): Attributes {
    return {
      ...this.#dependencies.environments?.attributes(),
      ...this.#dependencies.modules?.attributes(),
      ...this.#setup.mounts.attributes(),
      ...capabilityAttributes(this.#dependencies.capabilities ?? {}),
    }
  }

  async recover(isUnloaded?: (unitId: UnitId) => boolean): Promise<readonly RecoveredUnit[]> {
    const recovered: RecoveredUnit[] = []
    for (const { unitId, directory } of await UnitDirectory.list(this.#dependencies.root)) {
      this.#unloaded.merged.recover(unitId, directory.path)
      if (isUnloaded?.(unitId)) {
        this.#unloaded.add(unitId, directory)
        continue
      }
      const found = await this.#recoverUnit(unitId, directory)
      if (found) recovered.push(found)
    }
    return recovered
  }

  unload(unitId: UnitId): void {
    const unit = this.#units.get(unitId)
    if (unit?.directory === undefined || !hasEnded(unit)) return
    this.#unloaded.add(unitId, unit.directory)
    this.#units.delete(unitId)
  }

  merge(unitId: UnitId, intoId: UnitId): boolean {
    return this.#unloaded.merge(unitId, intoId, this.#remover)
  }

  async forget(unitId: UnitId): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit === undefined) return this.#unloaded.forget(unitId, this.#remover)
    if (unit.state !== 'ended') return
    await unit.cleared
    // Keep the unit's user id reserved until its files are gone.
    await unit.directory!.removeInBackground(this.#remover).finally(() => this.#units.delete(unitId))
  }

  async clearCaches(): Promise<void> {
    const { capabilities, environments } = this.#dependencies
    const active = (): Unit[] => [...this.#units.values()].filter((unit) => !hasEnded(unit))
    await this.#setup.folders.clearSpares()
    await capabilities?.images?.clear(new Set(active().flatMap(({ confinement }) => confinement?.image?.root ?? [])))
    await environments?.clear(active())
  }

  directoryOf(unitId: UnitId): UnitDirectory {
    const directory = this.#units.get(unitId)?.directory ?? this.#unloaded.directoryOf(unitId)
    if (directory === undefined) throw unitNotFound(unitId)
    return directory
  }

  attachable(pid: number): AttachableProcess {
    const running = [...this.#units].filter(([, { state, directory }]) => state === 'running' && directory)
    const marks = running.map(([unitId, { directory }]) => {
      const { shim, group } = directory!
      return [unitId, [shim, group].filter((mark) => mark !== undefined)] as const
    })
    return attachableProcess(pid, new Map(marks))
  }

  runningUnit(unitId: UnitId): RunningUnit {
    const { order, directory, cgroup, confinement, socket, secrets, environment } = requireRunning(this.#units, unitId)
    const location = {
      node: this.#dependencies.self,
      directory: directory!,
      socketPath: socket?.path,
      confinement,
      secrets,
      environment,
      packages: this.#dependencies.capabilities?.rules?.packages?.(),
    }
    return { order, directory: directory!, cgroup, confinement, env: unitEnvironment(order, location) }
  }

  orderOf(unitId: UnitId): UnitOrder | undefined {
    return this.#units.get(unitId)?.order ?? this.#unloaded.orderOf(unitId)
  }

  /** Reports the progress of a unit's preparation. */
  async waitOf(unitId: UnitId): Promise<UnitWait | undefined> {
    const { state, activity, staging } = this.#units.get(unitId) ?? {}
    return state === 'preparing' && activity !== undefined ? { activity } : staging?.progress()
  }

  async whenEnded(unitId: UnitId): Promise<void> {
    await this.#units.get(unitId)?.ended.promise
  }

  /** Attaches a running process. Repeats the checks made at submission, because the order may come from anywhere. */
  async #attach(unit: Unit, { pid, begun }: AttachedProcess): Promise<void> {
    const { self, isOwner, root } = this.#dependencies
    if (unit.order.controller !== self || !isOwner?.(unit.order.owner))
      throw new RoostError('UNIT_FAILED', "only this node's own user can attach its processes, and only from this node")
    if (this.attachable(pid).begun !== begun) throw new RoostError('UNIT_FAILED', `process ${pid} has ended`)
    unit.directory = UnitDirectory.create(root, unit.order)
    unit.directory.attach({ pid, begun })
    unit.state = 'running'
    this.#watch()
  }

  #processesOf(member: string): number[] {
    return [...this.#units.values()]
      .flatMap(({ order, state, directory }) =>
        order.owner === member && state === 'running' && directory ? findProcesses(traceOf(directory)) : [],
      )
      .map(({ pid }) => pid)
  }

  #follow(unit: Unit, { ended }: StartedShim): void {
    unit.state = 'running'
    unit.isExitReported = true
    void ended.then((isKnown) => {
      if (isKnown) return this.#settle(unit)
      unit.isExitReported = false
      return undefined
    })
    this.#watch()
  }

  /** Waits for the unit's first process. Returns undefined if the unit has ended. */
  async #groupOf(unit: Unit): Promise<ProcessMark | undefined> {
    const deadlineMs = performance.now() + GROUP_WAIT_MS
    while (!hasEnded(unit)) {
      const group = unit.directory?.group
      if (group !== undefined) return group
      if (performance.now() > deadlineMs)
        throw new RoostError('UNIT_FAILED', `unit ${unit.order.unitId} has no process yet`, { certain: false })
      await new Promise((resolve) => setTimeout(resolve, GROUP_POLL_MS))
    }
    return undefined
  }

  async #recoverUnit(unitId: UnitId, directory: UnitDirectory): Promise<RecoveredUnit | undefined> {
    if (this.#units.has(unitId)) return undefined
    const record = directory.readOrder()
    if (record === undefined || directory.claim()) {
      // The unit never started: either its order was not fully written, or we have just claimed it before its shim.
      const cgroup = cgroupOf(directory)
      if (directory.isClaimed) await this.#killOrphans(unitId, directory, cgroup)
      await cgroup?.remove().catch(() => {})
      // A mount may need the daemon's API, which opens only after recovery.
      void this.#setup.mounts.release(directory)
      unlinkShortTmp(directory)
      directory.remove()
      return record && { order: record.order, state: 'never-started' }
    }
    const unit = newUnit(record.order, 'running')
    unit.directory = directory
    unit.cgroup = cgroupOf(directory)
    this.#setup.recoverVariables(unit)
    unit.confinement = directory.readConfinement() ?? legacyConfinement(record.order)
    this.#units.set(unitId, unit)
    const shim = directory.shim
    const known = directory.readExit() ?? directory.readVerdict()
    if (known === undefined && record.isFromThisBoot && shim !== undefined && isRunning(shim)) {
      await endPacking(directory, freezerOf(directory, unit.cgroup))
      if (!record.order.attached) await this.#setup.rejoin(unit)
      this.#watch()
      return { order: record.order, state: 'running' }
    }
    if (record.order.mounts && record.isFromThisBoot && !this.#setup.mounts.isReleased(directory)) {
      // Saving its writes needs the daemon's API, so the unit is settled after recovery.
      this.#watch()
      return { order: record.order, state: 'running' }
    }
    const exit = await this.#end(unit, record.isFromThisBoot ? undefined : 'the machine was restarted')
    return { order: record.order, state: 'exited', exit }
  }

  /** Determines and reports a unit's exit status after its shim has finished or died. */
  async #settle(unit: Unit): Promise<void> {
    if (unit.state === 'ended' || this.#isClosed) return
    const exit = await this.#end(unit)
    if (!this.#isClosed) this.#dependencies.onExit(unit.order.unitId, exit)
  }

  async #end(unit: Unit, whyVanished = 'its shim was killed'): Promise<UnitExit> {
    unit.state = 'ended'
    const directory = unit.directory!
    const { attached } = unit.order
    let exit = directory.readExit() ?? directory.readVerdict()
    if (exit === undefined) {
      const neverRan = directory.claim()
      if (!neverRan && !attached) await this.#killOrphans(unit.order.unitId, directory, unit.cgroup)
      const vanished = attached ? `process ${attached.pid} has ended` : `${whyVanished}; the exit status is unknown`
      exit = neverRan
        ? { kind: 'unstartable', reason: 'its shim exited before the unit started' }
        : { kind: 'vanished', reason: vanished }
      await directory.writeExit(exit).catch((cause: unknown) => {
        this.#dependencies.log.warn(
          { unit: unit.order.unitId, cause },
          'failed to record the exit status of a vanished unit',
        )
      })
    }
    unit.usage = usedBy(directory.readUsage(), unit.meter?.usage, unit.cgroup?.usage())
    unit.cleared = this.#setup.removeCgroup(unit)
    void this.#setup.endSocket(unit)
    unlinkShortTmp(directory)
    if (unit.order.mounts) exit = await this.#setup.mounts.settle(directory, exit)
    if (unit.order.folder) await this.#setup.folders.release(unit)
    unit.ended.resolve()
    return exit
  }

  /**
   * Kills a unit whose shim died without an exit record. It must not keep running, because it may be restarted
   * elsewhere.
   */
  async #killOrphans(unitId: UnitId, directory: UnitDirectory, cgroup: Cgroup | undefined): Promise<void> {
    directory.declareDead()
    const group = directory.group
    try {
      await endProcesses(directory, cgroup)
    } catch (cause) {
      this.#dependencies.log.warn({ unit: unitId, cause }, 'failed to kill all processes of a unit')
    }
    if (group) signalGroup(group, 'SIGKILL')
  }

  #watch(): void {
    if (this.#isClosed) return
    this.#timer ??= setInterval(() => void this.#check(), CHECK_INTERVAL_MS).unref()
  }

  async #check(): Promise<void> {
    const running: Unit[] = []
    for (const unit of this.#units.values()) {
      if (unit.state !== 'running') continue
      running.push(unit)
      const { shim } = unit.directory!
      if (!unit.isExitReported && !(shim && isRunning(shim))) await this.#settle(unit)
      else unit.bounding ??= limitOutput(unit, this.#options).finally(() => (unit.bounding = undefined))
    }
    if (Math.abs(Date.now() - this.#touchedAtMs) > TOUCH_INTERVAL_MS) {
      this.#touchedAtMs = Date.now()
      for (const { directory } of running) if (directory) touchShortTmp(directory)
    }
    this.#sampler.sample(this.#units.values())
    this.#quotas
      .sample(running, (unit, quotaBytes) => this.#killOverQuota(unit, quotaBytes))
      .catch((cause: unknown) =>
        this.#dependencies.log.warn({ cause }, 'failed to measure the disk usage of sandboxes'),
      )
    if (running.length === 0) {
      clearInterval(this.#timer)
      this.#timer = undefined
    }
  }

  /** Kills a unit without a grace period, in which it would keep writing. */
  #killOverQuota({ order, state, directory }: Unit, quotaBytes: number): void {
    if (state !== 'running' || this.#isClosed) return
    try {
      directory!.markOverQuota(quotaBytes)
    } finally {
      this.signal(order.unitId, 'KILL').catch(() => {})
    }
  }
}

/** Ends a unit whose environment could not be built, and keeps its directory for `roost logs`. Returns the error. */
async function keepFailedBuild(unit: Unit, error: BuildError): Promise<BuildError> {
  unit.state = 'ended'
  unit.directory?.claim()
  await unit.directory?.writeExit({ kind: 'unstartable', reason: shorten(error.message) }).catch(() => {})
  unit.ended.resolve()
  return error
}

function cgroupOf(directory: UnitDirectory): Cgroup | undefined {
  const record = directory.readCgroup()
  return record && reopen(record)
}
