import { getCompileCacheDir } from 'node:module'
import { dirname } from 'node:path'

/**
 * Returns the environment variable that shares this process's compile cache with child processes. This halves their
 * start-up time when running from TypeScript.
 */
export function compileCacheVariable(): { readonly NODE_COMPILE_CACHE?: string } {
  // Node.js adds a per-version subdirectory to the configured path.
  const dir = getCompileCacheDir()
  return dir === undefined ? {} : { NODE_COMPILE_CACHE: dirname(dir) }
}
