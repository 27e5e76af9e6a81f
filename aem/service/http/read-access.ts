import {
  RoostError,
  STATEMENT_AGE_MS_MAX,
  STATEMENT_AHEAD_MS_MAX,
  type PeerId,
  type Plain,
  type Runtime,
} from '../../../overlay/index.ts'
import type { Caller, SignedStatement } from '../../../overlay/contract/index.ts'
import {
  amend,
  branchOf,
  commitOf,
  groupsOf,
  jobNumberOf,
  READ_ACTION,
  readReading,
  readSubmission,
  reservedSizeOf,
  stateText,
  submittedIdOf,
  type CheckStatement,
  type JobChanges,
  type JobId,
  type JobView,
  ownsJobsOf,
} from '../../protocol/index.ts'
import type { Job } from './schemas/index.ts'
import { STATEMENT_HEADER } from './statement-header.ts'
import { decodeStatement } from './statement.ts'
import { viewerHeaders, type Viewing } from './viewer.ts'

/** The caller of a request, and the signed read request that came with it, if any. */
export interface Reading extends Viewing {
  readonly statement?: string | undefined
  /**
   * Accepts the signed request through any node. Set for follow-up requests that a controller makes on the owner's
   * behalf, which reveal nothing new to a node that has seen the job.
   */
  readonly isPassedOn?: boolean
}

/**
 * Returns whether a signed request arrived through the node that it names. Every node that handles a request sees the
 * owner's signature, and could otherwise replay it to other nodes.
 */
export function arrivedVia(via: PeerId, caller: Caller, self: PeerId): boolean {
  return via === (caller.peer ?? self)
}

/**
 * Controls read access to jobs. Any member can see a job's owner, state, nodes and events. Only the owner can see
 * its description, input file names and output. See `failureAccess` for why it failed.
 */
export class ReadAccess {
  readonly #check: CheckStatement
  readonly #runtime: Pick<Runtime, 'wallMs' | 'self'>

  constructor(check: CheckStatement, runtime: Pick<Runtime, 'wallMs' | 'self'>) {
    this.#check = check
    this.#runtime = runtime
  }

  /**
   * Returns whether the caller may read a job's private data. Access to an array includes its elements. Throws if the
   * signed request is invalid or stale.
   */
  mayRead(job: { readonly id: JobId; readonly owner: PeerId }, { statement, caller, isPassedOn }: Reading): boolean {
    if (statement === undefined) return false
    const value = decodeStatement(Buffer.from(statement, 'base64'))
    const checked = this.#check(value, READ_ACTION, { fresh: false })
    const ageMs = this.#runtime.wallMs - (value as unknown as SignedStatement).statement.atMs
    if (ageMs > STATEMENT_AGE_MS_MAX || -ageMs > STATEMENT_AHEAD_MS_MAX)
      throw new RoostError('STATEMENT_STALE', 'the signed request has expired or is dated in the future')
    const { jobId, via } = readReading(checked.body)
    if (!isPassedOn && !arrivedVia(via, caller, this.#runtime.self)) return false
    return jobId === submittedIdOf(job.id) && ownsJobsOf(checked, job.owner)
  }

  require(job: { readonly id: JobId; readonly owner: PeerId }, reading: Reading): void {
    if (this.mayRead(job, reading)) return
    throw new RoostError('DENIED', `only its owner may read the description and output of job ${job.id}`, {
      hint: 'see its owner and state with `roost show JOB`',
    })
  }
}

/** Returns the fetch options for forwarding a request, including its signature header. */
export function forwardedInit({ caller, statement, signal }: Reading & { readonly signal: AbortSignal }): RequestInit {
  return {
    signal,
    headers: { ...viewerHeaders(caller), ...(statement !== undefined && { [STATEMENT_HEADER]: statement }) },
  }
}

/** Returns a deep copy of a job for its owner. A sealed one has only its outline; see `withWholeBody`. */
export function ownJob(view: JobView): Job {
  const {
    array,
    hasGrants: _hasGrants,
    wraps,
    resizes: _resizes,
    requests: _requests,
    peerListNumber: _peerListNumber,
    size: _size,
    unsaved: _unsaved,
    results: _results,
    logLength: _logLength,
    haveGrantsEnded: _haveGrantsEnded,
    modification: _signed,
    units: _units,
    update,
    ...visible
  } = view
  const { name, labels, queue, allow, parent } = view.description
  const reservedSize = reservedSizeOf(view)
  const units = view.units.map((unit) =>
    view.state === 'suspended' && unit.state === 'running'
      ? { ...unit, status: 'suspended', reason: 'the job is suspended' }
      : { ...unit, status: unit.health ?? unit.state },
  )
  return {
    ...(structuredClone(visible) as Omit<Job, 'name' | 'labels' | 'array' | 'status' | 'units' | 'silences'>),
    units: structuredClone(units) as Job['units'],
    status: stateText(view),
    number: jobNumberOf(view.id),
    ...(wraps && { sealed: 'the job has not been opened' }),
    name,
    labels: { ...labels },
    ...(queue && { queue: queue.name }),
    ...(allow && { allow: [...allow] }),
    ...(reservedSize && { reservedSize }),
    ...(update && { changes: { ...update.changes } }),
    ...(parent && { parent: parent.job }),
    ...(array && { array: { count: array.indexes.length, groups: [...groupsOf(array)] } }),
  }
}

/** Replaces the outline of a job with what its owner has submitted and updated. */
export function withWholeBody({ sealed: _sealed, ...job }: Job, body: Plain): Job {
  const { description: submitted, inputs } = readSubmission(body)
  const { revision } = job.description ?? {}
  const description =
    revision === undefined ? submitted : amend(submitted, { revision, changes: (job.changes ?? {}) as JobChanges })
  const [commit, branch] = [commitOf(body), branchOf(body)]
  return {
    ...job,
    ...(structuredClone({ description, inputs }) as Pick<Job, 'description' | 'inputs'>),
    ...(commit && { commit }),
    ...(branch && { branch }),
  }
}

/** Returns a job as any member may see it, without its description, changes, inputs and commit. */
export function publicJob(view: JobView): Job {
  const {
    description: _description,
    inputs: _inputs,
    commit: _commit,
    changes: _changes,
    sealed: _sealed,
    ...visible
  } = ownJob(view)
  return visible
}
