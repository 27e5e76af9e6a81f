import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { isOpenAt, LogFile } from '../../../node/daemon/log-file.ts'

function setUp(logFiles: number) {
  const directory = mkdtempSync(join(tmpdir(), 'roost-log-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'log')
  const log = new LogFile(path, { logSize: 2, logFiles })
  const write = (text: string) => Buffer.from(text).forEach((byte) => log.write(Uint8Array.of(byte)))
  const files = () =>
    Object.fromEntries(readdirSync(directory).map((name) => [name, readFileSync(join(directory, name), 'utf8')]))
  return { path, log, write, files }
}

test('keeps the newest lines in private files, and stderr in the current one', () => {
  const { path, write, files } = setUp(2)
  const stderr = openSync(path, 'a')
  write('abcdefg')
  expect(files()).toEqual({ log: 'g', 'log.1': 'ef', 'log.2': 'cd' })
  expect(statSync(`${path}.2`).mode & 0o777).toBe(0o600)
  expect(isOpenAt(stderr, path)).toBe(true)
  closeSync(stderr)
})

test('deletes the surplus once fewer files are wanted', () => {
  const { log, write, files } = setUp(3)
  write('abcdefgh')
  log.limits = { logSize: 2, logFiles: 0 }
  write('i')
  expect(files()).toEqual({ log: 'i' })
})

test('never truncates a log that was moved away', () => {
  const { path, write, files } = setUp(1)
  write('a')
  renameSync(path, `${path}.20270101`)
  write('bcde')
  expect(files()).toEqual({ log: 'e', 'log.1': 'cd', 'log.20270101': 'ab' })
})
