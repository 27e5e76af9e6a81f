import { z } from '@hono/zod-openapi'
import { failure } from '../../lib/http/routes/index.ts'
import type { RouteSigning, UnsignedRequest } from '../../overlay/contract/index.ts'
import { LOCAL_OR_PEER, type RouteAccess, type RouteAudit } from '../../overlay/index.ts'
import { USE_ACTION } from '../protocol/index.ts'
import { KEY_HEADER, STATEMENT_HEADER } from './members.ts'

/** Declares a JSON response. Unlike that of other routes, its type includes the error response, as `FileApp` promises. */
export const json = <Schema extends z.ZodType>(schema: Schema, description: string) => ({
  200: { description, content: { 'application/json': { schema } } },
  ...failure,
})

export const bytes = { 'application/octet-stream': { schema: z.string().openapi({ format: 'binary' }) } }

/** The description of every route that acts on behalf of a member. */
export const SIGNED = `Acts for the member who signed \`${USE_ACTION}\` with the body \`{ volume, node }\`. Send the signed request as base64-encoded CBOR in the \`${STATEMENT_HEADER}\` header. Without the header, a local request acts for this node's user. A read with \`stale=true\` in its query needs no quorum, and may be out of date.`

export const READ_AUDIT: RouteAudit = { action: 'fs.read', when: 'refused' }

const volumeOf = ({ params, json: { name } }: UnsignedRequest): string =>
  params.volume ?? (typeof name === 'string' ? name : '')

const signing: RouteSigning = {
  in: 'header',
  console: true,
  body: (request) => ({ volume: volumeOf(request), node: request.node }),
  async headers(request, keys) {
    const volume = volumeOf(request)
    // The name becomes part of a path in the keyring.
    const key = /^\w[\w.-]{0,127}$/.test(volume) ? await keys.get(volume) : undefined
    return key ? { [KEY_HEADER]: Buffer.from(key).toString('base64url') } : {}
  },
}

/** Declares a route that acts for a member. Only local callers may omit the signature. */
export function asMember(access: RouteAccess): { description: string; access: RouteAccess; signing: RouteSigning } {
  return { description: SIGNED, access: { ...access, signed: USE_ACTION }, signing }
}

export const AS_MEMBER = asMember({ callers: LOCAL_OR_PEER, scope: 'files' })
/** A job acts as its owner, in the volumes that it lists in `volumes`. */
export const AS_MEMBER_OR_JOB = asMember({ callers: [...LOCAL_OR_PEER, 'job'], scope: 'files' })
