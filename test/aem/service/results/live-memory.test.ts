// @module-tag slow
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../../execution/fixture.ts'

async function liveBytes(filesCount: number): Promise<number> {
  const script = join(import.meta.dirname, 'live-memory.ts')
  const args = ['--expose-gc', script, temporaryDirectory(), String(filesCount)]
  return Number((await promisify(execFile)(process.execPath, args)).stdout)
}

test('the live heap does not grow with the number of result files', { timeout: 300_000 }, async () => {
  const [few, many] = [10_000, 60_000]
  const bytesPerFile = ((await liveBytes(many)) - (await liveBytes(few))) / (many - few)
  // A name alone takes 32 bytes, and its place in an array 8.
  expect(bytesPerFile).toBeLessThan(40)
})
