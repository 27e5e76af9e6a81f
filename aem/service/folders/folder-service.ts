import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { startTask, type Repeating } from '../../../lib/common/index.ts'
import type { Caller } from '../../../overlay/contract/index.ts'
import { BoundedMap, BoundedSet, free, RoostError, type PeerId } from '../../../overlay/index.ts'
import type { FolderAccess, SharedFileSystems } from '../../execution/index.ts'
import { UNCUT_BYTES_MAX, type Missing, type TransferProgress } from '../../data/folders/index.ts'
import {
  malformedJob,
  type VerifiedSubmission,
  type CheckStatement,
  type JobId,
  type JobView,
  type LogGroups,
  type PrivateJob,
  type Snapshot,
  submittedIdOf,
} from '../../protocol/index.ts'
import { folderNotStored, FolderStore, snapshotKey } from '../../data/store/index.ts'
import { decodeStatement } from '../http/index.ts'
import {
  updateIn,
  type InputSweep,
  type KeeperChoice,
  type KeptJobs,
  type Shipment,
  type SignedJob,
} from '../keepers/index.ts'
import { AbsentHolders, type ControllerClient } from '../peers/index.ts'
import { readChunkMessage, type ChunkMessage } from './chunk-message.ts'
import { FolderFetcher } from './fetcher.ts'
import { jobOf, permitOf, verifyPermit, type Permit } from './permit.ts'
import { openInputChunks, type InputChunks } from './input-chunks.ts'
import { FolderPrefetch, type PrefetchDependencies } from './prefetch.ts'
import { SnapshotRelay, type WantedChunks } from './relay.ts'
import { FolderReplication, type Role } from './replication.ts'
import { fileChunks, manifestLines } from './snapshot-view.ts'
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
  /** Accepts requests that have outlived their certificates. */
  readonly check: CheckStatement
  /** Returns a job that this node controls or replicates. */
  readonly view: (jobId: JobId) => JobView | undefined
  /** Verifies the submission of such a job. */
  readonly submissionOf: (jobId: JobId) => Promise<VerifiedSubmission>
  readonly choice: KeeperChoice
  readonly keptJobs: Pick<KeptJobs, 'requireWorker' | 'fromKeepers'>
  readonly sweep: Pick<InputSweep, 'note' | 'isNeeded'>
  readonly logGroups: () => Pick<LogGroups, 'requireAccepting' | 'routeSubmission' | 'replicasOf'>
}

/** Receives the snapshots of folders, copies them to their jobs' keepers, and serves them to the nodes that run units. */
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
  /** The nodes that took each recent upload, which its submission prefers. */
  readonly #keepers = new BoundedMap<string, readonly PeerId[]>(UPLOADS_COUNT_MAX)
  /** The replications that clients are polling. */
  readonly #polled = new Map<string, Promise<void>>()
  /** The large uploads whose chain starts with their first content, by which time the user has accepted their size. */
  readonly #announced = new BoundedSet<string>(UPLOADS_COUNT_MAX)
  readonly #stopping = new AbortController()
  readonly #collection: Repeating
  #collectedAtMs = -Infinity
  #usedAtMs = 0

  constructor(dependencies: Dependencies) {
    const { host, controllers, sweep, bytesMax, shared } = (this.#dependencies = dependencies)
    this.bytesMax = bytesMax
    this.shared = shared
    this.store = new FolderStore(join(host.dataDir, 'folders'), {
      bytesMax,
      isUnfinished: (jobId) => sweep.isNeeded(jobId),
      wallMs: () => host.runtime.wallMs,
    })
    const relay = (this.relay = new SnapshotRelay(host))
    this.prefetch = new FolderPrefetch(dependencies)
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
    this.#pin(permit)
    const missing = await this.#results.missing(permit)
    this.#fetcher.setArriving(permit, missing.chunks.length > 0)
    const isUpload = permit.job !== undefined && permit.origin === this.#dependencies.host.self
    if (isUpload && missing.bytes > UNCUT_BYTES_MAX) this.#announced.add(snapshotKey(permit))
    return missing
  }

  async receive(request: Request, caller: Caller, body?: AsyncIterable<Uint8Array>): Promise<void> {
    const { permit, chunks } = await this.#authorize(request, caller, body)
    this.#fetcher.setArriving(permit, true)
    const { log } = this.#dependencies.host
    const isFirst = this.#announced.delete(snapshotKey(permit))
    if (isFirst) this.#startChain(permit).catch((error: unknown) => log.debug({ error }, 'failed to prefetch a folder'))
    await this.store.write(permit, chunks)
    chunks.forEach(free)
  }

  /** Passes an upload on while it arrives: to the keepers first, because the submission waits for them. */
  async #startChain(permit: Permit): Promise<void> {
    const { host, choice, logGroups } = this.#dependencies
    const job = jobOf(permit)
    if (!job) return
    const workers = await this.prefetch.chooseWorkers(job, logGroups().replicasOf(host.self))
    const { targets, count } = await choice.targetsFor(job, this.#shipmentOf(permit, job).preferred)
    const keepers = targets.slice(0, count)
    for (const node of keepers) void this.#replication.offer(permit, node)
    for (const node of workers)
      if (node !== host.self && !keepers.includes(node) && host.nodes.get(node)?.state === 'alive')
        void this.#replication.offer(permit, node, 'worker')
  }

  #shipmentOf(permit: Permit, job: PrivateJob): Shipment {
    return {
      preferred: this.#keepers.get(snapshotKey(permit)) ?? this.prefetch.workersOf(job),
      sendTo: (node) => this.#replication.push(permit, node),
      progressAt: (node) => this.#replication.sentBytesOf(permit, node),
    }
  }

  /**
   * Joins the chain of a snapshot as a keeper or a likely worker. Returns the progress as lines of JSON, of which the
   * last has `isComplete` if the snapshot is durable here.
   */
  async accept(request: Request, { peer }: Caller, role: Role = 'keeper'): Promise<ReadableStream<Uint8Array>> {
    const { host, choice } = this.#dependencies
    const { permit, chunks, chain } = await this.#read(request)
    if (peer === undefined || chain === undefined)
      throw new RoostError('MESSAGE_MALFORMED', 'an offer must come from a node and have the field `chain`')
    const job = await this.#requireWelcome(permit, peer)
    if (role === 'worker') await this.prefetch.authorize(job)
    // A node that must not read the folder may hand it over, but its ticket must not open this node's copy.
    const mayRelay = await choice.isPermitted(job, peer)
    const bytesMax = job.description.stage.snapshot?.bytes ?? 0
    this.#usedAtMs = performance.now()
    this.#pin(permit)
    await this.store.write(permit, chunks)
    const onProgress = ({ totalBytes }: TransferProgress): void => {
      if (totalBytes > bytesMax) throw new RoostError('MESSAGE_TOO_LARGE', 'the folder is larger than announced')
    }
    const fetching = this.#fetcher.accept(permit, peer, chain, { signal: this.#stopping.signal, onProgress, mayRelay })
    fetching.catch((error: unknown) => host.log.debug({ error }, 'failed to fetch an offered folder'))
    return ReadableStream.from(progressLines(fetching, () => this.#fetcher.progressOf(permit)))
  }

  /**
   * Copies an uploaded snapshot to other nodes before its job is signed, because a signature would expire during a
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

  /** Keeps a job's folder here for as long as it is needed. Throws `RECORD_NOT_FOUND` unless all of it is stored. */
  async keep(job: SignedJob): Promise<Shipment> {
    const permit = permitOf(job)
    await this.#requireStored(permit)
    const { version } = await this.store.manifest(permit)
    if (version > (job.description.stage.snapshot?.version ?? 1))
      throw malformedJob(['stage', 'snapshot'], `add \`version: ${version}\`, which is the version of its manifest`)
    this.#pin(permit)
    if (permit.origin === this.#dependencies.host.self) this.store.keepManifest(permit)
    return this.#shipmentOf(permit, job)
  }

  /**
   * Answers a member's request for a snapshot that they have uploaded: with its manifest as lines of JSON or, given a `path`,
   * with that file. A local request for another submit node is passed on.
   */
  async show(request: Request, { via }: Caller, path: string | undefined): Promise<ReadableStream<Uint8Array>> {
    const { host, controllers } = this.#dependencies
    const body = request.clone()
    const { permit } = await this.#read(request)
    // Other nodes see submissions and uploads, so those must not open a folder.
    if (!permit.isForReading) throw new RoostError('DENIED', 'the signed request is not for reading a folder')
    if (permit.origin !== host.self && via !== 'peer') {
      const init = { method: 'POST', body: await body.arrayBuffer(), signal: request.signal }
      return (await controllers.ask(permit.origin, `/folders/show${new URL(request.url).search}`, init)).body!
    }
    const manifest = permit.origin === host.self ? await this.store.findManifest(permit) : undefined
    if (!manifest) throw new RoostError('RECORD_NOT_FOUND', 'the list of its files is no longer stored')
    return ReadableStream.from(
      path === undefined ? manifestLines(manifest) : fileChunks(this.store, permit, manifest, path),
    )
  }

  #pin({ submitted, ...name }: Permit): void {
    if (!submitted) return
    this.#dependencies.sweep.note(submitted)
    this.store.touch(name, submitted.id)
  }

  /** Answers a request for a job's snapshot in CBOR. Only the nodes that run the job may read it. */
  async serve(jobId: JobId, wanted: WantedChunks, caller: Caller): Promise<Uint8Array<ArrayBuffer>> {
    const { owner, description } = await this.#dependencies.keptJobs.requireWorker(jobId, caller)
    const { snapshot } = description.stage
    if (snapshot === undefined) throw folderNotStored()
    return this.relay.serve(caller.peer!, this.#fetcher.shared({ owner, sha256: snapshot.sha256 }), wanted)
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

  readonly open: FolderAccess['open'] = async (order, { sha256 }, options) => {
    const { host, keptJobs } = this.#dependencies
    const { owner, jobId } = order
    const name = { owner, sha256 }
    this.#usedAtMs = performance.now()
    const errorWithout = (silent: readonly PeerId[]): RoostError | undefined =>
      new AbsentHolders(host).among("the job's folder", silent)
    await keptJobs.fromKeepers(order, options.signal, (nodes) => {
      const sources = nodes.filter((node) => node !== host.self)
      return this.#fetcher.fetch(name, { jobId, sources, errorWithout, ...options })
    })
    const manifest = await this.store.manifest(name)
    const timer = setInterval(() => void this.store.manifest(name).catch(() => {}), TOUCH_MS).unref()
    return {
      manifest,
      read: (chunk) => this.store.read(name, chunk),
      clone: (chunk, fd) => this.store.clone(name, chunk, fd),
      [Symbol.dispose]: () => clearInterval(timer),
    }
  }

  /** Without a description of the job, nothing says which nodes may have the folder. Its submission then copies it. */
  async #replicateOwn(permit: Permit): Promise<void> {
    const { choice, logGroups } = this.#dependencies
    await this.#requireStored(permit)
    logGroups().requireAccepting()
    const job = jobOf(permit)
    // The number of copies follows from the job log, which the first job creates.
    if (!job || (await logGroups().routeSubmission({ mayBeInterim: true })).isInterim) return
    const keepers = await choice.spread(job, this.#shipmentOf(permit, job))
    if (keepers.length > 0) this.#keepers.renew(snapshotKey(permit), keepers)
  }

  async #requireStored(permit: Permit): Promise<void> {
    if ((await this.store.missing(permit)).chunks.length > 0) throw folderNotStored()
  }

  /** Accepts a folder that its owner signed for this node, a child's folder at its controller, or a keeper's copy. */
  async #authorize(
    request: Request,
    { peer }: Caller,
    body?: AsyncIterable<Uint8Array>,
  ): Promise<{ permit: Permit; chunks: readonly Uint8Array[] }> {
    const { self } = this.#dependencies.host
    const { permit, chunks } = await this.#read(request, body)
    if (permit.origin !== self && peer !== self) await this.#requireWelcome(permit, peer)
    this.#usedAtMs = performance.now()
    return { permit, chunks }
  }

  /** Returns the job for which this node may store a folder. Before the submission, only the submit node may send it. */
  async #requireWelcome(permit: Permit, peer: PeerId | undefined): Promise<PrivateJob> {
    const job = jobOf(permit)
    if (!job || peer === undefined || (!permit.submitted && peer !== permit.origin))
      throw new RoostError('DENIED', `this node does not store the folders submitted at ${permit.origin}`)
    await this.#dependencies.choice.requireWelcome(job)
    return job
  }

  async #read(request: Request, body?: AsyncIterable<Uint8Array>): Promise<ChunkMessage & { permit: Permit }> {
    const { statement, ...message } = await readChunkMessage(request, body)
    if (statement === undefined) throw new RoostError('SIGNATURE_REQUIRED', 'the body has no field `statement`')
    return { ...message, permit: verifyPermit(decodeStatement(statement), updateIn(request), this.#dependencies) }
  }

  /** Removes a job's folder with the next garbage collection, instead of keeping it for later jobs. */
  async discard(jobId: JobId): Promise<void> {
    await this.store.discard(jobId)
    this.#usedAtMs = performance.now()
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

function requireLocal({ via }: Caller): void {
  if (via === 'peer') throw new RoostError('DENIED', 'only local clients may use this route')
}
