// The client for the daemon's HTTP API. The session token is kept in localStorage and sent as a header. A cookie would
// also reach every other server on this machine, because cookies ignore the port.
import { offlineError, parseError, type ApiError } from './api-error.ts'
import { Store } from './store.ts'
import { withQuery, type QueryParams } from './url.ts'

export const TOKEN_KEY = 'roost.token'

export const connection = new Store<'connecting' | 'online' | 'offline' | 'logged-out'>('connecting')

/** The latest failure that may mean that the daemon or the session is gone. session.ts finds out which. */
export const suspectedFailure = new Store<ApiError | undefined>(undefined)

export interface RequestOptions {
  readonly method?: string | undefined
  readonly query?: QueryParams | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  readonly json?: unknown
  readonly body?: BodyInit | undefined
  readonly signal?: AbortSignal | undefined
}

/** Sends a request to a path on the console's origin. Throws an `ApiError` unless it succeeds or is aborted. */
export async function send(path: string, options: RequestOptions = {}): Promise<Response> {
  const { json, signal } = options
  const body = json === undefined ? (options.body ?? null) : JSON.stringify(json)
  // Pages show what this machine has of a job whose controller is unreachable.
  const stale = body === null && path.includes('/aem/jobs') && { stale: true }
  const request = new Request(withQuery(path, { ...options.query, ...stale }), {
    method: options.method ?? (body === null ? 'GET' : 'POST'),
    headers: headersFor(options),
    body,
    signal: signal ?? null,
    cache: 'no-store',
  })
  const response = await overNetwork(fetch(request), signal)
  if (!response.ok) throw reported(parseError(response.status, await overNetwork(response.text(), signal), path))
  return response
}

function headersFor({ json, headers }: RequestOptions): Record<string, string> {
  const token = localStorage.getItem(TOKEN_KEY)
  return {
    ...(token !== null && { authorization: `Bearer ${token}` }),
    ...(json !== undefined && { 'content-type': 'application/json' }),
    ...headers,
  }
}

async function overNetwork<T>(step: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  try {
    return await step
  } catch {
    signal?.throwIfAborted()
    throw reported(offlineError())
  }
}

function reported(error: ApiError): ApiError {
  if (error.isOffline || error.code === 'LOGIN_REQUIRED') suspectedFailure.set(error)
  return error
}

function fetchRoute(path: string, options?: RequestOptions): Promise<Response> {
  return send(`/api${path}`, options)
}

async function fetchJson<T = unknown>(path: string, options?: RequestOptions): Promise<T> {
  const text = await overNetwork((await fetchRoute(path, options)).text(), options?.signal)
  return (text === '' ? undefined : JSON.parse(text)) as T
}

function withMethod(
  method: string,
): <T = unknown>(path: string, json?: unknown, options?: RequestOptions) => Promise<T> {
  return (path, json, options) => fetchJson(path, { ...options, method, json })
}

/** Streams JSON lines. Leaving the loop closes the connection. */
async function* lines<T>(path: string, options: RequestOptions = {}): AsyncGenerator<T> {
  const { body } = await fetchRoute(path, {
    ...options,
    headers: { accept: 'application/x-ndjson', ...options.headers },
  })
  if (!body) return
  const reader = body.pipeThrough(new TextDecoderStream()).getReader()
  try {
    for (let partial = ''; ;) {
      const { done, value = '\n' } = await overNetwork(reader.read(), options.signal)
      const complete = (partial + value).split('\n')
      partial = complete.pop() ?? ''
      for (const line of complete) if (line.trim() !== '') yield JSON.parse(line) as T
      if (done) return
    }
  } finally {
    // Cancelling fails only if the stream has failed, which the read above has reported.
    reader.cancel().catch(() => {})
  }
}

/** Uploads a file with XMLHttpRequest, because `fetch` does not report progress. */
function upload(
  path: string,
  file: Blob,
  options: RequestOptions & { readonly onProgress?: (sentBytes: number) => void } = {},
): Promise<void> {
  const { signal } = options
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const request = new XMLHttpRequest()
    request.open(options.method ?? 'PUT', withQuery(`/api${path}`, options.query))
    const headers = { 'content-type': 'application/octet-stream', ...headersFor(options) }
    for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value)
    const abort = (): void => request.abort()
    signal?.addEventListener('abort', abort)
    request.upload.addEventListener('progress', ({ loaded }) => options.onProgress?.(loaded))
    request.addEventListener('loadend', () => {
      signal?.removeEventListener('abort', abort)
      const { status, responseText } = request
      if (status >= 200 && status < 300) resolve()
      else if (signal?.aborted) reject(signal.reason)
      else reject(reported(status === 0 ? offlineError() : parseError(status, responseText, path)))
    })
    request.send(file)
  })
}

/** Saves content as a file. Its type is never one that a browser would display on the console's origin. */
export function saveFile(filename: string, content: BlobPart): void {
  const url = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }))
  saveUrl(filename, url)
  setTimeout(() => URL.revokeObjectURL(url), 60_000)
}

export function saveUrl(filename: string, url: string): void {
  Object.assign(document.createElement('a'), { href: url, download: filename }).click()
}

/** Calls the daemon's routes, such as `/aem/jobs`, as the member who is logged in. */
export const api = {
  fetch: fetchRoute,
  get: fetchJson,
  post: withMethod('POST'),
  put: withMethod('PUT'),
  patch: withMethod('PATCH'),
  delete: withMethod('DELETE'),
  lines,
  upload,
}
