import { createHash } from 'node:crypto'
import { open, rm, type FileHandle } from 'node:fs/promises'
import {
  closedEndpoints,
  describeClosed,
  download,
  DownloadError,
  HttpClient,
  RETRY_OPTIONS,
  type Get,
  type RetryOptions,
} from '../../../lib/http/index.ts'
import type { ServerAccess } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { diskError } from '../../data/disk/index.ts'
import { publicUrl, type RemoteFile } from '../../protocol/index.ts'

/** The servers that the daemon must not contact for a unit. */
export type TransferLimits = Pick<ServerAccess, 'isOutsideOnly' | 'allowedPrivate'>

interface DownloadOptions extends RetryOptions, Partial<TransferLimits> {
  /** Maximum file size, so that a download cannot fill the node's disk without limit. */
  readonly bytesMax: number
}

export const DOWNLOAD_OPTIONS: DownloadOptions = { ...RETRY_OPTIONS, bytesMax: 64 * 1024 ** 3 }

/** URLs are shortened in errors, so that the cause still fits into the job's reason. */
const LABEL_CHARS_MAX = 250

/** An input file on a web server, on another node or in a volume. */
export interface FileSource {
  /** The file's name in the sandbox. */
  readonly name: string
  /** Names the source in error messages. */
  readonly label: string
  /** Read and verified after the last byte. If absent, any content is accepted. */
  readonly sha256?: string | undefined
  readonly request: Get
}

/** Downloads a file from a web server. Fails like `downloadFrom`. */
export async function downloadUrl(
  remote: RemoteFile,
  path: string,
  signal: AbortSignal,
  options: DownloadOptions = DOWNLOAD_OPTIONS,
): Promise<void> {
  const client = new HttpClient({
    silenceMs: options.silenceMs,
    localAccess: options.isOutsideOnly ? 'deny' : 'allow',
    isLocal: closedEndpoints(options.allowedPrivate),
    denied: (host, endpoint) => new RoostError('UNIT_FAILED', `${host} ${describeClosed(endpoint)}`),
  })
  // Every member can read why a job failed, and a query string often holds a secret.
  const url = publicUrl(remote.url)
  const label = url.length > LABEL_CHARS_MAX ? `${url.slice(0, LABEL_CHARS_MAX)}...` : url
  try {
    await downloadFrom(
      { ...remote, label, request: (headers) => client.get(remote.url, headers, signal) },
      path,
      signal,
      options,
    )
  } finally {
    await client.close()
  }
}

/**
 * Downloads a file to `path`, which must not exist. Throws `UNIT_FAILED` if the file is unavailable, is too large or has
 * the wrong checksum, and `CANCELLED` if `signal` aborts. A failure leaves no file behind.
 */
export async function downloadFrom(
  source: FileSource,
  path: string,
  signal: AbortSignal,
  options: DownloadOptions = DOWNLOAD_OPTIONS,
): Promise<void> {
  // In append mode, writing continues at offset 0 after the file is truncated.
  const handle = await open(path, 'ax', 0o700)
  try {
    await writeVerified(source, handle, signal, options)
  } catch (thrown) {
    await rm(path, { force: true })
    if (signal.aborted)
      throw new RoostError('CANCELLED', 'cancelled while downloading an input file', { cause: thrown })
    if (!(thrown instanceof DownloadError)) throw thrown
    const data = { name: source.name, url: source.label }
    throw new RoostError('UNIT_FAILED', `${source.label} could not be fetched: ${thrown.message}`, { data })
  } finally {
    await handle.close()
  }
}

async function writeVerified(
  source: FileSource,
  file: FileHandle,
  signal: AbortSignal,
  options: DownloadOptions,
): Promise<void> {
  const requireFits = (bytes = 0): void => {
    if (bytes > options.bytesMax) throw new DownloadError(`the file has more than ${options.bytesMax} bytes`)
  }
  let hash = createHash('sha256')
  let writtenBytes = 0
  for await (const event of download(source.request, signal, options)) {
    if (event.type === 'start') {
      requireFits(event.sizeBytes)
      hash = createHash('sha256')
      writtenBytes = 0
      await file.truncate(0).catch(throwWriteError)
    } else {
      writtenBytes += event.bytes.length
      requireFits(writtenBytes)
      hash.update(event.bytes)
      await file.appendFile(event.bytes).catch(throwWriteError)
    }
  }
  const actual = hash.digest('hex')
  if (source.sha256 !== undefined && actual !== source.sha256)
    throw new DownloadError(`its SHA-256 is ${actual}, not ${source.sha256}`)
}

function throwWriteError(cause: unknown): never {
  throw diskError(cause, 'cannot write an input file', 'UNIT_FAILED')
}
