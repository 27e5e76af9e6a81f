import { join } from 'node:path'
import { Level } from 'level'
import { expect, onTestFinished, test } from 'vitest'
import { groupKey, rangeKeys } from '../../../node/replica/records.ts'
import { GroupDatabase } from '../../../node/replica/index.ts'
import type { ReplicaStorage, RoostError, StorageWrite } from '../../../overlay/index.ts'
import { SILENT } from '../../../sim/groups/index.ts'
import { failLevel } from '../../support/failing-level.ts'
import { temporaryDirectory } from '../data/temporary.ts'
import { entryOf } from './stored-states.ts'

const FIRST = { hardState: { term: 1, incarnation: 1 }, entries: [entryOf(1, 1), entryOf(2, 1), entryOf(3, 1)] }

async function open(path: string): Promise<GroupDatabase> {
  const database = await GroupDatabase.open(path, SILENT)
  onTestFinished(() => database.close())
  return database
}

function persist(storage: ReplicaStorage, write: StorageWrite): Promise<RoostError | undefined> {
  return new Promise((resolve) => storage.persist(write, resolve))
}

/** Creates a database in which each group has written `FIRST`. The first group has key range 1. */
async function withGroups(...groups: string[]) {
  const path = join(temporaryDirectory(), 'db')
  const database = await open(path)
  for (const group of groups) {
    await database.add(group, 'notes')
    await persist((await database.load(group)).storage, FIRST)
  }
  return { path, database }
}

async function editClosed<Result>(path: string, edit: (level: Level<string, Buffer>) => Promise<Result>) {
  const level = new Level<string, Buffer>(path, { valueEncoding: 'buffer' })
  return edit(level).finally(() => level.close())
}

test('a group that could not be added or deleted stays as it was, and a retry works', async () => {
  const { path, database } = await withGroups('old')
  failLevel('_batch', 2)
  await expect(database.add('new', 'notes')).rejects.toMatchObject({ code: 'DISK_FULL' })
  await expect(database.forget('old')).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect(database.has('new')).toBe(false)
  expect((await database.load('old')).stored).toMatchObject(FIRST)
  await database.add('new', 'notes')
  await database.forget('old')
  await database.close()
  expect((await open(path)).list()).toEqual([{ group: 'new', kind: 'notes' }])
})

test('a log that cannot be read for now is not quarantined', async () => {
  const { database } = await withGroups('group')
  failLevel('_get')
  await expect(database.load('group')).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect((await database.load('group')).stored).toMatchObject(FIRST)
})

test.for<[string, (level: Level<string, Buffer>, key: string) => Promise<void>]>([
  ['is missing', (level, key) => level.del(key)],
  ['has a flipped bit', async (level, key) => level.put(key, (await level.get(key)).fill('C', 0, 1))],
])('a log restarts empty, and is kept aside, if an entry in its middle %s', async ([_name, damage]) => {
  const { path, database } = await withGroups('damaged', 'intact')
  await database.close()
  await editClosed(path, (level) => damage(level, rangeKeys(1).entry(1, 2)))
  const reopened = await open(path)
  expect((await reopened.load('damaged')).stored).toBeUndefined()
  expect((await reopened.load('intact')).stored).toMatchObject(FIRST)
  await reopened.close()
  expect(await editClosed(path, (level) => level.has(rangeKeys(1).entry(1, 3)))).toBe(true)
})

test('the log of a group with a damaged record is neither swept nor given to another group', async () => {
  const { path, database } = await withGroups('group')
  await database.close()
  const record = await editClosed(path, (level) => level.get(groupKey('group')))
  await editClosed(path, (level) => level.put(groupKey('group'), record.subarray(1)))
  const reopened = await open(path)
  await reopened.add('new', 'notes')
  expect([reopened.has('group'), (await reopened.load('new')).stored]).toEqual([false, undefined])
  await reopened.close()
  await editClosed(path, (level) => level.put(groupKey('group'), record))
  expect((await (await open(path)).load('group')).stored).toMatchObject(FIRST)
})

test('a purge does not bring back a group that is deleted meanwhile', async () => {
  const groups = ['a', 'b', 'c', 'd']
  const { path, database } = await withGroups(...groups)
  for (const group of groups) await database.quarantine(group)
  await database.close()
  let forgetting: Promise<void> | undefined
  const log = { ...SILENT, info: (): void => void (forgetting ??= reopened.forget('d')) }
  const reopened: GroupDatabase = await GroupDatabase.open(path, log)
  onTestFinished(() => reopened.close())
  await reopened.purgeQuarantine(Infinity)
  await forgetting
  expect(reopened.list().map(({ group }) => group)).toEqual(['a', 'b', 'c'])
})
