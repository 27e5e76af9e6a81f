import type { Fetch, SignedStatement } from '../../overlay/contract/index.ts'
import { RoostError, type Plain } from '../../overlay/index.ts'
import type { Status } from '../api/index.ts'

type Unsigned = { readonly action: string; readonly body: Plain }

/** Signs a request with the user's key for the daemon's grid. Throws `NOT_MEMBER` if the user is not a member. */
export async function signAsUser(userDir: string, fetch: Fetch, statement: Unsigned): Promise<SignedStatement> {
  // Fetch the status first, so that no key is created if the daemon is not running.
  return (await signerFor(userDir, await fetchStatus(fetch)))(statement)
}

/** Returns a function that signs requests for this grid. The user's key is read once. */
export async function signerFor(
  userDir: string,
  { grid }: Status,
): Promise<(statement: Unsigned) => Promise<SignedStatement>> {
  // Loaded on demand, because most commands sign nothing.
  const { openUser, signStatement, userIn } = await import('../keys/index.ts')
  const user = userIn(await openUser(userDir), grid.fingerprint)
  return (statement) => signStatement(user, grid.fingerprint, statement)
}

/** Returns the node for which to sign a submission: the daemon's own or, on a client, its gateway. */
export async function fetchSubmitNode(fetch: Fetch, { id, isClient }: Status): Promise<string> {
  return isClient ? ((await (await fetch('/gateway')).json()) as { id: string }).id : id
}

/** Fetches the daemon's status, which identifies its node and grid. Throws `DAEMON_UNREACHABLE` if the daemon hangs. */
export async function fetchStatus(fetch: Fetch, timeoutMs = STATUS_TIMEOUT_MS): Promise<Status> {
  const late = AbortSignal.timeout(timeoutMs)
  try {
    return (await (await fetch('/status', { signal: late })).json()) as Status
  } catch (cause) {
    if (!late.aborted) throw cause
    throw new RoostError('DAEMON_UNREACHABLE', `the daemon did not answer within ${timeoutMs / 1_000} s`, {
      cause,
      hint: 'check whether this machine is overloaded or its daemon is stopped, and try again',
    })
  }
}

/**
 * The timeout for the status request, which allows for a machine that is swapping or overloaded. The request ignores
 * Ctrl-C, because an interrupted command may still need to sign a cancellation.
 */
const STATUS_TIMEOUT_MS = 60_000
