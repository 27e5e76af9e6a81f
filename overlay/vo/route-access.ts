import { RoostError } from '../error/index.ts'

/**
 * A kind of caller of the HTTP API:
 *
 * - `owner`: the daemon's Unix user, on its socket or with its token.
 * - `guest`: another Unix user of this machine who has proved to be a member.
 * - `peer`: any admitted node, including one without a member.
 * - `job`: a unit on this node, on its own socket.
 */
export type CallerKind = 'owner' | 'guest' | 'peer' | 'job'

export const TOKEN_SCOPES = ['read', 'jobs', 'files', 'admin'] as const
/** The start of every scoped API token. */
export const TOKEN_PREFIX = 'roost_api_'

/** What an API token may do. Every scope includes `read`, and `admin` includes all others. */
export type TokenScope = (typeof TOKEN_SCOPES)[number]

/** The access rule of a route. The daemon checks `callers` and `role` before the route sees the request. */
export interface RouteAccess {
  readonly callers: readonly CallerKind[]
  /** The lowest role that an owner or a guest must have. Peers and jobs have no role, and are not affected. */
  readonly role?: 'member' | 'admin'
  /** The action that a member must have signed. The route itself verifies that, with `Trust.check`. */
  readonly signed?: string
  /** `false` closes the route to the web console, for example because it hands out keys or reads local files. */
  readonly console?: false
  /** `false` closes a plugin's route on a client machine, which runs and stores nothing. */
  readonly client?: false
  /** The scope that an API token needs. Default: `admin`, as for anything that grants access or names a local path. */
  readonly scope?: TokenScope
}

/** Access rules by method and OpenAPI path, such as `GET /jobs/{id}`. A trailing wildcard is written `{path}`. */
export type AccessTable = Readonly<Record<string, RouteAccess>>

export const LOCAL: readonly CallerKind[] = ['owner', 'guest']
export const LOCAL_OR_PEER: readonly CallerKind[] = ['owner', 'guest', 'peer']

/** Throws `DENIED` if a request came with an API token whose scopes, `held`, do not cover what it does. */
export function requireScope(held: readonly TokenScope[] | undefined, needed: TokenScope, what: string): void {
  if (held === undefined || needed === 'read' || held.includes(needed) || held.includes('admin')) return
  throw new RoostError('DENIED', `${what} needs the scope ${needed}, but the API token has only ${held.join(', ')}`, {
    hint: `create another with \`roost serve api token create --scope ${[...held, needed].join(',')}\``,
  })
}
