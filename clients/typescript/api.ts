import { join } from 'node:path'
import { API_SOCKET_NAME, socketFetch, type SocketFetchOptions } from '../../node/client/index.ts'
import { chosenDaemonIn, SOCKET_NAME } from '../../node/data/index.ts'
import type { Fetch } from '../../overlay/contract/index.ts'
import { asRoostError, errorFromRecord, RoostError } from '../../overlay/index.ts'
import { linesOf } from '../../lib/terminal/index.ts'

/** How often, and at what interval, a wait or a subscription reconnects. This outlasts a restart of the daemon. */
const RETRIES_COUNT_MAX = 60
const RETRY_MS = 500

export interface Call {
  readonly method?: string
  /** Undefined values are left out. */
  readonly query?: object
  /** A JSON body, which makes POST the default method. */
  readonly body?: object
  readonly signal?: AbortSignal
}

/** Calls the plain API. */
export class Api {
  readonly #fetch: Fetch
  readonly #signal: AbortSignal

  constructor(fetch: Fetch, signal: AbortSignal) {
    this.#fetch = fetch
    this.#signal = signal
  }

  open(path: string, { body, method = body ? 'POST' : 'GET', query = {}, signal }: Call = {}): Promise<Response> {
    const search = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== undefined))
    return this.#fetch(`/v1${path}?${search}`, {
      method,
      ...(body && { headers: { 'content-type': 'application/json' }, body: Buffer.from(JSON.stringify(body)) }),
      ...(signal && { signal: AbortSignal.any([signal, this.#signal]) }),
    })
  }

  async json<Reply>(path: string, call?: Call): Promise<Reply> {
    return (await (await this.open(path, call)).json()) as Reply
  }

  /** Yields a stream of JSON lines, and throws the error that ends it, if any. */
  async *lines<Line>(path: string, call?: Call): AsyncGenerator<Line, void, void> {
    for await (const text of linesOf((await this.open(path, call)).body)) {
      const line = JSON.parse(text) as { readonly type?: string; readonly error?: unknown }
      if (line.type === 'error') throw errorFromRecord(line.error)
      yield line as Line
    }
  }
}

/** Pauses before the next attempt. Rethrows an error that no restart explains, or that has lasted too long. */
export async function pauseOrThrow(thrown: unknown, failuresCount: number): Promise<void> {
  const isOutage = ['CONNECTION_LOST', 'DAEMON_UNREACHABLE', 'NODE_LEAVING'].includes(asRoostError(thrown).code)
  if (!isOutage || failuresCount > RETRIES_COUNT_MAX) throw thrown
  await new Promise((resolve) => setTimeout(resolve, RETRY_MS))
}

/** Returns a `fetch` for the socket that serves the plain API. A guest's process is started if it is not running. */
export function plainFetch(dataDir: string, options: SocketFetchOptions): Fetch {
  if (!chosenDaemonIn(dataDir)) return socketFetch(join(dataDir, SOCKET_NAME), options)
  const fetch = socketFetch(join(dataDir, API_SOCKET_NAME), options)
  let starting: Promise<void> | undefined
  return (input, init) =>
    fetch(input, init).catch(async (thrown: unknown) => {
      if (asRoostError(thrown).data?.['socketPath'] !== join(dataDir, API_SOCKET_NAME)) throw thrown
      await (starting ??= startGuestProcess(dataDir).finally(() => (starting = undefined)))
      return fetch(input, init)
    })
}

/** Returns a `fetch` for the loopback port. Every path goes to the plain API, which signs for the token's holder. */
export function tokenFetch(url: string | undefined, token: string | undefined, signal: AbortSignal): Fetch {
  const base = URL.parse(url ?? '')
  if (base?.protocol !== 'http:' || !token)
    throw new RoostError('USAGE', 'connecting with a token needs both an http: `url` and the `token`', {
      hint: '`roost serve api token create` prints both',
    })
  const fetch = socketFetch(
    { host: base.hostname.replaceAll(/[[\]]/g, ''), port: Number(base.port || 80) },
    {
      signal,
      unreachableHint: `check that ${base.origin} is still \`api\` in \`roost status --json\``,
      headersFor: () => ({ authorization: `Bearer ${token}` }),
    },
  )
  return (input, init) => {
    const target = new URL(input instanceof Request ? input.url : input, base)
    target.pathname = target.pathname.replace(/^(?:\/v1)?\//, '/v1/')
    return fetch(input instanceof Request ? new Request(target, input) : target, init)
  }
}

async function startGuestProcess(dataDir: string): Promise<void> {
  const { execFile } = await import('node:child_process')
  // The bundle is one level below the launcher, and this file two.
  const launcher = join(import.meta.dirname, import.meta.url.endsWith('.ts') ? '../../roost' : '../roost')
  await new Promise<void>((resolve, reject) =>
    execFile(launcher, ['api', 'env', '--data', dataDir], (cause, _, stderr) =>
      cause ? reject(new RoostError('DAEMON_UNREACHABLE', stderr.trim() || cause.message, { cause })) : resolve(),
    ),
  )
}
