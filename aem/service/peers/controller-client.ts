import type { Host, AskLimits } from '../../../overlay/contract/index.ts'
import { asRoostError, BoundedMap, errorFromRecord, RoostError, type PeerId } from '../../../overlay/index.ts'
import {
  CONTROLLERS_ASKED_MAX,
  isJobId,
  parseJobEvent,
  type JobEvent,
  type JobId,
  type JobLogStatus,
  type JobAgent,
} from '../../protocol/index.ts'
import { jobCoverage, nodeCoverage, type Coverage, type GridView, type UnreachedNode } from './coverage.ts'
import {
  boundedJson,
  jobListSchema,
  JOBS_LISTED_DEFAULT,
  boundedLines,
  type JobList,
  type JobListQuery,
} from '../http/index.ts'

/** Size of the cache of remote jobs' controllers. The oldest entry is evicted first. */
const FOUND_COUNT_MAX = 1_000
/** Timeout for a request that is sent to many nodes in parallel. */
const ASK_TIMEOUT_MS = 3_000
/** Size limit for a job list. Allows 1,000 jobs of about 600 bytes, with a margin for long names. */
const LIST_BYTES_MAX = 4_194_304
/** The limits for a list that is longer or more detailed than the default. */
const LONG_LIST_BYTES_MAX = 8 * LIST_BYTES_MAX
const LONG_LIST_TIMEOUT_MS = 8_000
/** A read of a job's log stops after this much, and the caller continues from there. */
const PAGE_BYTES = 4_194_304
const EVENT_CHARS_MAX = 1_048_576
/** Size limit for an error response. */
const ERROR_BYTES_MAX = 65_536
/** Timeout for fetching a log, so that a stalled controller does not block watchers forever. */
const LOG_TIMEOUT_MS = 15_000

type Reach = Pick<Host, 'self' | 'nodes' | 'grid' | 'directory' | 'peerFetch' | 'trust' | 'groups'>

/** Locates the controllers of jobs and sends requests to them. */
export class ControllerClient {
  readonly #host: Reach
  readonly #find: JobAgent['findController']
  /** Cache of confirmed controllers. Jobs rarely change controller, and a lookup takes about 12 requests. */
  readonly #found = new BoundedMap<JobId, PeerId>(FOUND_COUNT_MAX)

  constructor(host: Reach, find: JobAgent['findController']) {
    this.#host = host
    this.#find = find
  }

  /** Whether the grid is small enough to find a job by asking every node. */
  get isSmallGrid(): boolean {
    return this.#living().length <= CONTROLLERS_ASKED_MAX
  }

  /** Returns a job's cached controller, if any. */
  known(jobId: JobId): PeerId | undefined {
    return this.#found.get(jobId)
  }

  /** Drops a job's cached controller after it has changed or become unreachable. */
  forget(jobId: JobId): void {
    this.#found.delete(jobId)
  }

  /**
   * Resolves an id or prefix to a job and its controller. A prefix is sent to all live nodes.
   * Jobs with a controller take precedence over jobs that are only stored, whether remotely or locally (`keptHere`).
   *
   * Throws `JOB_NOT_FOUND` or `ID_AMBIGUOUS`. Throws `GROUP_UNREACHABLE` if the job exists but no node takes it over in
   * time, and `PEER_UNREACHABLE` if nothing was found but some nodes could not be searched.
   */
  async resolve(prefix: string, keptHere: readonly JobId[] = []): Promise<{ id: JobId; controller: PeerId }> {
    if (isJobId(prefix)) return { id: prefix, controller: await this.#controllerOf(prefix) }
    const { answers, unreached } = await this.list({ prefix, all: true })
    // Filter again, because older versions ignore the prefix and list their newest jobs.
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
        // Jobs that ended long ago are no longer in the directory.
        const likeliest = await this.#likeliestFirst()
        return this.#find(jobId, { living: () => likeliest, pointers: async () => [] })
      },
    )
    this.#remember(jobId, controller)
    return controller
  }

  /** Returns the nodes to search. In a large grid, controllers of the local user's jobs come first. */
  async #likeliestFirst(): Promise<readonly PeerId[]> {
    const living = this.#living()
    const { user } = this.#host.trust
    return this.isSmallGrid || user === undefined ? living : [...new Set([...(await this.of(user)), ...living])]
  }

  /**
   * Returns the other nodes that may control jobs of `user`. In a small grid, the directory only adds controllers that
   * are down, so that they can be reported as unreached.
   */
  async of(user: string): Promise<readonly PeerId[]> {
    const { directory, self } = this.#host
    const living = this.#living()
    const found = await directory.findControllers(user, { timeoutMs: ASK_TIMEOUT_MS }).catch(() => living)
    return [...new Set([...(this.isSmallGrid ? living : []), ...found])].filter((node) => node !== self)
  }

  /** Returns the other live nodes of all cells, and the controllers of `user` even if they are down. */
  async everyNode(user?: string): Promise<readonly PeerId[]> {
    const { grid, directory, self } = this.#host
    const [{ nodes }, controllers] = await Promise.all([
      grid.census(),
      user === undefined ? [] : directory.findControllers(user, { timeoutMs: ASK_TIMEOUT_MS }).catch(() => []),
    ])
    const live = nodes.flatMap(({ id, state }) => (state === 'alive' ? id : []))
    return [...new Set([...live, ...controllers])].filter((id) => id !== self)
  }

  /** Fetches a job route from many nodes, with the grid's fan-out. The time limit covers `read`. */
  async askEach<Value>(
    nodes: readonly PeerId[],
    path: string,
    read: (response: Response, node: PeerId) => Promise<Value>,
    limits: AskLimits,
  ): Promise<{ values: Value[]; unreached: UnreachedNode[] }> {
    const { answers, unreached } = await this.#host.grid.ask(
      nodes.map((id) => ({ id })),
      async ({ id }, signal) => read(await this.ask(id, path, { signal }), id),
      limits,
    )
    return {
      values: answers.map(({ value }) => value),
      unreached: unreached.map(({ node, code, reason }) => ({ node, code, reason })),
    }
  }

  /** Fetches job lists, by default from every node, and reports the nodes that returned none. */
  async list(
    query: Partial<JobListQuery>,
    nodes?: readonly PeerId[],
  ): Promise<{ answers: { node: PeerId; list: JobList }[]; unreached: UnreachedNode[] }> {
    const parameters = new URLSearchParams()
    for (const [name, value] of Object.entries(query)) if (value !== undefined) parameters.set(name, String(value))
    const isLong = query.details === true || (query.limit ?? 0) > JOBS_LISTED_DEFAULT
    const bytesMax = isLong ? LONG_LIST_BYTES_MAX : LIST_BYTES_MAX
    const { values, unreached } = await this.askEach(
      nodes ?? (await this.everyNode(query.user)),
      `/jobs?${parameters}`,
      async (response, node) => ({ node, list: jobListSchema.parse(await boundedJson(response, bytesMax)) }),
      { timeoutMs: isLong ? LONG_LIST_TIMEOUT_MS : ASK_TIMEOUT_MS },
    )
    return { answers: values, unreached }
  }

  /** Returns what is missing from an answer that was collected from all live nodes, of which some `failed`. */
  nodeCoverage(failed: readonly UnreachedNode[]): Coverage {
    return nodeCoverage(failed, this.#view())
  }

  /** Returns what is missing from the result of `list`, given the job logs that this node replicates. */
  jobCoverage(
    { answers, unreached }: Awaited<ReturnType<ControllerClient['list']>>,
    ownLogs: JobLogStatus[],
  ): Coverage {
    const reports = new Map(answers.map(({ node, list }) => [node, list.logs])).set(this.#host.self, ownLogs)
    return jobCoverage(reports, unreached, this.#view())
  }

  /**
   * Fetches a page of a job's events from its controller, starting at number `from`. Throws `CALL_TIMEOUT` if that is too slow.
   */
  async events(
    controller: PeerId,
    id: JobId,
    { from, signal }: { readonly from: number; readonly signal: AbortSignal },
  ): Promise<EventPage> {
    const late = AbortSignal.timeout(LOG_TIMEOUT_MS)
    try {
      const path = `/jobs/${id}/events?from=${from}`
      const response = await this.ask(controller, path, { signal: AbortSignal.any([signal, late]) })
      const events: JobEvent[] = []
      let bytes = 0
      for await (const line of boundedLines(response, EVENT_CHARS_MAX)) {
        events.push(parseJobEvent(JSON.parse(line)))
        if ((bytes += line.length) >= PAGE_BYTES) return { events, isFull: true }
      }
      return { events, isFull: false }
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

  /** Sends a request to a node's job routes. Throws the remote error if the response is not successful. */
  async ask(node: PeerId, path: string, init: RequestInit = {}): Promise<Response> {
    let response: Response
    try {
      response = await this.#host.peerFetch(node)(`http://peer/aem${path}`, init)
    } catch (thrown) {
      // Callers fall back on backups and other replicas only for a node that is gone.
      if (thrown instanceof RoostError && thrown.code === 'CREDENTIAL_REVOKED' && thrown.data?.['revoked'] === node)
        throw new RoostError('PEER_UNREACHABLE', `node ${this.#nameOf(node)} has been removed from the grid`, {
          cause: thrown,
        })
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

  /** Returns all cells as of the last census. */
  #view(): GridView {
    const { self, groups, grid, nodes } = this.#host
    const known = new Map(grid.known().map((node) => [node.id, node]))
    return { self, groups, nodes: { list: () => [...known.values()], get: (id) => known.get(id) ?? nodes.get(id) } }
  }

  #remember(id: JobId, controller: PeerId): void {
    this.#found.set(id, controller)
  }

  async #pointers(id: JobId): Promise<readonly PeerId[]> {
    const record = await this.#host.directory.findJob(id).catch(() => undefined)
    return record?.controllers ?? []
  }

  #nameOf(node: PeerId): string {
    return this.#host.nodes.get(node)?.name || node
  }

  /** Returns the other live nodes of the home cell, followed by the nodes of other cells, which may be down. */
  #living(): readonly PeerId[] {
    const { nodes, self, trust } = this.#host
    const home = nodes.list()
    const living = home.filter(({ id, state }) => state === 'alive' && id !== self).map(({ id }) => id)
    if (!nodes.hasSeveralCells?.()) return living
    const listed = new Set(home.map(({ id }) => id))
    return [...living, ...(trust.members?.nodes?.() ?? []).flatMap(({ id }) => (listed.has(id) ? [] : id))]
  }
}

/** Builds the error for an unmatched prefix. It is `JOB_NOT_FOUND` only if every node was fully searched. */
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

export interface EventPage {
  readonly events: readonly JobEvent[]
  /** Whether the read stopped at its size limit, so that the log may have had more. */
  readonly isFull: boolean
}
