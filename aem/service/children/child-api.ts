import { randomBytes } from 'node:crypto'
import { posix } from 'node:path'
import { encode } from 'cborg'
import type { Caller, Host, SignedStatement } from '../../../overlay/contract/index.ts'
import { NONCE_BYTES, RoostError, type PeerId, type Plain, type NamedQueue } from '../../../overlay/index.ts'
import { SEND_FOLDER_ACTION } from '../../data/folders/index.ts'
import { readChunkMessage } from '../folders/index.ts'
import {
  CHILD_ACTIONS,
  childBodyOf,
  countersign,
  grantBodyOf,
  isOwnMachine,
  jobIdOf,
  jobNumberOf,
  jobsReadBy,
  READ_ACTION,
  readSubmission,
  signedNameOf,
  splitElement,
  SUBMIT_ACTION,
  submittedIdOf,
  VerifiedSubmission,
  type Family,
  type JobAction,
  type JobId,
  type Submission,
  type UnitId,
} from '../../protocol/index.ts'
import { submitJob, type ApiDependencies, type SubmitApi, type SubmitDependencies } from '../api/index.ts'
import {
  chainPortsOf,
  decodeStatement,
  encodeStatement,
  jobListSchema,
  JOBS_LISTED_DEFAULT,
  JOBS_LISTED_MAX,
  readForm,
  STATEMENT_HEADER,
  type JobList,
  type Submitted,
} from '../http/index.ts'
import { bodyIn, relayedHeaders, STATUS_HEADER } from './parent-socket.ts'

/** The routes below `/jobs/{id}` that read a child. */
const READS =
  /^(GET (|\/(description|events|why|results|inputs\/[^/]+|units\/\d+\/(output|files|files\/[^/]+)))|POST \/results\/(list|files|file|backup))$/

interface Dependencies extends SubmitDependencies, Pick<ApiDependencies, 'remoteJobs'> {
  readonly host: Pick<Host, 'trust' | 'runtime' | 'audit'>
  readonly submissions: Pick<SubmitApi, 'warningFor'>
  /** Calls one of this node's job routes, without its access rules. */
  readonly dispatch: (request: Request, caller: Caller) => Promise<Response>
}

/** A request from a unit that the log shows as running on `node`. */
interface Call extends Family {
  readonly unitId: UnitId
  readonly node: PeerId
  /** The member who signed the parent's submission. */
  readonly owner: string
  /** The parent's submission. */
  readonly submission: Submission
  /** The submission with the grant. */
  readonly granted: Submission
  readonly method: string
  readonly url: URL
  readonly request: Request
}

/**
 * Serves a job's requests about its children, at its controller. Each is checked against the log, countersigned and
 * passed to the ordinary route. The worker never gets a signature, so its rights end with the attempt.
 */
export class ChildApi {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  async answer(
    { unitId, node, method, path }: { unitId: UnitId; node: PeerId; method: string; path: string },
    request: Request,
  ): Promise<Response> {
    const { agent } = this.#dependencies
    const family = agent.familyOf(unitId, node)
    const { owner, submission } = agent.verify(family.parent.statement)
    const url = new URL(`http://roost${path}`)
    const granted = family.root === family.parent ? submission : agent.verify(family.root.statement).submission
    const call: Call = { ...family, unitId, node, owner, submission, granted, method, url, request }
    try {
      const response = await this.#route(call)
      if (!response.ok) this.#requireControl(call)
      return response
    } catch (thrown) {
      this.#requireControl(call)
      throw thrown
    }
  }

  /**
   * Throws `CONTROLLER_SUPERSEDED` if the leadership under which a request began has ended. Its failure is then not
   * final, and the unit's node repeats it at the next controller.
   */
  #requireControl({ unitId, node, leadership, parent }: Call): void {
    const { epoch, isInterim } = this.#dependencies.agent.familyOf(unitId, node).leadership
    if (epoch !== leadership.epoch || isInterim !== leadership.isInterim)
      throw new RoostError('CONTROLLER_SUPERSEDED', `control of job ${parent.id} moved during the request`)
  }

  async #route(call: Call): Promise<Response> {
    const { host } = this.#dependencies
    const { method, url } = call
    switch (`${method} ${url.pathname}`) {
      case 'POST /jobs':
        // The signature of a member whose jobs are draining is still valid.
        if (host.trust.removed?.().has(call.owner))
          throw new RoostError('DENIED', "the job's owner may no longer use the grid")
        return Response.json(await this.#submit(call))
      case 'GET /jobs':
        return url.searchParams.get('reserved') === 'true' ? this.#listReservation(call) : this.#list(call)
      case 'POST /folders/missing':
      case 'POST /folders/chunks':
        return this.#receiveFolder(call)
      case 'GET /folders/shared':
        return Response.json(this.#locate(call))
      case 'GET /queues':
        return Response.json({ queues: this.#queuesFor(call) })
      case 'GET /folders/chunking':
      case 'GET /offers':
      case 'GET /limits':
      case 'GET /mappings':
      case 'POST /why':
        return this.#dispatch(call)
      default:
        return this.#aboutChild(call)
    }
  }

  async #submit(call: Call): Promise<Submitted> {
    const { crypto, check, logGroups, submissions } = this.#dependencies
    const { parent, submission, node, leadership } = call
    const { statement: asked, files, keys } = await readForm(call.request)
    const limits = call.granted.description.children!
    const submitter = { view: parent.view, submission, limits, node, isTrusted: this.#isTrusted(call) }
    const body = childBodyOf((asked as unknown as SignedStatement).statement, submitter, crypto)
    const statement = this.#sign(call, SUBMIT_ACTION, body, jobsReadBy(readSubmission(body).description))
    const verified = VerifiedSubmission.verify(statement, check, keys.wraps)
    const isInterim = leadership.isInterim === true
    const { id, description } = await submitJob({ statement, files }, verified, this.#dependencies, {
      isInterim,
    })
    this.#record(call, SUBMIT_ACTION, id)
    const isRepeat = id !== jobIdOf(statement, crypto)
    const warnings = [
      isRepeat && this.#differenceFrom(call, id, statement),
      await submissions.warningFor(description, verified),
    ]
    const lacks = warnings.filter(Boolean).join('\n')
    return {
      id,
      copies: logGroups.copiesOf(leadership.origin),
      copiesWanted: logGroups.copiesWanted,
      ...(lacks && { lacks }),
    }
  }

  /** Returns a warning if the child that a key has returned differs from the one that was submitted again. */
  #differenceFrom({ unitId, node }: Call, id: JobId, repeat: Plain): string | undefined {
    const first = this.#dependencies.agent.familyOf(unitId, node).children.find((child) => child.id === id)
    if (!first || bodyIn(first.statement)['fingerprint'] === bodyIn(repeat)['fingerprint']) return undefined
    return `this key returns job ${id} as it was first submitted, although the options, the files or their directory differ now; only a new key runs a second job`
  }

  async #list(call: Call): Promise<Response> {
    const { searchParams } = call.url
    const limit = Number(searchParams.get('limit') ?? JOBS_LISTED_DEFAULT)
    searchParams.set('parent', call.root.id)
    // The list has the whole family, of which a child sees only a part.
    if (call.root !== call.parent) searchParams.set('limit', String(JOBS_LISTED_MAX))
    const response = await this.#dispatch(call, { asPeer: true })
    if (!response.ok) return response
    const own = new Set(call.children.map(({ id }) => id))
    const jobs = ((await response.json()) as JobList).jobs.filter(({ id }) => own.has(id)).slice(0, limit)
    const isWhole = jobs.length < limit || jobs.length === own.size
    return Response.json({ jobs, unreached: [], isWhole } satisfies JobList)
  }

  /** Lists the parent's reservation, which is the only one that its children may use. */
  async #listReservation({
    submission: {
      description: { reservation },
    },
  }: Call): Promise<Response> {
    const found = reservation === undefined ? [] : [await this.#dependencies.remoteJobs.look(reservation)]
    const jobs = found.map((job) => ({ ...job, unitsCount: job.units.length }))
    return Response.json(jobListSchema.parse({ jobs, unreached: [], isWhole: true }))
  }

  async #receiveFolder(call: Call): Promise<Response> {
    const message = await readChunkMessage(call.request)
    const { sha256 = '' } = bodyIn(decodeStatement(message.statement ?? new Uint8Array()))
    const body = { sha256, controller: call.leadership.origin }
    const statement = encodeStatement(this.#sign(call, SEND_FOLDER_ACTION, body))
    return this.#dispatch(call, { asPeer: true, body: encode({ ...message, statement }) })
  }

  /** Lists the queues with their default priority lowered to the parent's, which a child may not exceed. */
  #queuesFor({ submission: { description, controller } }: Call): NamedQueue[] {
    const { priority } = grantBodyOf(description, controller)
    const queues = this.#dependencies.host.trust.members?.queues?.() ?? []
    return queues.map((queue) => ((queue.priority ?? 0) > priority ? { ...queue, priority } : queue))
  }

  /** Lets a child run in place below the directory in which its parent does. */
  #locate(call: Call): { shared?: { name: string; directory: string } } {
    const { shared, directory: own } = call.submission.description.stage
    const directory = posix.resolve('/', call.url.searchParams.get('directory') ?? '')
    const isShared = shared && this.#isTrusted(call) && `${directory}/`.startsWith(`${own}/`)
    return isShared ? { shared: { name: shared.name, directory } } : {}
  }

  async #aboutChild(call: Call): Promise<Response> {
    const { method, url, parent } = call
    const [, name, rest = ''] = /^\/jobs\/([^/]+)(.*)$/.exec(url.pathname) ?? []
    const action = CHILD_ACTIONS.find((one) => method === 'POST' && rest === `/${one}`)
    if (name === undefined || !(action || READS.test(`${method} ${rest}`)))
      throw new RoostError('DENIED', `${method} /aem${url.pathname} is not available to jobs`, {
        hint: `a job can submit and read its children, and use these actions: ${CHILD_ACTIONS.join(', ')}`,
      })
    if (rest === '' && name === call.submission.description.reservation)
      return Response.json(await this.#dependencies.remoteJobs.look(name))
    const id = resolveIn(call, name)
    url.pathname = `/jobs/${id}${rest}`
    if (action) return this.#perform(call, action, id)
    // A child can depend on its parent, so the parent may look itself up, as any member could.
    const reading = id === parent.id ? undefined : { jobId: submittedIdOf(id), via: this.#dependencies.self }
    const response = await this.#dispatch(call, { statement: reading && this.#sign(call, READ_ACTION, reading, [id]) })
    return new Response(response.body, {
      headers: { ...relayedHeaders(response), [STATUS_HEADER]: String(response.status) },
    })
  }

  async #perform(call: Call, action: JobAction, jobId: JobId): Promise<Response> {
    const asked = bodyIn(decodeStatement(new Uint8Array(await call.request.arrayBuffer())))
    const reason = `${action === 'cancel' ? 'cancelled ' : ''}by its parent`
    const statement = this.#sign(call, signedNameOf(action), { reason, ...asked, jobId }, [jobId])
    const response = await this.#dispatch(call, { body: encodeStatement(statement) })
    if (response.ok) this.#record(call, signedNameOf(action), jobId)
    return response
  }

  #isTrusted({ parent, submission, node }: Call): boolean {
    const { self, host } = this.#dependencies
    if (grantBodyOf(submission.description, submission.controller).isIsolated) return false
    return [node, self].every((one) => isOwnMachine(parent.view.owner, one, chainPortsOf(host)))
  }

  /** Countersigns a request. `ids` are the jobs that it refers to; any that is not a child makes its check fail. */
  #sign(call: Call, action: string, body: Plain, ids: readonly JobId[] = []): NonNullable<Plain> {
    const { runtime } = this.#dependencies.host
    const named = new Set(ids.map(submittedIdOf))
    return countersign(
      { action, body, atMs: Math.floor(runtime.wallMs), nonce: new Uint8Array(randomBytes(NONCE_BYTES)) },
      {
        owner: call.parent.view.owner,
        grant: call.granted.grant ?? {},
        delegation: call.leadership.delegation,
        children: call.children.filter(({ id }) => named.has(id)).map(({ statement }) => statement),
      },
      runtime,
    )
  }

  /** With `asPeer`, the route answers as it would another replica of the log, which asks for the job's owner. */
  async #dispatch(
    { method, url, request, parent }: Call,
    { asPeer, body, statement }: { asPeer?: true; body?: Uint8Array; statement?: NonNullable<Plain> | undefined } = {},
  ): Promise<Response> {
    const { dispatch, self } = this.#dependencies
    const headers = relayedHeaders(request)
    if (statement) headers[STATEMENT_HEADER] = Buffer.from(encodeStatement(statement)).toString('base64')
    const content =
      method === 'GET' ? null : ((body as Uint8Array<ArrayBuffer> | undefined) ?? (await request.arrayBuffer()))
    return dispatch(
      new Request(url, { method, headers, body: content, signal: request.signal }),
      asPeer ? { via: 'peer', peer: self, member: { id: parent.view.owner, name: '' } } : { via: 'process' },
    )
  }

  #record({ parent, node }: Call, action: string, object: JobId): void {
    this.#dependencies.host.audit?.record({
      action,
      object,
      member: parent.view.owner,
      from: node,
      detail: `parent=${parent.id}`,
    })
  }
}

/** Resolves an id, a prefix or a job number among a job and its children. */
function resolveIn({ parent, children }: Family, name: string): JobId {
  const { submitted, element } = splitElement(name.toLowerCase())
  const ids = [parent, ...children]
    .map(({ id }) => id)
    .filter((id) => id.startsWith(submitted) || String(jobNumberOf(id)) === submitted)
  if (ids.length === 0 || !/^\w+$/.test(submitted) || !/^(_\d+)?$/.test(element))
    throw new RoostError('JOB_NOT_FOUND', `job ${parent.id} has no child ${name.slice(0, 64)}`, {
      hint: 'a job sees only the jobs that it has submitted; list them with `roost ps --all`',
    })
  if (ids.length > 1)
    throw new RoostError('ID_AMBIGUOUS', `several jobs match ${name}`, { data: { ids: ids.slice(0, 10) } })
  return ids[0] + element
}
