import { readFileSync } from 'node:fs'
import { isDeepStrictEqual } from 'node:util'
import { disposable, free } from '../../../overlay/index.ts'
import type { FileCopier, TreeEntry } from '../../copy/index.ts'
import { openLocalFile, READ_BYTES, readLocal } from '../local-file.ts'
import { RequestSlots } from '../request-slots.ts'
import type { Tally } from '../tally.ts'
import { PARCELLED_UPLOADS_COUNT, ParcelledUploads } from './parcelled-uploads.ts'
import { matchingLocalBytes } from './download.ts'
import type { LocalTree } from './local-tree.ts'
import type { VolumeTree } from './volume-tree.ts'

/** Concurrent uploads of single files. It is high so that the daemon can send small objects in batches. */
export const UPLOAD_CONCURRENCY = 64

/** Under a bandwidth limit, more files at once would only delay the first. */
const LIMITED_CONCURRENCY = 4

/** Copies local files to a volume. With `readsBack`, a file counts as unchanged only if it can still be read. */
export function upload(from: LocalTree, to: VolumeTree, tally: Tally, { readsBack = false } = {}): FileCopier {
  const parcels = new ParcelledUploads(to, tally)
  const slots = new RequestSlots(tally.limit ? LIMITED_CONCURRENCY : UPLOAD_CONCURRENCY)
  const copyAlone = async (source: TreeEntry, path: string, mode: number): Promise<TreeEntry> => {
    if (source.sizeBytes <= READ_BYTES) {
      const bytes = await readLocal(source.path, () => readFileSync(source.path))
      await tally.limit?.take(bytes.length)
      const entry = tally.written(await to.write(path, bytes, { ...source, mode }))
      tally.bytes(bytes.length)
      return entry
    }
    tally.expect(source.sizeBytes)
    const send = async (bytesPerS?: number): Promise<TreeEntry> => {
      const file = await openLocalFile(source.path)
      const bytes = disposable(tally.counting(file, { isPacedLater: bytesPerS !== undefined }))
      return tally.written(await to.write(path, bytes, { ...source, mode }, bytesPerS).finally(() => file.destroy()))
    }
    // Only the daemon knows what an interrupted attempt has left on the stores.
    return tally.limit?.canLend ? tally.limit.lend(send) : send()
  }
  return {
    from,
    to,
    concurrency: PARCELLED_UPLOADS_COUNT,
    copy: async (source, path, mode) =>
      (await parcels.copy(source, path, mode)) ?? slots.run(() => copyAlone(source, path, mode)),
    hasSameContents: (source, existing) =>
      slots.run(async () => {
        if ((await matchingLocalBytes(to, existing, source.path)) !== source.sizeBytes) return false
        if (readsBack) for await (const bytes of await to.read(existing)) free(bytes)
        return true
      }),
  }
}

/** Copies files between volumes. Within one volume, it moves no data. */
export function volumeCopier(from: VolumeTree, to: VolumeTree, tally: Tally): FileCopier {
  const isWithin = from.volume === to.volume
  return {
    from,
    to,
    concurrency: isWithin ? 32 : tally.limit ? 1 : 8,
    async copy(source, path, mode) {
      if (!isWithin)
        return tally.written(await to.write(path, tally.counting(await from.read(source)), { ...source, mode }))
      // A clone gets its source's mode, so a file that has to start out private is created first.
      if ((source.mode & ~mode & 0o777) !== 0 && !(await to.find(path)))
        await to.write(path, new Uint8Array(0), { ...source, sizeBytes: 0, mode })
      return to.clone(source.path, path)
    },
    async hasSameContents(source, existing) {
      if (isWithin && source.inode === existing.inode && source.version === existing.version) return true
      if (isDeepStrictEqual(await from.chunksOf(source), await to.chunksOf(existing))) return true
      if (isWithin) return false
      return (await to.matchingBytes(existing, (...range) => from.readChunk(source, ...range))) === source.sizeBytes
    },
  }
}
