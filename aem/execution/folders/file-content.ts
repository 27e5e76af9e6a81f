import { closeSync, constants, openSync } from 'node:fs'
import { basename } from 'node:path'
import { chunksOf, diskPath, parentOf, TimeSlice, type FileEntry } from '../../data/folders/index.ts'
import { readRange, sha256Of } from '../../data/results/index.ts'
import { openDirectoryWithin } from '../results/index.ts'

const READ = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK

/** Returns whether the file at an entry's path below `root` starts with the entry's chunks. Never rejects. */
export async function hasContent(root: string, entry: FileEntry): Promise<boolean> {
  const slice = new TimeSlice()
  let fd: number | undefined
  try {
    using parent = openDirectoryWithin(root, parentOf(entry.path))
    fd = openSync(diskPath(`${parent.path}/${basename(entry.path)}`), READ)
    for (const { sha256, bytes, offset } of chunksOf(entry)) {
      if ((await sha256Of(readRange(fd, offset, offset + bytes))) !== sha256) return false
      if (slice.isOver) await slice.next()
    }
    return true
  } catch {
    // The file then counts as a result, and fetching it reports the error.
    return false
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}
