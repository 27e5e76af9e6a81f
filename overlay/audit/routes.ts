/** How the requests to a route are recorded. Refusals always are. */
export interface RouteAudit {
  /** Default: the route's `signed` action, or else its method and path pattern. */
  readonly action?: string
  /**
   * - `always`: every request. This is the default.
   * - `refused`: for reads, and for the steps of an action that is recorded elsewhere.
   * - `command`: each distinct result of a CLI command, which may send thousands of requests.
   */
  readonly when?: 'always' | 'refused' | 'command'
  /** The path parameter or JSON field that names the object. Default: the parameters `volume`, `path`, `id` and so on. */
  readonly object?: string
  /** The JSON fields to record. No other part of a body is. Use `all` only if it can never hold a secret. */
  readonly fields?: readonly string[] | 'all'
}

/**
 * Audit rules, with the keys of an `AccessTable`. A route needs none: by default every request is recorded except for
 * reads, unsigned requests from peers and jobs, and routes that only peers may call.
 */
export type AuditTable = Readonly<Record<string, RouteAudit>>

/** The header in which the CLI names its invocation: 8 hexadecimal digits, then optionally its arguments as JSON. */
export const COMMAND_HEADER = 'roost-command'

/** The limit on those arguments. */
export const AUDIT_ARGS_CHARS_MAX = 2_048

/** Returns JSON in printable ASCII, whose length is its size in bytes. */
export function asciiJson(value: unknown): string {
  return JSON.stringify(value).replace(/[^ -~]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`)
}

/** Removes API tokens and words that are long enough to be a ticket, which a user may have pasted in the wrong place. */
export function redactTickets(text: string): string {
  return text.replace(/[\w-]{120,}|roost_api_[\w-]{43}/g, '[redacted]')
}

/** The header that marks the web console's requests. It only ever takes rights away. */
export const CONSOLE_HEADER = 'roost-console'

/** Marks the response to a change that is stored on one machine only, until the other replicas return. */
export const SINGLE_COPY_HEADER = 'roost-single-copy'
