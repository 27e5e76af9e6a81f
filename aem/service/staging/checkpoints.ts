import { open } from 'node:fs/promises'
import type { Log } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, type CallEnv, type PeerId } from '../../../overlay/index.ts'
import { DOWNLOAD_OPTIONS, downloadFrom, type FetchSaved } from '../../execution/index.ts'
import {
  savedUnits,
  VerifiedSubmission,
  type CheckStatement,
  type JobId,
  type JobView,
  type SavedState,
  type UnitOrder,
} from '../../protocol/index.ts'
import type { CheckpointFiles, SavedUnit } from '../../store/index.ts'
import { decodeStatement, encodeStatement, type SavedSandbox } from '../http/index.ts'
import { fileAnswer, peerFile, type ControllerClient, type RemoteJobs, type WantedPart } from '../peers/index.ts'

/** How long a unit looks for the sandbox that it begins with: those who keep it may be restarting. */
const FETCH_MS_MAX = 10 * 60_000
const FETCH_AGAIN_MS = 2_000
/** How long one can go on with a job that has ended, and not well. */
const PAST_MS = 7 * 86_400_000
/** How often it is looked whose checkpoints nobody needs any more. */
const MAINTENANCE_MS = 60_000

/** Reasons for which another job's checkpoint will never come. */
const PERMANENT_CODES: ReadonlySet<string> = new Set(['DENIED', 'JOB_NOT_FOUND', 'RECORD_NOT_FOUND'])

export interface CheckpointsDependencies {
  readonly self: PeerId
  readonly files: CheckpointFiles
  readonly controllers: ControllerClient
  /** A job as this node knows it that controls it, or keeps its log for others. */
  readonly view: (jobId: JobId) => JobView | undefined
  readonly remoteJobs: Pick<RemoteJobs, 'look'>
  readonly check: CheckStatement
  readonly log: Log
  /** Unix time. */
  readonly wallMs: () => number
}

/**
 * Sandboxes that are kept for jobs, by those who keep their logs: from the nodes that ran their units (`sandbox-copies.ts`) to those that run them next. Who these are stands in the logs.
 */
export class Checkpoints {
  readonly #dependencies: CheckpointsDependencies

  constructor(dependencies: CheckpointsDependencies) {
    this.#dependencies = dependencies
  }

  /** Fetches and keeps a sandbox of a job whose log this node has, from the node that runs that unit. */
  async take(jobId: JobId, unit: SavedSandbox, peer: PeerId | undefined): Promise<void> {
    const { controllers } = this.#dependencies
    const { node, unitId } = savedUnits(this.#requireView(jobId))[unit.place] ?? {}
    if (peer === undefined || node !== peer || unitId !== unit.unitId)
      throw new RoostError(
        'DENIED',
        `the caller does not run unit ${unit.unitId} at position ${unit.place} of job ${jobId}`,
      )
    const path = `/units/${unit.unitId}/checkpoints/${unit.checkpoint}`
    const label = `checkpoint ${unit.checkpoint} of unit ${unit.unitId}`
    const source = peerFile({ label, name: label, sha256: unit.sha256 }, (init) => controllers.ask(peer, path, init))
    const options = { ...DOWNLOAD_OPTIONS, bytesMax: unit.bytes }
    await this.keep(jobId, unit, (file) => downloadFrom(source, file, AbortSignal.timeout(TAKE_MS_MAX), options))
  }

  /** What is kept of a job here, for the nodes that run it now. */
  async kept(unit: SavedUnit, part: WantedPart, peer: PeerId | undefined): Promise<Response> {
    const view = this.#requireView(unit.jobId)
    if (peer === undefined || !view.units.some(({ node }) => node === peer))
      throw new RoostError('DENIED', 'only the nodes that run a job may fetch its checkpoints')
    return this.#answer(unit, part)
  }

  /** The same for another job of its owner that goes on with it, and whose `statement` says so. */
  async past(unit: SavedUnit, statement: Uint8Array, part: WantedPart): Promise<Response> {
    const { owner, submission } = VerifiedSubmission.verify(decodeStatement(statement), this.#dependencies.check)
    const { job, checkpoint } = submission.description.checkpoint?.from ?? {}
    const isAsked = job === unit.jobId && checkpoint === unit.checkpoint
    if (!isAsked || this.#requireView(unit.jobId).owner !== owner)
      throw new RoostError(
        'DENIED',
        `a checkpoint of job ${unit.jobId} is available only to its owner's jobs that name it`,
      )
    return this.#answer(unit, part)
  }

  async #answer(unit: SavedUnit, part: WantedPart): Promise<Response> {
    const { path, sha256 } = await this.#dependencies.files.find(unit)
    return fileAnswer(await open(path), part, sha256)
  }

  readonly fetch: FetchSaved = async (order, path, signal) => {
    const giveUpMs = performance.now() + FETCH_MS_MAX
    for (;;) {
      const reason = await this.#tryFetch(order, path, signal).catch((thrown: unknown) => {
        const { code, message } = asRoostError(thrown)
        if (PERMANENT_CODES.has(code)) throw thrown
        return message
      })
      if (reason === undefined) return
      signal.throwIfAborted()
      if (performance.now() > giveUpMs)
        throw new RoostError('UNIT_FAILED', `cannot fetch the checkpoint from any replica: ${reason}`)
      await new Promise((resolve) => setTimeout(resolve, FETCH_AGAIN_MS))
    }
  }

  /** Asks each keeper once; or says why there is nothing yet. */
  async #tryFetch(order: UnitOrder, path: string, signal: AbortSignal): Promise<string | undefined> {
    const reasons: string[] = []
    const { keepers: replicas, ...unit } = order.saved
      ? { jobId: order.jobId, ...order.saved }
      : await this.#checkpointOfOtherJob(order)
    for (const replica of replicas)
      try {
        await this.#fetchFrom(replica, { ...unit, place: order.index }, order, path, signal)
        return undefined
      } catch (thrown) {
        // That a node runs its own job is known everywhere a moment later.
        const { cause } = thrown as Error
        if (!order.saved && asRoostError(cause).code === 'DENIED') throw cause
        reasons.push(asRoostError(thrown).message)
      }
    return reasons.join('; ')
  }

  /** That of another job, whose controller knows who keeps it. */
  async #checkpointOfOtherJob({ checkpoint }: UnitOrder): Promise<SavedState & { readonly jobId: JobId }> {
    const { job, checkpoint: number } = checkpoint!.from!
    const { checkpoints } = await this.#dependencies.remoteJobs.look(job)
    const kept = checkpoints?.kept.find((one) => one.number === number)
    if (!kept) throw new RoostError('RECORD_NOT_FOUND', `job ${job} no longer has checkpoint ${number}`)
    return { jobId: job, checkpoint: number, keepers: kept.keepers }
  }

  async #fetchFrom(
    replica: PeerId,
    unit: SavedUnit,
    { saved, statement }: UnitOrder,
    path: string,
    signal: AbortSignal,
  ): Promise<void> {
    const { self, controllers } = this.#dependencies
    const { jobId, checkpoint, place } = unit
    const label = `checkpoint ${checkpoint} of job ${jobId}`
    const route = `/jobs/${jobId}/checkpoints/${checkpoint}/${place}`
    const body = saved ? undefined : encodeStatement(statement!)
    const source = peerFile({ label, name: label, isTaggedByHash: true }, (init) => {
      if (replica !== self) return controllers.ask(replica, route, { ...init, ...(body && { method: 'POST', body }) })
      return body ? this.past(unit, body, init.headers) : this.#answer(unit, init.headers)
    })
    await downloadFrom(source, path, signal)
  }

  /** Removes now and then what is kept of jobs that are done, and of others that have ended long ago. */
  async collectGarbage({ sleep }: Pick<CallEnv<never, never>, 'sleep'>): Promise<void> {
    const { files, view, log, wallMs } = this.#dependencies
    for (;;) {
      await sleep(MAINTENANCE_MS)
      try {
        for (const jobId of await files.jobs()) {
          const { state, endedAtMs = Infinity } = view(jobId) ?? {}
          if (state === 'done' || wallMs() - endedAtMs > PAST_MS) await files.remove(jobId)
        }
      } catch (error) {
        log.warn({ error }, 'failed to remove checkpoints of finished jobs')
      }
    }
  }

  /** Keeps one where `write` puts it, and no longer what is older than the oldest that the job can begin with. */
  async keep(jobId: JobId, unit: SavedSandbox, write: (path: string) => Promise<void>): Promise<void> {
    const { files, view } = this.#dependencies
    const [oldest] = view(jobId)?.checkpoints?.kept ?? []
    if (oldest) await files.removeBefore(jobId, oldest.number)
    await files.keep({ jobId, ...unit }, unit, write)
  }

  #requireView(jobId: JobId): JobView {
    const view = this.#dependencies.view(jobId)
    if (view === undefined) throw new RoostError('JOB_NOT_FOUND', `this node does not store job ${jobId}`)
    return view
  }
}

/** A week: what is slower is not there when it is needed. */
const TAKE_MS_MAX = 7 * 86_400_000
