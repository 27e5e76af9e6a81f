import { splitElement } from '../../../../../aem/protocol/index.ts'
import { api, shortId } from '../../../lib/index.ts'

/** The longest list that a daemon returns. */
export const JOBS_SHOWN_MAX = 20_000
export const JOBS_PATH = `/aem/jobs?all=true&reserved=false&limit=${JOBS_SHOWN_MAX}&details=true&estimates=true`
export const RUNS_CRUMBS = [{ label: 'My runs', href: '/jobs?view=runs' }]

/** Shortens an id as the CLI does, keeping the index of an array element. */
export function shortJobId(id: string): string {
  const { submitted, element } = splitElement(id)
  return shortId(submitted) + element
}

/** Calls one of the job plugin's console actions. */
export function runJobAction<Reply>(
  name: 'submit' | 'rerun' | 'results' | 'failures' | 'runs' | 'diff' | 'history',
  body: object,
  signal?: AbortSignal,
): Promise<Reply & { readonly warnings: readonly string[] }> {
  return api.post(`/console/actions/aem/${name}`, body, signal && { signal })
}
