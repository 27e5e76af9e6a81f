import type { Caller } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'

/**
 * The only routes that a job may call through its unit's socket. Each route checks for itself which resources the
 * caller may access.
 */
const JOB_ROUTES: readonly { readonly method: string; readonly path: RegExp }[] = [
  { method: 'POST', path: /^\/applications$/ },
  { method: 'POST', path: /^\/applications\/find$/ },
  { method: 'GET', path: /^\/applications\/[^/]+$/ },
  { method: 'POST', path: /^\/aem\/events$/ },
  { method: 'GET', path: /^\/aem\/events$/ },
  { method: 'POST', path: /^\/aem\/size$/ },
  { method: 'POST', path: /^\/aem\/metrics$/ },
  { method: 'DELETE', path: /^\/applications\/[^/]+$/ },
]

/** Throws `DENIED` if a job calls a route that is not allowed for jobs. Other callers are unaffected. */
export function requireJobAccess({ method, url }: Request, caller: Caller): void {
  if (caller.via !== 'job') return
  const { pathname } = new URL(url)
  if (JOB_ROUTES.some((route) => route.method === method && route.path.test(pathname))) return
  throw new RoostError('DENIED', `jobs are not allowed to call ${method} ${pathname}`, {
    hint: 'see docs/guides/services.md for the routes that jobs can use',
  })
}
