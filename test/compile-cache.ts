// Runs before each test file that Node.js loads itself, so that types are stripped from each source only once.
import { enableCompileCache, flushCompileCache } from 'node:module'
import { join } from 'node:path'
import { afterAll } from 'vitest'

enableCompileCache(join(import.meta.dirname, '../.cache/compiled'))
// Node.js saves the cache on exit, but workers are killed.
afterAll(() => flushCompileCache())
