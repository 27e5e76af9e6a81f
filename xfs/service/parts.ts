import type { Host } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { VolumeSession, type FileHandles, type Member, type PartOptions, type Volumes } from '../protocol/index.ts'
import type { ByteRange } from '../../lib/http/index.ts'
import { toWrittenEntry } from './files.ts'
import type { FileEntry } from './schemas.ts'

export interface PartsDependencies {
  readonly host: Pick<Host, 'runtime'>
  readonly volumes: Volumes
  readonly handles: FileHandles
}

/** The file that a request refers to, and the member that it acts for. */
export interface FileLocation {
  readonly volume: string
  readonly path: string
  readonly member: Member
}

/** Implements partial writes and appends for the routes. */
export class Parts {
  readonly #dependencies: PartsDependencies

  constructor(dependencies: PartsDependencies) {
    this.#dependencies = dependencies
  }

  /** Overwrites a byte range. Writes nothing if the body's length differs from the range's. */
  async write(
    location: FileLocation,
    range: ByteRange,
    body: AsyncIterable<Uint8Array>,
    options: PartOptions,
  ): Promise<FileEntry> {
    const { handles } = this.#dependencies
    const { path } = location
    const volume = this.#use(location)
    return toWrittenEntry(
      await handles.write(volume, { path, from: range.from }, exactly(body, range), options),
      volume,
    )
  }

  async append(location: FileLocation, body: AsyncIterable<Uint8Array>, options: PartOptions): Promise<FileEntry> {
    const volume = this.#use(location)
    return toWrittenEntry(await this.#dependencies.handles.append(volume, location.path, body, options), volume)
  }

  #use({ volume, member }: FileLocation): VolumeSession {
    const { volumes, host } = this.#dependencies
    return new VolumeSession(volumes.of(volume), member, host)
  }
}

async function* exactly(
  body: AsyncIterable<Uint8Array>,
  { from, until }: ByteRange,
): AsyncGenerator<Uint8Array, void, void> {
  let left = until - from
  for await (const bytes of body) {
    left -= bytes.length
    if (left < 0) break
    yield bytes
  }
  if (left !== 0) throw new RoostError('USAGE', `the body length does not match Content-Range (${until - from} bytes)`)
}
