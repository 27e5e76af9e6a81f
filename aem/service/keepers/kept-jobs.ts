import { setTimeout as pause } from 'node:timers/promises'
import type { Caller, Host } from '../../../overlay/contract/index.ts'
import {
  asRoostError,
  BoundedSet,
  knownAttribute,
  parseExpression,
  referencedNames,
  RoostError,
  shape,
  type PeerId,
} from '../../../overlay/index.ts'
import {
  jobNotFound,
  NODES_MAX,
  STATEMENT_BYTES_MAX,
  submittedIdOf,
  type CheckStatement,
  type JobId,
  type JobView,
  type PrivateJob,
  type UnitOrder,
} from '../../protocol/index.ts'
import { boundedJson } from '../http/index.ts'
import type { RemoteJobs } from '../peers/index.ts'
import type { KeeperChoice } from './keeper-choice.ts'
import { statementFromText, statementText, verifyJob, type SignedJob } from './signed-job.ts'

const ASK_MS = 5_000
/** How many permissions to read a job are remembered. A unit makes many requests. */
const READERS_COUNT_MAX = 1_000

const ANSWER_BYTES_MAX = 4 * STATEMENT_BYTES_MAX

const answerShape = shape.record({
  statement: shape.text(ANSWER_BYTES_MAX),
  update: shape.optional(shape.text(ANSWER_BYTES_MAX)),
  workers: shape.list(shape.peerId, NODES_MAX),
})

interface Dependencies {
  readonly host: Pick<Host, 'self' | 'nodes' | 'runtime'>
  readonly choice: Pick<KeeperChoice, 'isPermitted'>
  readonly remoteJobs: Pick<RemoteJobs, 'ask' | 'look'>
  /** Accepts requests that have outlived their certificates. */
  readonly check: CheckStatement
  /** Returns a job that this node controls or replicates. */
  readonly view: (jobId: JobId) => JobView | undefined
  /** Returns the signed submission of such a job, unverified. */
  readonly statementOf: (jobId: JobId) => Promise<SignedJob['statement']>
  readonly controls: (jobId: JobId) => boolean
  /** Returns whether this node stores inputs for a job. */
  readonly isHeld: (jobId: JobId) => boolean
  readonly controllerOf: (origin: PeerId) => PeerId
  readonly replicasOf: (origin: PeerId) => readonly PeerId[]
}

/** Connects a job's keepers with its workers. A keeper need not have the job's log: it then asks the controller. */
export class KeptJobs {
  readonly #dependencies: Dependencies
  readonly #readers = new BoundedSet<string>(READERS_COUNT_MAX)

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Returns a job if the caller runs one of its units, and may do so. Throws `BUSY` if no log can tell now. */
  async requireWorker(jobId: JobId, { via, peer }: Caller): Promise<SignedJob> {
    const denied = (): RoostError => new RoostError('DENIED', 'only the nodes that run a job may fetch its inputs')
    if (via !== 'peer' || peer === undefined) throw denied()
    const view = this.#dependencies.view(jobId)
    // A replica may lag behind the placement.
    const isLogged = view?.units.some(({ node }) => node === peer)
    if (!isLogged && this.#dependencies.controls(submittedIdOf(jobId))) throw denied()
    const { job, workers } = isLogged ? { job: await this.#verify(jobId), workers: [peer] } : await this.#ask(jobId)
    const key = `${job.id} ${peer}`
    if (!workers.includes(peer)) throw denied()
    if (!this.#readers.has(key) && !(await this.#dependencies.choice.isPermitted(atAnyLoad(job), peer))) throw denied()
    this.#readers.add(key)
    return job
  }

  /** Returns a job whose log or inputs this node has. */
  async describe(jobId: JobId): Promise<SignedJob> {
    return this.#dependencies.view(submittedIdOf(jobId)) ? this.#verify(jobId) : (await this.#ask(jobId)).job
  }

  /** Tells a keeper what it would otherwise read in the log. */
  async answer(jobId: JobId, { peer }: Caller): Promise<{ statement: string; update?: string; workers: PeerId[] }> {
    const { view, statementOf, replicasOf } = this.#dependencies
    const submitted = view(submittedIdOf(jobId))
    if (!submitted) throw jobNotFound(jobId)
    if (peer === undefined || !(submitted.keepers ?? replicasOf(submitted.controller)).includes(peer))
      throw new RoostError('DENIED', `the caller does not keep the inputs of job ${jobId}`)
    const update = this.#updateOf(jobId)
    return {
      statement: statementText(await statementOf(jobId)),
      ...(update && { update: statementText(update) }),
      workers: [...new Set(view(jobId)?.units.flatMap(({ node }) => node ?? []))],
    }
  }

  /**
   * Reads a unit's inputs from the job's keepers, of which `read` gets those that are up first. If that fails, the keepers
   * may have changed since the unit was assigned.
   */
  async fromKeepers<Result>(
    order: UnitOrder,
    signal: AbortSignal,
    read: (nodes: readonly PeerId[]) => Promise<Result>,
  ): Promise<Result> {
    const { controller: origin, holders: replicas = [] } = order
    const assigned = order.keepers ?? [this.#dependencies.controllerOf(origin), origin, ...replicas]
    try {
      return await read(this.inReadingOrder(assigned))
    } catch (thrown) {
      if (signal.aborted) throw thrown
      const current = await this.#keepersNow(submittedIdOf(order.jobId))
      if (!current?.some((node) => !assigned.includes(node))) throw thrown
      return read(this.inReadingOrder(current))
    }
  }

  /** Puts this node first, and those that are down last. */
  inReadingOrder(keepers: readonly PeerId[]): PeerId[] {
    const { self, nodes } = this.#dependencies.host
    const rankOf = (node: PeerId): number => (node === self ? 0 : nodes.get(node)?.state === 'alive' ? 1 : 2)
    return [...new Set(keepers)].sort((one, other) => rankOf(one) - rankOf(other))
  }

  async #keepersNow(jobId: JobId): Promise<readonly PeerId[] | undefined> {
    const { remoteJobs, view } = this.#dependencies
    // Without an answer, the unit goes by what this node knows.
    const asking = remoteJobs.look(jobId).catch(() => undefined)
    return ((await Promise.race([asking, pause(ASK_MS, undefined, { ref: false })])) ?? view(jobId))?.keepers
  }

  #updateOf(jobId: JobId): SignedJob['update'] {
    const { view } = this.#dependencies
    return view(jobId)?.update?.statement ?? view(submittedIdOf(jobId))?.update?.statement
  }

  async #verify(jobId: JobId): Promise<SignedJob> {
    const statement = await this.#dependencies.statementOf(jobId)
    return this.#verifyAs(jobId, { statement, update: this.#updateOf(jobId) })
  }

  /** Any member can write a log or claim to be a controller, but a job's id is the hash of its submission. */
  #verifyAs(jobId: JobId, signed: Pick<SignedJob, 'statement' | 'update'>): SignedJob {
    const { check, host } = this.#dependencies
    const job = verifyJob(signed, { check, crypto: host.runtime.crypto }, jobId)
    if (job.id === submittedIdOf(jobId)) return job
    throw new RoostError('DENIED', `the log of job ${jobId} does not start with its signed submission`)
  }

  async #ask(jobId: JobId): Promise<{ readonly job: SignedJob; readonly workers: readonly PeerId[] }> {
    const { remoteJobs, isHeld, view } = this.#dependencies
    if (!isHeld(submittedIdOf(jobId)) && !view(submittedIdOf(jobId))) throw jobNotFound(jobId)
    const response = await remoteJobs
      .ask(jobId, `/jobs/${jobId}/workers`, { signal: AbortSignal.timeout(ASK_MS) })
      .catch((cause: unknown) => {
        if (asRoostError(cause).code === 'DENIED') throw cause
        throw new RoostError('BUSY', `this node cannot reach the controller of job ${jobId}`, { cause })
      })
    const answer = answerShape(await boundedJson(response, ANSWER_BYTES_MAX), 'answer')
    const signed = {
      statement: statementFromText(answer.statement),
      update: answer.update ? statementFromText(answer.update) : undefined,
    }
    return { job: this.#verifyAs(jobId, signed), workers: answer.workers }
  }
}

/** Leaves a `where` that reads a changing attribute to the placement: the unit's own allocation may have made it false. */
function atAnyLoad(job: PrivateJob): PrivateJob {
  const names = [...referencedNames(parseExpression(job.description.where))]
  const isChanging = names.some((name) => knownAttribute(name)?.dynamic)
  return isChanging ? { ...job, description: { ...job.description, where: 'true' } } : job
}
