import { HTTPException } from 'hono/http-exception'
import type { Log } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import { currentRequest } from './audited-request.ts'
import { httpStatus } from './http-status.ts'

/**
 * Converts an error to a response with `RoostError.toJSON()` and a matching status. Internal errors are logged with
 * their stack. If a `plugin` handled the request, their hint names it, because it may not be part of roost.
 */
export function errorResponse(thrown: unknown, log: Log, plugin?: string): Response {
  const error = asRoostError(refusalOf(thrown) ?? thrown)
  if (error.code === 'INTERNAL') log.error({ error: thrown }, 'request failed')
  const request = currentRequest()
  if (request) request.errorCode = error.code
  const isPluginBug = plugin !== undefined && error.code === 'INTERNAL'
  const hint = isPluginBug ? `report this to the authors of the plugin ${plugin}, with the daemon's log` : error.hint
  return Response.json({ error: { ...error.toJSON(), hint } }, { status: httpStatus(error.code) })
}

/** Converts Hono's client errors, such as invalid JSON or a wrong content type, to `USAGE`. */
function refusalOf(thrown: unknown): RoostError | undefined {
  if (!(thrown instanceof HTTPException) || thrown.status >= 500) return undefined
  return new RoostError('USAGE', `invalid request: ${thrown.message}`, {
    cause: thrown,
    hint: 'see GET /openapi.json for the parameters of each route',
  })
}

export function routeNotFound(method: string, path: string): RoostError {
  return new RoostError('ROUTE_NOT_FOUND', `no such route: ${method} ${path}`)
}
