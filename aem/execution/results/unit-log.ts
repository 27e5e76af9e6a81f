import { closeSync, existsSync, fstatSync, openSync, readSync } from 'node:fs'
import { resolve } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { writeFileAtomic } from '../../../lib/common/disk/index.ts'
import { diskError, leadsIntoVolume } from '../../data/disk/index.ts'
import { REDIRECT_VARIABLE, type OutputStream, type UnitOrder } from '../../protocol/index.ts'
import { readRange } from '../../data/results/index.ts'
import { Changes, type ReadOutputOptions } from '../output-reader.ts'
import { requireKept } from '../output-rotation.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { openWithin } from './open-within.ts'
import type { BorrowedFile, GridFiles } from '../../../overlay/contract/index.ts'
import { RoostError, type KeyedVolumeGrant } from '../../../overlay/index.ts'
import { logCopyOf, readMountRecord, volumeFileOf } from '../mounts/index.ts'
import { currentPath } from './merged-elements.ts'
import { withoutShortTmp } from '../short-tmp.ts'

/**
 * Before a command redirects a stream to a file, it writes a marker to that stream: a tag, its working directory and
 * the file's name, each between NUL bytes (description/shell.ts). This needs no channel to the daemon, so it also works
 * in containers and on the hosts of a batch system.
 */
const TAG = 'roost-redirect'
/** How far into a stream the marker is looked for. Only messages from preparing the unit precede it. */
const SEARCH_BYTES_MAX = 4 * 1024 ** 2
/** The largest log in a volume that is copied when its unit ends. The unit's exit waits for the copy. */
const COPIED_BYTES_MAX = 64 * 1024 ** 2

interface Marker {
  readonly start: number
  readonly end: number
  readonly file: string
}

type Segment =
  | Uint8Array
  | { readonly fd: number; readonly start: number; readonly length: number }
  | { readonly file: BorrowedFile; readonly length: number }

/** Returns the variable that enables markers, or undefined if the unit's command writes none. */
export function redirectVariables({ run }: Pick<UnitOrder, 'run'>): Record<string, string> | undefined {
  return [run].flat().some((word) => word.includes(REDIRECT_VARIABLE)) ? { [REDIRECT_VARIABLE]: TAG } : undefined
}

/**
 * A unit's stdout or stderr, with the marker replaced by the contents of the file that it names. Whatever follows the
 * marker appears once the unit has ended, so that offsets never change.
 */
export class UnitLog {
  readonly #order: UnitOrder
  readonly #directory: UnitDirectory
  readonly #stream: OutputStream
  readonly #fd: number
  #searchedBytes = 0
  #marker: Marker | undefined
  #fileFd: number | undefined
  readonly #files: GridFiles | undefined
  readonly #closing = new AbortController()
  #volumeFile: BorrowedFile | undefined
  /** Is kept for the whole read, because the record loses its keys once the unit has ended. */
  #grant: KeyedVolumeGrant | undefined
  /** Set once the grant has ended, so that the volume may have more than `#volumeFile`. */
  #isCutOff = false

  /** Without `files`, a file in one of the unit's mounts is named but not read. */
  constructor(order: UnitOrder, directory: UnitDirectory, stream: OutputStream, files?: GridFiles) {
    this.#files = files
    this.#order = order
    this.#directory = directory
    this.#stream = stream
    try {
      this.#fd = openSync(directory.stream(stream), 'r')
    } catch (thrown) {
      throw diskError(thrown, 'the output could not be read', 'UNIT_NOT_FOUND')
    }
  }

  /** The length of the log of a unit that has ended. */
  get bytes(): number {
    return this.#segments(true).reduce((sum, { length }) => sum + length, 0)
  }

  async *read(from: number, to = Infinity, hasEnded = true): AsyncGenerator<Uint8Array, void, void> {
    if (this.#order.mounts) await this.#reopenInVolume()
    let offset = 0
    for (const segment of this.#segments(hasEnded)) {
      const [start, end] = [Math.max(0, from - offset), Math.min(segment.length, to - offset)]
      offset += segment.length
      if (start >= end) continue
      if (segment instanceof Uint8Array) yield segment.subarray(start, end)
      else if ('file' in segment) yield* segment.file.read(start, this.#closing.signal)
      else yield* readRange(segment.fd, segment.start + start, segment.start + end)
    }
  }

  /** Yields the log from an offset, until `untilEnded` resolves if it is given, and then closes it. */
  async *follow({ from, untilEnded, signal }: ReadOutputOptions): AsyncGenerator<Uint8Array, void, void> {
    const file = this.#directory.stream(this.#stream)
    const changes = new Changes(file, untilEnded, signal)
    try {
      for (let position = from; !signal.aborted;) {
        const [isLastRead, next] = [changes.haveEnded, changes.next()]
        const hasEnded = untilEnded ? isLastRead : Boolean(this.#directory.readExit() ?? this.#directory.readVerdict())
        for await (const chunk of this.read(position, Infinity, hasEnded)) {
          if (chunk.includes(0)) await requireKept(file, position)
          position += chunk.length
          yield chunk
        }
        if (isLastRead) return
        await next
      }
    } finally {
      changes.close()
      this.close()
    }
  }

  /** Copies the log from the volume that it went to, if any, because the job's grant ends with the job. */
  async keepVolumeFile(): Promise<void> {
    await this.#reopenInVolume()
    const file = this.#volumeFile
    if (!file || file.sizeBytes > COPIED_BYTES_MAX) return
    await writeFileAtomic(logCopyOf(this.#directory, this.#stream), await buffer(file.read(0, this.#closing.signal)))
  }

  close(): void {
    this.#closing.abort()
    closeSync(this.#fd)
    if (this.#fileFd !== undefined) closeSync(this.#fileFd)
  }

  #segments(hasEnded: boolean): Segment[] {
    const fd = this.#fd
    const { size } = fstatSync(fd)
    const marker = this.#findMarker(size)
    if (!marker) return [{ fd, start: 0, length: size }]
    const rest = { fd, start: marker.end, length: hasEnded ? size - marker.end : 0 }
    return [{ fd, start: 0, length: marker.start }, ...this.#redirected(marker, hasEnded), rest]
  }

  #findMarker(size: number): Marker | undefined {
    const bytes = Math.min(size, SEARCH_BYTES_MAX)
    if (this.#marker || bytes <= this.#searchedBytes || !redirectVariables(this.#order)) return this.#marker
    const head = Buffer.alloc(bytes)
    this.#searchedBytes = readSync(this.#fd, head, 0, bytes, 0)
    const start = head.indexOf(`\0${TAG}\0`)
    const directoryAt = start + TAG.length + 2
    const nameAt = head.indexOf(0, directoryAt) + 1
    const end = head.indexOf(0, nameAt) + 1
    if (start === -1 || nameAt === 0 || end === 0) return undefined
    const file = resolve(head.toString('utf8', directoryAt, nameAt - 1), head.toString('utf8', nameAt, end - 1))
    return (this.#marker = { start, end, file: currentPath(file, this.#directory.work) })
  }

  #redirected({ file }: Marker, hasEnded: boolean): Segment[] {
    const mounted = volumeFileOf(this.#order, this.#directory, file)
    if (mounted && this.#fileFd === undefined) {
      const note = Buffer.from(`roost: ${this.#stream} went to ${mounted.volume}:${mounted.path}\n`)
      if (!this.#volumeFile) return hasEnded ? [note] : []
      return [{ file: this.#volumeFile, length: this.#volumeFile.sizeBytes }, ...(this.#isCutOff ? [note] : [])]
    }
    try {
      this.#fileFd ??= this.#open(file)
      return [{ fd: this.#fileFd, start: 0, length: fstatSync(this.#fileFd).size }]
    } catch (thrown) {
      return hasEnded ? [Buffer.from(`roost: ${this.#stream} went to ${file}: ${(thrown as Error).message}\n`)] : []
    }
  }

  /** Opens the latest version of a file in one of the unit's mounts. It is read from its volume, never through the mount. */
  async #reopenInVolume(): Promise<void> {
    const marker = this.#findMarker(fstatSync(this.#fd).size)
    const mounted = marker && volumeFileOf(this.#order, this.#directory, marker.file)
    const copy = logCopyOf(this.#directory, this.#stream)
    if (mounted && this.#files && existsSync(copy)) this.#fileFd ??= openSync(copy, 'r')
    if (this.#fileFd !== undefined) return
    this.#grant ??= mounted && readMountRecord(this.#directory)?.grants.find(({ volume }) => volume === mounted.volume)
    if (!mounted || !this.#grant) return
    this.#volumeFile = await this.#files
      ?.borrow(this.#order.owner, this.#grant)
      .open(mounted.path)
      .catch((thrown: NodeJS.ErrnoException) => {
        if (thrown.code === 'DENIED') this.#isCutOff = true
        else if (thrown.code !== 'ENOENT') throw thrown
        return this.#volumeFile
      })
  }

  /** Opens a file that the unit could read itself: an isolated unit has only its sandbox and its own /tmp. */
  #open(file: string): number {
    const { work, tmp, view } = this.#directory
    const open = (root: string, name: string): number => {
      if (leadsIntoVolume(resolve(root, name)))
        throw new RoostError('RECORD_NOT_FOUND', 'read it in its mounted volume')
      return openWithin(root, name)
    }
    if (!this.#order.isolate && !existsSync(view)) return open('/', withoutShortTmp(this.#directory, file))
    const isTemporary = file.startsWith('/tmp/') && !file.startsWith(`${work}/`)
    return isTemporary ? open(tmp, file.slice('/tmp/'.length)) : open(work, file)
  }
}
