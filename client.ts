import { setMaxListeners } from 'node:events'
import { readFileSync } from 'node:fs'
import { isAbsolute, resolve } from 'node:path'
import { hc } from 'hono/client'
import {
  findActiveEnvironment,
  loadSubmitJob,
  type FileOrigin,
  type Job,
  type JobAction,
  type JobApp,
  type JobList,
  type SubmitReply,
} from './aem/index.ts'
import {
  Api,
  JobHandle,
  Objects,
  plainFetch,
  requireExactNumbers,
  run,
  tokenFetch,
  Topic,
  type RunOptions,
} from './clients/typescript/index.ts'
import { loadSqlClient, type SqlClient, loadMetricClient, type MetricClient } from './plugins/monitor/index.ts'
import { loadFileClient, type CopyReply, type FileApp, type FileBytes } from './xfs/index.ts'
import {
  fetchFor,
  fetchStatus,
  fetchSubmitNode,
  findStream,
  jobFetch,
  keyringOf,
  nativeResponse,
  signAsUser,
  versionGuardFor,
  watchStream,
  type WatchEvent,
  type FindEvent,
  type FindQuery,
} from './node/client/index.ts'
import { loadSettings, selectContext, stateDirOf } from './node/config/index.ts'
import type { CoreRoutes, FindReply, FoundNode, UpgradeReport } from './node/api/index.ts'
import type { Fetch, SignedStatement } from './overlay/contract/index.ts'
import { RoostError, TOKEN_PREFIX, type Plain } from './overlay/index.ts'

export { RoostError } from './overlay/index.ts'
export type { Comparison, FileOrigin, Job } from './aem/index.ts'
export type {
  DiffOptions,
  DownloadOptions,
  JobHandle,
  JobTunnel,
  LogOptions,
  ObjectChange,
  Objects,
  RunOptions,
  SharedObject,
  Subscription,
  Topic,
  TopicMessage,
  Transaction,
  WaitOptions,
} from './clients/typescript/index.ts'
export type { FindEvent, FindQuery, WatchEvent } from './node/client/index.ts'
export type { SqlResult, MetricEvent, MetricHistory } from './plugins/monitor/index.ts'
export type { CopyReply } from './xfs/index.ts'
export type { SignedStatement } from './overlay/contract/index.ts'

export interface ConnectOptions {
  /** The daemon's data directory. This and `userDir` default to the configured directories. */
  readonly dataDir?: string
  readonly userDir?: string
  /** The context to use if there is no `dataDir`. Default: `ROOST_CONTEXT`, or the current context. */
  readonly context?: string
  /**
   * The URL and token from `roost api token create`, to use instead of the socket and the user's key. Default:
   * `ROOST_API_URL` and `ROOST_API_TOKEN`, if that is a scoped token and nothing else selects a daemon.
   */
  readonly url?: string
  readonly token?: string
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
  /** Submits a shell command, or a program and its arguments. Resolves once the job is stored. */
  run(command: string | readonly string[], options?: RunOptions): Promise<JobHandle>
  /** Finds a job by its id, a prefix of it or its number. */
  job(id: string | number): Promise<JobHandle>
  /** Lists unfinished jobs, or `all`, newest first. Check `unreached` and `isWhole` for what may be missing. */
  listJobs(options?: {
    readonly all?: boolean
    /** Adds the command, folder and branch of your own jobs, as `run`. */
    readonly runs?: boolean
    readonly labels?: Readonly<Record<string, string>>
  }): Promise<JobList>
  /** Returns your ended jobs whose files have not been fetched, oldest first. It misses those on nodes that do not answer. */
  unfetched(): Promise<JobHandle[]>
  /** Returns the build that an admin offers, and whether it is an upgrade. The machine's owner accepts it with `roost upgrade`. */
  upgradeOffer(): Promise<UpgradeReport>
  /** Names the run that wrote a local file, and says whether its inputs have changed since. */
  origin(path: string): Promise<FileOrigin>
  /** Copies a local file or directory to a volume, like `roost fs put -r`. For many files, it is much faster than `write`. */
  upload(localPath: string, volumePath: string, options?: { readonly force?: boolean }): Promise<CopyReply>
  /** Copies a file or directory from a volume, like `roost fs get -r`. */
  download(volumePath: string, localPath: string, options?: { readonly force?: boolean }): Promise<CopyReply>
  topic<Data = unknown>(name: string, options?: { readonly space?: string }): Topic<Data>
  /** The shared objects of your default space, which only you and your jobs can use. */
  readonly objects: Objects
  objectsIn(space: string): Objects
  /** Calls a route of the plain API, such as `/xfs/files/home/a.csv`. Inside a job, it uses the job's socket. */
  api(path: string, init?: RequestInit): Promise<Response>
  /** Returns the nodes that match an expression, best `rank` first. Default `count`: 1,000. */
  find(where: string, options?: { readonly rank?: string; readonly count?: number }): Promise<FoundNode[]>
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
   * `fresh` leaves out the results of earlier jobs that Git ignores.
   */
  submit(
    description: Plain,
    options?: {
      readonly volumes?: readonly string[]
      readonly directory?: string
      readonly yes?: boolean
      readonly fresh?: boolean
      readonly secrets?: Readonly<Record<string, string>>
    },
  ): Promise<JobHandle>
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

/**
 * Creates a client for the local daemon. No connection is made until the first request, which throws
 * `DAEMON_VERSION_MISMATCH` if the daemon has another version. A client with a token works with any version.
 */
export async function connect(options: ConnectOptions = {}): Promise<RoostClient> {
  const selected = selectContext({ data: options.dataDir, context: options.context }, process.env)
  const settings = await loadSettings({ context: selected, flags: {}, env: process.env, pluginNames: [] })
  const { dataDir = settings.dataDir, userDir = settings.userDir } = options
  // Every request in flight listens to this signal. The caller's own keeps its limit.
  const signal = AbortSignal.any(options.signal ? [options.signal] : [])
  setMaxListeners(0, signal)
  const connection = { userDir, env: process.env, signal, unreachableHint: 'start it: `roost up`' }
  const byToken = tokenFetchFor(options, signal)
  const daemon = await fetchFor(dataDir, connection)
  const guarded = versionGuardFor(dataDir, daemon, { env: process.env, version: ownVersion(), acceptsNewer: true })
  const request = byToken ?? guarded(daemon)
  const orInJob = (own: Fetch): Fetch =>
    byToken || options.dataDir || options.context ? own : jobFetch(process.env, signal, own)
  const plain = byToken ?? guarded(plainFetch(dataDir, connection))
  const [api, sharedApi] = [new Api(plain, signal), new Api(orInJob(plain), signal)]
  const find = (query: FindQuery | string, more?: object): unknown =>
    typeof query === 'string'
      ? api.json<FindReply>('/find', { body: { where: query, count: 1_000, ...more } }).then(({ nodes }) => nodes)
      : findStream(fetch, query, more)
  const fetch: Fetch = async (input, init) => nativeResponse(await request(input, init))
  const sign: RoostClient['sign'] = async (action, body) => {
    if (byToken)
      throw new RoostError('DENIED', 'a client with a token has no key', { hint: 'send plain JSON with `api`' })
    return signAsUser(userDir, fetch, { action, body })
  }
  const signed = async (action: string, body: Plain): Promise<Uint8Array<ArrayBuffer>> => {
    const { encode } = await import('./node/codec/index.ts')
    return encode((await sign(action, body)) as unknown as Plain) as Uint8Array<ArrayBuffer>
  }
  const core = hc<CoreRoutes>('http://roost', { fetch })
  const node = async (): Promise<string> => (await (await core.status.$get()).json()).id
  const context = { fetch, sign, node, keys: keyringOf(userDir, fetch) }
  const { fetch: signingFetch, ...fileBytes } = (await loadFileClient())(context, byToken !== undefined)
  return {
    ...fileBytes,
    core,
    sql: (await loadSqlClient())(fetch, orInJob(fetch)),
    jobs: hc<JobApp>('http://roost/aem', { fetch }),
    files: hc<FileApp>('http://roost/xfs', { fetch: signingFetch }),
    metrics: (await loadMetricClient())(fetch),
    run: async (command, runOptions) => run(api, command, await withActiveEnvironment(runOptions, 'envFrom')),
    job: async (id) => new JobHandle(api, (await new JobHandle(api, String(id)).status()).id),
    listJobs({ all, runs, labels = {} } = {}) {
      const pairs = Object.entries(labels).map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
      return api.json('/jobs', { query: { all, runs, label: pairs.join(',') || undefined } })
    },
    async unfetched() {
      const { jobs } = await api.json<JobList>('/jobs', { query: { unfetched: true } })
      return jobs.map(({ id }) => new JobHandle(api, id)).toReversed()
    },
    upgradeOffer: () => api.json('/upgrade'),
    origin: (path) => api.json('/jobs/origin', { body: { path: resolve(path) } }),
    upload: (from, to, { force } = {}) => api.json('/volumes/upload', { body: { from: absolute(from), to, force } }),
    download: (from, to, { force } = {}) => api.json('/volumes/download', { body: { from, to: absolute(to), force } }),
    topic: (name, { space = 'default' } = {}) => new Topic(sharedApi, name, space),
    objects: new Objects(sharedApi, 'default'),
    objectsIn: (space) => new Objects(sharedApi, space),
    api: async (path, init) => nativeResponse(await orInJob(plain)(`/v1${path}`, init)),
    find: find as RoostClient['find'],
    watch: (query, watchOptions) => watchStream(fetch, query, watchOptions),
    submit: async (description, { directory, yes, fresh, volumes, secrets } = {}) => {
      requireExactNumbers(description)
      if (byToken) {
        const job = await withActiveEnvironment(description, 'env-from')
        const body = { job, directory: resolve(directory ?? '.'), yes, fresh, volumes, secrets }
        const { id, warnings } = await api.json<SubmitReply>('/jobs', { body })
        return new JobHandle(api, id, { warnings })
      }
      const submitJob = await loadSubmitJob()
      let chosen: Promise<string> | undefined
      const submitNode = (): Promise<string> =>
        (chosen ??= fetchStatus(fetch).then((status) => fetchSubmitNode(fetch, status)))
      const resumesJobs = async (): Promise<boolean> => settings.resume === true
      const { id, warnings } = await submitJob(
        { ...context, submitNode, resumesJobs, stateDir: stateDirOf(process.env, selected) },
        { raw: description, directory, yes, fresh, volumes, secrets },
      )
      return new JobHandle(api, id, { warnings })
    },
    wish: async (what, id, more = {}) => {
      if (byToken) return api.json(`/aem/jobs/${id}/${what}`, { body: more })
      const body = await signed(`job.${what}`, { jobId: id, ...more })
      const response = await fetch(`http://roost/aem/jobs/${id}/${what}`, { method: 'POST', body })
      return (await response.json()) as Job
    },
    fetch,
    sign,
  }
}

/** Unlike `resolve`, keeps a final `/` or `/.`, which tells a copy where to go. */
function absolute(path: string): string {
  if (path === '') throw new RoostError('USAGE', 'the local path is empty')
  return isAbsolute(path) ? path : `${process.cwd()}/${path}`
}

function ownVersion(): string {
  const manifest = new URL(import.meta.url.endsWith('.ts') ? 'package.json' : '../package.json', import.meta.url)
  return (JSON.parse(readFileSync(manifest, 'utf8')) as { version: string }).version
}

/** Replaces `active` in a job's field with the name of this process's environment, which the daemon cannot see. */
async function withActiveEnvironment<Fields>(job: Fields, field: 'envFrom' | 'env-from'): Promise<Fields> {
  const given = (job as Record<string, string | { readonly file?: string }> | undefined)?.[field]
  const table = typeof given === 'string' ? { file: given } : given
  const file = table?.file === 'active' && (await findActiveEnvironment())
  return file ? { ...job, [field]: { ...table, file } } : job
}

function tokenFetchFor({ url, token, dataDir, context }: ConnectOptions, signal: AbortSignal): Fetch | undefined {
  const { ROOST_API_SOCKET, ROOST_API_URL, ROOST_API_TOKEN } = process.env
  const isImplied = !dataDir && !context && !ROOST_API_SOCKET && ROOST_API_TOKEN?.startsWith(TOKEN_PREFIX)
  if (url === undefined && token === undefined && !isImplied) return undefined
  return tokenFetch(url ?? ROOST_API_URL, token ?? ROOST_API_TOKEN, signal)
}
