import type { Host } from '../../../overlay/contract/index.ts'
import { asRoostError, errorFromRecord, RoostError, type PeerId } from '../../../overlay/index.ts'
import {
  CONTROLLERS_ASKED_MAX,
  isJobId,
  parseJobEvent,
  type JobEvent,
  type JobId,
  type JobLogStatus,
  type JobAgent,
} from '../../protocol/index.ts'
import { jobCoverage, nodeCoverage, unreachedNode, type Coverage, type UnreachedNode } from './coverage.ts'
import { boundedJson, boundedText, jobListSchema, type JobList, type JobListQuery } from '../http/index.ts'

/** Jobs elsewhere whose controllers are remembered; beyond it the one that was found first is looked up again. */
const FOUND_COUNT_MAX = 1_000
/** How long nodes that are asked together have. */
const ASK_TIMEOUT_MS = 3_000
/** A thousand jobs of some 600 bytes, and room for long names. */
const LIST_BYTES_MAX = 4_194_304
/** Of a job of a thousand units: a few thousand events of some 300 bytes, and what the user signed. */
const LOG_BYTES_MAX = 16_777_216
/** What went wrong, with a hint. */
const ERROR_BYTES_MAX = 65_536
/** How long a log may take to arrive: a controller that stands still would hold its watchers for ever. */
const LOG_TIMEOUT_MS = 15_000

type Reach = Pick<Host, 'self' | 'nodes' | 'directory' | 'peerFetch' | 'trust'>

/** Where jobs are controlled, and how to ask there. */
export class ControllerClient {
  readonly #host: Reach
  readonly #find: JobAgent['findController']
  /** Controllers that said so themselves. A job stays with its controller, and a look-up takes a dozen requests. */
  readonly #found = new Map<JobId, PeerId>()

  constructor(host: Reach, find: JobAgent['findController']) {
    this.#host = host
    this.#find = find
  }

  /** Whether jobs are found by asking everybody. */
  get isSmallGrid(): boolean {
    return this.#living().length <= CONTROLLERS_ASKED_MAX
  }

  /** Who said last that it controls the job. */
  known(jobId: JobId): PeerId | undefined {
    return this.#found.get(jobId)
  }

  /** Its controller is another one now, or away: it is looked up anew. */
  forget(jobId: JobId): void {
    this.#found.delete(jobId)
  }

  /**
   * The job whose id begins so, and its controller; a prefix is asked of the living nodes, as far as they can all be asked. Jobs that are controlled come before
   * those that are only kept, there or here (`keptHere`). `JOB_NOT_FOUND`, `ID_AMBIGUOUS`; `GROUP_UNREACHABLE` where it is there, and nobody takes it over in
   * time; `PEER_UNREACHABLE` where none is found, and not all were searched.
   */
  async resolve(prefix: string, keptHere: readonly JobId[] = []): Promise<{ id: JobId; controller: PeerId }> {
    if (isJobId(prefix)) return { id: prefix, controller: await this.#controllerOf(prefix) }
    const { answers, unreached } = await this.list({ prefix, all: true }, await this.#likeliestFirst())
    // A node of an older version knows no prefix, and lists its newest jobs.
    const isSelected = (id: string): boolean => isJobId(id) && id.startsWith(prefix)
    const controlled = new Map(
      answers.flatMap(({ node, list }) => list.jobs.flatMap(({ id }) => (isSelected(id) ? [[id, node] as const] : []))),
    )
    const kept = new Set([...keptHere, ...answers.flatMap(({ list }) => list.kept ?? []).filter(isSelected)])
    const ids = [...(controlled.size > 0 ? controlled : kept).keys()]
    const [id] = ids
    if (id === undefined) throw notFound(prefix, unreached.length + answers.filter(({ list }) => !list.isWhole).length)
    if (ids.length > 1)
      throw new RoostError('ID_AMBIGUOUS', `several jobs match the id prefix ${prefix}`, {
        data: { ids: ids.slice(0, 10) },
      })
    return { id, controller: controlled.get(id) ?? (await this.#controllerOf(id)) }
  }

  async #controllerOf(jobId: JobId): Promise<PeerId> {
    const known = this.#found.get(jobId)
    if (known !== undefined) return known
    const pointers = (id: JobId): Promise<readonly PeerId[]> => this.#pointers(id)
    const controller = await this.#find(jobId, { living: () => this.#living(), pointers }).catch(
      async (thrown: unknown) => {
        if (this.isSmallGrid || asRoostError(thrown).code !== 'JOB_NOT_FOUND') throw thrown
        // The directory does not point to what has ended long ago.
        const likeliest = await this.#likeliestFirst()
        return this.#find(jobId, { living: () => likeliest, pointers: async () => [] })
      },
    )
    this.#remember(jobId, controller)
    return controller
  }

  /** In a large grid those first who control jobs of this node's user. */
  async #likeliestFirst(): Promise<readonly PeerId[]> {
    const living = this.#living()
    return this.isSmallGrid ? living : [...new Set([...(await this.of(this.#host.trust.user)), ...living])]
  }

  /**
   * Nodes that may control jobs of `user`; of whoever it is, every living one. Never this node. In a small grid the directory only adds who is away, and
   * will be missed.
   */
  async of(user: string | undefined): Promise<readonly PeerId[]> {
    const { directory, self } = this.#host
    const living = this.#living()
    if (user === undefined) return living
    const found = await directory.findControllers(user, { timeoutMs: ASK_TIMEOUT_MS }).catch(() => living)
    return [...new Set([...(this.isSmallGrid ? living : []), ...found])].filter((node) => node !== self)
  }

  /** The lists of these nodes, and who did not give one. */
  async list(
    query: Partial<JobListQuery>,
    nodes: readonly PeerId[],
  ): Promise<{ answers: { node: PeerId; list: JobList }[]; unreached: UnreachedNode[] }> {
    const parameters = new URLSearchParams()
    for (const [name, value] of Object.entries(query)) if (value !== undefined) parameters.set(name, String(value))
    const signal = AbortSignal.timeout(ASK_TIMEOUT_MS)
    const asked = nodes.slice(0, CONTROLLERS_ASKED_MAX)
    const results = await Promise.allSettled(
      asked.map(async (node) => {
        const response = await this.ask(node, `/jobs?${parameters}`, { signal })
        return { node, list: jobListSchema.parse(await boundedJson(response, LIST_BYTES_MAX)) }
      }),
    )
    const unreached = results.flatMap((result, index) =>
      result.status === 'rejected' ? [unreachedNode(asked[index]!, result.reason)] : [],
    )
    return {
      answers: results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : [])),
      unreached: [
        ...unreached,
        ...nodes.slice(CONTROLLERS_ASKED_MAX).map((node) => ({ node, reason: 'skipped: too many nodes' })),
      ],
    }
  }

  /** Returns what is missing from an answer that was collected from all live nodes, of which some `failed`. */
  nodeCoverage(failed: readonly UnreachedNode[]): Coverage {
    return nodeCoverage(failed, this.#host)
  }

  /** Returns what is missing from the result of `list`, given the job logs that this node replicates. */
  jobCoverage(
    { answers, unreached }: Awaited<ReturnType<ControllerClient['list']>>,
    ownLogs: JobLogStatus[],
  ): Coverage {
    const reports = new Map(answers.map(({ node, list }) => [node, list.logs])).set(this.#host.self, ownLogs)
    return jobCoverage(reports, unreached, this.#host)
  }

  /** The log of a job from this number on, as its controller has it; `CALL_TIMEOUT` where that takes too long. */
  async events(
    controller: PeerId,
    id: JobId,
    { from, signal }: { readonly from: number; readonly signal: AbortSignal },
  ): Promise<readonly JobEvent[]> {
    const late = AbortSignal.timeout(LOG_TIMEOUT_MS)
    try {
      const path = `/jobs/${id}/events?from=${from}`
      const response = await this.ask(controller, path, { signal: AbortSignal.any([signal, late]) })
      const lines = (await boundedText(response, LOG_BYTES_MAX)).split('\n').filter((line) => line !== '')
      return lines.map((line) => parseJobEvent(JSON.parse(line)))
    } catch (thrown) {
      if (!late.aborted || signal.aborted) throw thrown
      throw new RoostError(
        'CALL_TIMEOUT',
        `timed out reading the log of job ${id} from node ${this.#nameOf(controller)}`,
        {
          cause: thrown,
          certain: false,
        },
      )
    }
  }

  /** One request to a node's job routes. A failed status is thrown as the error that it carries. */
  async ask(node: PeerId, path: string, init: RequestInit = {}): Promise<Response> {
    let response: Response
    try {
      response = await this.#host.peerFetch(node)(`http://peer/aem${path}`, init)
    } catch (thrown) {
      if (thrown instanceof RoostError) throw thrown
      if (init.signal?.aborted)
        throw new RoostError('CALL_TIMEOUT', `node ${this.#nameOf(node)} did not answer in time`, {
          cause: thrown,
          certain: false,
        })
      throw new RoostError('PEER_UNREACHABLE', `node ${this.#nameOf(node)} cannot be reached`, { cause: thrown })
    }
    if (response.ok) return response
    const body = (await boundedJson(response, ERROR_BYTES_MAX).catch(() => ({}))) as { error?: unknown }
    throw errorFromRecord(body.error)
  }

  #remember(id: JobId, controller: PeerId): void {
    this.#found.set(id, controller)
    if (this.#found.size > FOUND_COUNT_MAX) this.#found.delete(this.#found.keys().next().value!)
  }

  async #pointers(id: JobId): Promise<readonly PeerId[]> {
    const record = await this.#host.directory.findJob(id).catch(() => undefined)
    return record?.controllers ?? []
  }

  #nameOf(node: PeerId): string {
    return this.#host.nodes.get(node)?.name || node
  }

  #living(): readonly PeerId[] {
    return this.#host.nodes
      .list()
      .filter((node) => node.state === 'alive' && node.id !== this.#host.self)
      .map((node) => node.id)
  }
}

/** That there is no such job is said only where every node has looked through all of its own. */
function notFound(prefix: string, unsearchedCount: number): RoostError {
  if (unsearchedCount === 0) return new RoostError('JOB_NOT_FOUND', `no job matches the id prefix ${prefix}`)
  const nodes = unsearchedCount === 1 ? 'one node' : `${unsearchedCount} nodes`
  return new RoostError(
    'PEER_UNREACHABLE',
    `no job found with the id prefix ${prefix}, but ${nodes} could not be searched`,
    {
      data: { prefix, unsearchedCount },
      hint: 'use the full id, or run the command on the node where the job was submitted',
    },
  )
}
