import { decode, encode } from 'cborg'
import type { SignedStatement } from '../../../overlay/contract/index.ts'
import { BoundedMap, RoostError, shape, type Plain } from '../../../overlay/index.ts'
import {
  jobIdOf,
  keyWrap,
  submittedIdOf,
  viewOf,
  wholeBodyOf,
  type JobId,
  type KeyedJob,
  type SealCipher,
  type SignedBody,
} from '../../protocol/index.ts'
import { boundedJson, decodeStatement, encodeStatement, forwardedInit, JOB_BYTES_MAX, signerOf } from '../http/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'

/** How many opened submissions stay in memory. Clients that follow a job ask for it again and again. */
const OPENED_COUNT_MAX = 64

const answerShape = shape.record({ statement: shape.text(JOB_BYTES_MAX), wrap: shape.optional(shape.text(1_024)) })

/** A job's signed submission and a wrap of its key, each as CBOR in base64. */
export type SentSubmission = ReturnType<typeof answerShape>

type Dependencies = Pick<ApiDependencies, 'self' | 'agent' | 'logGroups' | 'remoteJobs' | 'readers' | 'crypto'> & {
  readonly sealCipher: SealCipher
}

/** Opens the sealed part of stored jobs on this node. Callers decide who gets to see it. */
export class SealedJobs {
  readonly #dependencies: Dependencies
  readonly #opened = new BoundedMap<JobId, SignedBody>(OPENED_COUNT_MAX)

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Returns a job's whole submission. If this node lacks the key, it asks for it, either as a node that may read the job
   * or with the owner's signed request in `call`. Throws `JOB_SEALED` if no node that has the key gives it.
   */
  async open(jobId: JobId, call: ApiRequest): Promise<SignedBody> {
    const id = submittedIdOf(jobId)
    const { agent, self } = this.#dependencies
    const opened = await this.openHere(id)
    if (opened) return opened
    const logged = await this.#logged(id)
    if (!logged) return this.#fetch(id, call)
    const wrap = await agent.keys.wrapFor(logged, self, readingOf(call))
    return this.#require(id, { ...logged, wraps: wrap ? [wrap] : [] })
  }

  /** Returns a job's whole submission, if this node has both it and its key. */
  async openHere(jobId: JobId): Promise<SignedBody | undefined> {
    const id = submittedIdOf(jobId)
    const known = this.#opened.use(id)
    if (known) return known
    const logged = await this.#logged(id)
    return logged && this.#open(id, logged)
  }

  /** Answers `open` on a node that does not store the job: with its signed submission, and a wrap of its key. */
  async serve(jobId: JobId, call: ApiRequest): Promise<SentSubmission> {
    const { agent, readers, self } = this.#dependencies
    const node = call.caller.peer ?? self
    const view = await agent.find(submittedIdOf(jobId))
    const isRead = readers.mayRead(view, call)
    if (!isRead && !(await agent.keys.mayRead(view, node))) readers.require(view, call)
    const logged = (await this.#logged(view.id))!
    const wrap = await agent.keys.wrapFor(logged, node, isRead ? readingOf(call) : undefined)
    return {
      statement: Buffer.from(encodeStatement(logged.statement)).toString('base64'),
      ...(wrap && { wrap: Buffer.from(encode(wrap)).toString('base64') }),
    }
  }

  async #fetch(id: JobId, call: ApiRequest): Promise<SignedBody> {
    const { remoteJobs, crypto } = this.#dependencies
    const response = await remoteJobs.ask(id, `/jobs/${id}/submission`, forwardedInit(call))
    const answer = answerShape(await boundedJson(response, JOB_BYTES_MAX), 'submission')
    const statement = decodeStatement(Buffer.from(answer.statement, 'base64'))
    if (jobIdOf(statement, crypto) !== id)
      throw new RoostError('MESSAGE_MALFORMED', `the controller returned a different job than ${id}`)
    const { body } = (statement as unknown as SignedStatement).statement
    const wraps = answer.wrap === undefined ? [] : [keyWrap(decode(Buffer.from(answer.wrap, 'base64')), 'wrap')]
    return this.#require(id, { statement, owner: signerOf(statement), body, wraps })
  }

  async #logged(id: JobId): Promise<KeyedJob | undefined> {
    const { agent, logGroups } = this.#dependencies
    const isControlled = await agent.answersFor(id)
    // A replica that has not met a quorum since it started has its log only on disk.
    const events = isControlled
      ? await agent.events(id, 1)
      : (await logGroups.stored()).flatMap(({ log }) => log.log(id, 1))
    const [first] = events
    if (first?.type !== 'submitted' || first.statement === undefined) return undefined
    const { update, wraps = [] } = isControlled ? await agent.find(id) : viewOf(events)!
    return { owner: first.owner, body: first.body, statement: first.statement, update: update?.statement, wraps }
  }

  #open(id: JobId, job: KeyedJob): SignedBody | undefined {
    const body = wholeBodyOf(job, job.wraps, this.#dependencies.sealCipher)
    if (body === undefined) return undefined
    const opened = { owner: job.owner, body }
    this.#opened.renew(id, opened)
    return opened
  }

  #require(id: JobId, job: KeyedJob): SignedBody {
    const opened = this.#open(id, job)
    if (opened) return opened
    throw new RoostError('JOB_SEALED', `this machine was given a wrong key to the command of job ${id}`)
  }
}

function readingOf({ statement }: ApiRequest): NonNullable<Plain> | undefined {
  return statement === undefined ? undefined : decodeStatement(Buffer.from(statement, 'base64'))
}
