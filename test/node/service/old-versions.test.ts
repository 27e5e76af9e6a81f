import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { hostname, tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { findOldVersions } from '../../../node/service/index.ts'

const DAY_MS = 86_400_000
const idOf = (letter: string): string => letter.repeat(16)

/** Installs the versions a to e. This machine runs e, and ran the others in order. */
function deployed(records: Record<string, string> = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'roost-versions-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  for (const letter of 'abcde') mkdirSync(join(directory, idOf(letter)))
  for (const [host, text] of Object.entries({ [hostname()]: [...'edcba'].map(idOf).join('\n'), ...records }))
    writeFileSync(join(directory, `.used-by-${host}`), text)
  const startMs = Date.now()
  return async ({ day = 0, jobDay = Infinity, referenced = '' } = {}): Promise<string> => {
    const { unused, record } = findOldVersions(directory, {
      nowMs: startMs + day * DAY_MS,
      oldestJobMs: startMs + jobDay * DAY_MS,
      isReferenced: (id) => id === idOf(referenced),
    })
    await record()
    return unused.map((path) => basename(path)[0]).join('')
  }
}

test('keeps the current and previous versions, and those that a process or service refers to', async () => {
  expect(await deployed()({ referenced: 'a' })).toBe('bc')
})

test('keeps a version until the jobs from its time have ended, whatever runs later', async () => {
  const unused = deployed()
  expect(await unused({ jobDay: -1 })).toBe('')
  expect(await unused({ day: 30, jobDay: -1 })).toBe('')
  expect(await unused({ day: 30, jobDay: 1 })).toBe('abc')
})

test('keeps what other machines with this home use or are installing', async () => {
  const complete = (letter: string): string => `${idOf(letter)}\n# roost-versions/1\n`
  expect(await deployed({ other: complete('a'), 'third.next': complete('b') })()).toBe('c')
})

test("waits a week if an earlier release wrote another machine's record", async () => {
  const unused = deployed({ other: `${idOf('a')}\n` })
  expect(await unused()).toBe('')
  expect(await unused({ day: 8 })).toBe('bc')
})
