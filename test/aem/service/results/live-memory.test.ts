// @module-tag slow
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../../execution/fixture.ts'

const FILES_COUNT = 60_000

test('the live heap has no object for each result file', { timeout: 300_000 }, async () => {
  const script = join(import.meta.dirname, 'live-memory.ts')
  const args = ['--expose-gc', '--no-flush-bytecode', script, temporaryDirectory(), String(FILES_COUNT)]
  const { stdout } = await promisify(execFile)(process.execPath, args)
  const { servingBytes, inheritingBytes } = JSON.parse(stdout) as { servingBytes: number; inheritingBytes: number }
  // One object for each entry would take 8 MB. Sorting holds 1 MB at a time, and a page of a download 4 MB.
  expect(servingBytes).toBeLessThan(4e6)
  expect(inheritingBytes).toBeLessThan(8e6)
})
