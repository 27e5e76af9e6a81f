import {
  RoostError,
  STATEMENT_AGE_MS_MAX,
  STATEMENT_AHEAD_MS_MAX,
  type PeerId,
  type Runtime,
} from '../../../overlay/index.ts'
import type { Caller, SignedStatement } from '../../../overlay/contract/index.ts'
import {
  groupsOf,
  READ_ACTION,
  readReading,
  submittedIdOf,
  type CheckStatement,
  type JobId,
  type JobView,
} from '../../protocol/index.ts'
import type { Job } from './schemas.ts'
import { STATEMENT_HEADER } from './statement-header.ts'
import { decodeStatement } from './statement.ts'

/** The signed wish to read that came with a request, and who brought it. */
export interface Reading {
  readonly caller: Caller
  readonly statement?: string | undefined
  /** It is for something that a job's controller asks further, whichever node was asked first, and that tells nothing new to who has seen the job. */
  readonly isPassedOn?: boolean
}

/**
 * Whether a statement comes by the node that it was signed for. Nodes that are asked about a job see what its owner
 * has signed, and could show it to others.
 */
export function arrivedVia(via: PeerId, caller: Caller, self: PeerId): boolean {
  return via === (caller.peer ?? self)
}

/**
 * Who may read what of a job. Everybody sees that it exists, whose it is, how it stands and why, where its units are, and what happened to
 * it; its owner alone sees its description, its input files' names and its output. Finer policies are asked here.
 */
export class ReadAccess {
  readonly #check: CheckStatement
  readonly #runtime: Pick<Runtime, 'wallMs' | 'self'>

  constructor(check: CheckStatement, runtime: Pick<Runtime, 'wallMs' | 'self'>) {
    this.#check = check
    this.#runtime = runtime
  }

  /** Whether a request comes from who may read all of a job; who may read an array may read its elements. A statement that is not in order is refused as such. */
  mayRead(job: { readonly id: JobId; readonly owner: PeerId }, { statement, caller, isPassedOn }: Reading): boolean {
    if (statement === undefined) return false
    const value = decodeStatement(Buffer.from(statement, 'base64'))
    const { owner, body } = this.#check(value, READ_ACTION, { fresh: false })
    const ageMs = this.#runtime.wallMs - (value as unknown as SignedStatement).statement.atMs
    if (ageMs > STATEMENT_AGE_MS_MAX || -ageMs > STATEMENT_AHEAD_MS_MAX)
      throw new RoostError('STATEMENT_STALE', 'the signed request has expired or is dated in the future')
    const { jobId, via } = readReading(body)
    if (!isPassedOn && !arrivedVia(via, caller, this.#runtime.self)) return false
    return jobId === submittedIdOf(job.id) && owner === job.owner
  }

  require(job: { readonly id: JobId; readonly owner: PeerId }, reading: Reading): void {
    if (this.mayRead(job, reading)) return
    throw new RoostError('DENIED', `only its owner may read the description and output of job ${job.id}`, {
      hint: 'see its owner and state with `roost show JOB`',
    })
  }
}

/** A request about a job, as it is passed on to the node that answers. */
export function forwardedInit({ statement, signal }: Reading & { readonly signal: AbortSignal }): RequestInit {
  return { signal, ...(statement !== undefined && { headers: { [STATEMENT_HEADER]: statement } }) }
}

/** The view as its owner sees it: the same fields, none of them shared with whoever changes them. */
export function ownJob(view: JobView): Job {
  const {
    array,
    resizes: _resizes,
    peerListNumber: _peerListNumber,
    size: _size,
    modification: _signed,
    ...visible
  } = view
  const { name, labels } = view.description
  return {
    ...(structuredClone(visible) as Omit<Job, 'name' | 'labels' | 'array'>),
    name,
    labels: { ...labels },
    ...(array && { array: { count: array.indexes.length, groups: [...groupsOf(array)] } }),
  }
}

/** The view as everybody sees it. */
export function publicJob(view: JobView): Job {
  const { description: _description, inputs: _inputs, ...visible } = ownJob(view)
  return visible
}
