// Runs the bundled CLI with a V8 code cache, which saves about 12% of `roost run -- true`. The build inlines this file.
import { readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { getCompileCacheDir } from 'node:module'
import { basename, join } from 'node:path'
import { Script } from 'node:vm'

/** The age at which a cache is rewritten, because the run that created it may have compiled few functions. */
const RENEW_MS = 3_600_000
/** A longer run saves no cache, because V8 may have discarded the code of the start-up by its end. */
const SHORT_RUN_SECONDS = 10

/**
 * Runs an ASCII script and returns its value. The file name must change whenever the content does. After a successful
 * run, saves V8's compiled code for the next run with the same `use`, if one is given. Unlike the Node.js compile
 * cache, whose directory it shares, this includes the functions that were compiled lazily.
 */
export function runCached(filename: string, use: string | undefined): unknown {
  // Node.js 20, on which a program may import the client, has no compile cache.
  const dir = getCompileCacheDir?.()
  const path = dir && use !== undefined && join(dir, `${basename(filename)}.${/^[a-z]+$/.test(use) ? use : ''}`)
  const cache = path ? readCache(path) : undefined
  const script = new Script(readFileSync(filename, 'latin1'), { filename, ...(cache && { cachedData: cache.bytes }) })
  if (path && (!cache?.isFresh || script.cachedDataRejected))
    process.once(
      'exit',
      (status) => status === 0 && process.uptime() < SHORT_RUN_SECONDS && writeCache(path, script.createCachedData()),
    )
  return script.runInThisContext()
}

function readCache(path: string): { readonly bytes: Buffer; readonly isFresh: boolean } | undefined {
  try {
    return { bytes: readFileSync(path), isFresh: Date.now() - statSync(path).mtimeMs < RENEW_MS }
  } catch {
    return undefined
  }
}

/** Writes the cache atomically and durably, because V8 does not validate its content. */
function writeCache(path: string, bytes: Buffer): void {
  const part = `${path}.${process.pid}`
  try {
    try {
      writeFileSync(part, bytes, { flag: 'wx', mode: 0o600, flush: true })
      renameSync(part, path)
    } finally {
      rmSync(part, { force: true })
    }
  } catch {
    // The next run compiles the script again.
  }
}
