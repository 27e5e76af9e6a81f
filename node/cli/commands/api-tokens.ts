import { durationFlagMs, timeText } from '../../../lib/terminal/index.ts'
import { RoostError, TOKEN_SCOPES } from '../../../overlay/index.ts'
import type { ApiToken, Status } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'

const NAME = /^\w[\w.-]{0,39}$/

/** `roost serve api token create`: prints the variables with which the SDKs use the new token. */
export async function createToken(
  session: Session,
  _args: readonly string[],
  { scope, name, ttl }: Flags,
): Promise<void> {
  const { output } = session
  const scopes = String(scope).split(',')
  const unknown = scopes.find((one) => !TOKEN_SCOPES.some((known) => known === one))
  if (unknown !== undefined)
    throw new RoostError('USAGE', `--scope: there is no scope ${JSON.stringify(unknown)}`, {
      hint: `choose from ${TOKEN_SCOPES.join(', ')}`,
    })
  if (name !== undefined && !NAME.test(String(name)))
    throw new RoostError('USAGE', '--name: use 1 to 40 letters, digits, ".", "_" and "-"')
  const ttlMs = durationFlagMs('--ttl', String(ttl), '1s', '365d')
  const url = `${(await get<Status>(session, '/status')).api}/v1`
  const { apiPort } = await session.settings()
  const created = await send<ApiToken & { token: string }>(session, 'POST', '/node/tokens', { scopes, name, ttlMs })
  output.document({ ...created, url })
  // The SDKs would prefer the socket, which has no limits.
  output.line('unset ROOST_API_SOCKET')
  output.line(`export ROOST_API_URL='${url}'`)
  output.line(`export ROOST_API_TOKEN='${created.token}'`)
  output.progress(`token ${created.id} is shown only once, and expires at ${timeText(created.expiresAtMs)}`)
  if (apiPort === 0) output.progress('unless you set `api-port`, the URL changes when the daemon restarts')
  if (scopes.includes('admin'))
    output.progress('this token can do all that you can, on this machine and in the grid', 'warning')
  else if (scopes.includes('jobs'))
    output.progress(
      'this token can run jobs as you; on your own machines, they can read your files and keys',
      'warning',
    )
}

/** `roost serve api token ls`. */
export async function listTokens(session: Session): Promise<void> {
  const { tokens } = await get<{ tokens: ApiToken[] }>(session, '/node/tokens')
  session.output.document({ tokens })
  if (tokens.length === 0) return session.output.progress('no tokens; create one with `roost serve api token create`')
  const rows = tokens.map(({ id, name = '-', scopes, createdAtMs, expiresAtMs }) => ({
    id,
    name,
    scopes: scopes.join(','),
    created: timeText(createdAtMs),
    expires: expiresAtMs > Date.now() ? timeText(expiresAtMs) : 'expired',
  }))
  session.output.table(rows, ['id', 'name', 'scopes', 'created', 'expires'])
}

/** `roost serve api token revoke ID`. */
export async function revokeToken(session: Session, [id = '']: readonly string[]): Promise<void> {
  // A secret is longer, and must not reach the audit log.
  if (!NAME.test(id))
    throw new RoostError('USAGE', 'expected the id or name of a token', { hint: 'see `roost serve api token ls`' })
  const token = await send<ApiToken>(session, 'DELETE', `/node/tokens/${id}`)
  session.output.document(token)
  session.output.line(`revoked token ${token.name ?? token.id}`)
}
