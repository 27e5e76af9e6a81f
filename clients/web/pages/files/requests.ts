import type { FileEntry, Writable } from '../../../../xfs/service/index.ts'
import { api, ApiError } from '../../lib/index.ts'
import { fileRoute, volumeRoute, type Location } from './paths.ts'
import { isActive, UploadQueue, type UploadTarget } from './upload-queue.ts'

/** Files from this size on are checked first, because a browser reads a refusal only after sending the whole body. */
const CHECKED_BYTES_MIN = 65_536

/** Returns a path's metadata, or undefined if it does not exist. */
export async function findEntry({ volume, path }: Location, isLink = false): Promise<FileEntry | undefined> {
  try {
    return await api.get<FileEntry>(volumeRoute(volume, '/entry'), { query: { path, isLink } })
  } catch (thrown) {
    if (thrown instanceof ApiError && thrown.code === 'ENOENT') return undefined
    throw thrown
  }
}

export async function makeDirectory({ volume, path }: Location): Promise<void> {
  await api.post(volumeRoute(volume, '/changes'), { type: 'make-directory', path })
}

const send: UploadTarget['send'] = async (upload, signal, onProgress) => {
  const { volume, path, file, ifVersion } = upload
  await requireReadable(file)
  if (file.size >= CHECKED_BYTES_MIN) {
    const query = { path, sizeBytes: file.size, ifVersion }
    const { refusal } = await api.get<Writable>(volumeRoute(volume, '/writable'), { query, signal })
    if (refusal) throw new ApiError(refusal.message, refusal)
  }
  const headers = ifVersion === 0 ? { 'if-none-match': '*' } : { 'if-match': `"${ifVersion}"` }
  try {
    // A pipe looks like an empty file, but sending it would block forever.
    await api.upload(fileRoute(upload), file.size === 0 ? new Blob() : file, { headers, signal, onProgress })
  } catch (thrown) {
    // A browser reports a failure to read the file like one of the network.
    if (thrown instanceof ApiError && thrown.isOffline) await requireReadable(file)
    throw thrown
  }
}

/** A file that has vanished since it was chosen can have the size 0, and must not be stored as an empty one. */
async function requireReadable(file: Blob): Promise<void> {
  try {
    await (file.size === 0 ? file : file.slice(0, 1)).arrayBuffer()
  } catch (cause) {
    throw new Error('The browser cannot read this file. Check its permissions, and choose it again.', { cause })
  }
}

/** The uploads of this tab. They continue while the user visits other pages of the console. */
export const uploadQueue = new UploadQueue({ send, find: findEntry })

addEventListener('beforeunload', (event) => {
  if (uploadQueue.uploads.some(isActive)) event.preventDefault()
})
