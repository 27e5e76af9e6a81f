import { hc } from 'hono/client'
import { loadSubmitJob, type Job, type JobApp, type JobAction } from './aem/index.ts'
import { loadSqlClient, type SqlClient, loadMetricClient, type MetricClient } from './monitor/index.ts'
import { loadFileClient, type FileApp, type FileBytes } from './xfs/index.ts'
import {
  fetchFor,
  fetchStatus,
  fetchSubmitNode,
  findStream,
  jobFetch,
  keyringOf,
  nativeResponse,
  signAsUser,
  watchStream,
  type WatchEvent,
  type FindEvent,
  type FindQuery,
} from './node/client/index.ts'
import { loadSettings, selectContext } from './node/config/index.ts'
import type { CoreRoutes } from './node/surface/index.ts'
import type { Fetch, SignedStatement } from './overlay/contract/index.ts'
import type { Plain } from './overlay/index.ts'

export { RoostError } from './overlay/index.ts'
export type { FindEvent, FindQuery, WatchEvent } from './node/client/index.ts'
export type { SqlResult, MetricEvent, MetricHistory } from './monitor/index.ts'
export type { SignedStatement } from './overlay/contract/index.ts'

/** @deprecated Use `FindEvent`. */
export type FindNews = FindEvent

export interface ConnectOptions {
  /** The daemon's data directory. This and `userDir` default to the configured directories. */
  readonly dataDir?: string
  readonly userDir?: string
  /** The context to use if there is no `dataDir`. Default: `ROOST_CONTEXT`, or the current context. */
  readonly context?: string
  /** Aborts all requests in flight, which then fail with `CANCELLED`. */
  readonly signal?: AbortSignal
}

/**
 * A typed client for the daemon's routes: `await (await client.core.nodes.$get()).json()`. Failures are thrown as
 * `RoostError`.
 */
export interface RoostClient extends FileBytes {
  readonly core: ReturnType<typeof hc<CoreRoutes>>
  readonly jobs: ReturnType<typeof hc<JobApp>>
  /** The file routes. Requests are signed with the user's key. */
  readonly files: ReturnType<typeof hc<FileApp>>
  readonly metrics: MetricClient
  /**
   * Searches for nodes and yields each as it responds. The last item has type `end`. Leaving the loop cancels the
   * search.
   */
  find(query: FindQuery, options?: { readonly signal?: AbortSignal }): AsyncIterable<FindEvent>
  /**
   * Yields machines as they start and stop matching, beginning with the current matches. It continues across restarts
   * of the daemon. Leaving the loop ends the query.
   */
  watch(query: { readonly where: string }, options?: { readonly signal?: AbortSignal }): AsyncIterable<WatchEvent>
  /**
   * Signs and submits a job or a reservation in the format of a job file. Resolves once it
   * is stored. `volumes` lists the volumes that the job may use on the user's behalf. It defaults to, and must include,
   * those that the description names. `directory` is the folder for `stage.here` and the base of `stage.in`, by default
   * the current directory. `yes` allows sending a home directory or over 1 GiB. `secrets` maps variable names to secret values.
   */
  submit(
    description: Plain,
    options?: {
      readonly volumes?: readonly string[]
      readonly directory?: string
      readonly yes?: boolean
      readonly secrets?: Readonly<Record<string, string>>
    },
  ): Promise<{ readonly id: string }>
  /**
   * Signs and sends a job action, such as `wish('resize', id, { change: 2 })`, and returns the updated job. `id` must
   * be the full id. `GET /openapi.json` lists each action's parameters.
   */
  wish(what: JobAction, id: string, more?: { readonly [name: string]: Plain }): Promise<Job>
  /** Queries the grid with SQL, and publishes rows. */
  readonly sql: SqlClient
  /** Sends an untyped request to the daemon, for streams and for other plugins' routes. */
  readonly fetch: Fetch
  /** Signs a request with the user's key. Throws `NOT_MEMBER` if the user is not a member of the daemon's grid. */
  sign(action: string, body: Plain): Promise<SignedStatement>
}

/** Creates a client for the local daemon's Unix socket. No connection is made until the first request. */
export async function connect(options: ConnectOptions = {}): Promise<RoostClient> {
  const selected = selectContext({ data: options.dataDir, context: options.context }, process.env)
  const settings = await loadSettings({ context: selected, flags: {}, env: process.env, pluginNames: [] })
  const { dataDir = settings.dataDir, userDir = settings.userDir, signal = new AbortController().signal } = options
  const request = await fetchFor(dataDir, {
    userDir,
    env: process.env,
    signal,
    unreachableHint: 'start it: `roost up`',
  })
  const fetch: Fetch = async (input, init) => nativeResponse(await request(input, init))
  const sign: RoostClient['sign'] = (action, body) => signAsUser(userDir, fetch, { action, body })
  const signed = async (action: string, body: Plain): Promise<Uint8Array<ArrayBuffer>> => {
    const { encode } = await import('./node/codec/index.ts')
    return encode((await sign(action, body)) as unknown as Plain) as Uint8Array<ArrayBuffer>
  }
  const core = hc<CoreRoutes>('http://roost', { fetch })
  const node = async (): Promise<string> => (await (await core.status.$get()).json()).id
  const context = { fetch, sign, node, keys: keyringOf(userDir, fetch) }
  const { fetch: signingFetch, ...fileBytes } = (await loadFileClient())(context)
  return {
    ...fileBytes,
    core,
    sql: (await loadSqlClient())(
      fetch,
      options.dataDir || options.context ? fetch : jobFetch(process.env, signal, fetch),
    ),
    jobs: hc<JobApp>('http://roost/aem', { fetch }),
    files: hc<FileApp>('http://roost/xfs', { fetch: signingFetch }),
    metrics: (await loadMetricClient())(fetch),
    find: (query, findOptions) => findStream(fetch, query, findOptions),
    watch: (query, watchOptions) => watchStream(fetch, query, watchOptions),
    submit: async (description, { directory, yes, volumes, secrets } = {}) => {
      const submitJob = await loadSubmitJob()
      let chosen: Promise<string> | undefined
      const submitNode = (): Promise<string> =>
        (chosen ??= fetchStatus(fetch).then((status) => fetchSubmitNode(fetch, status)))
      return submitJob({ ...context, submitNode }, { raw: description, directory, yes, volumes, secrets })
    },
    wish: async (what, id, more = {}) => {
      const body = await signed(`job.${what}`, { jobId: id, ...more })
      const response = await fetch(`http://roost/aem/jobs/${id}/${what}`, { method: 'POST', body })
      return (await response.json()) as Job
    },
    fetch,
    sign,
  }
}
