import { randomBytes } from 'node:crypto'
import { constants } from 'node:fs'
import { open, rm } from 'node:fs/promises'
import { dirname, join, posix } from 'node:path'
import {
  descriptionFileOf,
  makePrivateDirectory,
  RECOVERED_SUFFIX,
  syncDirectory,
  type RecoveredDescription,
} from '../../../lib/common/disk/index.ts'

const NAME_CHARS_MAX = 64

type Range = RecoveredDescription['ranges'][number]
export type Origin = Pick<RecoveredDescription, 'volume' | 'path' | 'reason' | 'isAppend'>
/** Written bytes, or only their number if they cannot be read back. */
export type Written = { readonly at: number } & ({ readonly bytes: Uint8Array } | { readonly missingBytes: number })
export type Writes = Iterable<Written> | AsyncIterable<Written>

/** A private file on the local disk for writes that a volume did not take. */
export class RecoveredFile {
  readonly path: string
  readonly #origin: Origin
  #ranges: Range[] = []

  constructor(directory: string, origin: Origin, id: string = randomBytes(4).toString('hex')) {
    const name = posix
      .basename(origin.path)
      .replaceAll(/[^\w.-]/g, '_')
      .slice(-NAME_CHARS_MAX)
    this.path = join(directory, `${origin.volume}.${name}.${id}${RECOVERED_SUFFIX}`)
    this.#origin = origin
  }

  get keptBytes(): number {
    return this.#ranges.reduce((sum, { from, until }) => sum + until - from, 0)
  }

  /** Adds writes durably. It can be repeated after a failure, but calls must not overlap. */
  async add(writes: Writes): Promise<void> {
    const directory = dirname(this.path)
    const missing: Range[] = []
    await makePrivateDirectory(directory)
    const file = await open(this.path, constants.O_WRONLY | constants.O_CREAT, 0o600)
    try {
      for await (const written of writes) {
        if ('missingBytes' in written) {
          missing.push({ from: written.at, until: written.at + written.missingBytes })
          continue
        }
        const { at, bytes } = written
        for (let done = 0; done < bytes.length;)
          done += (await file.write(bytes, done, bytes.length - done, at + done)).bytesWritten
        this.#ranges.push({ from: at, until: at + bytes.length })
      }
      await file.sync()
    } finally {
      await file.close()
    }
    this.#ranges = joined(this.#ranges)
    await descriptionFileOf(this.path).write({
      ...this.#origin,
      atMs: Date.now(),
      ranges: this.#ranges,
      missing: joined(missing),
    })
    await syncDirectory(dirname(directory))
  }

  async remove(): Promise<void> {
    await rm(this.path, { force: true })
    await descriptionFileOf(this.path).remove()
  }
}

function joined(ranges: readonly Range[]): Range[] {
  const result: { from: number; until: number }[] = []
  for (const range of ranges.toSorted((one, other) => one.from - other.from)) {
    const last = result.at(-1)
    if (last && range.from <= last.until) last.until = Math.max(last.until, range.until)
    else result.push({ ...range })
  }
  return result
}
