import { RoostError } from '../../overlay/index.ts'
import { HttpClient } from '../../http/index.ts'
import { PermanentDeliveryError, type Notification } from './notification.ts'

/** The timeout for a webhook request. */
const TIMEOUT_MS = 10_000
/** Statuses below 500 that are worth retrying: Request Timeout, Too Early and Too Many Requests. */
const TRANSIENT_STATUSES: readonly number[] = [408, 425, 429]

/**
 * Posts a notification as JSON. Rejects if the server does not accept it, with `PermanentDeliveryError` if a retry
 * cannot help. `isOutsideOnly` blocks this machine's own and link-local addresses.
 */
export async function post(
  url: string,
  notification: Notification,
  { isOutsideOnly, signal }: { readonly isOutsideOnly: boolean; readonly signal: AbortSignal },
): Promise<void> {
  const client = new HttpClient({
    silenceMs: TIMEOUT_MS,
    localAccess: isOutsideOnly ? 'deny' : 'allow',
    denied: (host) =>
      new RoostError('UNIT_FAILED', `${host} is this machine; another member's job cannot send requests to it`),
  })
  try {
    const { statusCode } = await client.request(url, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'idempotency-key': `"${notification.id}"` },
      body: JSON.stringify(notification),
      signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]),
    })
    if (statusCode < 300) return
    const isPermanent = statusCode < 500 && !TRANSIENT_STATUSES.includes(statusCode)
    throw new (isPermanent ? PermanentDeliveryError : Error)(`the webhook returned HTTP ${statusCode}`)
  } catch (thrown) {
    if (thrown instanceof RoostError) throw new PermanentDeliveryError(thrown.message, { cause: thrown })
    throw thrown
  } finally {
    await client.close()
  }
}
