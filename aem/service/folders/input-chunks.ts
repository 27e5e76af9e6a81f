import { TimeSlice, UNCUT_BYTES_MAX, type Chunking } from '../../data/folders/index.ts'
import type { FolderStore, SnapshotName } from '../../data/store/index.ts'

/** The chunks of the large files in a job's folder. A result that contains one need not send it back. */
export interface InputChunks {
  readonly chunking: Chunking
  has(sha256: string): boolean
  /** Reads one of these chunks, and no other. Throws `OBJECT_CORRUPT` if it is damaged. */
  read(sha256: string): Uint8Array | undefined
}

/** Returns undefined unless the snapshot has large files, and all of them are stored. */
export async function openInputChunks(store: FolderStore, name: SnapshotName): Promise<InputChunks | undefined> {
  if (!(await store.listChunks(name))) return undefined
  const { entries, version } = await store.manifest(name)
  const hashes = new Set(
    entries.flatMap((entry) => (entry.type === 'file' && entry.size > UNCUT_BYTES_MAX ? entry.chunks : [])),
  )
  if (hashes.size === 0) return undefined
  const slice = new TimeSlice()
  for (const sha256 of hashes) {
    if (!store.has(name, sha256)) return undefined
    if (slice.isOver) await slice.next()
  }
  return {
    chunking: version === 1 ? 'fixed' : 'content-defined',
    has: (sha256) => hashes.has(sha256),
    read(sha256) {
      store.keepInUse(name)
      return hashes.has(sha256) ? store.read(name, sha256) : undefined
    },
  }
}
