import { RoostError } from '../../overlay/index.ts'
import { HttpClient } from '../../http/index.ts'
import { Unwanted, type Letter } from './notification.ts'

/** The timeout for a webhook request. */
const ANSWER_MS = 10_000
/** Statuses below 500 that are worth retrying: Request Timeout, Too Early and Too Many Requests. */
const PASSING_STATUSES: readonly number[] = [408, 425, 429]

/**
 * Posts a notification as JSON. Rejects if the server does not accept it, with `PermanentDeliveryError` if a retry
 * cannot help. `isOutsideOnly` blocks this machine's own and link-local addresses.
 */
export async function post(
  url: string,
  letter: Letter,
  { isOutsideOnly, signal }: { readonly isOutsideOnly: boolean; readonly signal: AbortSignal },
): Promise<void> {
  const client = new HttpClient({
    silenceMs: ANSWER_MS,
    localAccess: isOutsideOnly ? 'deny' : 'allow',
    denied: (host) =>
      new RoostError('UNIT_FAILED', `${host} is this machine; another member's job cannot send requests to it`),
  })
  try {
    const { statusCode } = await client.request(url, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'idempotency-key': `"${letter.id}"` },
      body: JSON.stringify(letter),
      signal: AbortSignal.any([signal, AbortSignal.timeout(ANSWER_MS)]),
    })
    if (statusCode < 300) return
    const isLasting = statusCode < 500 && !PASSING_STATUSES.includes(statusCode)
    throw new (isLasting ? Unwanted : Error)(`the webhook returned HTTP ${statusCode}`)
  } catch (thrown) {
    if (thrown instanceof RoostError) throw new Unwanted(thrown.message, { cause: thrown })
    throw thrown
  } finally {
    await client.close()
  }
}
