import { chmod, mkdir } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HttpResponse } from '../../../lib/http/index.ts'
import type { BorrowedVolume, GridFiles } from '../../../overlay/contract/index.ts'
import { asRoostError, Backoff, RoostError, withRetries } from '../../../overlay/index.ts'
import { isTransient, volumePathOf, type RemoteFile, type UnitOrder } from '../../protocol/index.ts'
import { DOWNLOAD_OPTIONS, downloadFrom, type FileSource } from './download.ts'

/** Maximum number of entries staged from one volume directory. */
const VOLUME_FILES_COUNT_MAX = 10_000
/** Maximum number of links to directories in one path. It ends cycles. */
const LINKS_DEPTH_MAX = 8
/** How many files are fetched concurrently. */
const CONCURRENCY = 8
const RECALL_POLL_MS = 2_000

export interface Wanted {
  readonly order: UnitOrder
  readonly remote: RemoteFile
  /** Returns the path for a sandbox file and creates its parent directories. */
  readonly preparePath: (name: string) => Promise<string>
  readonly signal: AbortSignal
}

/** Opens a volume on behalf of the unit's owner, using the job's volume grant. */
export function openVolumeFor({ owner, loans = [] }: UnitOrder, volume: string, files: GridFiles): BorrowedVolume {
  const grant = loans.find((one) => one.volume === volume)
  if (grant) return files.borrow(owner, grant)
  throw new RoostError('UNIT_FAILED', `this job has no grant for volume ${volume}`)
}

/** Fetches a file or directory tree from a volume with the permissions of the unit's owner. */
export async function fetchFromVolume(files: GridFiles, wanted: Wanted): Promise<void> {
  const { volume, path } = volumePathOf(wanted.remote.url)!
  const opened = openVolumeFor(wanted.order, volume, files)
  try {
    await fetchTree(opened, path, wanted)
  } catch (thrown) {
    // A controller that cannot read the job has placed it without a recall.
    if (!(await waitForRecall(opened, path, wanted.signal))) throw thrown
    await fetchTree(opened, path, wanted)
  }
}

/** Has the archived files below a path recalled. Returns whether there were any. */
async function waitForRecall(volume: BorrowedVolume, path: string, signal: AbortSignal): Promise<boolean> {
  let hasWaited = false
  // If the volume does not answer, the failure to stage says so.
  while (!signal.aborted && (await volume.recall?.(path).catch(() => undefined))?.filesCount) {
    hasWaited = true
    await sleep(RECALL_POLL_MS, undefined, { signal })
  }
  return hasWaited
}

/** A volume or a server. */
type Tree = Pick<BorrowedVolume, 'below' | 'open'>

/** Fetches the file or directory at `path`. Throws `UNIT_FAILED` unless all of it arrives. */
export async function fetchTree(volume: Tree, path: string, { remote, preparePath, signal }: Wanted): Promise<void> {
  const found = await listPatiently(remote.url, () => allBelow(volume, path), signal)
  const isFile = found.length === 1 && found[0]!.name === ''
  if (!isFile && remote.sha256 !== undefined) throw failed(remote.url, 'a SHA-256 was given, but it is a directory')
  if (!isFile) await mkdir(await preparePath(remote.name), { recursive: true })
  const ended = new AbortController()
  const both = AbortSignal.any([signal, ended.signal])
  const left = found.values()
  const fetchNext = async (): Promise<void> => {
    for (const { name: below, isDirectory, isOpen } of left) {
      const location = await preparePath(within(remote.name, below))
      if (isDirectory) await mkdir(location, { recursive: true })
      else
        await downloadFrom(
          sourceOf(volume, within(path, below), { ...remote, url: within(remote.url, below) }),
          location,
          both,
        )
      // Inputs start out private, and a copy of one would pass that on to an output.
      if (isOpen && !isDirectory) await chmod(location, 0o755)
    }
  }
  try {
    await Promise.all(Array.from({ length: CONCURRENCY }, fetchNext))
  } finally {
    ended.abort()
  }
}

/** Joins paths without normalising them, so that `..` is detected later. */
function within(path: string, below: string): string {
  return below === '' ? path : `${path.replace(/\/+$/, '')}/${below}`
}

interface Listed {
  readonly name: string
  readonly isDirectory: boolean
  readonly isOpen?: boolean
}

/** Lists a tree, in which a link stands for what it leads to. Throws if it leads nowhere. */
async function allBelow(volume: Tree, root: string): Promise<Listed[]> {
  const found: Listed[] = []
  const links: { readonly name: string; readonly reason: string; readonly depth: number }[] = []
  const visit = async (directory: string, depth: number): Promise<void> => {
    const nameOf = (below: string): string => (directory === '' ? below : within(directory, below))
    const requireRoom = (): void => {
      if (found.length + links.length < VOLUME_FILES_COUNT_MAX) return
      throw new RoostError('UNIT_FAILED', `it has more than ${VOLUME_FILES_COUNT_MAX} files; pack them into an archive`)
    }
    const onLink = (below: string, reason: string): void => {
      requireRoom()
      links.push({ name: nameOf(below), reason, depth: depth + 1 })
    }
    for await (const { name, isDirectory, isOpen = false } of volume.below(within(root, directory), onLink)) {
      if (name === '' && depth > 0) throw new RoostError('ENOENT', 'it is not a directory')
      requireRoom()
      found.push({ name: nameOf(name), isDirectory, isOpen })
    }
  }
  await visit('', 0)
  for (const { name, reason, depth } of links) {
    const unusable = (why: string, cause?: unknown): RoostError =>
      new RoostError('UNIT_FAILED', `${JSON.stringify(name)}: ${why}; repair or remove it`, { cause })
    if (depth > LINKS_DEPTH_MAX) throw unusable('its links form a cycle')
    found.push({ name, isDirectory: true })
    await visit(name, depth).catch((cause: unknown) => {
      throw ['ENOENT', 'ENOTDIR', 'ELOOP'].includes(asRoostError(cause).code) ? unusable(reason, cause) : cause
    })
  }
  return found
}

/** Retries a volume request while its replicas are temporarily unavailable. */
async function listPatiently<Result>(label: string, list: () => Promise<Result>, signal: AbortSignal): Promise<Result> {
  const backoff = new Backoff({ real: Math.random }, DOWNLOAD_OPTIONS.backoff)
  try {
    signal.throwIfAborted()
    return await withRetries(list, {
      attemptsCountMax: DOWNLOAD_OPTIONS.attemptsCountMax,
      isRetryable: isTransient,
      wait: () => sleep(backoff.next(), undefined, { signal }),
    })
  } catch (thrown) {
    if (signal.aborted) throw new RoostError('CANCELLED', 'cancelled while listing input files')
    throw failed(label, asRoostError(thrown).message, thrown)
  }
}

/** Presents a volume file as an HTTP source, so that an interrupted read can resume. */
function sourceOf(volume: Tree, path: string, { name, url: label, sha256 }: RemoteFile): FileSource {
  const rethrow = (thrown: unknown): never => {
    const { message } = asRoostError(thrown)
    throw isTransient(thrown) ? new Error(message) : failed(label, message, thrown)
  }
  return {
    name,
    label,
    sha256,
    async request(headers, signal): Promise<HttpResponse> {
      const { sizeBytes, tag, read } = await volume.open(path).catch(rethrow)
      const etag = `"${tag}"`
      const from = headers['if-range'] === etag ? Number(/^bytes=(\d+)-$/.exec(headers['range'] ?? '')?.[1] ?? 0) : 0
      const isPart = from > 0 && from < sizeBytes
      return {
        statusCode: isPart ? 206 : 200,
        headers: isPart
          ? { etag, 'content-range': `bytes ${from}-${sizeBytes - 1}/${sizeBytes}` }
          : { etag, 'content-length': String(sizeBytes) },
        body: untilFailed(read(isPart ? from : 0, signal), rethrow),
        cancel: () => {},
      }
    },
  }
}

async function* untilFailed(
  bytes: AsyncIterable<Uint8Array>,
  fail: (thrown: unknown) => never,
): AsyncGenerator<Uint8Array, void, void> {
  try {
    yield* bytes
  } catch (thrown) {
    fail(thrown)
  }
}

function failed(label: string, why: string, cause?: unknown): RoostError {
  return new RoostError('UNIT_FAILED', `${label} could not be fetched: ${why}`, { cause, data: { url: label } })
}
