import { RoostError } from '../../../overlay/index.ts'
import { contentIdOf, PROVENANCE_NAME, type Manifest } from '../../data/folders/index.ts'
import { linkDigest } from '../../data/results/index.ts'
import type { FolderStore, SnapshotName } from '../../data/store/index.ts'

/** What the owner of a stored snapshot may read of it. */

const LINES_PER_CHUNK = 1_000

/** Yields `{ name, content, bytes, mode }` for each file and link, as lines of JSON. */
export function* manifestLines({ entries }: Manifest): Generator<Uint8Array, void, void> {
  for (let at = 0; at < entries.length; at += LINES_PER_CHUNK) {
    const lines = entries.slice(at, at + LINES_PER_CHUNK).flatMap((entry) => {
      const { path: name, mode } = entry
      if (entry.type === 'directory' || name === PROVENANCE_NAME) return []
      const fields =
        entry.type === 'file'
          ? { content: contentIdOf(entry), bytes: entry.size, mode }
          : { content: linkDigest(entry.target) }
      return `${JSON.stringify({ name, ...fields })}\n`
    })
    yield Buffer.from(lines.join(''))
  }
}

/** Returns the contents of a file. Throws `RECORD_NOT_FOUND` if only the manifest is left. */
export function fileChunks(
  store: FolderStore,
  name: SnapshotName,
  { entries, positions }: Manifest,
  path: string,
): Iterable<Uint8Array> {
  const entry = entries[positions.get(path) ?? -1]
  if (entry?.type !== 'file' || !entry.chunks.every((sha256) => store.has(name, sha256)))
    throw new RoostError('RECORD_NOT_FOUND', 'that version is no longer stored')
  return readChunks(store, name, entry.chunks)
}

function* readChunks(
  store: FolderStore,
  name: SnapshotName,
  hashes: readonly string[],
): Generator<Uint8Array, void, void> {
  for (const sha256 of hashes) yield store.read(name, sha256)
}
