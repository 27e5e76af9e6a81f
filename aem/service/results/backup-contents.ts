import { isScratch } from '../../data/disk/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import { EntryList, sha256Of, type FileEntry, type ResultEntries, type ResultEntry } from '../../data/results/index.ts'
import type { UnitResults } from '../../execution/index.ts'
import { FileTable } from './file-table.ts'

const SHA256_BYTES = 32

/** The part of a unit's results that goes into its backup. */
export interface BackupContents {
  /** All results. The files that fit have their hashes, and the others are marked as omitted. */
  readonly entries: ResultEntries
  /** The files whose contents are stored. A file that is both changed and declared is stored once. */
  readonly files: Iterable<FileEntry>
  readonly filesBytes: number
  /** The size of all files, whether they fit or not. */
  readonly wholeBytes: number
  /** Whether every file fits and could be read. */
  readonly isComplete: boolean
}

/**
 * Chooses the smallest files that fit into `bytesMax`, and hashes them. Scratch files are only listed, because programs keep
 * tokens there.
 */
export async function fitFiles(results: UnitResults, bytesMax: number): Promise<BackupContents> {
  const [listed, table, slice] = [await results.entries(), new FileTable(), new TimeSlice()]
  for (const entry of listed) {
    if (entry.type === 'file' && !isScratch(entry.name)) table.set(entry.name, entry.bytes)
    if (slice.isOver) await slice.next()
  }
  const { sizes } = table
  const wholeBytes = sizes.reduce((sum, bytes) => sum + bytes, 0)
  const fits = chooseSmallest(sizes, bytesMax)
  const hashes = Buffer.alloc(sizes.length * SHA256_BYTES)
  const failures = new Map<number, string>()
  const [entries, files] = [new EntryList(), new EntryList()]
  let [visitedCount, filesBytes, isComplete] = [0, 0, true]
  const store = async (file: FileEntry, at: number): Promise<void> => {
    try {
      hashes.write(await sha256Of(results.read(file.name, file.bytes)), at * SHA256_BYTES, 'hex')
      files.push(file)
      filesBytes += file.bytes
    } catch (thrown) {
      // A backup that gave up on this file would let a move delete it.
      if (isShortage(thrown)) throw thrown
      failures.set(at, (thrown as Error).message)
    }
  }
  const fit = async (file: FileEntry): Promise<ResultEntry> => {
    const at = table.positionOf(file.name)!
    const isFirst = at === visitedCount
    if (isFirst) visitedCount++
    if (!fits[at]) return { ...file, isOmitted: true }
    if (isFirst) await store({ ...file, bytes: sizes[at]! }, at)
    const reason = failures.get(at)
    if (reason !== undefined) return unreadableEntry(file, reason)
    return { ...file, sha256: hashes.toString('hex', at * SHA256_BYTES, (at + 1) * SHA256_BYTES) }
  }
  for (const found of listed) {
    if (isScratch(found.name)) {
      entries.push(found.type === 'file' ? { ...found, isOmitted: true } : found)
      continue
    }
    const entry = found.type === 'file' ? await fit(found) : found
    if ((entry.type === 'file' && entry.isOmitted) || (entry.type === 'skipped' && entry.isError)) isComplete = false
    entries.push(entry)
    if (slice.isOver) await slice.next()
  }
  return { entries, files: files as Iterable<FileEntry>, filesBytes, wholeBytes, isComplete }
}

/** Whether a read failed for lack of descriptors or memory, which says nothing about the file. */
function isShortage(thrown: unknown): boolean {
  const { code = '' } = ((thrown as Error).cause ?? thrown) as NodeJS.ErrnoException
  return ['EMFILE', 'ENFILE', 'ENOMEM'].includes(code)
}

/** Returns the entry that replaces a file that could not be hashed. */
export function unreadableEntry(file: FileEntry, reason: string): ResultEntry {
  return { ...file, type: 'skipped', reason, isError: true }
}

/** Returns 1 for each of the smallest sizes that fit together, and 0 for the rest. Of equal sizes, the first fit. */
function chooseSmallest(sizes: Float64Array, bytesMax: number): Uint8Array {
  let [left, largest, largestCount] = [bytesMax, -1, 0]
  for (const bytes of sizes.toSorted()) {
    left -= bytes
    if (left < 0) break
    largestCount = bytes === largest ? largestCount + 1 : 1
    largest = bytes
  }
  const fits = new Uint8Array(sizes.length)
  for (const [at, bytes] of sizes.entries()) {
    const isLargest = bytes === largest && largestCount > 0
    if (isLargest) largestCount--
    fits[at] = Number(isLargest || bytes < largest)
  }
  return fits
}
