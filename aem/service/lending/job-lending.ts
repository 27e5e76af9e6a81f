import { totalmem } from 'node:os'
import type { Lending, LendingJobs, LentResource, Log, OfferLimits, Pause } from '../../../overlay/contract/index.ts'
import { BoundedMap, Mutex, type Attributes } from '../../../overlay/index.ts'
import {
  findLentProcesses,
  isMemoryShort,
  LENT_MEMORY_EXHAUSTED,
  MemoryGauge,
  OwnerCpuMeter,
  OwnerIdleMeter,
  type BackEnd,
  type GpuMonitor,
  type UnitDirectory,
} from '../../execution/index.ts'
import {
  bytesText,
  parseUnitId,
  starvationAttributes,
  submittedIdOf,
  type Capacity,
  type JobAgent,
  type JobId,
  type LendingPort,
  type UnitExit,
  type UnitId,
  type UnitOrder,
  type UnitStore,
} from '../../protocol/index.ts'
import { Curfews } from './curfews.ts'
import {
  BackupRepeater,
  discardFinished,
  findProtectedResults,
  measureDisk,
  type DiskLimitDependencies,
  type DiskUse,
} from './disk-limit.ts'
import { GuestWatch, SHORT_OF_MEMORY } from './guest-watch.ts'
import { pauseMarks } from './pause-marks.ts'
import { PriorJobs } from './prior-jobs.ts'
import type { ProcessLimits } from './process-limits.ts'
import { ResultEviction, type EvictionState } from '../../data/results/index.ts'

/** The shortest interval between measurements, and that for the disk while no unit runs. */
const METER_MS = 1_000
const IDLE_DISK_MS = 15_000
/** The share of the time that each kind of measurement may take. */
const METER_SHARE_MAX = 0.05
/** How many jobs that had to leave for lack of disk are remembered. An older one is moved once more. */
const SHED_COUNT_MAX = 1_000
const SHORT_OF_DISK = 'paused for other members while its disk is nearly full'
/** How long the owner has to free space, before the suspended jobs that gain by it move. */
const DISK_PAUSE_MS = 120_000
const FORCED_OUT = 'was taken back by its owner while it could not write to its disk'

interface JobLendingDependencies extends DiskLimitDependencies {
  readonly lending: Lending
  readonly log: Log
  readonly launcher: BackEnd
  /** Returns the member who owns the machine, if any does. */
  readonly owner: () => string | undefined
  readonly gpus: GpuMonitor | undefined
  readonly processLimits: ProcessLimits
  /** The capacity without an offer. */
  readonly capacity: Capacity
  readonly graceMsMax: number
  readonly isDiskFull: () => boolean
  readonly agent: () => Pick<JobAgent, 'running' | 'reclaim'>
  /** Resolves once another node has all logs and results in a finished unit's directory. */
  handOver(unitId: UnitId): Promise<void>
  /** Records that a unit's results are about to be deleted without a backup. Never rejects. */
  noteLoss(unitId: UnitId): Promise<void>
}

type Metered = 'memory' | 'disk'

interface LentUnit {
  readonly order: UnitOrder
  readonly directory: UnitDirectory
}

/** Connects the owner's offer to the worker, and meters the memory and disk that all units use together. */
export class JobLending implements LendingJobs, LendingPort, Capacity {
  readonly #dependencies: JobLendingDependencies
  readonly #ownerCpu = new OwnerCpuMeter(() => this.#units().map(({ directory }) => directory))
  readonly #ownerIdle = new OwnerIdleMeter(() => this.#units().map(({ directory }) => directory))
  readonly #meters = [() => this.#meterProcesses(), () => this.#meterDisk()].map((measure) => ({
    measure,
    mutex: new Mutex(),
    dueMs: 0,
    tookMs: 0,
  }))
  /** The units that must leave, with the reasons. */
  readonly #overuse = new WeakMap<UnitDirectory, string>()
  readonly #killed = new WeakSet<UnitDirectory>()
  /** The units that were killed because their logs could not record a stop. */
  readonly #forcedOut = new WeakSet<UnitDirectory>()
  readonly #backups = new BackupRepeater({ backUpAgain: (unitId) => this.#dependencies.backUpAgain(unitId) })
  /** Each job's last unit that had to leave for lack of disk. Its files are results only if it still succeeded. */
  readonly #shedForDisk = new BoundedMap<JobId, UnitId>(SHED_COUNT_MAX)
  readonly #eviction: ResultEviction
  readonly #curfews: Curfews
  readonly #guests = new GuestWatch({
    guests: () => this.#staying().filter(({ order }) => this.#isGuest(order.owner)),
    totalBytes: totalmem(),
    isMemoryShort,
    nowMs: () => performance.now(),
    move: ({ directory }) => this.#overuse.set(directory, SHORT_OF_MEMORY),
    kill: async ({ order, directory }) => {
      this.#killed.add(directory)
      try {
        directory.markKilled({ kind: 'oom', reason: 'it has twice left its machine short of memory' })
      } finally {
        await this.#dependencies.launcher.signal(order.unitId, 'KILL')
      }
    },
  })
  readonly #prior = { memory: new PriorJobs('memory'), disk: new PriorJobs('disk') }
  /** The last measurement of each unit's memory and directory. */
  readonly #sizes: Record<Metered, ReadonlyMap<UnitId, number>> = { memory: new Map(), disk: new Map() }
  /** The disk space of the results that running units may not displace. */
  #resultsBytes = 0
  #appliedLimits: OfferLimits | undefined
  #diskMeasuredMs = -Infinity
  #usedMemoryBytes = 0
  #timer: NodeJS.Timeout | undefined
  readonly marks = pauseMarks((unitId) => this.#directoryOf(unitId))
  diskBytes = 0
  lostResultsCount = 0

  constructor(dependencies: JobLendingDependencies) {
    this.#dependencies = dependencies
    this.#eviction = new ResultEviction({
      ...dependencies,
      onMoved: () => (this.#diskMeasuredMs = -Infinity),
      nowMs: () => performance.now(),
    })
    this.#curfews = new Curfews({ lending: dependencies.lending, log: dependencies.log, units: () => this.#units() })
    dependencies.gpus?.limit(dependencies.lending.limits.gpus)
  }

  /** Starts enforcing the offer. Call it once the worker has recovered its units. */
  start(): void {
    const { lending, log, launcher, agent } = this.#dependencies
    lending.jobs = this
    if (launcher.diskReserve)
      launcher.diskReserve.onShortage = () =>
        void agent()
          .reclaim()
          .catch((error: unknown) => log.warn({ error }, 'failed to suspend jobs for lack of disk space'))
    this.#curfews.apply()
    this.#dependencies.processLimits.priority?.follow(() => this.#units())
    if (this.limits) this.apply().catch((error: unknown) => log.warn({ error }, 'failed to apply the offer'))
  }

  async stop(): Promise<void> {
    if (this.#dependencies.lending.jobs === this) this.#curfews.stop()
    this.#dependencies.lending.jobs = undefined
    clearInterval(this.#timer)
    await this.#dependencies.processLimits.close()
  }

  /** The lent cores. Without memory no job can run, even if it requests none. */
  get cores(): number {
    const { lending, capacity } = this.#dependencies
    return lending.limits.memoryBytes === 0 ? 0 : Math.min(capacity.cores, lending.limits.cores ?? Infinity)
  }

  get memoryBytes(): number {
    const { lending, capacity } = this.#dependencies
    return Math.min(capacity.memoryBytes, lending.limits.memoryBytes ?? Infinity)
  }

  get limits(): OfferLimits | undefined {
    const { limits } = this.#dependencies.lending
    return (limits.cores ?? limits.memoryBytes ?? limits.gpus ?? limits.diskBytes) === undefined ? undefined : limits
  }

  get pause(): Pause | undefined {
    const { lending, launcher, owner } = this.#dependencies
    if (lending.pause) return lending.pause
    const sinceMs = launcher.diskReserve?.shortSinceMs
    if (sinceMs === undefined) return undefined
    return { reason: SHORT_OF_DISK, moveAtMs: sinceMs + DISK_PAUSE_MS, isFlexible: true, exempts: owner() }
  }

  get isRetiring(): boolean {
    return this.#dependencies.lending.isRetiring === true
  }

  get graceMsMax(): number {
    return this.#dependencies.graceMsMax
  }

  get refusal(): string | undefined {
    return this.#dependencies.lending.refusal
  }

  get guestPriority(): string {
    return this.#dependencies.processLimits.describePriority()
  }

  get unmovedResultsCount(): number {
    return this.#eviction.refusedCount
  }

  get suspendedCount(): number {
    return this.#units().filter(({ order }) => this.marks.get(order.unitId)).length
  }

  isDiskFull(): boolean {
    return this.#dependencies.isDiskFull()
  }

  jobIds(): JobId[] {
    const running = this.#dependencies.agent().running()
    return running.flatMap(({ order }) => (order.attached ? [] : submittedIdOf(order.jobId)))
  }

  isEvicted(jobId: JobId): boolean {
    return this.#dependencies.lending.evictions?.some(({ job }) => job === submittedIdOf(jobId)) === true
  }

  blockerOf(jobId: JobId, member: string | undefined): string | undefined {
    const isKeptAway = member !== undefined && this.#isGuest(member) && this.#guests.keepsAway(jobId)
    if (isKeptAway) return 'the machine has just been short of memory'
    const { lending } = this.#dependencies
    const blockerFor = (resource: Metered, limitBytes: () => number): string | undefined =>
      this.#prior[resource].blockerOf(jobId, () => ({
        limitBytes: limitBytes(),
        units: this.#units().map(({ order }) => ({ jobId: order.jobId, bytes: this.#sizeOf(resource, order) })),
      }))
    return (
      blockerFor('memory', () => lending.limits.memoryBytes ?? Infinity) ??
      blockerFor('disk', () => lending.disk.jobsBytes - this.#resultsBytes)
    )
  }

  starvedMsOf(unitId: UnitId): number | undefined {
    return this.#guests.starvedMsOf(unitId)
  }

  /** Returns the attribute from which other nodes learn that a unit is starved. */
  attributes(): Attributes {
    return starvationAttributes(this.#guests.starved)
  }

  /** Sends guests away if memory is short, and lets starved ones offer to move. */
  async checkGuests(): Promise<void> {
    if (await this.#guests.check()) await this.#dependencies.agent().reclaim()
  }

  overuseOf(unitId: UnitId): string | undefined {
    const directory = this.#directoryOf(unitId)
    return directory && this.#overuse.get(directory)
  }

  /**
   * Wraps the worker's unit logs. The worker stops a unit only once that is logged, which a full disk prevents. A unit
   * that the owner has suspended is then killed, without a grace period in which it could keep writing.
   */
  enforceStops(logs: UnitStore): UnitStore {
    return {
      append: (unitId, events) =>
        logs.append(unitId, events).catch(async (thrown: unknown) => {
          if (events.some(({ type }) => type === 'stopping') && this.marks.get(unitId)) await this.#forceOut(unitId)
          throw thrown
        }),
      read: (unitId, fromNumber) => logs.read(unitId, fromNumber),
      list: () => logs.list(),
      remove: (unitId) => logs.remove(unitId),
    }
  }

  async #forceOut(unitId: UnitId): Promise<void> {
    const { launcher, log } = this.#dependencies
    this.#forcedOut.add(launcher.directoryOf(unitId))
    await launcher.signal(unitId, 'KILL').catch((error: unknown) => log.warn({ error }, 'failed to kill a unit'))
  }

  /** Treats a forced stop, and a kill at the cgroup's limit, which comes before any measurement, as evictions. */
  noteExit(unitId: UnitId, exit: UnitExit): string | undefined {
    const directory = exit.kind === 'signalled' && this.#directoryOf(unitId)
    if (directory && this.#forcedOut.has(directory)) return FORCED_OUT
    if (exit.kind !== 'oom' || exit.reason !== LENT_MEMORY_EXHAUSTED) return undefined
    const { jobId } = parseUnitId(unitId)!
    const { memoryBytes } = this.#dependencies.lending.limits
    if (memoryBytes === undefined || !this.#prior.memory.has(jobId)) return undefined
    // The unit may have taken all that was free at the last measurement, and wanted more.
    const unmeasuredBytes = Math.max(0, memoryBytes - this.#usedMemoryBytes) + 1
    this.#prior.memory.noteMove(jobId, this.#sizeOf('memory', { unitId }), unmeasuredBytes)
    return overuseText('memory')
  }

  /** Returns whether a job was running here when the owner lowered the disk limit. */
  predatesDiskLimit(jobId: JobId): boolean {
    return this.#prior.disk.has(jobId)
  }

  isSuspended(unitId: UnitId): boolean {
    return this.#directoryOf(unitId)?.suspendedAtS !== undefined
  }

  async apply(): Promise<void> {
    const { lending, gpus, agent } = this.#dependencies
    const { limits } = lending
    this.#curfews.apply()
    if (limits !== this.#appliedLimits) {
      this.#appliedLimits = limits
      const running = agent()
        .running()
        .map(({ order }) => order.jobId)
      this.#prior.memory.noteLimit(limits.memoryBytes ?? Infinity, running)
      this.#prior.disk.noteLimit(limits.diskBytes ?? Infinity, running)
      this.#diskMeasuredMs = -Infinity
      if (limits.diskBytes === undefined) this.#eviction.retain(new Set())
      gpus?.limit(limits.gpus)
      clearInterval(this.#timer)
      if (this.limits) this.#timer = setInterval(() => void this.#meter(performance.now()), METER_MS).unref()
      await agent().reclaim()
      await this.#meter(Infinity)
    }
    await agent().reclaim()
  }

  resources(): ReturnType<LendingJobs['resources']> {
    const { lending, capacity, gpus, processLimits } = this.#dependencies
    const orders = this.#units().map(({ order }) => order)
    const ifSet = (limit: keyof OfferLimits, more: Pick<LentResource, 'used' | 'enforcedBy'>): typeof more =>
      lending.limits[limit] === undefined ? {} : more
    return {
      cores: {
        lent: this.cores,
        total: capacity.cores,
        used: orders.reduce((sum, { cores }) => sum + cores, 0),
        ...ifSet('cores', { enforcedBy: processLimits.describe('cpu') }),
      },
      memory: {
        lent: this.memoryBytes,
        total: capacity.memoryBytes,
        ...ifSet('memoryBytes', { used: this.#usedMemoryBytes, enforcedBy: processLimits.describe('memory') }),
      },
      gpus: {
        lent: gpus?.list().length ?? 0,
        total: gpus?.availableCount ?? 0,
        used: new Set(orders.flatMap(({ devices = [] }) => devices.map(({ id }) => id))).size,
        ...ifSet('gpus', { enforcedBy: gpus ? 'device allocation' : 'none: the batch system assigns GPUs' }),
      },
    }
  }

  ownerCpuLoad(): Promise<number> {
    return this.#ownerCpu.measure()
  }

  ownerIdleMs(): Promise<number> {
    return this.#ownerIdle.measure()
  }

  async ownerGpuLoad(): Promise<number> {
    return (await this.#dependencies.gpus?.outsideLoad()) ?? 0
  }

  /** Runs the measurements that are due by `nowMs`. A slow one does not delay the other. */
  async #meter(nowMs: number): Promise<void> {
    const { log } = this.#dependencies
    const due = this.#meters.filter(({ dueMs }) => dueMs <= nowMs)
    await Promise.all(
      due.map((meter) =>
        meter.mutex.run(async () => {
          const beganMs = performance.now()
          meter.dueMs = Infinity
          await meter.measure().catch((error: unknown) => log.warn({ error }, 'failed to meter jobs; will retry'))
          // A single slow measurement means a busy machine, which must not go unmetered.
          const tookMs = performance.now() - beganMs
          meter.dueMs = beganMs + Math.min(tookMs, meter.tookMs) / METER_SHARE_MAX
          meter.tookMs = tookMs
        }),
      ),
    )
  }

  async #meterProcesses(): Promise<void> {
    const { lending, processLimits } = this.#dependencies
    const { memoryBytes = Infinity } = lending.limits
    const units = this.#units()
    const directories = units.map(({ directory }) => directory)
    const processes = directories.length > 0 ? findLentProcesses(directories) : new Map<string, number[]>()
    const pids = [...processes.values()].flat()
    const sizes = new Map<string, number>()
    // Upper bounds are cheap, and enough while their sum fits.
    for (const exactAboveBytes of memoryBytes === Infinity ? [] : [Infinity, 0]) {
      for (const [sandbox, own] of processes) sizes.set(sandbox, await new MemoryGauge().measure(own, exactAboveBytes))
      if (sumOf(sizes) <= memoryBytes) break
    }
    this.#usedMemoryBytes = sumOf(sizes)
    this.#sizes.memory = new Map(units.map(({ order, directory }) => [order.unitId, sizes.get(directory.work) ?? 0]))
    if (this.#usedMemoryBytes > memoryBytes && memoryBytes === lending.limits.memoryBytes)
      await this.#shed('memory', memoryBytes)
    await processLimits.apply(pids, this.#usedMemoryBytes)
  }

  async #meterDisk(): Promise<void> {
    const { lending } = this.#dependencies
    const { limits, disk } = lending
    const limitBytes = disk.jobsBytes
    if (limitBytes === Infinity) return
    const isIdle = this.#units().length === 0
    if (isIdle && performance.now() - this.#diskMeasuredMs < IDLE_DISK_MS) return
    // The end of the last unit frees its unlinked files, so a measurement follows at once.
    this.#diskMeasuredMs = isIdle ? performance.now() : -Infinity
    const directories = this.#units().map(({ directory }) => directory)
    const use = await measureDisk(this.#dependencies, limitBytes, directories)
    if (limits !== lending.limits || lending.jobs !== this) return
    const running = this.#units().map(({ order }) => order.unitId)
    const shed = [...this.#shedForDisk.values()].filter((id) => use.units.has(id) && !this.#hasSucceeded(id))
    const unfinished = new Set([...running, ...shed])
    // Running units also keep caches from being emptied, so they must leave before results give way to those.
    const roomBytes = isIdle && running.length === 0 ? use.unitsBytesMax + use.softwareBytes : limitBytes
    const hasResults = (unitId: UnitId): boolean => !unfinished.has(unitId)
    const results = findProtectedResults(use, roomBytes, { ...this.#dependencies, hasResults })
    const resultsBytes = sumOf(results)
    this.#resultsBytes = resultsBytes
    this.#sizes.disk = use.units
    const sharedBytes = limitBytes - use.unitsBytesMax
    await this.#shed('disk', use.unitsBytesMax - resultsBytes, { resultsBytes, sharedBytes })
    // Results may take half of the limit, until a job has had to leave for them.
    const allowedBytes = this.#shedForDisk.size > 0 ? 0 : limitBytes / 2
    void this.#backups.release(results, resultsBytes - allowedBytes, performance.now())
    const staying = new Set([...results.keys(), ...this.#staying().map(({ order }) => order.unitId)])
    this.diskBytes = await this.#discard(use, { limitBytes, staying, unfinished })
  }

  /** Deletes units until the files fit, and returns their new size. Results are first moved to another node. */
  async #discard(
    use: DiskUse,
    { unfinished, ...limit }: { limitBytes: number; staying: ReadonlySet<UnitId>; unfinished: ReadonlySet<UnitId> },
  ): Promise<number> {
    const { isBackedUp, noteLoss, log } = this.#dependencies
    const states = new Map<UnitId, EvictionState>()
    const evict = (unitId: UnitId): EvictionState => {
      if (unfinished.has(unitId) && !use.holders?.has(unitId)) return 'moved'
      states.set(unitId, this.#eviction.request(unitId))
      return states.get(unitId)!
    }
    const discard = async (unitId: UnitId): Promise<boolean> => {
      if (states.get(unitId) === 'abandoned') await noteLoss(unitId)
      const isDeleted =
        (await this.#dependencies.discard(unitId)) ||
        (!use.holders?.has(unitId) && (await this.#discardUnsettled(unitId)))
      if (isDeleted) states.delete(unitId)
      return isDeleted
    }
    const onLoss = (unit: UnitId): void => {
      this.lostResultsCount++
      log.warn({ unit }, 'the disk limit deleted results that no other node has taken')
    }
    const bytes = await discardFinished({ isBackedUp, evict, discard, onLoss }, use, limit)
    this.#eviction.retain(new Set(states.keys()))
    return bytes
  }

  /**
   * Deletes the files of a unit that has had to leave a full disk. The worker would first log its end, which needs the
   * space that they take. Files that may still be saved for the next attempt stay. Returns whether they are gone.
   */
  async #discardUnsettled(unitId: UnitId): Promise<boolean> {
    const { launcher } = this.#dependencies
    const hasHadToLeave = this.marks.get(unitId) || this.#shedForDisk.get(parseUnitId(unitId)!.jobId) === unitId
    if (!hasHadToLeave || !this.isDiskFull()) return false
    if (!this.#directoryOf(unitId)?.readExit() || this.#hasSucceeded(unitId)) return false
    const order = launcher.orderOf(unitId)
    if (!order || order.isResumable || order.checkpoint || order.mounts) return false
    await launcher.whenEnded(unitId)
    await launcher.forget(unitId)
    return true
  }

  #hasSucceeded(unitId: UnitId): boolean {
    const exit = this.#directoryOf(unitId)?.readExit()
    return exit?.kind === 'exited' && exit.code === 0
  }

  /**
   * Moves or kills units until the others fit within a limit. Protected results have lowered it by `resultsBytes`, and
   * files outside the units' directories, such as images, by `sharedBytes`.
   */
  async #shed(resource: Metered, limitBytes: number, { resultsBytes = 0, sharedBytes = 0 } = {}): Promise<void> {
    const prior = this.#prior[resource]
    const uses = this.#staying().map((unit) => ({
      unitId: unit.order.unitId,
      bytes: this.#sizeOf(resource, unit.order),
      requestedBytes: (resource === 'memory' ? unit.order.memoryBytes : unit.order.limits.diskBytes) ?? 0,
      predatesLimit: prior.has(unit.order.jobId),
      isCrowdedOut:
        this.#sizeOf(resource, unit.order) <= limitBytes + resultsBytes && !this.#shedForDisk.has(unit.order.jobId),
    }))
    const { launcher } = this.#dependencies
    for (const { unitId, action } of findOveruse(uses, limitBytes)) {
      const directory = launcher.directoryOf(unitId)
      const { jobId } = parseUnitId(unitId)!
      if (resource === 'disk') this.#shedForDisk.set(jobId, unitId)
      if (action === 'move') {
        // Beside other units, the shared files may be theirs.
        const ownSharedBytes = this.#units().length === 1 ? sharedBytes : 0
        prior.noteMove(jobId, this.#sizeOf(resource, { unitId }), ownSharedBytes)
        this.#overuse.set(directory, overuseText(resource))
        continue
      }
      try {
        const reason = `its machine has only ${bytesText(limitBytes)} of ${resource} to lend`
        directory.markKilled({ kind: resource === 'memory' ? 'oom' : 'signalled', reason })
        if (resource === 'disk') directory.markOverQuota(limitBytes)
      } finally {
        this.#killed.add(directory)
        await launcher.signal(unitId, 'KILL')
      }
    }
  }

  #sizeOf(resource: Metered, { unitId }: Pick<UnitOrder, 'unitId'>): number {
    return this.#sizes[resource].get(unitId) ?? 0
  }

  #isGuest(owner: string): boolean {
    return this.#dependencies.processLimits.priority?.appliesTo({ owner }) === true
  }

  #staying(): LentUnit[] {
    return this.#units().filter(({ directory }) => !this.#overuse.has(directory) && !this.#killed.has(directory))
  }

  #units(): LentUnit[] {
    return this.#dependencies
      .agent()
      .running()
      .flatMap(({ order }) => {
        const directory = this.#directoryOf(order.unitId)
        return directory && !order.attached ? [{ order, directory }] : []
      })
  }

  /** Returns undefined for a unit whose preparation has not begun. */
  #directoryOf(unitId: UnitId): UnitDirectory | undefined {
    try {
      return this.#dependencies.launcher.directoryOf(unitId)
    } catch {
      return undefined
    }
  }
}

function overuseText(resource: Metered): string {
  return `lends less ${resource} than its jobs use`
}

function sumOf(sizes: ReadonlyMap<string, number>): number {
  return [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0)
}

interface UnitUse {
  readonly unitId: UnitId
  readonly bytes: number
  readonly requestedBytes: number
  /** Whether the unit's job was already running when the owner lowered the limit. */
  readonly predatesLimit: boolean
  /** Whether the unit should try another node, because it lacks only the space that other jobs' results take. */
  readonly isCrowdedOut?: boolean
}

interface Overuse {
  readonly unitId: UnitId
  readonly action: 'move' | 'kill'
}

/**
 * Chooses the units that must go for the rest to fit, starting with those furthest above their request. A unit that
 * outgrows the limit by itself is killed, because it would otherwise come back and do so again.
 */
export function findOveruse(units: readonly UnitUse[], limitBytes: number): Overuse[] {
  let excessBytes = units.reduce((sum, { bytes }) => sum + bytes, -limitBytes)
  const aboveRequest = ({ bytes, requestedBytes }: UnitUse): number => bytes - requestedBytes
  const found: Overuse[] = []
  for (const unit of units.toSorted((one, other) => aboveRequest(other) - aboveRequest(one))) {
    if (excessBytes <= 0) break
    excessBytes -= unit.bytes
    const isAtFault = limitBytes > 0 && unit.bytes > limitBytes && !unit.predatesLimit && !unit.isCrowdedOut
    found.push({ unitId: unit.unitId, action: isAtFault ? 'kill' : 'move' })
  }
  return found
}
