import type { Fetch } from '../../overlay/contract/index.ts'
import type { FileEntry, FileEvents } from '../service/index.ts'
import { GridFiles, type FilesContext, type Part } from './grid-files.ts'
import { gridPath } from './grid-path.ts'

/** Reads and writes files by paths such as `home:/a.csv`. Failures throw a `RoostError` with a POSIX error code. */
export interface FileBytes {
  /** Reads a file or a byte range of it. The body has the contents that the file had when the promise resolved. */
  read(path: string, range?: Part): Promise<Response>
  /**
   * Replaces a file atomically, and resolves once the data is stored. With `ifVersion`, the write succeeds only if the
   * file has that version; 0 means that it must not exist.
   */
  write(
    path: string,
    bytes: Bytes,
    options?: { readonly mode?: number; readonly ifVersion?: number },
  ): Promise<FileEntry>
  /** Appends to a file atomically, even if there are concurrent writers. */
  append(path: string, bytes: Bytes): Promise<FileEntry>
  /** Yields pages of the changes at and below a path, from now or from a cursor. The first comes at once. */
  watchFiles(
    path: string,
    options?: { readonly cursor?: string; readonly signal?: AbortSignal },
  ): AsyncGenerator<FileEvents, void, void>
}

type Bytes = AsyncIterable<Uint8Array> | Uint8Array<ArrayBuffer>

class UnsignedFiles extends GridFiles {
  override async headers(): Promise<Record<string, string>> {
    return {}
  }
}

/** Creates the file methods of the client library, and a `fetch` that signs requests for volumes. */
export function createFileClient(
  context: FilesContext,
  isSignedByDaemon = false,
): FileBytes & { readonly fetch: Fetch } {
  const grid = isSignedByDaemon ? new UnsignedFiles(context) : new GridFiles(context)
  return {
    read: (path, range) => (range ? grid.readPart(gridPath(path), range) : grid.read(gridPath(path))),
    write: (path, bytes, { mode, ifVersion } = {}) =>
      grid.write(gridPath(path), bytes, {
        mode,
        headers: ifVersion === undefined ? {} : { 'if-match': `"${ifVersion}"` },
      }),
    append: (path, bytes) => grid.write(gridPath(path), bytes, { method: 'POST' }),
    watchFiles: (path, options = {}) => grid.watch(gridPath(path), options),
    async fetch(input, init) {
      const volume = volumeOf(new URL(String(input)).pathname, init?.body)
      const headers = new Headers(init?.headers)
      for (const [name, value] of Object.entries(volume === undefined ? {} : await grid.headers(volume)))
        headers.set(name, value)
      return context.fetch(input, { ...init, headers: Object.fromEntries(headers) })
    },
  }
}

/** Returns the volume that a request refers to. A request to create a volume has the name in its body. */
function volumeOf(path: string, body: RequestInit['body']): string | undefined {
  if (path === '/xfs/volumes' && typeof body === 'string') return (JSON.parse(body) as { name: string }).name
  return /^\/xfs\/volumes\/([^/]+)/.exec(path)?.[1]
}
