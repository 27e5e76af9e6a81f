import { randomUUID } from 'node:crypto'
import { closeSync, openSync, readSync, unlinkSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import type { PeerId } from '../../../overlay/index.ts'
import type { OutputStream, UnitId } from '../../protocol/index.ts'
import { SMALL_BYTES_MAX } from './backup-offer.ts'

/** Each copy takes a file descriptor. Further output is not copied, and so is sent again with its backup. */
const COPIES_COUNT_MAX = 128
/** How long a copy waits for its unit's backup after its reader has left. */
const UNREAD_MS = 120_000

export interface LogName {
  readonly node: PeerId
  readonly unitId: UnitId
  readonly stream: OutputStream
}

interface Options {
  readonly directory: string
  /** How much of the end of each log is kept. */
  readonly bytesMax: number
  /** Returns whether all copies together may take this much disk space. */
  hasRoomFor(bytes: number): boolean
}

/** Keeps the output that this node passes to its users, so that the unit's backup need not bring it again. */
export class OutputCopies {
  readonly #options: Options
  readonly #copies = new Map<string, OutputCopy>()

  constructor(options: Options) {
    this.#options = options
  }

  /** Adds the output at an offset, if it continues the copy. Never throws: a copy only saves traffic. */
  add(log: LogName, offset: number, data: Uint8Array): void {
    const { directory, bytesMax, hasRoomFor } = this.#options
    const [key, end] = [keyOf(log), offset + data.length]
    let copy = this.#copies.get(key)
    if (copy ? offset > copy.to || end <= copy.to : end < SMALL_BYTES_MAX || this.#copies.size >= COPIES_COUNT_MAX)
      return
    try {
      const bytes = [...this.#copies.values()].reduce((sum, { from, to }) => sum + to - from, data.length)
      if (data.length > bytesMax || !hasRoomFor(bytes)) return
      copy ??= new OutputCopy(directory, offset, bytesMax)
      this.#copies.set(key, copy)
      copy.append(data.subarray(copy.to - offset))
    } catch {
      this.take(log)?.[Symbol.dispose]()
    }
  }

  /** Notes that a log's reader has left. */
  release(log: LogName): void {
    const copy = this.#copies.get(keyOf(log))
    if (copy) copy.expiresMs = performance.now() + UNREAD_MS
  }

  /** Hands a copy over to the caller, who must dispose of it. */
  take(log: LogName): OutputCopy | undefined {
    const copy = this.#copies.get(keyOf(log))
    this.#copies.delete(keyOf(log))
    return copy
  }

  /** Removes the copies that have expired by a monotonic time. `Infinity` removes all. */
  sweep(nowMs: number = performance.now()): void {
    for (const [key, copy] of this.#copies) {
      if (copy.expiresMs > nowMs) continue
      this.#copies.delete(key)
      copy[Symbol.dispose]()
    }
  }
}

function keyOf({ node, unitId, stream }: LogName): string {
  return `${node} ${unitId} ${stream}`
}

/** A ring buffer in an unlinked file, which a crash cannot leave behind. Offsets are those of the log. */
export class OutputCopy implements Disposable {
  from: number
  to: number
  expiresMs = Infinity
  readonly #fd: number
  readonly #bytesMax: number

  constructor(directory: string, offset: number, bytesMax: number) {
    const path = join(directory, `.${randomUUID()}.tmp`)
    this.#fd = openSync(path, 'wx+', 0o600)
    unlinkSync(path)
    this.from = this.to = offset
    this.#bytesMax = bytesMax
  }

  append(data: Uint8Array): void {
    for (const span of this.#spans(this.to, data.length)) writeSync(this.#fd, data, ...span)
    this.to += data.length
    this.from = Math.max(this.from, this.to - this.#bytesMax)
    this.expiresMs = Infinity
  }

  read(offset: number, length: number): Uint8Array | undefined {
    if (offset < this.from || offset + length > this.to) return undefined
    const data = Buffer.alloc(length)
    for (const span of this.#spans(offset, length)) readSync(this.#fd, data, ...span)
    return data
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd)
  }

  *#spans(offset: number, length: number): Generator<[at: number, length: number, position: number], void, void> {
    const position = offset % this.#bytesMax
    const firstBytes = Math.min(length, this.#bytesMax - position)
    yield [0, firstBytes, position]
    if (firstBytes < length) yield [firstBytes, length - firstBytes, 0]
  }
}
