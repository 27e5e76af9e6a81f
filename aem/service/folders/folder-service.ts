import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { startTask, type Repeating } from '../../../lib/common/index.ts'
import type { Caller } from '../../../overlay/contract/index.ts'
import { BoundedSet, free, RoostError, type PeerId, type Plain } from '../../../overlay/index.ts'
import type { FolderAccess, SharedFileSystems } from '../../execution/index.ts'
import { UNCUT_BYTES_MAX, type Missing, type TransferProgress } from '../../data/folders/index.ts'
import {
  isFinal,
  malformedJob,
  type VerifiedSubmission,
  type CheckStatement,
  type JobId,
  type JobView,
  type LogGroups,
  type Snapshot,
  submittedIdOf,
} from '../../protocol/index.ts'
import { folderNotStored, FolderStore, snapshotKey } from '../../data/store/index.ts'
import { decodeStatement } from '../http/index.ts'
import {
  AbsentHolders,
  indicatesLeaderChange,
  LEADER_RETRY_MS,
  LEADER_WAIT_MS_MAX,
  type ControllerClient,
} from '../peers/index.ts'
import { readChunkMessage, type ChunkMessage } from './chunk-message.ts'
import { FolderFetcher } from './fetcher.ts'
import { plannedJobOf, verifyPermit, type Permit } from './permit.ts'
import { openInputChunks, type InputChunks } from './input-chunks.ts'
import { FolderPrefetch, type PrefetchDependencies } from './prefetch.ts'
import { SnapshotRelay, type WantedChunks } from './relay.ts'
import { ReplicaChoice } from './replica-choice.ts'
import { FolderReplication } from './replication.ts'
import { ResultChunks } from './result-chunks.ts'

/** Garbage is collected this long after a use, and otherwise once per `IDLE_COLLECTION_MS`. */
const COLLECTION_MS = 10 * 60_000
const IDLE_COLLECTION_MS = 6 * 3_600_000
/** How often a snapshot that is being copied into a sandbox is marked as used. */
const TOUCH_MS = 60_000
/** How long a replication request waits before it reports progress instead. */
const PROGRESS_MS = 500
/** How many large uploads are remembered between their manifest and their first content. */
const UPLOADS_COUNT_MAX = 1_000

interface Dependencies extends PrefetchDependencies {
  readonly bytesMax: number
  readonly shared: SharedFileSystems
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly check: CheckStatement
  /** Returns a job that this node controls or replicates. */
  readonly view: (jobId: JobId) => JobView | undefined
  /** Verifies the submission of such a job. */
  readonly submissionOf: (jobId: JobId) => Promise<VerifiedSubmission>
  readonly controllerOf: (origin: PeerId) => PeerId
  readonly logGroups: () => Pick<
    LogGroups,
    'requireAccepting' | 'mayGive' | 'routeSubmission' | 'copyToReplicas' | 'replicasOf'
  >
}

/** Receives the snapshots of folders, replicates them with the job log, and serves them to the nodes that run units. */
export class FolderService implements FolderAccess {
  readonly shared: SharedFileSystems
  readonly bytesMax: number
  readonly store: FolderStore
  readonly relay: SnapshotRelay
  readonly prefetch: FolderPrefetch
  readonly #dependencies: Dependencies
  readonly #results: ResultChunks
  readonly #fetcher: FolderFetcher
  readonly #replication: FolderReplication
  readonly #choice: ReplicaChoice
  /** The replications that clients are polling. */
  readonly #polled = new Map<string, Promise<void>>()
  /** The large uploads whose chain starts with their first content, by which time the user has accepted their size. */
  readonly #announced = new BoundedSet<string>(UPLOADS_COUNT_MAX)
  readonly #stopping = new AbortController()
  readonly #collection: Repeating
  #collectedAtMs = -Infinity
  #usedAtMs = 0

  constructor(dependencies: Dependencies) {
    const { host, controllers, view, bytesMax, shared } = (this.#dependencies = dependencies)
    this.bytesMax = bytesMax
    this.shared = shared
    this.store = new FolderStore(join(host.dataDir, 'folders'), {
      bytesMax,
      isUnfinished: (jobId) => !isFinal(view(jobId)?.state ?? 'done'),
      wallMs: () => host.runtime.wallMs,
    })
    const relay = (this.relay = new SnapshotRelay(host))
    this.prefetch = new FolderPrefetch(dependencies)
    this.#choice = new ReplicaChoice(host)
    this.#results = new ResultChunks(this.store, host.log)
    this.#fetcher = new FolderFetcher(this.store, controllers, relay, this.#results)
    this.#replication = new FolderReplication({
      controllers,
      relay,
      shared: (name) => this.#fetcher.shared(name),
      signal: this.#stopping.signal,
    })
    this.#collection = startTask(host, { name: 'folder collection', intervalMs: COLLECTION_MS }, () =>
      this.#collectGarbage(),
    )
  }

  stop(): void {
    this.#collection.stop()
    this.#stopping.abort()
  }

  /** Tells a sender which chunks to send next. */
  async missing(request: Request, caller: Caller): Promise<Missing> {
    const { permit, chunks } = await this.#authorize(request, caller)
    await this.store.write(permit, chunks)
    if (permit.jobId !== undefined) this.store.touch(permit, permit.jobId)
    const missing = await this.#results.missing(permit)
    this.#fetcher.setArriving(permit, missing.chunks.length > 0)
    const isUpload = permit.jobId === undefined && permit.origin === this.#dependencies.host.self
    if (isUpload && missing.bytes > UNCUT_BYTES_MAX) this.#announced.add(snapshotKey(permit))
    return missing
  }

  async receive(request: Request, caller: Caller): Promise<void> {
    const { permit, chunks } = await this.#authorize(request, caller)
    this.#fetcher.setArriving(permit, true)
    const { log } = this.#dependencies.host
    const isFirst = this.#announced.delete(snapshotKey(permit))
    if (isFirst) this.#startChain(permit).catch((error: unknown) => log.debug({ error }, 'failed to prefetch a folder'))
    await this.store.write(permit, chunks)
    chunks.forEach(free)
  }

  /** Passes an upload on while it arrives: to the replicas first, because the submission waits for them. */
  async #startChain(permit: Permit): Promise<void> {
    const { host, logGroups } = this.#dependencies
    const offer = (nodes: readonly PeerId[]): void => {
      for (const node of nodes)
        if (node !== host.self && host.nodes.get(node)?.state === 'alive') void this.#replication.offer(permit, node)
    }
    const replicas = logGroups().replicasOf(host.self)
    const workers = permit.job === undefined ? [] : await this.prefetch.chooseWorkers(plannedJobOf(permit), replicas)
    const others = replicas.filter((node) => node !== host.self)
    offer(this.#choice.choose(permit, await this.store.manifest(permit), others, workers))
    offer(workers)
  }

  /** Copies a stored snapshot to a majority of this node and `replicas`. */
  async #copy(permit: Permit, replicas: readonly PeerId[]): Promise<void> {
    const others = replicas.filter((node) => node !== this.#dependencies.host.self)
    const workers = permit.job === undefined ? [] : this.prefetch.workersOf(plannedJobOf(permit))
    const chosen = this.#choice.choose(permit, await this.store.manifest(permit), others, workers)
    await this.#replication.copy(permit, others, chosen)
  }

  /**
   * Joins the chain of a snapshot as a replica or a likely worker. Returns the progress as lines of JSON, of which the
   * last has `isComplete` if the snapshot is durable here.
   */
  async accept(request: Request, { peer }: Caller): Promise<ReadableStream<Uint8Array>> {
    const { host, logGroups } = this.#dependencies
    const { permit, chunks, chain } = await this.#read(request)
    if (peer === undefined || chain === undefined)
      throw new RoostError('MESSAGE_MALFORMED', 'an offer must come from a node and have the field `chain`')
    let bytesMax = Infinity
    if (!logGroups().mayGive(peer, permit.origin)) {
      if (peer !== permit.origin || permit.job === undefined) throw notAReplica(permit)
      const job = plannedJobOf(permit)
      await this.prefetch.authorize(job)
      bytesMax = job.description.stage.snapshot?.bytes ?? 0
    }
    this.#usedAtMs = performance.now()
    if (permit.jobId !== undefined) this.store.touch(permit, permit.jobId)
    await this.store.write(permit, chunks)
    const onProgress = ({ totalBytes }: TransferProgress): void => {
      if (totalBytes > bytesMax) throw new RoostError('MESSAGE_TOO_LARGE', 'the folder is larger than announced')
    }
    const fetching = this.#fetcher.accept(permit, peer, chain, { signal: this.#stopping.signal, onProgress })
    fetching.catch((error: unknown) => host.log.debug({ error }, 'failed to fetch an offered folder'))
    return ReadableStream.from(progressLines(fetching, () => this.#fetcher.progressOf(permit)))
  }

  /**
   * Copies an uploaded snapshot to the replicas before its job is signed, because a signature would expire during a
   * long transfer. The client repeats the request until the copy is complete.
   */
  async replicate(request: Request, caller: Caller): Promise<TransferProgress & { isComplete: boolean }> {
    const { permit } = await this.#authorize(request, caller)
    if (permit.origin !== this.#dependencies.host.self)
      throw new RoostError('DENIED', 'only the submit node replicates a folder')
    const key = snapshotKey(permit)
    const copying = this.#polled.get(key) ?? this.#replicateOwn(permit).finally(() => this.#polled.delete(key))
    this.#polled.set(key, copying)
    const isComplete = await Promise.race([copying.then(() => true), pause(PROGRESS_MS, false, { ref: false })])
    return { ...this.#replication.progressOf(permit), isComplete }
  }

  /** Makes sure that a majority of this node and `replicas` keeps a job's snapshot until the job ends. */
  async keep(statement: NonNullable<Plain>, replicas: readonly PeerId[]): Promise<void> {
    const permit = verifyPermit(statement, this.#dependencies)
    this.store.touch(permit, permit.jobId)
    await this.#requireStored(permit)
    const { version } = await this.store.manifest(permit)
    if (version > (permit.version ?? 1))
      throw malformedJob(['stage', 'snapshot'], `add \`version: ${version}\`, which is the version of its manifest`)
    await this.#copy(permit, replicas)
  }

  /** Keeps the snapshot of an accepted job like `keep`. What this node lacks comes from the log's other replicas. */
  async keepAgain(statement: NonNullable<Plain>, replicas: readonly PeerId[]): Promise<void> {
    const { host, logGroups } = this.#dependencies
    const permit = verifyPermit(statement, this.#dependencies)
    const { jobId, origin } = permit
    const sources = logGroups()
      .replicasOf(origin)
      .filter((node) => node !== host.self && host.nodes.get(node)?.state === 'alive')
    if (jobId !== undefined && sources.length > 0) {
      this.store.touch(permit, jobId)
      await this.#fetcher.fetch(permit, { jobId, sources, signal: this.#stopping.signal, onProgress: () => {} })
    }
    await this.keep(statement, replicas)
  }

  /** Answers a request for a job's snapshot in CBOR. Only the nodes that run the job or replicate its log may read it. */
  async serve(jobId: JobId, wanted: WantedChunks, caller: Caller): Promise<Uint8Array<ArrayBuffer>> {
    const view = this.#dependencies.view(jobId)
    if (view === undefined) throw new RoostError('JOB_NOT_FOUND', `this node does not control job ${jobId}`)
    const isAllowed = (peer: PeerId): boolean =>
      view.units.some(({ node }) => node === peer) ||
      this.#dependencies.logGroups().replicasOf(view.controller).includes(peer)
    if (caller.via !== 'peer' || !caller.peer || !isAllowed(caller.peer))
      throw new RoostError('DENIED', 'only the nodes that run a job or store its log may fetch its folder')
    const { owner, submission } = await this.#dependencies.submissionOf(jobId)
    const { snapshot } = submission.description.stage
    if (snapshot === undefined) throw folderNotStored()
    return this.relay.serve(caller.peer, this.#fetcher.shared({ owner, sha256: snapshot.sha256 }), wanted)
  }

  /** Opens the large files of a snapshot, if they can be read here. */
  async inputsOf(owner: string, snapshot: Snapshot | undefined): Promise<InputChunks | undefined> {
    if (!snapshot || snapshot.bytes <= UNCUT_BYTES_MAX) return undefined
    return openInputChunks(this.store, { owner, sha256: snapshot.sha256 }).catch(() => undefined)
  }

  /** Opens the large files of a job that this node controls or replicates, if the caller is allowed to use them. */
  async inputsOfJob(jobId: JobId, isAllowed: (job: JobView) => boolean): Promise<InputChunks | undefined> {
    const { view, submissionOf } = this.#dependencies
    const job = view(jobId) ?? view(submittedIdOf(jobId))
    if (!job || (job.description.stage.snapshot?.bytes ?? 0) <= UNCUT_BYTES_MAX || !isAllowed(job)) return undefined
    const signed = await submissionOf(jobId).catch(() => undefined)
    return signed?.owner === job.owner
      ? this.inputsOf(job.owner, signed.submission.description.stage.snapshot)
      : undefined
  }

  /** Tells a local client whether a directory is on a shared file system. */
  async locate(directory: string, caller: Caller): Promise<{ shared?: { name: string; directory: string } }> {
    requireLocal(caller)
    // The daemon would resolve a guest's path with its owner's permissions.
    if (caller.via === 'guest') return {}
    const shared = await this.shared.find(directory)
    return shared ? { shared } : {}
  }

  readonly offerResults: FolderAccess['offerResults'] = (owner, sandbox) => this.#results.add(owner, sandbox)

  readonly open: FolderAccess['open'] = async ({ owner, jobId, controller, holders = [] }, { sha256 }, options) => {
    const { host, controllerOf } = this.#dependencies
    const name = { owner, sha256 }
    this.#usedAtMs = performance.now()
    const isDown = (node: PeerId): number => Number(host.nodes.get(node)?.state !== 'alive')
    const sources = [controllerOf(controller), controller, ...holders].filter((node) => node !== host.self)
    sources.sort((one, other) => isDown(one) - isDown(other))
    const errorWithout = (silent: readonly PeerId[]): RoostError | undefined =>
      new AbsentHolders(host).among("the job's folder", silent)
    await this.#fetcher.fetch(name, { jobId, sources, errorWithout, ...options })
    const manifest = await this.store.manifest(name)
    const timer = setInterval(() => void this.store.manifest(name).catch(() => {}), TOUCH_MS).unref()
    return {
      manifest,
      read: (chunk) => this.store.read(name, chunk),
      clone: (chunk, fd) => this.store.clone(name, chunk, fd),
      [Symbol.dispose]: () => clearInterval(timer),
    }
  }

  async #replicateOwn(permit: Permit): Promise<void> {
    const { host, logGroups } = this.#dependencies
    await this.#requireStored(permit)
    // Fail as the submission would if the replicas are too old for jobs with folders.
    logGroups().requireAccepting()
    for (let giveUpMs: number | undefined; ; await pause(LEADER_RETRY_MS)) {
      const { leader, isInterim } = await logGroups().routeSubmission({ mayBeInterim: true })
      if (isInterim) return
      await logGroups().copyToReplicas(host.self, (replicas) => this.#copy(permit, replicas))
      try {
        if (leader !== host.self) await this.#replication.push(permit, leader)
        return
      } catch (thrown) {
        // The time counts from the first failure, because a copy can take much longer.
        giveUpMs ??= performance.now() + LEADER_WAIT_MS_MAX
        if (!indicatesLeaderChange(thrown) || this.#stopping.signal.aborted || performance.now() > giveUpMs)
          throw thrown
      }
    }
  }

  async #requireStored(permit: Permit): Promise<void> {
    if ((await this.store.missing(permit)).chunks.length > 0) throw folderNotStored()
  }

  /** Accepts a folder that its owner signed for this node, or one from a replica of its submit node's job log. */
  async #authorize(request: Request, { peer }: Caller): Promise<{ permit: Permit; chunks: readonly Uint8Array[] }> {
    const { host, logGroups } = this.#dependencies
    const { permit, chunks } = await this.#read(request)
    if (permit.origin !== host.self && (peer === undefined || !logGroups().mayGive(peer, permit.origin)))
      throw notAReplica(permit)
    this.#usedAtMs = performance.now()
    return { permit, chunks }
  }

  async #read(request: Request): Promise<ChunkMessage & { permit: Permit }> {
    const { statement, ...message } = await readChunkMessage(request)
    if (statement === undefined) throw new RoostError('SIGNATURE_REQUIRED', 'the body has no field `statement`')
    return { ...message, permit: verifyPermit(decodeStatement(statement), this.#dependencies) }
  }

  /** Removes the folders that no job needs. */
  async clear(): Promise<void> {
    await this.store.collectGarbage(0)
  }

  async #collectGarbage(): Promise<void | 'idle'> {
    const nowMs = performance.now()
    if (nowMs - this.#usedAtMs > 2 * COLLECTION_MS && nowMs - this.#collectedAtMs < IDLE_COLLECTION_MS) return 'idle'
    await this.store.collectGarbage()
    this.#collectedAtMs = nowMs
  }
}

async function* progressLines(work: Promise<void>, progress: () => TransferProgress): AsyncGenerator<Uint8Array> {
  const ended = work.then(
    () => 'done',
    () => 'failed',
  )
  for (let state = 'running'; state === 'running';) {
    state = await Promise.race([ended, pause(PROGRESS_MS, 'running', { ref: false })])
    yield Buffer.from(`${JSON.stringify({ ...progress(), isComplete: state === 'done' })}\n`)
  }
}

function notAReplica({ origin }: Permit): RoostError {
  return new RoostError('DENIED', `this node does not store the folders submitted at ${origin}`)
}

function requireLocal({ via }: Caller): void {
  if (via === 'peer') throw new RoostError('DENIED', 'only local clients may use this route')
}
