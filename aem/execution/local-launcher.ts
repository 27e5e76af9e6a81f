import { existsSync, mkdirSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import type { Server } from 'node:net'
import { availableParallelism } from 'node:os'
import { measureTotalMemory } from '../../lib/common/index.ts'
import type { PluginCheck } from '../../overlay/contract/index.ts'
import { RoostError, type Attributes, type PeerId } from '../../overlay/index.ts'
import { diskError } from '../data/disk/index.ts'
import {
  OUTPUT_STREAMS,
  type AttachedProcess,
  type PeerList,
  type OutputStream,
  type RecoveredUnit,
  type UnitExit,
  type UnitId,
  type UnitOrder,
  type UnitUsage,
  type UnitWait,
  principalOf,
  type RangeJournal,
  type RecoveredJournal,
} from '../protocol/index.ts'
import { attachableProcess, type AttachableProcess } from './attaching.ts'
import type { BackEnd } from './back-end.ts'
import { OomKills, reopen, type Cgroup } from './cgroup/index.ts'
import { requestedConfinement } from './confinement.ts'
import { DiskReserve } from './disk-reserve/index.ts'
import { signalCommand } from './early-signals.ts'
import { unitEnvironment } from './environment.ts'
import { BuildError } from './environments/index.ts'
import type { RunningUnit } from './exec/index.ts'
import { checkCapabilities, capabilityAttributes } from './host-capabilities.ts'
import { ownsPort, servePortRegistry } from './isolation/index.ts'
import { GpuUse, UNUSED_GPU_MS, type GpuLoads } from './gpus/index.ts'
import { ticketVariables } from './kerberos/index.ts'
import { leftoversWarningIn } from './leftovers.ts'
import { withStrayFilesWarning } from './stray-files.ts'
import { usedSince, type Reading } from './metering/index.ts'
import { DISCARDED_REASON, holdsMergedElements, isDiscarded } from './results/index.ts'
import { UPTIME_FILE, type StartedShim } from './shim/index.ts'
import { freezerOf, endPacking, endProcesses, resume, suspend, traceOf } from './suspension.ts'
import { isRunning, Remover, UptimeClock, type ProcessMark } from './system/index.ts'
import { UnitDirectory, JOURNAL_SUFFIX, RUNNER_NAME } from './unit-directory.ts'
import { findProcesses, send } from './unit-processes.ts'
import { UnitSetup, type SetupDependencies } from './unit-setup.ts'
import { hasEnded, newUnit, requireNotCancelled, unitNotFound, requireRunning, unlessEnded, type Unit } from './unit.ts'
import { UnloadedUnits } from './unloaded-units.ts'
import { keepFailedBuild, UnitTeardown } from './unit-teardown.ts'
import { UnitWatcher } from './unit-watcher.ts'
import { applyTimeLimit } from './tasks/index.ts'
import type { Journals } from './runners/index.ts'

export interface LauncherDependencies extends SetupDependencies {
  /**
   * Called once for each unit that ends while the launcher is open, but not for those that `recover` returns as ended.
   */
  readonly onExit: (unitId: UnitId, exit: UnitExit) => void
  /** Checks a port on another machine. If absent, units that are kept off the LAN cannot reach their peers there. */
  readonly findPeerPort?: (member: string, port: number, addressHex: string) => Promise<boolean | undefined>
  /** Sets aside the space that a daemon needs to start, in case other members' units fill the disk while none runs. */
  readonly holdSpareSpace?: () => Promise<void>
  /** Returns what measures the machine's GPUs, once it has started. */
  readonly gpuLoads?: () => GpuLoads | undefined
}

export interface LauncherOptions {
  /** The delay between TERM and KILL at the time limit. */
  readonly graceMs: number
  /**
   * How much of stdout and of stderr a unit keeps whatever its disk limit, and the most that a service keeps
   * (output-limit.ts). Checked periodically while the daemon runs, so a unit can overshoot.
   */
  readonly outputBytesMax: number
  /** The node's disk limit for each sandbox. If absent, only the job's limit applies. */
  readonly diskBytesMax?: number | undefined
  /** How long a unit may leave a GPU unused before it is warned. 0 turns the warning off. Default: `UNUSED_GPU_MS`. */
  readonly unusedGpuMs?: number | undefined
}

export const LAUNCHER_OPTIONS: LauncherOptions = { graceMs: 5_000, outputBytesMax: 1024 ** 3 }

/** How long a signal waits for a starting unit's first process. */
const GROUP_WAIT_MS = 5_000
const GROUP_POLL_MS = 10
const LEASE_POLL_MS = 250

/**
 * The `local` back end. Runs each unit in its own sandbox, session and process group, under a shim that outlives the
 * daemon, and in a cgroup if needed and available. The shim enforces the time limit, the cgroup the memory and process
 * limits, and disk-quotas.ts the disk limit. Without a cgroup, memory-limit.ts limits the memory and the process
 * count is unlimited.
 */
export class LocalLauncher implements BackEnd {
  readonly #dependencies: LauncherDependencies
  readonly #setup: UnitSetup
  readonly #teardown: UnitTeardown
  readonly #watcher: UnitWatcher
  readonly #gpuUse: GpuUse
  readonly #clock = new UptimeClock()
  readonly #remover = new Remover()
  readonly #unloaded = new UnloadedUnits()
  readonly #units = new Map<UnitId, Unit>()
  readonly #portRegistry: Server | undefined
  readonly #graceMs: number
  /** The runners that no element has taken over. An idle one is not in `#units`, but keeps its user id and caches. */
  readonly #runners = new Set<Unit>()
  readonly diskReserve: DiskReserve
  journals: Journals | undefined
  #isClosed = false

  constructor(dependencies: LauncherDependencies, options: LauncherOptions = LAUNCHER_OPTIONS) {
    this.#dependencies = dependencies
    this.#graceMs = options.graceMs
    this.#setup = new UnitSetup({ ...dependencies, diskBytesMax: options.diskBytesMax }, options.graceMs, {
      units: () => this.#residents(),
      unloaded: () => this.#unloaded.assignments,
    })
    const oomKills = new OomKills()
    this.#teardown = new UnitTeardown(this.#setup, dependencies.log, oomKills)
    this.#gpuUse = new GpuUse(() => dependencies.gpuLoads?.(), options.unusedGpuMs ?? UNUSED_GPU_MS)
    this.#watcher = new UnitWatcher(this.#units, {
      ...options,
      oomKills,
      gpuUse: this.#gpuUse,
      cgroups: dependencies.capabilities?.cgroups,
      log: dependencies.log,
      isDiskShort: () => this.diskReserve.shortSinceMs !== undefined,
      settle: (unit) => this.#settle(unit),
      kill: (unitId) => this.signal(unitId, 'KILL'),
    })
    this.diskReserve = new DiskReserve({
      root: dependencies.root,
      log: dependencies.log,
      holdSpareSpace: dependencies.holdSpareSpace,
      guests: () => [...this.#residents()].filter((unit) => this.#isGuest(unit) && !hasEnded(unit)),
      stop: (unit) => this.#stopForDisk(unit),
    })
    mkdirSync(dependencies.root, { recursive: true, mode: 0o700 })
    if (dependencies.capabilities?.rules && process.platform === 'linux')
      this.#portRegistry = servePortRegistry(dependencies.self, async (member, port, addressHex) =>
        addressHex === undefined ? this.ownsPort(member, port) : dependencies.findPeerPort?.(member, port, addressHex),
      )
    this.#portRegistry?.on('error', (cause) => dependencies.log.debug({ cause }, 'failed to serve the port registry'))
  }

  /**
   * Whether this launcher can enforce leases. Leases need an uptime that includes sleep and that a shell can read,
   * which only Linux provides.
   */
  readonly holdsLeases = existsSync(UPTIME_FILE)

  readonly copies: NonNullable<BackEnd['copies']> = {
    isPaused: (unitId) => this.isSuspended(unitId) || this.isFrozen(unitId),
    check: async (unitId) => {
      const unit = this.#units.get(unitId)
      return unit ? (await import('./service-copy.ts')).checkCopy(unit, () => this.runningUnit(unitId)) : 'it has ended'
    },
    setPublished: async (unitId, isPublished) => {
      const unit = this.#units.get(unitId)
      if (unit) await (await import('./service-copy.ts')).setPublished(unit, isPublished)
    },
  }

  get capabilities(): BackEnd['capabilities'] {
    return this.#dependencies.capabilities
  }

  get uptimeMs(): number {
    return this.#clock.nowMs
  }

  async lease(unitId: UnitId, untilMs: number): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit === undefined || unit.state === 'ended') return
    unit.leasedUntilMs = untilMs
    // The mounts of a standby service read the lease before its command starts.
    if (unit.state === 'running' || unit.mayStart?.()) unit.directory?.lease(untilMs, unit.order.frozenMsMax)
  }

  setTimeLimit({ unitId, limits }: UnitOrder): string | undefined {
    const unit = this.#takeOver(unitId)
    if (unit?.state !== 'running' || !unit.directory) return undefined
    unit.order = { ...unit.order, limits }
    applyTimeLimit(unit.order, unit.directory, this.#graceMs)
    return unit.directory.timeLimitRefusal
  }

  isFrozen(unitId: UnitId): boolean {
    const unit = this.#units.get(unitId)
    return unit?.state === 'running' && unit.directory?.isFrozen === true
  }

  refusalFor(order: UnitOrder): string | undefined {
    return this.#setup.refusalFor(order)
  }

  async start(order: UnitOrder, leasedUntilMs?: number, mayStart?: () => boolean): Promise<void> {
    if (this.#units.has(order.unitId) || this.#unloaded.directoryOf(order.unitId)) return
    const unit = newUnit(order, 'preparing')
    unit.leasedUntilMs = leasedUntilMs
    unit.mayStart = mayStart
    const { attached } = order
    if (attached) await this.#startOrAbandon(unit, () => this.#attach(unit, attached))
    else this.#follow(unit, await this.#launch(unit))
  }

  async openJournal(id: UnitId, order: UnitOrder): Promise<RangeJournal | undefined> {
    return this.capabilities?.forkServer && (await this.#loadJournals()).open(id, order)
  }

  async recoverJournals(): Promise<readonly RecoveredJournal[]> {
    const names = await readdir(this.#dependencies.root)
    const hasAny = names.some((name) => name.endsWith(JOURNAL_SUFFIX) || name.startsWith(RUNNER_NAME))
    return hasAny ? (await this.#loadJournals()).recover(names) : []
  }

  async #loadJournals(): Promise<Journals> {
    const { Journals } = await import('./runners/index.ts')
    const { root, log, onExit } = this.#dependencies
    return (this.journals ??= new Journals({
      root,
      log,
      setup: this.#setup,
      units: this.#units,
      remover: this.#remover,
      launch: async (unit) => {
        const shim = await this.#launch(unit)
        this.#runners.add(unit)
        return shim
      },
      follow: (unit, shim) => {
        this.#runners.delete(unit)
        this.#follow(unit, shim)
      },
      remove: async (unit) => {
        if (this.#isClosed) return
        await this.#teardown.end(unit)
        await unit.cleared
        await unit.directory!.removeInBackground(this.#remover).finally(() => this.#runners.delete(unit))
      },
      discard: (directory) =>
        this.#teardown
          .discard(RUNNER_NAME, directory, cgroupOf(directory))
          .catch((cause: unknown) => log.warn({ cause }, 'failed to remove a runner')),
      adopt: (unitId, directory) => this.#unloaded.add(unitId, directory),
      watch: () => this.#watcher.watch(),
      onExit: (unitId, exit) => {
        if (!this.#isClosed) onExit(unitId, exit)
      },
    }))
  }

  *#residents(): Generator<Unit, void, void> {
    yield* this.#units.values()
    for (const unit of this.#runners) if (!this.#units.has(unit.order.unitId)) yield unit
  }

  /** Returns a unit that is about to be acted on. If it is in a runner, no other element will follow it there. */
  #takeOver(unitId: UnitId): Unit | undefined {
    const unit = this.#units.get(unitId)
    unit?.runner?.retire()
    return unit
  }

  #isGuest({ order }: Unit): boolean {
    return this.#dependencies.isOwner?.(order.owner) === false
  }

  /** Kills a unit that is filling the disk, and deletes its files. */
  async #stopForDisk(unit: Unit): Promise<void> {
    const { order, directory } = unit
    // A checkpoint that is being packed would miss the deleted files.
    if (!directory || directory.isBeingPacked || this.#takeOver(order.unitId) !== unit) return
    directory.markKilled({ kind: 'signalled', reason: DISCARDED_REASON })
    await this.signal(order.unitId, 'KILL')
    // This cannot wait for the exit, because the shim first needs space for the unit's last output.
    if (unit.state === 'running') await this.#teardown.discardFiles(unit)
  }

  #launch(unit: Unit): Promise<StartedShim> {
    return this.#startOrAbandon(unit, async () => {
      if (this.#isGuest(unit)) this.diskReserve.watch(unit)
      const cwd = await this.#setup.prepare(unit)
      await this.#awaitLease(unit)
      return this.#setup.begin(unit, cwd)
    })
  }

  async #startOrAbandon<Result>(unit: Unit, start: () => Promise<Result>): Promise<Result> {
    const { order } = unit
    this.#units.set(order.unitId, unit)
    try {
      return await start()
    } catch (thrown) {
      if (thrown instanceof BuildError) throw await keepFailedBuild(unit, thrown)
      const hasFilledDisk = unit.directory !== undefined && isDiscarded(unit.directory)
      this.#units.delete(order.unitId)
      await this.#teardown.abandon(unit, this.#remover)
      if (hasFilledDisk) throw new RoostError('UNIT_FAILED', DISCARDED_REASON, { cause: thrown })
      throw diskError(thrown, 'the unit could not be prepared', 'UNIT_FAILED')
    }
  }

  close(): void {
    this.#isClosed = true
    this.#portRegistry?.close()
    this.journals?.stop()
    this.#watcher.close()
    this.diskReserve.close()
    this.#setup.caches?.close()
    this.#dependencies.kerberos?.close()
    for (const unit of this.#units.values()) unit.preparation.abort()
  }

  async signal(unitId: UnitId, signal: string): Promise<void> {
    const unit = this.#takeOver(unitId)
    if (unit === undefined || unit.state === 'ended') return
    if (unit.state === 'preparing') unit.preparation.abort()
    const group = await this.#groupOf(unit)
    if (group === undefined) return
    if (signal === 'CONT' && this.isFrozen(unitId)) return
    if (signal === 'KILL' && this.isFrozen(unitId)) {
      // On a full disk, the exit is reported as a signal instead.
      await unit.directory!.markUnleased().catch(() => {})
      return unlessEnded(unit, endProcesses(unit.directory!, unit.cgroup))
    }
    const name = `SIG${signal}` as NodeJS.Signals
    // Ranks are outside the process group, and must not run past the checkpoint that they were frozen for.
    if (signal === 'KILL' && unit.order.checkpoint && this.isSuspended(unitId))
      await unlessEnded(unit, endProcesses(unit.directory!, unit.cgroup))
    // An attached process may share its process group with unrelated processes.
    if (unit.order.attached) for (const { pid } of findProcesses(traceOf(unit.directory!))) send(pid, name)
    else signalCommand(unit, group, signal)
    // A frozen process does not exit until it is thawed.
    if (signal === 'KILL') await this.resume(unitId)
  }

  async suspend(unitId: UnitId): Promise<void> {
    const unit = this.#takeOver(unitId)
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

  ownsPort(member: string, port: number): Promise<boolean> {
    return ownsPort(port, () => this.#processesOf(member))
  }

  nodeChanged(node: PeerId): void {
    for (const unit of this.#units.values())
      if (unit.state === 'running' && unit.order.peers.includes(node)) this.#setup.writePeerFiles(unit)
  }

  warningOf(unitId: UnitId, wasKilled = false): string | undefined {
    const unit = this.#units.get(unitId)
    if (!unit?.directory) return undefined
    const stderr = unit.directory.stream('stderr')
    const other = wasKilled ? undefined : (leftoversWarningIn(stderr) ?? this.#gpuUse.warningOf(unit))
    return withStrayFilesWarning(unitId, unit.directory, other)
  }

  usageOf(unitId: UnitId): UnitUsage | undefined {
    const unit = this.#units.get(unitId)
    if (!unit) return this.journals?.find(unitId)?.record.outcome.usage
    const usage = unit.usage ?? unit.meter?.usage
    return usage && unit.earlierUsage ? usedSince(usage, unit.earlierUsage) : usage
  }

  usageAgeMsOf(unitId: UnitId): number | undefined {
    return this.#units.get(unitId)?.meter?.ageMs(performance.now())
  }

  emptyStreamsOf(unitId: UnitId): readonly OutputStream[] {
    const directory = this.#units.get(unitId)?.directory
    return OUTPUT_STREAMS.filter((stream) => directory?.isEmpty(stream))
  }

  readings(): ReadonlyMap<UnitId, Reading> {
    return this.#watcher.readings()
  }

  readonly capacity = { cores: availableParallelism(), memoryBytes: measureTotalMemory() }

  checks(): readonly PluginCheck[] {
    const { capabilities = {}, environments, kerberos } = this.#dependencies
    const parts = [this.#setup.mounts, environments, kerberos]
    return [...checkCapabilities(capabilities), ...parts.flatMap((part) => part?.checks() ?? [])]
  }

  async tryKerberos(): Promise<PluginCheck[]> {
    return (await this.#dependencies.kerberos?.tryAll()) ?? []
  }

  attributes(): Attributes {
    return {
      ...this.#dependencies.environments?.attributes(),
      ...this.#dependencies.modules?.attributes(),
      ...this.#dependencies.kerberos?.attributes(),
      ...this.#setup.mounts.attributes(),
      ...capabilityAttributes(this.#dependencies.capabilities ?? {}),
    }
  }

  async recover(isUnloaded?: (unitId: UnitId) => boolean): Promise<readonly RecoveredUnit[]> {
    const recovered: RecoveredUnit[] = []
    for (const { unitId, directory } of await UnitDirectory.list(this.#dependencies.root)) {
      if (directory.path.endsWith(JOURNAL_SUFFIX)) continue
      this.#unloaded.merged.recover(unitId, directory.path)
      if (isUnloaded?.(unitId)) {
        this.#unloaded.add(unitId, directory)
        continue
      }
      const found = await this.#recoverUnit(unitId, directory)
      if (found) recovered.push(found)
    }
    this.diskReserve.recover()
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
    await this.journals?.forget(unitId)
    if (unit === undefined) return this.#unloaded.forget(unitId, this.#remover)
    if (unit.state !== 'ended') return
    await unit.cleared
    // Keep the unit's user id reserved until its files are gone.
    await unit.directory!.removeInBackground(this.#remover).finally(() => this.#units.delete(unitId))
  }

  async clearCaches(): Promise<void> {
    const { capabilities, environments } = this.#dependencies
    const active = (): Unit[] => [...this.#residents()].filter((unit) => !hasEnded(unit))
    await this.#setup.folders.clearSpares()
    await capabilities?.images?.clear(new Set(active().flatMap(({ confinement }) => confinement?.image?.root ?? [])))
    await environments?.clear(active())
  }

  async shrinkMemberCaches(wantedBytes: number, neededBytes: number): Promise<void> {
    await this.#setup.caches?.shrink(wantedBytes, neededBytes)
  }

  directoryOf(unitId: UnitId): UnitDirectory {
    const directory =
      this.#units.get(unitId)?.directory ?? this.#unloaded.directoryOf(unitId) ?? this.journals?.directoryOf(unitId)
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
    this.#takeOver(unitId)
    const unit = requireRunning(this.#units, unitId)
    const { order, directory, cgroup, confinement, socket, secrets, environment, cache } = unit
    if (this.isFrozen(unitId))
      throw new RoostError('CONFLICT', `unit ${unitId} is frozen because its lease has expired`, {
        hint: "it continues when its node reaches the job's controller again",
      })
    const location = {
      node: this.#dependencies.self,
      directory: directory!,
      socketPath: socket?.path,
      confinement,
      secrets,
      environment,
      cachePath: cache?.path,
      packages: this.#dependencies.capabilities?.rules?.packages?.(),
      proxy: this.#dependencies.capabilities?.rules?.proxyVariables?.(),
      hostOf: this.#dependencies.hostOf,
    }
    const priority = this.#dependencies.capabilities?.priority?.prefixFor(order)
    const env = { ...unitEnvironment(order, location), ...ticketVariables(unit) }
    return { order, directory: directory!, cgroup, confinement, priority, env }
  }

  orderOf(unitId: UnitId): UnitOrder | undefined {
    return this.#units.get(unitId)?.order ?? this.#unloaded.orderOf(unitId) ?? this.journals?.find(unitId)?.order
  }

  /** Reports the progress of a unit's preparation. */
  async waitOf(unitId: UnitId): Promise<UnitWait | undefined> {
    const { state, activity, staging } = this.#units.get(unitId) ?? {}
    return state === 'preparing' && activity !== undefined ? { activity } : staging?.progress()
  }

  async whenEnded(unitId: UnitId): Promise<void> {
    await this.#takeOver(unitId)?.ended.promise
  }

  /** Holds back a unit whose lease expired during its preparation, for as long as it could stay frozen. */
  async #awaitLease(unit: Unit): Promise<void> {
    for (;;) {
      const expiredMs = this.uptimeMs - (unit.leasedUntilMs ?? Infinity)
      if (expiredMs < 0 || expiredMs >= (unit.order.frozenMsMax ?? 0)) return
      unit.activity = 'waiting for its lease to be renewed'
      await new Promise((resolve) => setTimeout(resolve, LEASE_POLL_MS))
      requireNotCancelled(unit)
    }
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
    this.#watcher.watch()
  }

  #processesOf(member: string): number[] {
    return [...this.#units.values()]
      .flatMap(({ order, state, directory }) =>
        principalOf(order) === member && state === 'running' && directory ? findProcesses(traceOf(directory)) : [],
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
    this.#watcher.watch()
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
    if (record === undefined && holdsMergedElements(unitId, directory.path)) {
      // A power cut has taken the order of an element that wrote nothing, but the others in its directory are intact.
      this.#unloaded.add(unitId, directory)
      return undefined
    }
    if (record === undefined || directory.claim()) {
      // The unit never started: either its order was not fully written, or we have just claimed it before its shim.
      await this.#teardown.discard(unitId, directory, cgroupOf(directory))
      return record && { order: record.order, state: 'never-started' }
    }
    const unit = newUnit(record.order, 'running')
    unit.directory = directory
    unit.cgroup = cgroupOf(directory)
    unit.earlierUsage = directory.readTakeover()?.earlier
    this.#setup.recoverVariables(unit)
    unit.confinement = directory.readConfinement() ?? requestedConfinement(record.order)
    this.#units.set(unitId, unit)
    const shim = directory.shim
    const known = directory.readExit() ?? directory.readVerdict()
    if (known === undefined && record.isFromThisBoot && shim !== undefined && isRunning(shim)) {
      await endPacking(directory, freezerOf(directory, unit.cgroup))
      if (!record.order.attached) await this.#setup.rejoin(unit)
      this.#watcher.watch()
      return { order: record.order, state: 'running' }
    }
    if (record.order.mounts && record.isFromThisBoot && !this.#setup.mounts.isReleased(directory)) {
      // Saving its writes needs the daemon's API, so the unit is settled after recovery.
      this.#watcher.watch()
      return { order: record.order, state: 'running' }
    }
    const exit = await this.#teardown.end(unit, record.isFromThisBoot ? undefined : 'the machine was restarted')
    return { order: record.order, state: 'exited', exit }
  }

  /** Determines and reports a unit's exit status after its shim has finished or died. */
  async #settle(unit: Unit): Promise<void> {
    if (this.#isGuest(unit)) await this.diskReserve.settle()
    if (unit.state === 'ended' || this.#isClosed) return
    const exit = await this.#teardown.end(unit)
    if (!this.#isClosed) this.#dependencies.onExit(unit.order.unitId, exit)
  }
}

function cgroupOf(directory: UnitDirectory): Cgroup | undefined {
  const record = directory.readCgroup()
  return record && reopen(record)
}
