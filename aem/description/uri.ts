import { posix } from 'node:path'
import { decoded } from '../protocol/index.ts'

/** Checks whether `uri` has a scheme such as `https:` or `gsiftp:`, and so is not a local path. */
export function hasScheme(uri: string): boolean {
  return /^[a-z][a-z0-9+.-]*:/i.test(uri)
}

/** Returns the base name of a path or URL: `b c` for both `a/b c` and `https://lab.example/a/b%20c?v=2`. */
export function fileNameOf(uri: string): string {
  return uri.includes('://') ? decoded(posix.basename(uri.replace(/[?#].*$/, ''))) : posix.basename(uri)
}
