interface Details {
  readonly code?: string | undefined
  readonly hint?: string | undefined
  readonly status?: number | undefined
  readonly line?: number | undefined
  readonly column?: number | undefined
  readonly data?: Readonly<Record<string, unknown>> | undefined
  readonly certain?: boolean | undefined
}

/** A failed request, with the daemon's error code and hint. `status` is 0 if there was no HTTP error response. */
export class ApiError extends Error {
  readonly code: string | undefined
  readonly hint: string | undefined
  readonly status: number
  /** The position of a syntax error, counted from 1. */
  readonly line: number | undefined
  readonly column: number | undefined
  readonly data: Details['data']
  /** Whether the daemon has said that the request had no effect. */
  readonly certain: boolean

  constructor(message: string, { code, hint, status = 0, line, column, data, certain = false }: Details = {}) {
    super(message)
    this.code = code
    this.hint = hint
    this.status = status
    this.line = line
    this.column = column
    this.data = data
    this.certain = certain
  }

  get isOffline(): boolean {
    return this.code === 'OFFLINE'
  }
}

export function offlineError(): ApiError {
  return new ApiError('The daemon did not answer', {
    code: 'OFFLINE',
    hint: 'Check that it is running with `roost status`.',
  })
}

/** Converts anything that was thrown, or an error object from the daemon, keeping its code and hint. */
export function asApiError(thrown: unknown, status: number = 0): ApiError {
  if (thrown instanceof ApiError) return thrown
  const field = (name: string): string | undefined => {
    const value: unknown = Reflect.get(Object(thrown), name)
    return typeof value === 'string' ? value : undefined
  }
  const { line, column, data, certain } = Object(thrown) as Details
  return new ApiError(field('message') ?? String(thrown), {
    code: field('code'),
    hint: field('hint'),
    status,
    line,
    column,
    data,
    certain,
  })
}

/** Parses an error response, which may come from a reverse proxy instead of the daemon. */
export function parseError(status: number, body: string, path: string = ''): ApiError {
  try {
    const { error } = JSON.parse(body) as { error?: { message?: unknown } }
    if (typeof error?.message === 'string') return explainMissingPlugin(asApiError(error, status), path)
  } catch {
    // The body is not JSON, so the status is all there is to report.
  }
  if (status >= 502 && status <= 504) return offlineError()
  return new ApiError(`The request failed with HTTP status ${status}`, { status })
}

/** The daemon's own message for a missing route is meant for programmers. */
function explainMissingPlugin(error: ApiError, path: string): ApiError {
  const plugin = /\/(aem|xfs|monitor)\//.exec(path)?.[1]
  if (error.code !== 'ROUTE_NOT_FOUND' || !plugin) return error
  const hint = 'Run `roost doctor` on that machine, and check `plugins` in its configuration.'
  return new ApiError(`The ${plugin} plugin is turned off on the machine that was asked`, { ...error, hint })
}
