import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { encode } from 'cborg'
import type { Caller, Host, SignedStatement } from '../../../../overlay/contract/index.ts'
import { parseBytes, RoostError, shape, type PeerId, type Plain } from '../../../../overlay/index.ts'
import { SharedFileSystems, type FolderAccess } from '../../../execution/index.ts'
import { isSha256, SEND_FOLDER_ACTION, type Missing, type TransferProgress } from '../../folders/index.ts'
import {
  isFinal,
  jobIdOf,
  readDescription,
  SUBMIT_ACTION,
  VerifiedSubmission,
  type CheckStatement,
  type JobId,
  type JobView,
  type LogGroups,
} from '../../../protocol/index.ts'
import { folderNotStored, FolderStore, snapshotKey } from '../../store/index.ts'
import { decodeStatement, encodeStatement } from '../../../service/http/index.ts'
import type { ControllerClient } from '../../../service/peers/index.ts'
import { readChunkMessage } from './chunk-message.ts'
import { FolderFetcher } from './fetcher.ts'
import { FolderReplication, type SignedSnapshot } from './replication.ts'

/** The default of `plugins.aem.folders`. */
const CACHE_BYTES = 20 * 1024 ** 3
/** Garbage is collected this long after a use, and otherwise once per `IDLE_COLLECTION_MS`. */
const COLLECTION_MS = 10 * 60_000
const IDLE_COLLECTION_MS = 6 * 3_600_000
/** How often a snapshot that is being copied into a sandbox is marked as used. */
const TOUCH_MS = 60_000
/** How long a replication request waits before it reports progress instead. */
const PROGRESS_MS = 500

interface Dependencies {
  readonly host: Host
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly check: CheckStatement
  /** Returns a job that this node controls or replicates. */
  readonly view: (jobId: JobId) => JobView | undefined
  /** Verifies the submission of such a job. */
  readonly submissionOf: (jobId: JobId) => Promise<VerifiedSubmission>
  readonly controllerOf: (origin: PeerId) => PeerId
  readonly logGroups: () => Pick<LogGroups, 'admit' | 'mayGive' | 'routeSubmission' | 'copyToReplicas'>
}

/** What a verified request allows. `jobId` is set if the request is the job's submission. */
interface Permit extends SignedSnapshot {
  readonly origin: PeerId
  readonly jobId?: JobId
}

const sendBody = shape.record({ controller: shape.peerId, sha256: shape.text(64) })

/** Receives the snapshots of folders, replicates them with the job log, and serves them to the nodes that run units. */
export class FolderService implements FolderAccess {
  readonly shared: SharedFileSystems
  readonly bytesMax: number
  readonly #dependencies: Dependencies
  readonly #store: FolderStore
  readonly #fetcher: FolderFetcher
  readonly #replication: FolderReplication
  /** The replications that clients are polling. */
  readonly #polled = new Map<string, Promise<void>>()
  readonly #stopping = new AbortController()
  readonly #timer = setInterval(() => this.#collectGarbage(), COLLECTION_MS).unref()
  #collectedAtMs = -Infinity
  #usedAtMs = 0

  constructor(dependencies: Dependencies) {
    const { host, controllers, view } = (this.#dependencies = dependencies)
    const bytesMax = parseBytes(host.config['folders'] ?? CACHE_BYTES)
    if (bytesMax === undefined)
      throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.folders must be a size such as 20GiB')
    this.bytesMax = bytesMax
    this.shared = new SharedFileSystems(host.config['shared'])
    this.#store = new FolderStore(join(host.dataDir, 'folders'), {
      bytesMax,
      isUnfinished: (jobId) => !isFinal(view(jobId)?.state ?? 'done'),
      wallMs: () => host.runtime.wallMs,
    })
    this.#fetcher = new FolderFetcher(this.#store, controllers)
    this.#replication = new FolderReplication(this.#store, controllers, this.#stopping.signal)
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#stopping.abort()
  }

  /** Tells a sender which chunks to send next. */
  async missing(request: Request, caller: Caller): Promise<Missing> {
    const { permit } = await this.#authorize(request, caller)
    if (permit.jobId !== undefined) this.#store.touch(permit, permit.jobId)
    const missing = await this.#store.missing(permit)
    this.#fetcher.setArriving(permit, missing.chunks.length > 0)
    return missing
  }

  async receive(request: Request, caller: Caller): Promise<void> {
    const { permit, chunks } = await this.#authorize(request, caller)
    this.#fetcher.setArriving(permit, true)
    await this.#store.write(permit, chunks)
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
    const others = replicas.filter((node) => node !== this.#dependencies.host.self)
    const permit = this.#verify(statement)
    this.#store.touch(permit, permit.jobId)
    await this.#requireStored(permit)
    await this.#replication.copy(permit, others)
  }

  /** Returns chunks of a job's snapshot as CBOR. Only the nodes that run the job may read them. */
  async serve(jobId: JobId, hashes: readonly string[], caller: Caller): Promise<Uint8Array<ArrayBuffer>> {
    const view = this.#dependencies.view(jobId)
    if (view === undefined) throw new RoostError('JOB_NOT_FOUND', `this node does not control job ${jobId}`)
    if (caller.via !== 'peer' || !view.units.some(({ node }) => node === caller.peer))
      throw new RoostError('DENIED', 'only the nodes that run a job may fetch its folder')
    const { owner, submission } = await this.#dependencies.submissionOf(jobId)
    const { snapshot } = submission.description.stage
    if (snapshot === undefined) throw folderNotStored()
    const chunks = await this.#store.readBatch({ owner, sha256: snapshot.sha256 }, hashes)
    return encode({ chunks }) as Uint8Array<ArrayBuffer>
  }

  /** Tells a local client whether a directory is on a shared file system. */
  async locate(directory: string, caller: Caller): Promise<{ shared?: { name: string; directory: string } }> {
    requireLocal(caller)
    // The daemon would resolve a guest's path with its owner's permissions.
    if (caller.via === 'guest') return {}
    const shared = await this.shared.find(directory)
    return shared ? { shared } : {}
  }

  readonly open: FolderAccess['open'] = async ({ owner, jobId, controller, holders = [] }, { sha256 }, options) => {
    const { host, controllerOf } = this.#dependencies
    const name = { owner, sha256 }
    this.#usedAtMs = performance.now()
    const isDown = (node: PeerId): number => Number(host.nodes.get(node)?.state !== 'alive')
    const sources = [controllerOf(controller), controller, ...holders].filter((node) => node !== host.self)
    sources.sort((one, other) => isDown(one) - isDown(other))
    await this.#fetcher.fetch(name, { jobId, sources, ...options })
    const manifest = await this.#store.manifest(name)
    const timer = setInterval(() => void this.#store.manifest(name).catch(() => {}), TOUCH_MS).unref()
    return { manifest, read: (chunk) => this.#store.read(name, chunk), [Symbol.dispose]: () => clearInterval(timer) }
  }

  async #replicateOwn(permit: Permit): Promise<void> {
    const { host, logGroups } = this.#dependencies
    await this.#requireStored(permit)
    // Fail as the submission would if the replicas are too old for jobs with folders.
    logGroups().admit(readDescription({ run: 'true', stage: { here: true } }))
    const { leader, isInterim } = await logGroups().routeSubmission({ mayBeInterim: true })
    if (isInterim) return
    await logGroups().copyToReplicas(host.self, (replicas) =>
      this.#replication.copy(
        permit,
        replicas.filter((node) => node !== host.self),
      ),
    )
    if (leader !== host.self) await this.#replication.push(permit, leader)
  }

  async #requireStored(permit: Permit): Promise<void> {
    if ((await this.#store.missing(permit)).chunks.length > 0) throw folderNotStored()
  }

  /** Accepts a folder that its owner signed for this node, or one from a replica of its submit node's job log. */
  async #authorize(request: Request, { peer }: Caller): Promise<{ permit: Permit; chunks: readonly Uint8Array[] }> {
    const { host, logGroups } = this.#dependencies
    const { statement, chunks } = await readChunkMessage(request)
    if (statement === undefined) throw new RoostError('SIGNATURE_REQUIRED', 'the body has no field `statement`')
    const permit = this.#verify(decodeStatement(statement))
    if (permit.origin !== host.self && (peer === undefined || !logGroups().mayGive(peer, permit.origin)))
      throw new RoostError('DENIED', `this node does not store the folders submitted at ${permit.origin}`)
    this.#usedAtMs = performance.now()
    return { permit, chunks }
  }

  #verify(signed: NonNullable<Plain>): Permit {
    const { check, host } = this.#dependencies
    const statement = encodeStatement(signed)
    if ((signed as unknown as SignedStatement).statement.action === SUBMIT_ACTION) {
      const { owner, submission } = VerifiedSubmission.verify(signed, check)
      const sha256 = requireHash(submission.description.stage.snapshot?.sha256)
      return { statement, owner, sha256, origin: submission.controller, jobId: jobIdOf(signed, host.runtime.crypto) }
    }
    const { owner, body } = check(signed, SEND_FOLDER_ACTION, { fresh: false })
    const { controller, sha256 } = sendBody(body, 'statement')
    return { statement, owner, sha256: requireHash(sha256), origin: controller }
  }

  /** Removes the folders that no job needs. */
  async clear(): Promise<void> {
    await this.#store.collectGarbage(0)
  }

  #collectGarbage(): void {
    const nowMs = performance.now()
    if (nowMs - this.#usedAtMs > 2 * COLLECTION_MS && nowMs - this.#collectedAtMs < IDLE_COLLECTION_MS) return
    this.#collectedAtMs = nowMs
    const { log } = this.#dependencies.host
    this.#store.collectGarbage().catch((error: unknown) => log.warn({ error }, 'failed to remove old folders'))
  }
}

function requireHash(value: unknown): string {
  if (isSha256(value)) return value
  throw new RoostError('MESSAGE_MALFORMED', 'the signed request does not name a snapshot')
}

function requireLocal({ via }: Caller): void {
  if (via === 'peer') throw new RoostError('DENIED', 'only local clients may use this route')
}
