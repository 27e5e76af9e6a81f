import type { StoredObject } from '../data/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'

/** The memory that a segment takes besides its data. */
const SEGMENT_BYTES = 256

export interface Segment {
  /** The offset within the chunk. */
  readonly at: number
  readonly bytes: Uint8Array
}

/** Earlier writes to a chunk, which have left memory for the stores. */
export interface StoredEdits {
  readonly object: StoredObject
  /** How much of the object survives truncation. */
  readonly keptBytes: number
  /**
   * Set if the writes did not cover the chunk. `bounds` has the start and end of each written range, in order. The rest
   * of the object was copied from the contents that `baseTag` identifies, and is outdated if those change.
   */
  readonly partial?: { readonly bounds: Uint32Array; readonly baseTag: string }
}

/** The writes to one chunk. They lie over `stored` if that is set, or else over the file. */
export class ChunkEdits {
  /** Sorted and disjoint. Their bytes are never modified. */
  segments: Segment[] = []
  stored: StoredEdits | undefined
  /** The buffer that is being uploaded to become `stored`. */
  uploading: Uint8Array | undefined
  writtenBytes = 0
  /** Counts overwritten data too, which a remaining part of its buffer can keep in memory. */
  heldBytes = 0

  write(at: number, bytes: Uint8Array): void {
    const until = at + bytes.length
    const [first, end] = this.#overlapping(at, until)
    const old = this.segments.slice(first, end)
    const added = [...clip(old, 0, at), { at, bytes }, ...clip(old, until, OBJECT_BYTES_MAX)]
    this.segments.splice(first, old.length, ...added)
    this.writtenBytes += lengthOf(added) - lengthOf(old)
    this.heldBytes += bytes.length + SEGMENT_BYTES
  }

  replace(segments: Segment[]): void {
    this.segments = segments
    this.writtenBytes = lengthOf(segments)
  }

  /** Returns the parts of the segments that lie in a range. */
  between(from: number, until: number): Segment[] {
    return clip(this.segments.slice(...this.#overlapping(from, until)), from, until)
  }

  /** Returns the stored writes on top of another version of the chunk. `contents` are those of the stored object. */
  rebase(contents: Uint8Array, base: Uint8Array): Uint8Array {
    const merged = new Uint8Array(Math.max(contents.length, base.length))
    merged.set(base)
    for (const [from, until] of this.#storedRanges()) merged.set(contents.subarray(from, until), from)
    return merged
  }

  /** Returns the start and end of every written range, stored or not. Ranges that touch are joined. */
  writtenBounds(): Uint32Array {
    const ranges = [...this.#storedRanges(), ...this.segments.map(({ at, bytes }) => [at, at + bytes.length] as const)]
    const bounds: number[] = []
    for (const [from, until] of ranges.sort(([one], [other]) => one - other)) {
      const end = bounds.at(-1) ?? -1
      if (from > end) bounds.push(from, until)
      else bounds[bounds.length - 1] = Math.max(end, until)
    }
    return Uint32Array.from(bounds)
  }

  *#storedRanges(): Generator<readonly [from: number, until: number]> {
    if (!this.stored) return
    const { keptBytes, partial } = this.stored
    const bounds = partial?.bounds ?? [0, OBJECT_BYTES_MAX]
    for (let at = 0; at < bounds.length && bounds[at]! < keptBytes; at += 2)
      yield [bounds[at]!, Math.min(bounds[at + 1]!, keptBytes)]
  }

  /** Finds the segments that overlap a range, by binary search. */
  #overlapping(from: number, until: number): [first: number, end: number] {
    let [first, end] = [0, this.segments.length]
    while (first < end) {
      const middle = (first + end) >>> 1
      const { at, bytes } = this.segments[middle]!
      if (at + bytes.length <= from) first = middle + 1
      else end = middle
    }
    while ((this.segments[end]?.at ?? Infinity) < until) end++
    return [first, end]
  }
}

/**
 * The unsaved writes and truncations of a mounted file or a file handle. They can be applied to any version of the file,
 * so other writers' bytes survive.
 */
export class DirtyData {
  readonly chunks = new Map<number, ChunkEdits>()
  /** How much of the saved contents survives truncation. */
  keptBytes = Infinity
  /** Where the writes start, as long as all are appends. Saving moves them to the actual end of the file. */
  appendedAt: number | undefined
  heldBytes = 0
  /** The memory that flushed chunks have taken to list their written ranges. */
  boundsBytes = 0
  #reachBytes = 0

  get isEmpty(): boolean {
    return this.#reachBytes === 0 && this.keptBytes === Infinity
  }

  sizeOver(savedBytes: number): number {
    if (this.appendedAt !== undefined) return savedBytes + this.#reachBytes - this.appendedAt
    return Math.max(Math.min(savedBytes, this.keptBytes), this.#reachBytes)
  }

  /** Takes ownership of `bytes`, and returns the chunks that are now completely overwritten. */
  write(offset: number, bytes: Uint8Array, isAppend: boolean): ChunkEdits[] {
    if (!isAppend) this.appendedAt = undefined
    else if (this.isEmpty) this.appendedAt = offset
    this.extend(offset + bytes.length)
    return [...chunkRanges(offset, bytes.length)].flatMap(({ index, from, until }) => {
      const chunk = this.chunks.get(index) ?? new ChunkEdits()
      const start = index * OBJECT_BYTES_MAX - offset
      this.chunks.set(index, chunk)
      this.heldBytes -= chunk.heldBytes
      chunk.write(from, until - from === bytes.length ? bytes : bytes.slice(start + from, start + until))
      this.heldBytes += chunk.heldBytes
      return chunk.writtenBytes === OBJECT_BYTES_MAX ? [chunk] : []
    })
  }

  extend(sizeBytes: number): void {
    this.#reachBytes = Math.max(this.#reachBytes, sizeBytes)
  }

  truncate(sizeBytes: number): void {
    for (const [index, chunk] of this.chunks) {
      const keptBytes = sizeBytes - index * OBJECT_BYTES_MAX
      if (keptBytes >= OBJECT_BYTES_MAX) continue
      chunk.uploading = undefined
      chunk.replace(chunk.between(0, keptBytes))
      chunk.stored &&= { ...chunk.stored, keptBytes: Math.min(chunk.stored.keptBytes, keptBytes) }
      if (keptBytes <= 0 && this.chunks.delete(index)) this.heldBytes -= chunk.heldBytes
    }
    this.keptBytes = Math.min(this.keptBytes, sizeBytes)
    this.#reachBytes = sizeBytes
    this.appendedAt = undefined
  }

  /** Records that a chunk's `uploading` buffer is on stores, and keeps only the writes made since. */
  uploaded(chunk: ChunkEdits, object: StoredObject): void {
    chunk.replace(chunk.segments.filter(({ bytes }) => bytes.buffer !== chunk.uploading?.buffer))
    chunk.stored = { object, keptBytes: OBJECT_BYTES_MAX }
    chunk.uploading = undefined
    const freedBytes = chunk.segments.length === 0 ? chunk.heldBytes : OBJECT_BYTES_MAX
    chunk.heldBytes -= freedBytes
    this.heldBytes -= freedBytes
  }

  /** Records that all of a chunk's writes are on stores, on top of the contents that `baseTag` identifies. */
  flushed(chunk: ChunkEdits, object: StoredObject, baseTag: string): void {
    const bounds = chunk.writtenBounds()
    const isComplete = bounds[0] === 0 && bounds[1] === OBJECT_BYTES_MAX
    this.boundsBytes += (isComplete ? 0 : bounds.byteLength) - (chunk.stored?.partial?.bounds.byteLength ?? 0)
    chunk.stored = { object, keptBytes: OBJECT_BYTES_MAX, ...(!isComplete && { partial: { bounds, baseTag } }) }
    chunk.replace([])
    this.heldBytes -= chunk.heldBytes
    chunk.heldBytes = 0
  }
}

/** Splits a byte range at chunk boundaries. `from` and `until` are offsets within the chunk. */
export function* chunkRanges(
  offset: number,
  length: number,
): Generator<Readonly<Record<'index' | 'from' | 'until', number>>> {
  for (let at = offset; at < offset + length;) {
    const from = at % OBJECT_BYTES_MAX
    const until = Math.min(OBJECT_BYTES_MAX, from + offset + length - at)
    yield { index: Math.floor(at / OBJECT_BYTES_MAX), from, until }
    at += until - from
  }
}

/** Returns a range of a chunk: `under`, padded with zeros, with the segments on top. It avoids copying where it can. */
export function overlay(under: Uint8Array, segments: readonly Segment[], from: number, until: number): Uint8Array {
  if (segments.length === 0 && under.length >= until) return under.subarray(from, until)
  if (segments[0]?.bytes.length === until - from) return segments[0].bytes
  const merged = new Uint8Array(until - from)
  merged.set(under.subarray(from, until))
  for (const { at, bytes } of segments) merged.set(bytes, at - from)
  return merged
}

function clip(segments: readonly Segment[], from: number, until: number): Segment[] {
  return segments
    .filter(({ at, bytes }) => at < until && from < at + bytes.length)
    .map((segment) => {
      const { at, bytes } = segment
      if (from <= at && at + bytes.length <= until) return segment
      return { at: Math.max(at, from), bytes: bytes.subarray(Math.max(0, from - at), until - at) }
    })
}

function lengthOf(segments: readonly Segment[]): number {
  return segments.reduce((sum, { bytes }) => sum + bytes.length, 0)
}
