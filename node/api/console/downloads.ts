import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { Exchange } from './exchange.ts'
import { Secrets } from './secrets.ts'
import { SESSION_MS, type BrowserSession } from './sessions.ts'

/** How long a prepared download waits for the browser, and how many can wait. A further one ends the oldest. */
const WAITING_LIMITS = { lifeMs: 60_000, countMax: 32 } as const
/** The limits on outcomes that no page has read yet. */
const STATUS_LIMITS = { lifeMs: SESSION_MS, countMax: 1_000 } as const
/** Further warnings are only counted. */
const WARNINGS_COUNT_MAX = 3

export type DownloadStatus =
  | { readonly state: 'running' }
  | { readonly state: 'done'; readonly warnings: readonly string[]; readonly warningsCount: number }
  | { readonly state: 'failed'; readonly reason: string; readonly sentBytes: number }

interface Download {
  readonly session: Pick<BrowserSession, 'check'>
  readonly response: Response
  readonly filename: string
  readonly lifetime: AbortController
  /** What the response leaves out. The list can grow until the body ends. */
  readonly warnings: readonly string[]
}

interface Progress {
  status: DownloadStatus
}

/**
 * Hands responses to the browser's download manager, which neither sends a session's token nor tells the page how a
 * download has ended. Each download therefore has a one-time secret, and an id by which the page asks for its outcome.
 */
export class Downloads {
  readonly #progress = new Secrets<Progress>(STATUS_LIMITS)
  readonly #waiting = new Secrets<Download & { readonly progress: Progress }>({
    ...WAITING_LIMITS,
    onDrop({ lifetime, progress }) {
      progress.status = { state: 'failed', reason: 'the browser did not start it', sentBytes: 0 }
      lifetime.abort()
    },
  })

  add(download: Download): { readonly secret: string; readonly id: string } {
    const progress: Progress = { status: { state: 'running' } }
    return { secret: this.#waiting.add({ ...download, progress }), id: this.#progress.add(progress) }
  }

  /** Returns a download's status, and forgets the download if it has ended. */
  status(id: string): DownloadStatus {
    const status = this.#progress.get(id)?.status
    if (!status) throw new RoostError('RECORD_NOT_FOUND', 'the console has no record of this download')
    if (status.state !== 'running') this.#progress.take(id)
    return status
  }

  async send(exchange: Exchange, secret: string): Promise<void> {
    const download = this.#waiting.take(secret)
    if (!download)
      throw new RoostError('DENIED', 'this download has expired or has already been started', {
        hint: 'start it again in the console',
      })
    const { session, response, filename, lifetime, warnings, progress } = download
    const { signal } = exchange.lifetime
    signal.addEventListener('abort', () => lifetime.abort())
    let sentBytes = 0
    const fail = (thrown: unknown): never => {
      const reason = signal.aborted ? 'the browser cancelled it or lost its connection' : describeFailure(thrown)
      if (progress.status.state === 'running') progress.status = { state: 'failed', reason, sentBytes }
      throw thrown
    }
    async function* counted(): AsyncGenerator<Uint8Array, void, void> {
      try {
        for await (const chunk of response.body ?? []) {
          sentBytes += chunk.length
          yield chunk
        }
      } catch (thrown) {
        // Record the cause now: once the connection is closed, it looks like the browser's doing.
        fail(thrown)
      }
    }
    await session.check().catch(fail)
    const { status, headers } = response
    await exchange.relay({ status, headers, body: counted() }, filename).catch((thrown: unknown) => {
      // The exchange also ends after the last byte, and a browser that knows the length need not wait for more.
      const isWhole = exchange.response.writableEnded || headers.get('content-length') === String(sentBytes)
      if (!isWhole) fail(thrown)
    })
    progress.status = { state: 'done', warnings: warnings.slice(0, WARNINGS_COUNT_MAX), warningsCount: warnings.length }
  }
}

/** Explains a failure. Once the daemon has sent its headers, it can report one only by closing the connection. */
function describeFailure(thrown: unknown): string {
  const { code, message } = asRoostError(thrown)
  const isCutOff = code === 'CONNECTION_LOST' || code === 'DAEMON_UNREACHABLE'
  return isCutOff ? 'the rest could not be read; a machine that stores it may be down' : message
}
