// How the published command's file is run (decision 34); `bundle.ts` puts this into the module that stands for it.
import { readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { getCompileCacheDir } from 'node:module'
import { basename, join } from 'node:path'
import { Script } from 'node:vm'

/** A cache is added to after so long: the run that made it may have called little. */
const RENEW_MS = 3_600_000

/**
 * The value of a script, whose name has to change with its text, which is ASCII. What V8 has compiled of it by the end of a run that went well is kept for
 * the next run of the same `use`, if it has one, where Node.js keeps its own: that is taken when a file is loaded, before any function of it was called.
 */
export function runCached(filename: string, use: string | undefined): unknown {
  // Node.js 20, on which a program may import the client, has no compile cache.
  const dir = getCompileCacheDir?.()
  const path = dir && use !== undefined && join(dir, `${basename(filename)}.${/^[a-z]+$/.test(use) ? use : ''}`)
  const cache = path ? readCache(path) : undefined
  const script = new Script(readFileSync(filename, 'latin1'), { filename, ...(cache && { cachedData: cache.bytes }) })
  if (path && (!cache?.isFresh || script.cachedDataRejected))
    process.once('exit', (status) => status === 0 && writeCache(path, script.createCachedData()))
  return script.runInThisContext()
}

function readCache(path: string): { readonly bytes: Buffer; readonly isFresh: boolean } | undefined {
  try {
    return { bytes: readFileSync(path), isFresh: Date.now() - statSync(path).mtimeMs < RENEW_MS }
  } catch {
    return undefined
  }
}

/** Whole or not at all, also after a loss of power: V8 believes what it is given. */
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
    // The next run compiles for itself.
  }
}
