import type { Fetch } from '../../overlay/contract/index.ts'
import type { FileEntry } from '../service/index.ts'
import { GridFiles, type FilesContext, type Part } from './grid-files.ts'
import { gridPath } from './grid-path.ts'

/** The bytes of files, by paths such as `home:/a.csv`. Failures are thrown `RoostError`s, with the codes of POSIX. */
export interface FileBytes {
  /** A file, or its bytes from an offset on and up to another; as it was when this resolved. */
  read(path: string, range?: Part): Promise<Response>
  /** All of it at once: it is on its stores when this resolves. `ifVersion` is the one that it must have now, 0 where it must not be there. */
  write(
    path: string,
    bytes: Bytes,
    options?: { readonly mode?: number; readonly ifVersion?: number },
  ): Promise<FileEntry>
  /** At its end, whoever else writes there. */
  append(path: string, bytes: Bytes): Promise<FileEntry>
}

type Bytes = AsyncIterable<Uint8Array> | Uint8Array<ArrayBuffer>

/** What commands do with files, for programs; and a `fetch` that signs what is asked of a volume. */
export function forPrograms(context: FilesContext): FileBytes & { readonly fetch: Fetch } {
  const grid = new GridFiles(context)
  return {
    read: (path, range) => (range ? grid.readPart(gridPath(path), range) : grid.read(gridPath(path))),
    write: (path, bytes, { mode, ifVersion } = {}) =>
      grid.write(gridPath(path), bytes, {
        mode,
        headers: ifVersion === undefined ? {} : { 'if-match': `"${ifVersion}"` },
      }),
    append: (path, bytes) => grid.write(gridPath(path), bytes, { method: 'POST' }),
    async fetch(input, init) {
      const volume = volumeOf(new URL(String(input)).pathname, init?.body)
      const headers = new Headers(init?.headers)
      for (const [name, value] of Object.entries(volume === undefined ? {} : await grid.headers(volume)))
        headers.set(name, value)
      return context.fetch(input, { ...init, headers: Object.fromEntries(headers) })
    },
  }
}

/** One that is to be made stands in the body. */
function volumeOf(path: string, body: RequestInit['body']): string | undefined {
  if (path === '/xfs/volumes' && typeof body === 'string') return (JSON.parse(body) as { name: string }).name
  return /^\/xfs\/volumes\/([^/]+)/.exec(path)?.[1]
}
