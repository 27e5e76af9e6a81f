import { open } from 'node:fs/promises'
import { setTimeout as pause } from 'node:timers/promises'
import type { Log } from '../../../overlay/contract/index.ts'
import { asRoostError, BoundedMap, RoostError, type PeerId } from '../../../overlay/index.ts'
import { DOWNLOAD_OPTIONS, downloadFrom, type FetchSaved, type FileSource } from '../../execution/index.ts'
import {
  savedUnits,
  unitIdOf,
  VerifiedSubmission,
  type CheckStatement,
  type JobId,
  type JobView,
  type SavedState,
  type UnitId,
  type UnitOrder,
  ownsJobsOf,
} from '../../protocol/index.ts'
import type { CheckpointFiles, SavedUnit } from '../../data/store/index.ts'
import { decodeStatement, encodeStatement, savedSandboxSchema, type SavedSandbox } from '../http/index.ts'
import { fileAnswer, type ControllerClient, type RemoteJobs, type WantedPart } from '../peers/index.ts'
import { downloadArchive, peerArchive, RELAY_POLL_MS, relayArchive, type RelayedArchive } from './archive-transfer.ts'

/** How long a unit keeps trying to fetch its checkpoint, since the replicas may be restarting. */
const FETCH_MS_MAX = 10 * 60_000
const FETCH_AGAIN_MS = 2_000
/** How long the checkpoints of an unsuccessful job are kept, so that another job can resume from them. */
const PAST_MS = 7 * 86_400_000
/** How long the next replica waits for the worker's request to reach this one too. */
const RELAY_WAIT_MS = 1_500
/** How long another replica gets to say whether it has an archive. */
const PROBE_MS = 5_000
/** How many archives can be passed on. An older one is read from its worker. */
const RELAYED_COUNT_MAX = 1_000

/** Errors after which fetching another job's checkpoint can never succeed. */
const PERMANENT_CODES: ReadonlySet<string> = new Set(['DENIED', 'JOB_NOT_FOUND', 'RECORD_NOT_FOUND'])

export interface CheckpointsDependencies {
  readonly self: PeerId
  readonly files: CheckpointFiles
  readonly controllers: ControllerClient
  /** Returns a job that this node controls or whose log it replicates. */
  readonly view: (jobId: JobId) => JobView | undefined
  readonly replicasOf: (origin: PeerId) => readonly PeerId[]
  readonly remoteJobs: Pick<RemoteJobs, 'look'>
  readonly check: CheckStatement
  readonly log: Log
  /** Returns the Unix time in milliseconds. */
  readonly wallMs: () => number
}

/**
 * Stores and serves checkpoints on the replicas of a job's log. A replica fetches each sandbox archive from the node
 * that runs the unit (see `archive-transfer.ts`) and serves it to the node that runs the unit next. A replica that joins
 * later fetches it from the others. The job's log determines which nodes are authorised.
 */
export class Checkpoints {
  readonly #dependencies: CheckpointsDependencies
  readonly #relayed = new BoundedMap<string, RelayedArchive>(RELAYED_COUNT_MAX)

  constructor(dependencies: CheckpointsDependencies) {
    this.#dependencies = dependencies
  }

  /** Fetches a sandbox archive from the node that runs the unit, and stores it. This node must have the job's log. */
  async take(jobId: JobId, unit: SavedSandbox, peer: PeerId | undefined): Promise<void> {
    const { controllers, files } = this.#dependencies
    if (unit.isLogged) return this.#takeLogged({ jobId, checkpoint: unit.checkpoint, place: unit.place }, peer)
    const { node, unitId } = savedUnits(this.#requireView(jobId))[unit.place] ?? {}
    if (peer === undefined || node !== peer || unitId !== unit.unitId)
      throw new RoostError(
        'DENIED',
        `the caller does not run unit ${unit.unitId} at position ${unit.place} of job ${jobId}`,
      )
    const { checkpoint, bytes, sha256, relay, next } = unit
    const route = `/units/${unitId}/checkpoints/${checkpoint}`
    const label = `checkpoint ${checkpoint} of unit ${unitId}`
    const sourceAt = (source: PeerId): FileSource =>
      peerArchive({ label, name: label, sha256 }, (init) =>
        controllers.ask(source, source === peer ? route : `${route}?relayed=true`, init),
      )
    const archive: RelayedArchive = { next, bytes, sha256, isArriving: true }
    if (next !== undefined) this.#relayed.renew(`${unitId}/${checkpoint}`, archive)
    try {
      await this.keep(jobId, unit, (path) => {
        archive.path = path
        return downloadArchive({ worker: peer, relay, bytes, sourceAt }, path, AbortSignal.timeout(TAKE_MS_MAX))
      })
      if (next !== undefined) archive.path = (await files.find({ jobId, ...unit })).path
    } finally {
      archive.isArriving = false
    }
  }

  /** Gives this node and other replicas of a job's log the archives that it retains, the newest first. */
  async copyAgain(job: JobView, replicas: readonly PeerId[]): Promise<void> {
    const { self, files, controllers } = this.#dependencies
    const { id: jobId, checkpoints } = job
    for (const { number: checkpoint, attempt, unitsCount, snapshots } of checkpoints?.kept.toReversed() ?? [])
      for (let place = 0; place < unitsCount && !snapshots; place++) {
        await this.#fetchAsReplica(job, { jobId, checkpoint, place }, [])
        const { bytes, sha256 } = await files.find({ jobId, checkpoint, place })
        const unitId = unitIdOf(jobId, attempt, place)
        const body = JSON.stringify({ unitId, checkpoint, place, bytes, sha256, isLogged: true } satisfies SavedSandbox)
        const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
        for (const node of replicas.filter((one) => one !== self)) {
          const signal = AbortSignal.timeout(TAKE_MS_MAX)
          const response = await controllers.ask(node, `/jobs/${jobId}/checkpoints`, { ...init, signal })
          await response.body?.cancel()
        }
      }
  }

  async #takeLogged(unit: SavedUnit, peer: PeerId | undefined): Promise<void> {
    const view = this.#requireView(unit.jobId)
    const isLogged = view.checkpoints?.kept.some(
      ({ number, unitsCount }) => number === unit.checkpoint && unit.place < unitsCount,
    )
    if (peer === undefined || !isLogged || !this.#dependencies.replicasOf(view.controller).includes(peer))
      throw new RoostError('DENIED', `only the replicas of job ${unit.jobId} may pass on the checkpoints in its log`)
    await this.#fetchAsReplica(view, unit, [peer])
  }

  /** Stores an archive from the first replica that has it, starting with those in `first`, unless it is here already. */
  async #fetchAsReplica({ controller: origin }: JobView, unit: SavedUnit, first: readonly PeerId[]): Promise<void> {
    const { self, files, controllers, replicasOf } = this.#dependencies
    // The only error is that the archive is missing.
    if (await files.find(unit).catch(() => undefined)) return
    const label = `checkpoint ${unit.checkpoint} of job ${unit.jobId}`
    const route = `/jobs/${unit.jobId}/checkpoints/${unit.checkpoint}/${unit.place}`
    let failure: unknown = new RoostError('RECORD_NOT_FOUND', `no replica of the job log has ${label}`)
    for (const node of new Set([...first, ...replicasOf(origin)].filter((one) => one !== self)))
      try {
        const { headers, body } = await controllers.ask(node, route, { signal: AbortSignal.timeout(PROBE_MS) })
        await body?.cancel()
        const { bytes, sha256 } = savedSandboxSchema.pick({ bytes: true, sha256: true }).parse({
          bytes: Number(headers.get('content-length') ?? NaN),
          sha256: headers.get('etag')?.slice(1, -1),
        })
        const source = peerArchive({ label, name: label, sha256 }, (init) => controllers.ask(node, route, init))
        const options = { ...DOWNLOAD_OPTIONS, bytesMax: bytes }
        return await files.keep(unit, { bytes, sha256 }, (path) =>
          downloadFrom(source, path, AbortSignal.timeout(TAKE_MS_MAX), options),
        )
      } catch (thrown) {
        failure = thrown
      }
    throw failure
  }

  /** Passes an archive on to the replica that its worker has named as the next. */
  async relay(unitId: UnitId, checkpoint: number, part: WantedPart, peer: PeerId | undefined): Promise<Response> {
    for (let waitedMs = 0; waitedMs < RELAY_WAIT_MS; waitedMs += RELAY_POLL_MS) {
      const archive = this.#relayed.get(`${unitId}/${checkpoint}`)
      if (archive && archive.next === peer) return relayArchive(archive, part)
      await pause(RELAY_POLL_MS)
    }
    throw new RoostError('DENIED', `this node does not pass checkpoint ${checkpoint} of unit ${unitId} to the caller`)
  }

  /** Serves a stored sandbox archive to a node that currently runs the job, or replicates its log. */
  async kept(unit: SavedUnit, part: WantedPart, peer: PeerId | undefined): Promise<Response> {
    const view = this.#requireView(unit.jobId)
    const allowed = [...view.units.map(({ node }) => node), ...this.#dependencies.replicasOf(view.controller)]
    if (peer === undefined || !allowed.includes(peer))
      throw new RoostError('DENIED', 'only the nodes that run a job or store its log may fetch its checkpoints')
    return this.#answer(unit, part)
  }

  /** Serves a stored sandbox archive to another job of the same owner, whose signed submission names the checkpoint. */
  async past(unit: SavedUnit, statement: Uint8Array, part: WantedPart): Promise<Response> {
    const later = VerifiedSubmission.verify(decodeStatement(statement), this.#dependencies.check)
    const { submission } = later
    const { job, checkpoint } = submission.description.checkpoint?.from ?? {}
    const isAsked = job === unit.jobId && checkpoint === unit.checkpoint
    if (!isAsked || !ownsJobsOf(later, this.#requireView(unit.jobId).owner))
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

  /** Tries each checkpoint replica once. Returns undefined on success, or else the reasons for failure. */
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
        // `DENIED` is temporary for a job's own checkpoint, because the replica may not have seen the placement yet.
        const { cause } = thrown as Error
        if (!order.saved && asRoostError(cause).code === 'DENIED') throw cause
        reasons.push(asRoostError(thrown).message)
      }
    return reasons.join('; ')
  }

  /** Asks another job's controller for the replicas of the checkpoint that this unit starts from. */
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
    const source = peerArchive({ label, name: label, isTaggedByHash: true }, (init) => {
      if (replica !== self) return controllers.ask(replica, route, { ...init, ...(body && { method: 'POST', body }) })
      return body ? this.past(unit, body, init.headers) : this.#answer(unit, init.headers)
    })
    await downloadFrom(source, path, signal)
  }

  /** Removes the checkpoints of successful jobs, and of other jobs that ended more than `PAST_MS` ago. */
  async collectGarbage(): Promise<void> {
    const { files, view, wallMs } = this.#dependencies
    for (const jobId of await files.jobs()) {
      const { state, endedAtMs = Infinity } = view(jobId) ?? {}
      if (state === 'done' || wallMs() - endedAtMs > PAST_MS) await files.remove(jobId)
    }
  }

  /** Stores an archive produced by `write`, and removes archives older than the job's oldest retained checkpoint. */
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

/** Timeout for replicating an archive. A copy that takes more than a week would be too late to be useful. */
const TAKE_MS_MAX = 7 * 86_400_000
