import { constants, deflateRawSync, inflateRawSync } from 'node:zlib'
import { free } from '../../../overlay/index.ts'
import { TimeSlice } from '../folders/index.ts'
import type { ResultEntry } from './entries.ts'

/** How many entries are compressed together. A larger page compresses better, but each reader holds one as objects. */
export const PAGE_COUNT = 250
/** How many entries are sorted as objects. With shorter runs, more pages are open at once while the runs are merged. */
export const RUN_COUNT = 5_000

/** Entries that can be read any number of times: an array or an `EntryList`. */
export interface ResultEntries extends Iterable<ResultEntry> {
  readonly length: number
}

/**
 * An append-only list of entries, in pages of compressed JSON outside V8's heap. An entry takes about 10 bytes, or 50
 * with a hash. As an object it takes hundreds, and the heap grows by a multiple of that.
 */
export class EntryList<Entry extends ResultEntry = ResultEntry> implements ResultEntries {
  readonly #pages: Uint8Array[] = []
  #last: Entry[] = []

  get length(): number {
    return this.#pages.length * PAGE_COUNT + this.#last.length
  }

  push(entry: Entry): void {
    this.#last.push(entry)
    if (this.#last.length < PAGE_COUNT) return
    this.#pages.push(compress(JSON.stringify(this.#last)))
    this.#last = []
  }

  /** Appends many entries without blocking the event loop. */
  async pushAll(entries: Iterable<Entry>): Promise<this> {
    const slice = new TimeSlice()
    for (const entry of entries) {
      this.push(entry)
      if (slice.isOver) await slice.next()
    }
    return this
  }

  *[Symbol.iterator](): Generator<Entry, void, void> {
    for (const page of this.#pages) yield* JSON.parse(decompress(page)) as Entry[]
    yield* this.#last
  }
}

/** zlib's output buffers are too large for Node.js to share them, so they can be freed at once. */
const ZLIB_OPTIONS = { level: constants.Z_BEST_SPEED, chunkSize: Math.max(Buffer.poolSize, 64 * 1024) }

function compress(text: string): Uint8Array {
  const input = Buffer.from(text)
  const output = deflateRawSync(input, ZLIB_OPTIONS)
  const page = new Uint8Array(output)
  free(input)
  free(new Uint8Array(output.buffer))
  return page
}

function decompress(page: Uint8Array): string {
  const output = inflateRawSync(page, ZLIB_OPTIONS)
  const text = output.toString()
  free(new Uint8Array(output.buffer))
  return text
}

type Compare<Entry> = (one: Entry, other: Entry) => number

/** Returns the wanted entries in order, to be read once. The sort is stable. */
export async function sortEntries<Entry extends ResultEntry>(
  entries: Iterable<Entry>,
  compare: Compare<Entry>,
  isWanted: (entry: Entry) => boolean = () => true,
): Promise<Iterable<Entry>> {
  const slice = new TimeSlice()
  const runs: Iterable<Entry>[] = []
  let run: Entry[] = []
  for (const entry of entries) {
    if (isWanted(entry)) run.push(entry)
    if (slice.isOver) await slice.next()
    if (run.length < RUN_COUNT) continue
    runs.push(await new EntryList<Entry>().pushAll(run.sort(compare)))
    run = []
  }
  return mergeRuns([...runs, run.sort(compare)], compare)
}

/** Yields the JSON of entries a page at a time, without brackets. Each piece but the first starts with a comma. */
export function* jsonPieces(entries: Iterable<ResultEntry>): Generator<string, void, void> {
  const page: ResultEntry[] = []
  let separator = ''
  const take = (): string => separator + JSON.stringify(page.splice(0)).slice(1, -1)
  for (const entry of entries) {
    page.push(entry)
    if (page.length < PAGE_COUNT) continue
    yield take()
    separator = ','
  }
  if (page.length > 0) yield take()
}

export function byName({ name: one }: ResultEntry, { name: other }: ResultEntry): number {
  return one < other ? -1 : Number(one > other)
}

function* mergeRuns<Entry>(runs: readonly Iterable<Entry>[], compare: Compare<Entry>): Generator<Entry, void, void> {
  if (runs.length === 1) return yield* runs[0]!
  const middle = Math.floor(runs.length / 2)
  const later = mergeRuns(runs.slice(middle), compare)
  let next = later.next()
  for (const entry of mergeRuns(runs.slice(0, middle), compare)) {
    for (; !next.done && compare(next.value, entry) < 0; next = later.next()) yield next.value
    yield entry
  }
  for (; !next.done; next = later.next()) yield next.value
}
