import { join } from 'node:path'
import { encode } from 'cborg'
import { expect, onTestFinished, test } from 'vitest'
import type { JobEvent } from '../../../aem/protocol/index.ts'
import { DiskArchive, openDatabase, openJobLogs, withArchive } from '../../../aem/store/index.ts'
import { failLevel } from '../../support/failing-level.ts'
import { temporaryDirectory } from '../execution/fixture.ts'

const idOf = (number: number): string => String(number).padStart(26, '0')
const logOf = (atMs: number): JobEvent[] => [
  { type: 'queued', reason: 'waiting', number: 1, atMs },
  { type: 'ended', state: 'done', exitCode: 0, reason: 'it is done', number: 2, atMs },
]

async function open({ path = join(temporaryDirectory(), 'database'), bytesMax = Infinity, wallMs = 500 } = {}) {
  const database = await openDatabase(path)
  const errors: unknown[] = []
  const options = {
    ageMaxMs: 1_000,
    bytesMax,
    wallMs: () => wallMs,
    onError: (error: unknown) => errors.push(error),
  }
  const archive = new DiskArchive(database, options)
  const close = async (): Promise<void> => archive.close().then(() => database.close())
  onTestFinished(async () => {
    await close()
    expect(errors).toEqual([])
  })
  return { archive, database, path, close }
}

test('an archived log is readable immediately and after a restart, and an unfinished log is ignored', async () => {
  const { archive, path, close } = await open()
  void archive.put(idOf(12), logOf(5))
  void archive.put(idOf(13), logOf(5).slice(0, 1))
  expect(await Promise.all([archive.read(idOf(12)), archive.ids('0', 5)])).toEqual([logOf(5), [idOf(12)]])
  await close()
  const { archive: later } = await open({ path })
  expect(await later.read(idOf(12))).toEqual(logOf(5))
  for (const other of [idOf(13), idOf(12).slice(0, -1)]) expect(await later.read(other)).toEqual([])
  expect(await later.ids(idOf(12).slice(0, -1), 5)).toEqual([idOf(12)])
  expect(await later.ids('1', 5)).toEqual([])
})

test('expired logs are removed regardless of insertion order', async () => {
  const { archive } = await open({ wallMs: 1_250 })
  const times = Array.from({ length: 300 }, (_, index) => (index * 7) % 300)
  await Promise.all(times.map((atMs) => archive.put(idOf(atMs), logOf(atMs))))
  await archive.trim()
  expect(archive.lastEndMs).toBe(299)
  expect(await archive.ids('0', 300)).toEqual(Array.from({ length: 49 }, (_, index) => idOf(251 + index)))
})

test('the archive evicts the oldest logs to stay within its size limit', async () => {
  const { archive } = await open({ bytesMax: 10 * encode(logOf(300)).length })
  await Promise.all(Array.from({ length: 200 }, (_, index) => archive.put(idOf(300 + index), logOf(300 + index))))
  await archive.close()
  expect(await archive.ids('0', 300)).toEqual(Array.from({ length: 10 }, (_, index) => idOf(490 + index)))
})

test('every log is listed once, including those that wait to be written', async () => {
  const { archive } = await open()
  const logs = Array.from({ length: 300 }, (_, index) => logOf(index))
  for (const [index, log] of logs.entries()) void archive.put(idOf(index), log)
  const listed = []
  for await (const log of archive.logs()) listed.push(log)
  expect(listed).toEqual(logs)
})

test('a log that the disk refuses stays readable, and is written with the next one', async () => {
  const { archive, path, close } = await open()
  failLevel('_batch')
  await expect(archive.put(idOf(1), logOf(1))).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect(await archive.read(idOf(1))).toEqual(logOf(1))
  await archive.put(idOf(2), logOf(2))
  await close()
  expect(await (await open({ path })).archive.ids('0', 5)).toEqual([idOf(1), idOf(2)])
})

test("a job's log is removed only once it is archived", async () => {
  const { archive, database, path, close } = await open()
  const store = withArchive(openJobLogs(database), archive)
  await store.append(idOf(1), logOf(1))
  failLevel('_batch')
  await expect(store.remove(idOf(1))).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect(await store.read(idOf(1), 1)).toEqual(logOf(1))
  await store.remove(idOf(1))
  expect(await store.list()).toEqual([])
  await close()
  expect(await (await open({ path })).archive.read(idOf(1))).toEqual(logOf(1))
})
