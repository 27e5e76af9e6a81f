import { setTimeout as pause } from 'node:timers/promises'
import type { Caller, Host, AskLimits } from '../../../overlay/contract/index.ts'
import { BoundedMap, errorFromRecord, isGone, RoostError, type PeerId } from '../../../overlay/index.ts'
import {
  askInStages,
  isJobId,
  parseJobEvent,
  type JobEvent,
  type JobId,
  type JobLogStatus,
  type JobAgent,
  type SearchStages,
} from '../../protocol/index.ts'
import { jobCoverage, nodeCoverage, type Coverage, type GridView, type UnreachedNode } from './coverage.ts'
import { ANY_JOB_KEY, bucketKeyOf } from './directory-publisher.ts'
import {
  boundedJson,
  jobListSchema,
  JOBS_LISTED_DEFAULT,
  boundedLines,
  type JobList,
  type JobListQuery,
  forwardedInit,
  viewerHeaders,
  type Reading,
} from '../http/index.ts'

/** Size of the cache of remote jobs' controllers. The oldest entry is evicted first. */
const FOUND_COUNT_MAX = 1_000
/** How long a controller that was just found is asked first about other jobs. Later it may have gone to sleep. */
const LIKELY_MS = 1_000
/** The length from which a prefix is taken to be unique. Among a million jobs, one in a million is not. */
const UNIQUE_PREFIX_CHARS = 8
/** Timeout for a request that is sent to many nodes in parallel. */
const ASK_TIMEOUT_MS = 3_000
/** How long a node that is listed as down has to answer. It may just have returned. */
const DOWN_MS = 4_000
/** Timeout for a node to confirm that it has a job. */
const CONFIRM_TIMEOUT_MS = 5_000
/** How long a DHT lookup and its confirmation get before every node that stores jobs is asked too. */
const ROUTED_STAGE_MS = 4_000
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

type Reach = Pick<Host, 'self' | 'isClient' | 'nodes' | 'grid' | 'directory' | 'peerFetch' | 'groups'> &
  Pick<GridView, 'trust'>

/** Locates the controllers of jobs and sends requests to them. */
export class ControllerClient {
  readonly #host: Reach
  readonly #find: JobAgent['findController']
  /** Cache of confirmed controllers. Jobs rarely change controller, and a lookup takes about 12 requests. */
  readonly #found = new BoundedMap<JobId, PeerId>(FOUND_COUNT_MAX)
  /** The result of the last search. Jobs that are looked up together usually have the same controller. */
  #latest: { readonly controller?: PeerId; readonly atMs: number } = { atMs: -Infinity }

  constructor(host: Reach, find: JobAgent['findController']) {
    this.#host = host
    this.#find = find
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
   * Resolves an id or prefix to a job and its controller.
   * Jobs with a controller take precedence over jobs that are only stored, whether remotely or locally (`keptHere`).
   *
   * Throws `JOB_NOT_FOUND` or `ID_AMBIGUOUS`. Throws `GROUP_UNREACHABLE` if the job exists but no node takes it over in
   * time, and `PEER_UNREACHABLE` if nothing was found but some nodes could not be searched.
   */
  async resolve(prefix: string, keptHere: readonly JobId[] = []): Promise<{ id: JobId; controller: PeerId }> {
    if (isJobId(prefix)) return { id: prefix, controller: await this.#controllerOf(prefix) }
    const { answers, unreached } = await this.#listMatches(prefix)
    // The answers are untrusted.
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

  /** Lists the jobs with an id prefix. A long prefix ends at the first node that has one. */
  async #listMatches(prefix: string): Promise<JobLists> {
    const query = { prefix, all: true }
    const search = this.#searchFor(prefix)
    if (prefix.length < UNIQUE_PREFIX_CHARS) return this.list(query, await search.stages.at(-1)?.())
    const answers: JobLists['answers'] = []
    const unreached = new Map<PeerId, UnreachedNode>()
    const ask = async (node: PeerId): Promise<JobLists | undefined> => {
      unreached.set(node, { node, reason: 'it did not answer' })
      const [answer] = (await this.list(query, [node])).answers
      if (answer === undefined) return undefined
      unreached.delete(node)
      answers.push(answer)
      const ids = [...answer.list.jobs.map(({ id }) => id), ...(answer.list.kept ?? [])]
      return ids.some((id) => id.startsWith(prefix)) ? { answers: [answer], unreached: [] } : undefined
    }
    const sleep = (ms: number, woken?: Promise<void>): Promise<void> =>
      Promise.race([pause(ms), ...(woken ? [woken] : [])])
    return (await askInStages(search, ask, { sleep })) ?? { answers, unreached: [...unreached.values()] }
  }

  async #controllerOf(jobId: JobId): Promise<PeerId> {
    const known = this.#found.get(jobId)
    if (known !== undefined) return known
    const controller = await this.#find(jobId, {
      ...this.#searchFor(jobId),
      likely: performance.now() - this.#latest.atMs < LIKELY_MS ? this.#latest.controller : undefined,
      pointers: (id) => this.#pointers(id),
    })
    this.#latest = { controller, atMs: performance.now() }
    this.#found.set(jobId, controller)
    return controller
  }

  /** Plans a search: the controllers of similar ids, then the nodes that store jobs, then all nodes as a fallback. */
  #searchFor(prefix: string): SearchStages {
    const { directory, grid, nodes: cell } = this.#host
    const stages = [bucketKeyOf(prefix), ANY_JOB_KEY].map((key) => () => this.#providersOf(key))
    if (directory.providers?.hasFallback !== false) stages.push(() => this.everyNode())
    return {
      stages,
      ...(cell.hasSeveralCells?.() && { firstStageMs: ROUTED_STAGE_MS }),
      askEach: (nodes, request) =>
        grid.ask(
          nodes.map((id) => ({ id })),
          ({ id }) => request(id),
          { timeoutMs: CONFIRM_TIMEOUT_MS },
        ),
    }
  }

  /** Returns the other nodes that provide a key and are not known to be down. */
  async #providersOf(key: string): Promise<readonly PeerId[]> {
    const { directory, nodes, self, isClient } = this.#host
    const found = (await directory.providers?.find(key)) ?? []
    // `nodes.get` would start tracking the nodes of other cells.
    const states = new Map(nodes.list().map(({ id, state }) => [id, state]))
    const unlisted = isClient || nodes.hasSeveralCells?.() ? 'alive' : 'dead'
    return found.filter((id) => id !== self && !isGone(states.get(id) ?? unlisted))
  }

  /** Returns the other nodes that may control jobs of `user`. */
  async of(user: string): Promise<readonly PeerId[]> {
    const { directory, self } = this.#host
    const found = await Promise.all([
      directory.findControllers(user, { timeoutMs: ASK_TIMEOUT_MS }),
      this.#providersOf(ANY_JOB_KEY).catch(() => this.everyNode()),
    ])
    return [...new Set(found.flat())].filter((node) => node !== self)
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
    { headers = {}, ...limits }: AskLimits & { readonly headers?: Record<string, string> },
  ): Promise<{ values: Value[]; unreached: UnreachedNode[] }> {
    const { answers, unreached } = await this.#host.grid.ask(
      nodes.map((id) => ({ id })),
      async ({ id }, signal) => read(await this.ask(id, path, { signal, headers }), id),
      limits,
    )
    return {
      values: answers.map(({ value }) => value),
      unreached: unreached.map(({ node, code, reason }) => ({ node, code, reason })),
    }
  }

  /** Fetches job lists, by default from every node, and reports the nodes that returned none. */
  async list(query: Partial<JobListQuery>, nodes?: readonly PeerId[], caller?: Caller): Promise<JobLists> {
    const parameters = new URLSearchParams()
    for (const [name, value] of Object.entries(query)) if (value !== undefined) parameters.set(name, String(value))
    const isLong = query.details === true || (query.limit ?? 0) > JOBS_LISTED_DEFAULT
    const bytesMax = isLong ? LONG_LIST_BYTES_MAX : LIST_BYTES_MAX
    const { values, unreached } = await this.askEach(
      nodes ?? (await this.everyNode(query.user)),
      `/jobs?${parameters}`,
      async (response, node) => ({ node, list: jobListSchema.parse(await boundedJson(response, bytesMax)) }),
      { timeoutMs: isLong ? LONG_LIST_TIMEOUT_MS : ASK_TIMEOUT_MS, headers: viewerHeaders(caller) },
    )
    return { answers: values, unreached }
  }

  /** Returns what is missing from an answer that was collected from all live nodes, of which some `failed`. */
  nodeCoverage(failed: readonly UnreachedNode[]): Coverage {
    return nodeCoverage(failed, this.#view())
  }

  /** Returns what is missing from the result of `list`, given the job logs that this node replicates. */
  jobCoverage({ answers, unreached }: JobLists, ownLogs: JobLogStatus[]): Coverage {
    const reports = new Map(answers.map(({ node, list }) => [node, list.logs])).set(this.#host.self, ownLogs)
    return jobCoverage(reports, unreached, this.#view())
  }

  /**
   * Fetches a page of a job's events from its controller, starting at number `from`. Throws `CALL_TIMEOUT` if that is too slow.
   */
  async events(
    controller: PeerId,
    id: JobId,
    {
      from,
      signal,
      reading,
    }: { readonly from: number; readonly signal: AbortSignal; readonly reading?: Reading | undefined },
  ): Promise<EventPage> {
    const late = AbortSignal.timeout(LOG_TIMEOUT_MS)
    try {
      const path = `/jobs/${id}/events?from=${from}`
      const response = await this.ask(controller, path, {
        ...(reading && forwardedInit({ ...reading, signal })),
        signal: AbortSignal.any([signal, late]),
      })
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
      response = await this.#unlessDown(node, init, this.#host.peerFetch(node)(`http://peer/aem${path}`, init))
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

  /** Stops waiting for a node that is known to be down. A dial to a sleeping machine gets no refusal, only a timeout. */
  async #unlessDown(node: PeerId, { method = 'GET' }: RequestInit, request: Promise<Response>): Promise<Response> {
    const down = Promise.withResolvers<never>()
    using _timer = setTimeout(() => {
      if (!isGone(this.#host.nodes.get(node)?.state ?? 'alive')) return
      const certain = method === 'GET'
      const reason = this.#host.nodes.get(node)?.protocol === undefined ? '' : ', which has another version of roost'
      down.reject(new RoostError('PEER_UNREACHABLE', `cannot reach ${this.#nameOf(node)}${reason}`, { certain }))
      // The caller has been told that the request failed, so a late outcome is of no use.
      request.then((response) => response.body?.cancel()).catch(() => {})
    }, DOWN_MS)
    return await Promise.race([request, down.promise])
  }

  /** Returns all cells as of the last census. */
  #view(): GridView {
    const { self, groups, grid, nodes, trust } = this.#host
    const known = new Map(grid.known().map((node) => [node.id, node]))
    return {
      self,
      groups,
      trust,
      nodes: { list: () => [...known.values()], get: (id) => known.get(id) ?? nodes.get(id) },
    }
  }

  async #pointers(id: JobId): Promise<readonly PeerId[]> {
    const record = await this.#host.directory.findJob(id).catch(() => undefined)
    return record?.controllers ?? []
  }

  #nameOf(node: PeerId): string {
    return this.#host.nodes.get(node)?.name || node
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

export interface JobLists {
  readonly answers: { node: PeerId; list: JobList }[]
  readonly unreached: UnreachedNode[]
}

export interface EventPage {
  readonly events: readonly JobEvent[]
  /** Whether the read stopped at its size limit, so that the log may have had more. */
  readonly isFull: boolean
}
