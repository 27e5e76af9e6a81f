import { mkdtempSync } from 'node:fs'
import { chown } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { JobSocket } from '../../overlay/contract/index.ts'
import type { UnitDirectory } from './unit-directory.ts'

/**
 * The maximum length of a Unix socket path. `sun_path` holds 108 bytes on Linux and 104 on macOS, including the final
 * NUL (unix(7)).
 */
const PATH_BYTES_MAX = 103
const NAME = 'socket'
/** The prefix of a temporary socket directory, followed by six random characters. */
const FALLBACK_PREFIX = 'roost-'

/**
 * The socket through which a unit calls its daemon. It is in the unit's directory, or in a private temporary directory
 * if that path is too long or the unit is isolated. A restarted daemon reopens the same path, because it is in the
 * unit's environment.
 */
export class UnitSocket {
  readonly path: string
  readonly #served: JobSocket

  private constructor(path: string, served: JobSocket) {
    this.path = path
    this.#served = served
  }

  /**
   * Opens the socket; rejects if `serve` does. `isSeparate` gives it a directory of its own. `path` is its path before
   * a restart.
   */
  static async open(
    directory: UnitDirectory,
    serve: (path: string) => Promise<JobSocket>,
    { isSeparate, path: before }: { readonly isSeparate: boolean; readonly path: string | undefined },
  ): Promise<UnitSocket> {
    const path = before ?? choosePath(directory, isSeparate)
    return new UnitSocket(path, await serve(path))
  }

  /** Calls the API as the unit. It bypasses the socket file, which the unit could replace. */
  get call(): JobSocket['call'] {
    return this.#served.call
  }

  /** Changes the owner, so that the unit's user can connect. */
  async changeOwner({ uid, gid }: { readonly uid: number; readonly gid: number }): Promise<void> {
    await chown(dirname(this.path), uid, gid)
    await chown(this.path, uid, gid)
  }

  /** Stops serving. `UnitDirectory` removes the socket file. */
  async end(): Promise<void> {
    await this.#served.end()
  }
}

function choosePath(directory: UnitDirectory, isSeparate: boolean): string {
  if (!isSeparate && Buffer.byteLength(directory.socket) <= PATH_BYTES_MAX) return directory.socket
  const path = join(mkdtempSync(join(shortPlace(), FALLBACK_PREFIX)), NAME)
  directory.writeSocketPath(path)
  return path
}

/** Returns the temporary directory, or /tmp if its path is too long for a socket. */
function shortPlace(): string {
  const location = tmpdir()
  return Buffer.byteLength(join(location, `${FALLBACK_PREFIX}xxxxxx`, NAME)) <= PATH_BYTES_MAX ? location : '/tmp'
}
