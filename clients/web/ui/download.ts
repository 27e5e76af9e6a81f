import type { DownloadStatus } from '../../../node/api/console/index.ts'
import { api, asApiError, formatBytes, formatCount, saveUrl, sentence } from '../lib/index.ts'
import { toast } from './toast.tsx'

const POLL_MS = 1_000

/** Requests a route of the daemon or a console action. With `json`, it is a POST request. */
export type Requester<Reply> = (path: string, options?: { readonly json?: unknown }) => Promise<Reply>

/** A route, or a function that tries several. */
export type Source = string | (<Reply>(request: Requester<Reply>) => Promise<Reply>)

/** Streams a response to disk through a one-time URL. Resolves once it has started, and reports any failure itself. */
export async function download(filename: string, source: Source): Promise<void> {
  const prepare: Requester<{ url: string; id: string }> = (path, { json } = {}) =>
    api.post('/console/downloads', { path, filename, json })
  try {
    const { url, id } = await (typeof source === 'string' ? prepare(source) : source(prepare))
    saveUrl(filename, url)
    void reportOutcome(filename, id)
  } catch (thrown) {
    const { message, hint } = asApiError(thrown)
    report(`The download of ${filename} failed`, message, hint ?? '')
  }
}

async function reportOutcome(filename: string, id: string): Promise<void> {
  let status: DownloadStatus
  try {
    do {
      await new Promise((resolve) => setTimeout(resolve, POLL_MS))
      status = await api.get<DownloadStatus>(`/console/downloads/${id}`)
    } while (status.state === 'running')
  } catch (thrown) {
    const hint = "Check the browser's list of downloads."
    return report(`The download of ${filename} may have failed`, asApiError(thrown).message, hint)
  }
  if (status.state === 'failed')
    report(`The download of ${filename} failed after ${formatBytes(status.sentBytes)}`, sentence(status.reason))
  else if (status.warningsCount > 0) {
    const moreCount = status.warningsCount - status.warnings.length
    report(`${filename} is incomplete`, ...status.warnings, moreCount > 0 ? `and ${formatCount(moreCount)} more` : '')
  }
}

function report(...lines: string[]): void {
  toast(lines.filter(Boolean).join('\n'), 'danger')
}
