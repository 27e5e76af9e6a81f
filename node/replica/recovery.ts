import { readEntry, type Entry, type StoredReplica } from '../../overlay/index.ts'
import { EMPTY_HEAD, readHead, type Head } from './group-storage.ts'
import { damaged, numberOf, decodeChecked, type RangeKeys, type Range } from './records.ts'

export interface Readable {
  get(key: string): Promise<Uint8Array | undefined>
  keys(range: Range): AsyncIterable<string>
  iterator(range: Range): AsyncIterable<[string, Uint8Array]>
}

export interface Recovered {
  readonly head: Head
  readonly lastIndex: number
  /** Undefined if nothing was ever written. */
  readonly stored: StoredReplica | undefined
  /** Obsolete key ranges that can be deleted. */
  readonly garbage: readonly Range[]
}

/**
 * Loads a replica's state, including after a crash. Any state that complete batches could not have produced is reported
 * as corruption, because a replica with a partial log would break its guarantees to the group. A log that was truncated
 * at a batch boundary cannot be detected: it looks as if the rest was never written.
 */
export async function recover(level: Readable, keys: RangeKeys): Promise<Recovered> {
  const checked = await level.get(keys.head)
  if (checked === undefined) {
    for await (const key of level.keys(keys.all))
      throw damaged(`replica log header ${keys.head} is missing, but record ${key} exists`)
    return { head: EMPTY_HEAD, lastIndex: 0, stored: undefined, garbage: [] }
  }
  const head = readHead(decodeChecked(keys.head, checked), 'head')
  const { hardState, snapshot } = head
  if (hardState === undefined) throw damaged(`replica log header ${keys.head} has no term`)
  const entries = await readEntries(level, keys, head)
  const staged =
    head.stagedId === undefined
      ? undefined
      : { snapshotId: head.stagedId, chunkCount: await countChunks(level, keys, head.stagedSlot) }
  return {
    head,
    lastIndex: entries.at(-1)?.index ?? 0,
    stored: { hardState, entries, ...(snapshot && { snapshot }), ...(staged && { staged }) },
    garbage: garbageOf(keys, head),
  }
}

async function readEntries(level: Readable, keys: RangeKeys, { epoch, firstIndex, ...head }: Head): Promise<Entry[]> {
  const entries: Entry[] = []
  const snapshotIndex = head.snapshot?.index ?? 0
  for await (const [key, checked] of level.iterator(keys.entries(epoch, firstIndex))) {
    const entry = readEntry(decodeChecked(key, checked), 'entry')
    const before = entries.at(-1)
    const follows = before === undefined ? entry.index <= snapshotIndex + 1 : entry.index === before.index + 1
    if (entry.index !== numberOf(key) || !follows) throw damaged(`log entries before ${key} are missing`)
    if (entry.term < (before?.term ?? 0) || entry.term > head.hardState!.term)
      throw damaged(`${key} has an inconsistent term`)
    entries.push(entry)
  }
  return entries
}

async function countChunks(level: Readable, keys: RangeKeys, slot: number): Promise<number> {
  let count = 0
  for await (const key of level.keys(keys.chunks(slot))) {
    if (numberOf(key) !== count) break
    count++
  }
  return count
}

function garbageOf(keys: RangeKeys, { epoch, firstIndex, nextSlot, snapshotSlot, stagedSlot }: Head): Range[] {
  const [low, high] = [Math.min(snapshotSlot, stagedSlot), Math.max(snapshotSlot, stagedSlot)]
  return [
    { gte: keys.entry(0, 0), lt: keys.entry(epoch, firstIndex) },
    { gte: keys.chunk(0, 0), lt: keys.chunk(low, 0) },
    { gte: keys.chunk(low + 1, 0), lt: keys.chunk(high, 0) },
    { gte: keys.chunk(high + 1, 0), lt: keys.chunk(nextSlot, 0) },
  ].filter(({ gte, lt }) => gte < lt)
}
