import { Abort } from '../../overlay/index.ts'
import { SMALL_OBJECT_BYTES_MAX, type OpenFile } from '../protocol/index.ts'

/**
 * Reads several small files for one request, since a request costs more than reading such a file. Returns each in
 * base64, or null if it is large, has another version or cannot be read. Requesting that file by itself then says why.
 */
export function readSmallFiles(
  wanted: readonly { readonly path: string; readonly version: number }[],
  open: (path: string) => Promise<OpenFile>,
): Promise<(string | null)[]> {
  const read = async (path: string, version: number): Promise<string | null> => {
    const { entry, chunk } = await open(path)
    if (entry.version !== version || entry.sizeBytes > SMALL_OBJECT_BYTES_MAX) return null
    return Buffer.from(await chunk(0, new Abort())).toString('base64')
  }
  return Promise.all(wanted.map(({ path, version }) => read(path, version).catch(() => null)))
}
