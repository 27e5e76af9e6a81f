import { RoostError, shape, type ShapeOf } from '../../../overlay/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import { ENTRIES_COUNT_MAX, jsonPieces, resultEntry, type ResultEntry } from '../../data/results/index.ts'

/**
 * The index of a backup is one JSON object: the fields of its header, and `entries`. It can take tens of megabytes, and
 * several times that as text and objects, so it is written and read a batch of entries at a time.
 */

/** Changes, declared outputs and the reports of what was skipped. */
export const INDEX_ENTRIES_MAX = 2 * ENTRIES_COUNT_MAX + 1_000

export const logRange = shape.record({ from: shape.integer(), to: shape.integer() })

const backupHeader = shape.record({
  owner: shape.peerId,
  /** What `roost get` needs to know if the job's log is lost too. */
  job: shape.record({
    hasFolder: shape.boolean,
    outputs: shape.list(shape.text(4_096), 10_000),
    unitsCount: shape.integer(),
    elementsCount: shape.integer(),
    endedAtMs: shape.integer(),
  }),
  stdout: logRange,
  stderr: logRange,
})
const entryList = shape.list(resultEntry, INDEX_ENTRIES_MAX)

export type BackupHeader = ShapeOf<typeof backupHeader>

/** Yields an index in pieces. */
export function* encodeIndex(header: BackupHeader, entries: Iterable<ResultEntry>): Generator<Buffer, void, void> {
  yield Buffer.from(`${JSON.stringify(header).slice(0, -1)},"entries":[`)
  for (const piece of jsonPieces(entries)) yield Buffer.from(piece)
  yield Buffer.from(']}')
}

/** Passes each entry of an untrusted index to `visit`, and returns the header. Throws if any part is invalid. */
export async function decodeIndex(
  chunks: AsyncIterable<Uint8Array>,
  visit: (entry: ResultEntry) => void,
): Promise<BackupHeader> {
  const [splitter, slice] = [new IndexSplitter(), new TimeSlice()]
  let count = 0
  for await (const chunk of chunks) {
    for (const text of splitter.add(chunk)) {
      const entries = entryList(JSON.parse(`[${text}]`), 'entries')
      count += entries.length
      if (count > INDEX_ENTRIES_MAX) throw malformed(`it has more than ${INDEX_ENTRIES_MAX} entries`)
      entries.forEach(visit)
    }
    if (slice.isOver) await slice.next()
  }
  const rest: unknown = JSON.parse(splitter.rest)
  const { entries } = Object(rest) as { entries?: unknown }
  if (!Array.isArray(entries) || entries.length > 0) throw malformed('it has no list of entries')
  return backupHeader(rest, 'backup')
}

const [QUOTE, BACKSLASH, COMMA, OPEN_LIST, CLOSE_LIST, OPEN_OBJECT, CLOSE_OBJECT] = Buffer.from('"\\,[]{}')
const LIST_START = Buffer.from('"entries":[')

/** Cuts the entries out of an index. It follows only strings and nesting, and leaves validation to `JSON.parse`. */
class IndexSplitter {
  readonly #outside: Uint8Array[] = []
  readonly #inside: Uint8Array[] = []
  #place: 'before' | 'inside' | 'after' = 'before'
  #depth = 0
  #isInString = false
  #isEscaped = false

  /** The index with an empty list of entries. */
  get rest(): string {
    return Buffer.concat(this.#outside).toString()
  }

  /** Returns the entries that a chunk completes, separated by commas. */
  add(chunk: Uint8Array): string[] {
    const texts: string[] = []
    let [start, lastComma] = [0, -1]
    const takeUntil = (end: number): void => {
      texts.push(Buffer.concat([...this.#inside.splice(0), chunk.subarray(start, end)]).toString())
    }
    for (let at = 0; at < chunk.length; at++) {
      const byte = chunk[at]
      if (this.#isEscaped) this.#isEscaped = false
      else if (byte === QUOTE) this.#isInString = !this.#isInString
      else if (this.#isInString) this.#isEscaped = byte === BACKSLASH
      else if (byte === COMMA && this.#depth === 2) lastComma = at
      else if (byte === OPEN_LIST || byte === OPEN_OBJECT) {
        this.#depth++
        if (this.#depth !== 2 || this.#place !== 'before') continue
        this.#outside.push(chunk.subarray(start, at + 1))
        start = at + 1
        if (this.#hasListStarted()) this.#place = 'inside'
      } else if (byte === CLOSE_LIST || byte === CLOSE_OBJECT) {
        this.#depth--
        if (this.#depth !== 1 || this.#place !== 'inside') continue
        takeUntil(at)
        start = at
        this.#place = 'after'
      }
    }
    if (this.#place === 'inside' && lastComma >= start) {
      takeUntil(lastComma)
      start = lastComma + 1
    }
    const target = this.#place === 'inside' ? this.#inside : this.#outside
    if (start < chunk.length) target.push(chunk.subarray(start))
    return texts
  }

  #hasListStarted(): boolean {
    const pieces = this.#outside.slice(-LIST_START.length).map((piece) => piece.subarray(-LIST_START.length))
    return Buffer.concat(pieces).subarray(-LIST_START.length).equals(LIST_START)
  }
}

function malformed(why: string): RoostError {
  return new RoostError('MESSAGE_MALFORMED', `cannot read the index of a backup: ${why}`)
}
