import { asRoostError, KeyedMutex, Semaphore, type PeerId, type ReportFailure } from '../../../overlay/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import type { InputFiles } from '../../data/store/index.ts'
import { isFinal, SECRETS_INPUT, type JobId, type JobView } from '../../protocol/index.ts'

/** The first and the longest wait before the grid is asked about a job that has not ended as far as this node knows. */
const ASK_MS_MIN = 15_000
const ASK_MS_MAX = 3_600_000
/** Without the job's log, secrets are asked about this often, as long as that takes no more than ten questions a second. */
const SECRETS_ASK_MS = { least: 30_000, perJob: 100 } as const
const ASKING_COUNT_MAX = 8
/** How long a copy stays although the log does not name this node. The controller may be about to log it. */
const UNNAMED_MS = 10 * 60_000
/** How old a copy must be to go when no node knows its job: if all nodes are up, and if those that know it may be down. */
const ORPHAN_MS = { allUp: 24 * 3_600_000, someDown: 30 * 24 * 3_600_000 } as const

type JobFacts = Pick<JobView, 'state' | 'controller'> & { readonly keepers?: readonly PeerId[] | undefined }
type KnownJob = JobFacts & Pick<JobView, 'inputs'>

interface Dependencies {
  readonly self: PeerId
  readonly inputs: InputFiles
  /** Lists the jobs that have pinned a folder here, with the Unix time of each pin. */
  readonly pins: () => Promise<ReadonlyMap<JobId, number>>
  readonly discardFolder: (jobId: JobId) => Promise<void>
  /** Returns a job that this node controls. */
  readonly controlled: (jobId: JobId) => KnownJob | undefined
  /** Returns a job from a replica of its log on this node. */
  readonly logged: (jobId: JobId) => KnownJob | undefined
  /** Returns whether this node has a replica of an origin's log, however far behind. */
  readonly replicates: (origin: PeerId) => boolean
  /** Asks a job's controller. */
  readonly look: (jobId: JobId) => Promise<JobFacts>
  readonly isAnyNodeDown: () => boolean
  readonly clock: { readonly nowMs: number; readonly wallMs: number }
}

interface Held {
  /** When the copy was stored, in Unix time. */
  readonly storedAtMs: number
  /** When it was last stored or confirmed, or found after a start. */
  readonly notedMs: number
  mayHaveSecrets: boolean
  /** When the job was last asked about, and how long the wait for the next time is. */
  ask?: { readonly atMs: number; readonly waitMs: number }
}

/**
 * A copy is `needed`, or its job has `ended`, or it is `surplus`: no rerun will read its files here. If the log has
 * `released` this node, it may no longer be allowed to read the job, so not even the folder stays for later jobs.
 */
type Verdict = 'needed' | 'ended' | 'surplus' | 'released'

/**
 * Knows the unfinished jobs whose inputs this node stores, and lets go of them. Secrets go when a job ends. On a replica of
 * its log, input files stay as long as the log, for a rerun. The sweep looks only at what is on disk and at each job's state,
 * so it does not matter whether this node was up when the job ended.
 */
export class InputSweep {
  readonly #dependencies: Dependencies
  readonly #held = new Map<JobId, Held>()
  readonly #mutex = new KeyedMutex()
  #isLoaded = false

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Finds what an earlier run of the daemon has stored. */
  async load(): Promise<void> {
    const { inputs, pins, clock } = this.#dependencies
    for (const [jobId, storedAtMs] of [...(await pins()), ...(await inputs.list())])
      if (!this.#held.has(jobId)) this.#held.set(jobId, { storedAtMs, notedMs: clock.nowMs, mayHaveSecrets: true })
    this.#isLoaded = true
  }

  /** Records that this node has just stored or confirmed a copy. */
  note({ id, inputs }: Pick<JobView, 'id' | 'inputs'>): void {
    const { wallMs: storedAtMs, nowMs: notedMs } = this.#dependencies.clock
    this.#held.set(id, { storedAtMs, notedMs, mayHaveSecrets: hasSecrets(inputs) })
  }

  /** Stores a job's files, during which none of them is deleted. */
  whileStoring(job: Pick<JobView, 'id' | 'inputs'>, store: () => Promise<void>): Promise<void> {
    return this.#mutex.run(job.id, () => store().finally(() => this.note(job)))
  }

  /** The jobs whose inputs may be stored here, and that are not known to have ended. */
  get jobIds(): JobId[] {
    return [...this.#held.keys()]
  }

  /** Returns whether a job may still need its inputs from this node. A job that is unknown here has not ended. */
  isNeeded(jobId: JobId): boolean {
    const { self, controlled, logged } = this.#dependencies
    const job = controlled(jobId) ?? logged(jobId)
    if (job && isFinal(job.state)) return false
    return !this.#isLoaded || this.#held.has(jobId) || job?.keepers?.includes(self) === true
  }

  async run(fail: ReportFailure): Promise<void> {
    if (!this.#isLoaded) await this.load()
    const [semaphore, slice] = [new Semaphore(ASKING_COUNT_MAX), new TimeSlice()]
    const visit = async (jobId: JobId, held: Held): Promise<void> => {
      if (slice.isOver) await slice.next()
      await this.#visit(jobId, held).catch(fail)
    }
    await Promise.all([...this.#held].map(([jobId, held]) => semaphore.run(() => visit(jobId, held))))
  }

  async #visit(jobId: JobId, held: Held): Promise<void> {
    const { inputs, discardFolder } = this.#dependencies
    const verdict = await this.#judge(jobId, held)
    if (verdict === 'needed') return
    await this.#mutex.run(jobId, async () => {
      // Another copy may have arrived since the controller answered.
      if (this.#held.get(jobId) !== held) return
      if (verdict === 'released') await discardFolder(jobId)
      if (verdict !== 'ended') await inputs.removeFiles(jobId)
      else if (held.mayHaveSecrets) await inputs.removeSecrets(jobId)
      if (this.#held.get(jobId) === held) this.#held.delete(jobId)
    })
  }

  /** Prefers the controller's answer to this node's log, because a leader may overwrite an append that it saw fail. */
  async #judge(jobId: JobId, held: Held): Promise<Verdict> {
    const { controlled, logged, look, isAnyNodeDown, clock } = this.#dependencies
    const own = controlled(jobId)
    if (own) return this.#verdictOn(own, held)
    const isUrgent = held.mayHaveSecrets && !logged(jobId)
    const urgentMs = Math.max(SECRETS_ASK_MS.least, this.#held.size * SECRETS_ASK_MS.perJob)
    const isDue = this.#isDue(held, isUrgent ? urgentMs : ASK_MS_MAX)
    // Reading a replica's log costs too much to do it for every waiting job in every run.
    if (!isDue && !held.mayHaveSecrets) return 'needed'
    const job = logged(jobId)
    if (job) held.mayHaveSecrets = hasSecrets(job.inputs)
    const byLog = job && this.#verdictOn(job, held)
    if (byLog === 'ended' && !held.mayHaveSecrets) return byLog
    // A job in a local log needs asking only in case that no longer grows.
    const isWorthAsking = byLog === 'ended' || (isDue && (byLog !== 'needed' || held.ask?.waitMs === ASK_MS_MAX))
    if (!isWorthAsking) return 'needed'
    try {
      return this.#verdictOn(await look(jobId), held)
    } catch (thrown) {
      if (job) return byLog === 'ended' ? byLog : 'needed'
      const isOld = clock.wallMs - held.storedAtMs > (isAnyNodeDown() ? ORPHAN_MS.someDown : ORPHAN_MS.allUp)
      return asRoostError(thrown).code === 'JOB_NOT_FOUND' && isOld ? 'surplus' : 'needed'
    }
  }

  #verdictOn({ state, controller: origin, keepers }: JobFacts, { notedMs }: Held): Verdict {
    const { self, replicates, clock } = this.#dependencies
    const isNamed = origin === self || (keepers?.includes(self) ?? true)
    if (isFinal(state)) return origin === self || replicates(origin) ? 'ended' : 'surplus'
    return isNamed || clock.nowMs - notedMs < UNNAMED_MS ? 'needed' : 'released'
  }

  /** Backs off for each job. */
  #isDue(held: Held, waitMsMax: number): boolean {
    const { nowMs } = this.#dependencies.clock
    const { atMs, waitMs } = held.ask ?? { atMs: held.notedMs, waitMs: ASK_MS_MIN }
    if (nowMs < atMs + waitMs) return false
    held.ask = { atMs: nowMs, waitMs: Math.min(2 * (nowMs - atMs), waitMsMax) }
    return true
  }
}

function hasSecrets(inputs: JobView['inputs']): boolean {
  return inputs.some(({ name }) => name === SECRETS_INPUT)
}
