import { posix } from 'node:path'
import { volumePathOf } from '../protocol/index.ts'

/** Checks whether `uri` has a scheme such as `https:` or `gsiftp:`, and so is not a local path. */
export function hasScheme(uri: string): boolean {
  return /^[a-z][a-z0-9+.-]*:/i.test(uri)
}

function isOnWeb(uri: string): boolean {
  return /^https?:/i.test(uri)
}

/**
 * Converts a web URL, volume path or logical file name to its native form: `lfn:/home/a` becomes `home:/a`. Returns
 * undefined if nodes cannot fetch it.
 */
export function fetchedUrl(uri: string): string | undefined {
  if (isOnWeb(uri)) return uri
  const path = uri.replace(/^lfn:\/*([^/]+)/i, '$1:')
  return volumePathOf(path) && path
}

/** Decodes percent escapes. Returns the text unchanged if they are invalid. */
export function decoded(uri: string): string {
  try {
    return decodeURIComponent(uri)
  } catch {
    return uri
  }
}

/** Returns the base name of a path or URL: `b c` for both `a/b c` and `https://lab.example/a/b%20c?v=2`. */
export function fileNameOf(uri: string): string {
  return isOnWeb(uri) ? decoded(posix.basename(uri.replace(/[?#].*$/, ''))) : posix.basename(uri)
}
