import { setTimeout as pause } from 'node:timers/promises'
import { asRoostError, shape, type Crypto, type PeerId } from '../../../overlay/index.ts'
import type { InputFiles } from '../../data/store/index.ts'
import {
  needsFolder,
  needsKeepers,
  type CheckStatement,
  type CopyOrder,
  type CopyState,
  type VerifiedSubmission,
} from '../../protocol/index.ts'
import { boundedJson, decodeStatement, encodeStatement, formOf, readForm, type SubmittedForm } from '../http/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import type { InputSweep } from './input-sweep.ts'
import type { KeeperChoice, Shipment } from './keeper-choice.ts'
import { signedJobOf, updateHeaders, updateIn, verifyJob, type SignedJob } from './signed-job.ts'

/** How long a submission waits for a second copy. Its signature must not expire; the controller then finishes the copy. */
const SUBMISSION_MS_MAX = 120_000
/** The timeout for copying input files to one node. */
const FILES_MS_MAX = 60_000
/** The memory for the input files of copies that continue after their submission. Further ones are cancelled. */
const BACKGROUND_BYTES_MAX = 64 * 1024 ** 2
/** How long a keeper works on an order before it answers that it is still copying, and how long the controller waits. */
const ORDER_MS = { answer: 5_000, timeout: 30_000 } as const
/** The errors with which a store says that it does not have something. */
const LACKING_CODES: ReadonlySet<string> = new Set(['RECORD_NOT_FOUND', 'OBJECT_CORRUPT'])

const copyAnswer = shape.record({ state: shape.oneOf('stored', 'copying', 'lacking') })

interface Dependencies {
  readonly self: PeerId
  readonly inputs: InputFiles
  /** Pins a job's folder. Throws `RECORD_NOT_FOUND` unless all of it is stored here. */
  readonly keepFolder: (job: SignedJob) => Promise<Shipment>
  readonly choice: KeeperChoice
  readonly sweep: Pick<InputSweep, 'note' | 'whileStoring'>
  readonly controllers: Pick<ControllerClient, 'ask'>
  /** Accepts requests that have outlived their certificates. */
  readonly check: CheckStatement
  readonly crypto: Pick<Crypto, 'hash'>
}

/** Stores the folder, input files and secrets of jobs, and passes them on: at their submission, and when a controller asks. */
export class InputKeeper {
  readonly #dependencies: Dependencies
  /** The ordered copies that are under way. */
  readonly #orders = new Map<string, Promise<CopyState>>()
  #backgroundBytes = 0

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Stores a new job's inputs here and, unless `isAlone`, on other nodes. Returns the nodes that have synced them. */
  async keep(form: SubmittedForm, verified: VerifiedSubmission, { isAlone = false } = {}): Promise<PeerId[]> {
    const { self, crypto, choice, keepFolder } = this.#dependencies
    const job = signedJobOf(verified, crypto)
    if (!needsKeepers(job)) return []
    const folder = needsFolder(job) ? await keepFolder(job) : undefined
    await this.#write(job, form.files)
    if (isAlone) return [self]
    const cancel = new AbortController()
    const copies: Promise<void>[] = []
    const sendTo = (node: PeerId): Promise<void> => {
      copies.push(this.#send(job, form.files, folder, node, cancel.signal))
      return copies.at(-1)!
    }
    const others = await choice.spread(job, { ...folder, sendTo }, SUBMISSION_MS_MAX)
    const bytes = job.inputs.reduce((sum, input) => sum + input.bytes, 0)
    this.#backgroundBytes += bytes
    void Promise.allSettled(copies).then(() => (this.#backgroundBytes -= bytes))
    if (this.#backgroundBytes > BACKGROUND_BYTES_MAX) cancel.abort()
    return [self, ...others]
  }

  /** Whether this node is making a copy that a controller has ordered. */
  get isCopying(): boolean {
    return this.#orders.size > 0
  }

  /** Stores the input files and secrets that another keeper sends. */
  async receive(request: Request): Promise<void> {
    const { statement, files } = await readForm(request)
    const job = verifyJob({ statement, update: updateIn(request) }, this.#dependencies)
    await this.#dependencies.choice.requireWelcome(job)
    await this.#write(job, files)
  }

  /** Sends a controller's order to the keeper that it names. */
  async order({ statement, update, from, to }: CopyOrder): Promise<CopyState> {
    if (from === this.#dependencies.self) return this.#obey({ statement, update }, to)
    const response = await this.#dependencies.controllers.ask(from, `/copies/orders${to ? `?to=${to}` : ''}`, {
      method: 'POST',
      headers: { 'content-type': 'application/cbor', ...updateHeaders(update) },
      body: encodeStatement(statement),
      signal: AbortSignal.timeout(ORDER_MS.timeout),
    })
    return copyAnswer(await boundedJson(response, 1_024), 'answer').state
  }

  /** Carries out an order. It need not come from the controller, since it can only reach nodes that may read the job. */
  async answer(request: Request, to: PeerId | undefined): Promise<CopyState> {
    const statement = decodeStatement(new Uint8Array(await request.arrayBuffer()))
    return this.#obey({ statement, update: updateIn(request) }, to)
  }

  #obey(signed: Pick<SignedJob, 'statement' | 'update'>, to: PeerId | undefined): Promise<CopyState> {
    const job = verifyJob(signed, this.#dependencies)
    const key = `${job.id} ${to}`
    const copying = this.#orders.get(key) ?? this.#passOn(job, to).finally(() => this.#orders.delete(key))
    this.#orders.set(key, copying)
    return Promise.race([copying, pause(ORDER_MS.answer, 'copying' as const, { ref: false })])
  }

  async #passOn(job: SignedJob, to: PeerId | undefined): Promise<CopyState> {
    const { inputs, choice, sweep, keepFolder } = this.#dependencies
    if (to !== undefined) await choice.requirePermitted(job, to)
    let stored: [ReadonlyMap<string, Uint8Array>, Shipment | undefined]
    try {
      stored = [await inputs.readAll(job.id, job.inputs), needsFolder(job) ? await keepFolder(job) : undefined]
    } catch (thrown) {
      if (LACKING_CODES.has(asRoostError(thrown).code)) return 'lacking'
      throw thrown
    }
    sweep.note(job)
    if (to !== undefined) await this.#send(job, ...stored, to)
    return 'stored'
  }

  async #send(
    { statement, update }: SignedJob,
    files: SubmittedForm['files'],
    folder: Shipment | undefined,
    node: PeerId,
    cancelled?: AbortSignal,
  ): Promise<void> {
    const sendFiles = async (): Promise<void> => {
      const signal = AbortSignal.any([AbortSignal.timeout(FILES_MS_MAX), ...(cancelled ? [cancelled] : [])])
      const init = { method: 'POST', headers: updateHeaders(update), body: formOf({ statement, files }), signal }
      await (await this.#dependencies.controllers.ask(node, '/copies', init)).body?.cancel()
    }
    await Promise.all([folder?.sendTo(node), files.size > 0 ? sendFiles() : undefined])
  }

  async #write(job: SignedJob, files: SubmittedForm['files']): Promise<void> {
    const { inputs, sweep } = this.#dependencies
    const named = job.inputs.flatMap(({ name, sha256 }) =>
      files.has(sha256) ? [[name, files.get(sha256)!] as const] : [],
    )
    await sweep.whileStoring(job, () => inputs.write(job.id, job.inputs, new Map(named)))
  }
}
