import { statfsSync } from 'node:fs'
import { dirname } from 'node:path'
import type {
  Curfew,
  DiskShares,
  Eviction,
  Lending,
  LendingJobs,
  LendingStore,
  Log,
  OfferLimits,
  Pause,
} from '../../overlay/contract/index.ts'
import { asRoostError, Mutex, RoostError, type Attributes, type Runtime } from '../../overlay/index.ts'
import { ConditionWatch } from './condition-watch.ts'
import { parseCondition } from './condition.ts'
import {
  changeEvictions,
  changeOffer,
  offerFile,
  type EvictionRequest,
  type LendingReport,
  type OfferChange,
  type PauseRequest,
  type StoredOffer,
} from './offer.ts'

/** How long jobs stay suspended by default. A longer time loses less work, but keeps their memory from the owner. */
const MOVE_AFTER_MS = 120_000
/** The stored `moveAtMs` of a pause whose owner set no time by which jobs must leave. */
const NO_DEADLINE_MS = Number.MAX_SAFE_INTEGER
/** How long the owner's load must stay low by default, so that jobs do not resume between two compiler runs. */
const RESUME_AFTER_MS = 30_000
const SAMPLE_MS = 5_000
/** How long jobs may run while no daemon measures the owner's condition. It covers a restart. */
const UNWATCHED_MS = 60_000
/** The file store's largest share of the disk limit. The rest keeps a full store from locking jobs out. */
const STORE_SHARE = 0.8

const DEPARTURE_REASONS = {
  shutdown: 'paused because its system is shutting down',
  leave: 'paused because its daemon is leaving the grid',
} as const
type DepartureCause = keyof typeof DEPARTURE_REASONS

interface LendingDependencies {
  /** The file that stores the offer. */
  readonly path: string
  readonly runtime: Pick<Runtime, 'nowMs' | 'wallMs'>
  /** Returns the member whom the daemon runs as. */
  readonly owner?: () => string | undefined
  readonly log: Pick<Log, 'info' | 'warn'>
}

/** Keeps the owner's offer, decides when the machine is paused, and has the plugins apply both. */
export class MachineLending implements Lending {
  readonly #dependencies: LendingDependencies
  readonly #mutex = new Mutex()
  #stored: StoredOffer = { offer: {} }
  #isDamaged = false
  /** Whether the disk was too full to store the last change. */
  #isUnsaved = false
  #isRetiring = false
  readonly #departures = new Set<DepartureCause>()
  /** When the owner's pause began, or the daemon started if that was later. */
  #pausedAtMs: number
  #watch: ConditionWatch | undefined
  /** Publishes the node's attributes. Set between `start` and `stop`. */
  #announce: (() => void) | undefined
  #appliedPause: string | undefined
  #timer: NodeJS.Timeout | undefined
  jobs: LendingJobs | undefined
  store: LendingStore | undefined

  private constructor(dependencies: LendingDependencies) {
    this.#dependencies = dependencies
    this.#pausedAtMs = Math.floor(dependencies.runtime.wallMs)
  }

  /** Loads the offer and applies `change`. If the file is damaged, the machine is paused until the offer is set again. */
  static async open(dependencies: LendingDependencies, change?: OfferChange): Promise<MachineLending> {
    const lending = new MachineLending(dependencies)
    try {
      const stored = offerFile(dependencies.path).read() ?? { offer: {} }
      lending.#watch = await lending.#watchFor(stored.offer.when)
      lending.#stored = stored
    } catch (cause) {
      dependencies.log.warn({ path: dependencies.path, cause }, 'cannot read the offer; set it with `roost node offer`')
      lending.#isDamaged = true
    }
    if (change) await lending.setOffer(change)
    return lending
  }

  /** Starts following the condition. Call it once the plugins have started. */
  async start(announce: () => void): Promise<void> {
    this.#announce = announce
    await this.check()
    const { resources, offer } = this.report()
    const lent = Object.fromEntries(Object.entries(resources).map(([name, resource]) => [name, resource.lent]))
    this.#dependencies.log.info({ ...lent, when: offer.when ?? 'always' }, 'lending; change it with `roost node offer`')
  }

  /** Stops following the condition, and tries once more to store an unsaved change. Never rejects. */
  async stop(): Promise<void> {
    this.#announce = undefined
    clearTimeout(this.#timer)
    if (this.#isUnsaved) await this.#mutex.run(() => this.#saveAgain())
  }

  get limits(): OfferLimits {
    return this.#stored.offer
  }

  get pause(): Pause | undefined {
    const [departure] = this.#departures
    if (departure) return { reason: DEPARTURE_REASONS[departure], moveAtMs: 0 }
    if (this.#isDamaged) return { reason: 'paused because its offer cannot be read' }
    const { pause } = this.#stored
    if (!pause || this.#pauseLeftMs <= 0) return this.#conditionPause
    const { untilMs } = pause
    const isFlexible = pause.moveAtMs === NO_DEADLINE_MS
    const moveAtMs = isFlexible ? moveTimeOf(this.#pausedAtMs, untilMs, MOVE_AFTER_MS) : pause.moveAtMs
    if (untilMs === undefined) return { reason: 'paused by its owner', moveAtMs, isFlexible }
    const reason = `paused by its owner until ${new Date(untilMs).toISOString().replace(/T(.{8}).*/, ' $1 UTC')}`
    return { reason, untilMs, ...(moveAtMs < untilMs && { moveAtMs, isFlexible }) }
  }

  get #conditionPause(): Pause | undefined {
    const { moveAfterMs, exemptsOwner } = this.#stored.offer
    const unmet = this.#watch?.pause(moveAfterMs ?? MOVE_AFTER_MS)
    if (!unmet) return undefined
    const exempts = exemptsOwner && this.#dependencies.owner?.()
    const scope = exempts && { exempts, reason: `${unmet.reason} for other members` }
    return { ...unmet, ...scope, isFlexible: moveAfterMs === undefined }
  }

  get isRetiring(): boolean {
    return this.#isRetiring
  }

  get evictions(): Eviction[] {
    return this.#stored.evictions?.filter(({ untilMs }) => untilMs > this.#dependencies.runtime.wallMs) ?? []
  }

  get refusal(): string | undefined {
    const isFull = this.limits.diskBytes !== undefined && (this.jobs?.diskBytes ?? 0) >= this.disk.jobsBytes
    const { pause } = this
    if (pause && !pause.exempts) return pause.reason
    if (this.#isRetiring) return 'its owner is taking it out of the grid'
    if (this.jobs?.isDiskFull?.()) return "the node's disk is full"
    return isFull ? 'the disk space that it lends is used up' : undefined
  }

  get lentMs(): number {
    return this.#watch?.lentMs ?? Infinity
  }

  get curfew(): Curfew | undefined {
    if (!this.#watch) return undefined
    const isForeseeable = this.#watch.condition.usesOnlyClock && !this.#conditionPause
    // A running daemon notices the end of the hours first.
    const inMs = Math.min(this.#watch.lentMs + SAMPLE_MS, isForeseeable ? Infinity : UNWATCHED_MS)
    return { inMs, exempts: this.#stored.offer.exemptsOwner ? this.#dependencies.owner?.() : undefined }
  }

  get storeBytesMax(): number {
    const { diskBytes = Infinity } = this.limits
    return Math.max(0, Math.min(Math.floor(diskBytes * STORE_SHARE), diskBytes - (this.jobs?.diskBytes ?? 0)))
  }

  get disk(): DiskShares {
    const { diskBytes = Infinity } = this.limits
    const storedBytes = this.store?.usedBytes ?? 0
    const shareBytes = Math.floor(diskBytes * STORE_SHARE)
    return {
      jobsBytes: diskBytes - Math.min(storedBytes, shareBytes),
      isStoreOver: storedBytes > shareBytes || diskBytes === 0,
    }
  }

  /** Returns the attributes to advertise. A pause appears as maintenance, which daemons of every release understand. */
  attributes(): Attributes {
    const { refusal, pause } = this
    if (refusal !== undefined) return { Maintenance: refusal }
    return pause?.exempts ? { OwnerOnly: pause.exempts, PausedForOthers: pause.reason } : {}
  }

  /** Stores and applies a change. If this throws, nothing changes. On a full disk, the change is stored later. */
  setOffer(change: OfferChange): Promise<LendingReport> {
    return this.#change((stored) => ({ ...stored, offer: changeOffer(stored.offer, change) }))
  }

  /** Suspends all jobs. They have a deadline to leave only if the request or the offer has `moveAfterMs`. */
  startPause({ forMs, moveAfterMs }: PauseRequest): Promise<LendingReport> {
    return this.#change(({ offer, evictions }) => {
      this.#requireIntact()
      const nowMs = Math.floor(this.#dependencies.runtime.wallMs)
      const untilMs = forMs === undefined ? undefined : nowMs + forMs
      const usualMs = offer.moveAfterMs === undefined ? NO_DEADLINE_MS : moveTimeOf(nowMs, untilMs, offer.moveAfterMs)
      this.#pausedAtMs = nowMs
      return {
        offer,
        evictions,
        pause: { untilMs, moveAtMs: moveAfterMs === undefined ? usualMs : nowMs + moveAfterMs },
      }
    })
  }

  /** Ends the owner's pause. The condition still applies. */
  endPause(): Promise<LendingReport> {
    return this.#change(({ offer, evictions }) => {
      this.#requireIntact()
      return { offer, evictions }
    })
  }

  /** Preempts a job, and keeps it off this machine for a while. Resolves once it is suspended. */
  evict(request: EvictionRequest): Promise<LendingReport> {
    return this.#change((stored) => {
      this.#requireIntact()
      const now = { running: this.jobs?.jobIds?.() ?? [], nowMs: Math.floor(this.#dependencies.runtime.wallMs) }
      return { ...stored, evictions: changeEvictions(this.evictions, request, now) }
    })
  }

  /** Starts or ends a pause in which all jobs must save and move at once. It is not stored. Never rejects. */
  async setDeparture(cause: DepartureCause, isOn: boolean): Promise<void> {
    if (isOn === this.#departures.has(cause)) return
    if (isOn) this.#departures.add(cause)
    else this.#departures.delete(cause)
    await this.check()
  }

  /** Starts or stops moving jobs away for `roost leave`. It is not stored. Never rejects. */
  async setRetiring(isOn: boolean): Promise<void> {
    if (isOn === this.#isRetiring) return
    this.#isRetiring = isOn
    await this.#mutex
      .run(() => this.#apply())
      .catch((error: unknown) => this.#dependencies.log.warn({ error }, 'failed to apply the offer'))
  }

  /** Samples the condition, applies the start or end of a pause, and stores an unsaved change. */
  check(): Promise<void> {
    return this.#mutex
      .run(async () => {
        await this.#saveAgain()
        await this.#watch?.sample(this.jobs, this.#stored.offer.resumeAfterMs ?? RESUME_AFTER_MS)
        if (this.pause?.reason === this.#appliedPause) this.#schedule()
        else await this.#apply()
      })
      .catch((error: unknown) => this.#dependencies.log.warn({ error }, 'failed to apply the offer'))
  }

  report(): LendingReport {
    const { exemptsOwner, ...offer } = this.#stored.offer
    const { pause, evictions, jobs, store } = this
    const { moveAfterMs = MOVE_AFTER_MS, resumeAfterMs = RESUME_AFTER_MS, diskBytes = Infinity } = offer
    const { blocks, bsize } = statfsSync(dirname(this.#dependencies.path))
    const measured = { used: (jobs?.diskBytes ?? 0) + (store?.usedBytes ?? 0), enforcedBy: 'metering' }
    const disk = { lent: Math.min(diskBytes, blocks * bsize), total: blocks * bsize }
    const resources = { ...jobs?.resources(), disk: { ...disk, ...(diskBytes < Infinity && measured) } }
    return {
      offer: { ...offer, moveAfterMs, resumeAfterMs },
      isFlexible: offer.moveAfterMs === undefined,
      ...(exemptsOwner && { exemptsOwner }),
      ...(evictions.length > 0 && { evictions }),
      resources,
      storeBytes: Math.min(store?.capacityBytes ?? 0, Math.floor(diskBytes * STORE_SHARE)),
      ...(pause && { pause }),
      ...(!pause && this.refusal !== undefined && { refusal: this.refusal }),
      guestPriority: jobs?.guestPriority,
      suspendedCount: jobs?.suspendedCount ?? 0,
      readings: this.#watch?.readings ?? {},
      warnings: this.#warnings(resources),
    }
  }

  #warnings(resources: LendingReport['resources']): string[] {
    const { cores, memoryBytes: memory, gpus, diskBytes: disk } = this.limits
    const limits: Readonly<Record<string, number | undefined>> = { cores, memory, gpus, disk }
    const warnings = Object.entries(resources)
      .filter(([name, { total }]) => (limits[name] ?? 0) > total)
      .map(([name]) => `--${name} is more than this machine has to lend`)
    if (this.#isUnsaved)
      warnings.push(
        'the disk is full, so the last change is in force but not saved; it is lost if the daemon restarts before you free some space',
      )
    if (this.jobs?.isDiskFull?.() && (this.jobs.suspendedCount > 0 || this.jobs.unmovedResultsCount))
      warnings.push('jobs that must leave are stopped, but may keep their files and not move until you free a few MiB')
    if (this.disk.isStoreOver && this.store?.usedBytes)
      warnings.push('the file store is over its limit; it gives up its trash, and keeps other data until nodes take it')
    if (this.jobs?.unmovedResultsCount)
      warnings.push(
        `no other machine takes the results that exceed --disk (units: ${this.jobs.unmovedResultsCount}); raise it or start a machine with room, or they are deleted after 24 hours`,
      )
    if (this.jobs?.lostResultsCount)
      warnings.push(
        `--disk deleted results that may have no backup (units: ${this.jobs.lostResultsCount}); the daemon's log lists them`,
      )
    if (!this.pause && this.refusal !== undefined) warnings.push(`this machine accepts no jobs: ${this.refusal}`)
    if (this.#watch?.failure) warnings.push(`--when cannot be evaluated: ${this.#watch.failure}`)
    return [...warnings, ...(this.#watch?.condition.warnings ?? [])]
  }

  #change(changed: (stored: StoredOffer) => StoredOffer): Promise<LendingReport> {
    return this.#mutex.run(async () => {
      const stored = changed(this.#stored)
      const watch = await this.#watchFor(stored.offer.when)
      await this.#save(stored)
      if (this.#isUnsaved) this.#dependencies.log.warn({}, 'the disk is too full to save the offer; will retry')
      this.#stored = stored
      this.#watch = watch
      this.#isDamaged = false
      await this.#apply()
      return this.report()
    })
  }

  /** Tolerates a full disk, because a job that has filled it must not keep the owner from taking the machine back. */
  async #save(stored: StoredOffer): Promise<void> {
    try {
      await offerFile(this.#dependencies.path).write(stored)
      this.#isUnsaved = false
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'DISK_FULL') throw thrown
      this.#isUnsaved = true
    }
  }

  async #saveAgain(): Promise<void> {
    if (!this.#isUnsaved) return
    await this.#save(this.#stored).catch((error: unknown) =>
      this.#dependencies.log.warn({ error }, 'failed to save the offer'),
    )
  }

  async #watchFor(when: string | undefined): Promise<ConditionWatch | undefined> {
    if (when === undefined) return undefined
    if (when === this.#stored.offer.when) return this.#watch
    const watch = new ConditionWatch(parseCondition(when), this.#dependencies.runtime)
    await watch.sample(this.jobs, 0)
    return watch
  }

  async #apply(): Promise<void> {
    if (!this.#announce) return
    this.#appliedPause = this.pause?.reason
    this.#dependencies.log.info({ ...this.limits }, `this machine is ${this.#appliedPause ?? 'lending'}`)
    this.#schedule()
    this.#announce()
    await this.jobs?.apply()
  }

  #schedule(): void {
    clearTimeout(this.#timer)
    if (!this.#announce || (!this.#watch && this.#appliedPause === undefined && !this.#isUnsaved)) return
    const leftMs = this.#pauseLeftMs
    this.#timer = setTimeout(() => void this.check(), leftMs > 0 ? Math.min(leftMs, SAMPLE_MS) : SAMPLE_MS).unref()
  }

  get #pauseLeftMs(): number {
    return (this.#stored.pause?.untilMs ?? Infinity) - this.#dependencies.runtime.wallMs
  }

  #requireIntact(): void {
    if (this.#isDamaged)
      throw new RoostError('CONFLICT', `this machine is paused because ${this.#dependencies.path} cannot be read`, {
        hint: 'set the limits again with `roost node offer`, or lend everything with `roost node offer --reset`',
      })
  }
}

/** Returns when jobs are moved: after `waitMs`, or at once if the pause is known to last longer than that. */
function moveTimeOf(fromMs: number, untilMs: number | undefined, waitMs: number): number {
  return untilMs !== undefined && untilMs > fromMs + waitMs ? fromMs : fromMs + waitMs
}
