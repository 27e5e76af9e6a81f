import { mkdir } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import type { HttpResponse } from '../../../http/index.ts'
import type { BorrowedVolume, GridFiles } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { Backoff, isTransient, volumePathOf, type RemoteFile, type UnitOrder } from '../../protocol/index.ts'
import { DOWNLOAD_OPTIONS, downloadFrom, type FileSource } from './download.ts'

/** Files of one directory that a unit begins with. */
export const VOLUME_FILES_COUNT_MAX = 10_000
/** Files that are fetched at once. */
const AT_ONCE_COUNT = 8

interface Wanted {
  readonly order: UnitOrder
  readonly remote: RemoteFile
  /** Where a file goes, by its name in the sandbox; what is above it is there then. */
  readonly placeOf: (name: string) => Promise<string>
  readonly signal: AbortSignal
}

/** A volume as the owner of a unit uses it, for what he has named in his job. */
export function borrowFor({ owner, loans = [] }: UnitOrder, volume: string, files: GridFiles): BorrowedVolume {
  const loan = loans.find((one) => one.volume === volume)
  if (loan) return files.borrow(owner, loan)
  throw new RoostError('UNIT_FAILED', `volume ${volume} is not lent to this job`)
}

/** Fetches a file of a volume, or a directory with all that is below it, as the owner of the unit may read it. */
export async function fetchFromVolume(files: GridFiles, { order, remote, placeOf, signal }: Wanted): Promise<void> {
  const { volume: name, path } = volumePathOf(remote.url)!
  const volume = borrowFor(order, name, files)
  const found = await patiently(remote.url, () => allBelow(volume, path), signal)
  const isFile = found.length === 1 && found[0]!.name === ''
  if (!isFile && remote.sha256 !== undefined) throw failed(remote.url, 'it is a directory, and has no SHA-256')
  if (!isFile) await mkdir(await placeOf(remote.name), { recursive: true, mode: 0o700 })
  const ended = new AbortController()
  const both = AbortSignal.any([signal, ended.signal])
  const left = found.values()
  const fetchNext = async (): Promise<void> => {
    for (const { name: below, isDirectory } of left) {
      const place = await placeOf(within(remote.name, below))
      if (isDirectory) await mkdir(place, { recursive: true, mode: 0o700 })
      else await downloadFrom(sourceOf(volume, within(path, below), remote), place, both)
    }
  }
  try {
    await Promise.all(Array.from({ length: AT_ONCE_COUNT }, fetchNext))
  } finally {
    ended.abort()
  }
}

/** As it is written: what leads out of the sandbox is to be noticed. */
function within(path: string, below: string): string {
  return below === '' ? path : `${path.replace(/\/+$/, '')}/${below}`
}

async function allBelow(volume: BorrowedVolume, path: string): Promise<{ name: string; isDirectory: boolean }[]> {
  const found = []
  for await (const one of volume.below(path)) {
    if (found.length === VOLUME_FILES_COUNT_MAX)
      throw new RoostError('UNIT_FAILED', `it has more than ${VOLUME_FILES_COUNT_MAX} files; pack them into one`)
    found.push(one)
  }
  return found
}

/** What is asked of a volume again, while those who keep it are away for a moment. */
async function patiently<Result>(label: string, ask: () => Promise<Result>, signal: AbortSignal): Promise<Result> {
  const backoff = new Backoff({ real: Math.random }, DOWNLOAD_OPTIONS.backoff)
  for (let triesCount = 1; !signal.aborted; triesCount++)
    try {
      return await ask()
    } catch (thrown) {
      if (!isTransient(thrown) || triesCount === DOWNLOAD_OPTIONS.attemptsCountMax)
        throw failed(label, asRoostError(thrown).message, thrown)
      await sleep(backoff.next(), undefined, { signal }).catch(() => {})
    }
  throw new RoostError('CANCELLED', 'stopped while input files were looked for')
}

/** The same as a server answers for it, so that what breaks off goes on where it was. */
function sourceOf(volume: BorrowedVolume, path: string, { name, url, sha256 }: RemoteFile): FileSource {
  const label = `${url.slice(0, url.indexOf(':'))}:${path}`
  const orPassing = (thrown: unknown): never => {
    const { message } = asRoostError(thrown)
    throw isTransient(thrown) ? new Error(message) : failed(label, message, thrown)
  }
  return {
    name,
    label,
    sha256,
    async request(headers, signal): Promise<HttpResponse> {
      const { sizeBytes, tag, read } = await volume.open(path).catch(orPassing)
      const etag = `"${tag}"`
      const from = headers['if-range'] === etag ? Number(/^bytes=(\d+)-$/.exec(headers['range'] ?? '')?.[1] ?? 0) : 0
      const isPart = from > 0 && from < sizeBytes
      return {
        statusCode: isPart ? 206 : 200,
        headers: isPart
          ? { etag, 'content-range': `bytes ${from}-${sizeBytes - 1}/${sizeBytes}` }
          : { etag, 'content-length': String(sizeBytes) },
        body: untilFailed(read(isPart ? from : 0, signal), orPassing),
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
