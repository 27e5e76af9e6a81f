import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { readOutput } from '../../../aem/execution/index.ts'
import { rotate } from '../../../aem/execution/output-rotation.ts'

test('rotation frees disk space, preserves offsets, and fails an overtaken reader instead of returning zeros', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'roost-rotation-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const [file, written] = [join(directory, 'stdout'), randomBytes(3_000_000)]
  const read = (from: number) => readOutput(file, { from, signal: new AbortController().signal })
  writeFileSync(file, written)
  const slow = read(0).values()
  await slow.next()
  expect(await rotate(file, 1_000_000)).toBe(true)
  expect(512 * statSync(file).blocks).toBeLessThan(600_000)
  await expect(buffer(slow)).rejects.toMatchObject({ code: 'OUTPUT_ROTATED', data: { from: 2_500_000 } })
  expect((await buffer(read(2_500_000))).equals(written.subarray(2_500_000))).toBe(true)
})
