import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { isFromFirstRelease } from '../../../aem/store/creation-marker.ts'

test.each([true, false])('remembers whether a directory had a database before its first start (%s)', async (isOld) => {
  const directory = mkdtempSync(join(tmpdir(), 'roost-marker-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  if (isOld) mkdirSync(join(directory, 'database'))
  expect(await isFromFirstRelease(directory)).toBe(isOld)
  mkdirSync(join(directory, 'database'), { recursive: true })
  expect(await isFromFirstRelease(directory)).toBe(isOld)
})
