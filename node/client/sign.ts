import type { Fetch, SignedStatement } from '../../overlay/contract/index.ts'
import type { Plain } from '../../overlay/index.ts'
import type { Status } from '../surface/index.ts'

type Unsigned = { readonly action: string; readonly body: Plain }

/** Signs with the user's key, for the grid of the daemon behind `fetch`. `NOT_MEMBER` where the user is no member of it. */
export async function signAsUser(userDir: string, fetch: Fetch, statement: Unsigned): Promise<SignedStatement> {
  // Asked first: where no daemon runs, no key is made either.
  return (await signerFor(userDir, await askStatus(fetch)))(statement)
}

/** The same for who signs several times: the key is read once. */
export async function signerFor(
  userDir: string,
  { grid }: Status,
): Promise<(statement: Unsigned) => Promise<SignedStatement>> {
  // Most commands sign nothing, and do without keys and their encoding.
  const { openUser, signStatement } = await import('../keys/index.ts')
  const user = await openUser(userDir)
  return (statement) => signStatement(user, grid.fingerprint, statement)
}

/** Which node the daemon behind `fetch` is, and of which grid. */
export async function askStatus(fetch: Fetch): Promise<Status> {
  return (await (await fetch('/status', { signal: AbortSignal.timeout(STATUS_TIMEOUT_MS) })).json()) as Status
}

/** A signal of its own: after ctrl-c a command may still have a cancellation to sign. */
const STATUS_TIMEOUT_MS = 10_000
