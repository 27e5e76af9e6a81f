import { closeSync, fstatSync, ftruncateSync, openSync, readSync, writeSync, type Stats } from 'node:fs'
import type { Writable } from 'node:stream'

/** The most separate ranges that are remembered for one author. With more, its output can no longer be erased. */
const RANGES_COUNT_MAX = 250_000
const COPY_BYTES = 1024 ** 2

/** Offsets count all that this process wrote, including what it has erased since. */
interface Range {
  readonly start: number
  end: number
}

/**
 * The regular file behind stdout, from which a command can take back what it wrote. It never touches other bytes: it
 * starts at the file's end, and refuses as soon as the file's size shows that anything else has written to it.
 */
export class StdoutFile {
  readonly #fd: number
  readonly #streams: ReadonlySet<Writable>
  readonly #ranges = new WeakMap<object, Range[]>()
  /** In ascending order. */
  #erased: readonly Range[] = []
  #end: number

  private constructor(fd: number, size: number, streams: readonly Writable[]) {
    this.#fd = fd
    this.#end = size
    this.#streams = new Set(streams)
  }

  /** Returns undefined unless stdout is a regular file. After `2>&1`, what goes to stderr is part of it. */
  static of(stdout: Writable, stderr: Writable): StdoutFile | undefined {
    const [file, other] = [statusOf(stdout), statusOf(stderr)]
    if (!file?.isFile()) return undefined
    const isJoined = other?.dev === file.dev && other.ino === file.ino
    return new StdoutFile(descriptorOf(stdout)!, file.size, isJoined ? [stdout, stderr] : [stdout])
  }

  /** Counts a write to either stream. Node.js writes to files synchronously, so the order is that of the file. */
  count(stream: Writable, bytes: number, author?: object): void {
    if (!this.#streams.has(stream)) return
    const start = this.#end
    this.#end += bytes
    if (!author) return
    const ranges = this.#ranges.get(author) ?? []
    this.#ranges.set(author, ranges)
    const last = ranges.at(-1)
    if (last?.end === start) last.end = this.#end
    else if (ranges.length <= RANGES_COUNT_MAX) ranges.push({ start, end: this.#end })
  }

  /** Removes an author's bytes, and moves up what follows. Returns false, with the file unchanged, if it cannot. */
  erase(author: object): boolean {
    const ranges = this.#ranges.get(author) ?? []
    if (ranges.length === 0) return true
    const size = this.#end - lengthOf(this.#erased)
    if (ranges.length > RANGES_COUNT_MAX || fstatSync(this.#fd).size !== size) return false
    const holes = this.#locate(ranges)
    const kept = holes.map(({ end }, at) => ({ start: end, end: holes[at + 1]?.start ?? size }))
    const newSize = size - lengthOf(holes)
    let editor: number | undefined
    try {
      // The shell has opened the file only for writing, and perhaps only for appending.
      if (lengthOf(kept) > 0) editor = openSync(`/dev/fd/${this.#fd}`, 'r+')
    } catch {
      return false
    }
    try {
      if (!seek(this.#fd, newSize)) return false
      if (editor !== undefined) moveTo(editor, holes[0]!.start, kept)
      ftruncateSync(this.#fd, newSize)
    } finally {
      if (editor !== undefined) closeSync(editor)
    }
    this.#erased = [...this.#erased, ...ranges].sort((one, other) => one.start - other.start)
    this.#ranges.delete(author)
    return true
  }

  /** Returns where ranges are in the file now. */
  #locate(ranges: readonly Range[]): Range[] {
    let passedCount = 0
    let shift = 0
    return ranges.map(({ start, end }) => {
      for (let gone = this.#erased[passedCount]; gone && gone.start < start; gone = this.#erased[passedCount]) {
        shift += gone.end - gone.start
        passedCount++
      }
      return { start: start - shift, end: end - shift }
    })
  }
}

/** Returns the status of the file behind a stream, if it has one. */
export function statusOf(stream: Writable): Stats | undefined {
  const fd = descriptorOf(stream)
  return fd === undefined ? undefined : fstatSync(fd)
}

function descriptorOf(stream: Writable): number | undefined {
  return (stream as { readonly fd?: number }).fd
}

function lengthOf(ranges: readonly Range[]): number {
  return ranges.reduce((sum, { start, end }) => sum + end - start, 0)
}

/** Copies ranges of a file, one after the other, to an offset before them. */
function moveTo(fd: number, offset: number, ranges: readonly Range[]): void {
  const buffer = Buffer.allocUnsafe(COPY_BYTES)
  for (const { start, end } of ranges)
    for (let from = start; from < end;) {
      const readBytes = readSync(fd, buffer, 0, Math.min(COPY_BYTES, end - from), from)
      if (readBytes === 0) throw new Error('the file was truncated meanwhile')
      const movedBytes = writeSync(fd, buffer, 0, readBytes, offset)
      from += movedBytes
      offset += movedBytes
    }
}

/** Sets the offset that the shell shares with this process, so that later writes leave no hole. Node.js has no lseek(2). */
function seek(fd: number, offset: number): boolean {
  const words = ['-e', 'sysseek STDOUT, shift, 0 or exit 1', String(offset)]
  const { spawnSync } = process.getBuiltinModule('node:child_process')
  return spawnSync('perl', words, { stdio: ['ignore', fd, 'ignore'] }).status === 0
}
