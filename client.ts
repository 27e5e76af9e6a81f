import { join } from 'node:path'
import { hc } from 'hono/client'
import { loadSubmitJob, type Job, type JobApp, type JobAction } from './aem/index.ts'
import { loadForPrograms, type FileApp, type FileBytes } from './xfs/index.ts'
import {
  findStream,
  keyringOf,
  nativeResponse,
  signAsUser,
  socketFetch,
  type FindNews,
  type FindQuery,
} from './node/client/index.ts'
import { loadSettings } from './node/config/index.ts'
import { SOCKET_NAME } from './node/data/index.ts'
import type { CoreRoutes } from './node/surface/index.ts'
import type { Fetch, SignedStatement } from './overlay/contract/index.ts'
import type { Plain } from './overlay/index.ts'

export { RoostError } from './overlay/index.ts'
export type { FindNews, FindQuery } from './node/client/index.ts'
export type { SignedStatement } from './overlay/contract/index.ts'

export interface ConnectOptions {
  /** The daemon's data directory and the user's; what the configuration says, where left out. */
  readonly dataDir?: string
  readonly userDir?: string
  /** Ends every request that is under way, which then fails with `CANCELLED`. */
  readonly signal?: AbortSignal
}

/** A daemon's routes, typed by its code: `await (await client.core.nodes.$get()).json()`. Failures are thrown `RoostError`s. */
export interface RoostClient extends FileBytes {
  readonly core: ReturnType<typeof hc<CoreRoutes>>
  readonly jobs: ReturnType<typeof hc<JobApp>>
  /** What is asked of a volume is signed for the user. */
  readonly files: ReturnType<typeof hc<FileApp>>
  /** Searches, and gives each node the moment it has answered; the last thing is of type `end`. Whoever stops reading ends the search. */
  find(query: FindQuery, options?: { readonly signal?: AbortSignal }): AsyncIterable<FindNews>
  /**
   * Signs and submits a job that brings no files along, or a reservation, as a job file describes it. It is kept when this resolves. It may use `volumes`
   * for the user: all that its description names are to be among them.
   */
  submit(description: Plain, options?: { readonly volumes?: readonly string[] }): Promise<{ readonly id: string }>
  /**
   * Signs and says what the user wants of a job of theirs, by its whole id: `wish('resize', id, { change: 2 })`. Gives the job as it then stands.
   * What goes along beside the id `GET /openapi.json` says with each route.
   */
  wish(what: JobAction, id: string, more?: { readonly [name: string]: Plain }): Promise<Job>
  /** The same way in, for what has no type: routes of other plugins, streams. */
  readonly fetch: Fetch
  /** Signs for the user; `NOT_MEMBER` where the user is none of the daemon's grid. */
  sign(action: string, body: Plain): Promise<SignedStatement>
}

/** Talks to the daemon of this machine over its Unix socket. Nothing is asked before the first request. */
export async function connect(options: ConnectOptions = {}): Promise<RoostClient> {
  const settings = await loadSettings({ flags: {}, env: process.env, pluginNames: [] })
  const { dataDir = settings.dataDir, userDir = settings.userDir, signal = new AbortController().signal } = options
  const ask = socketFetch(join(dataDir, SOCKET_NAME), { signal, unreachableHint: 'start one: `roost up`' })
  const fetch: Fetch = async (input, init) => nativeResponse(await ask(input, init))
  const sign: RoostClient['sign'] = (action, body) => signAsUser(userDir, fetch, { action, body })
  const signed = async (action: string, body: Plain): Promise<Uint8Array<ArrayBuffer>> => {
    const { encode } = await import('./node/codec/index.ts')
    return encode((await sign(action, body)) as unknown as Plain) as Uint8Array<ArrayBuffer>
  }
  const core = hc<CoreRoutes>('http://roost', { fetch })
  const node = async (): Promise<string> => (await (await core.status.$get()).json()).id
  const context = { fetch, sign, node, keys: keyringOf(userDir, fetch) }
  const { fetch: signingFetch, ...fileBytes } = (await loadForPrograms())(context)
  return {
    ...fileBytes,
    core,
    jobs: hc<JobApp>('http://roost/aem', { fetch }),
    files: hc<FileApp>('http://roost/xfs', { fetch: signingFetch }),
    find: (query, findOptions) => findStream(fetch, query, findOptions),
    submit: async (description, { volumes } = {}) => {
      const submitJob = await loadSubmitJob()
      return submitJob(context, { raw: description, inputs: [], volumes })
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
