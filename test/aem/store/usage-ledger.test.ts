import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { UsageRecord } from '../../../aem/protocol/index.ts'
import { openDatabase, UsageLedger } from '../../../aem/store/index.ts'
import { failLevel } from '../../support/failing-level.ts'
import { JOB, usageRecordOf } from '../accounting/records.ts'
import { temporaryDirectory } from '../execution/fixture.ts'

const ended = (index: number): UsageRecord => usageRecordOf({ unitId: `${JOB}.1.${index}`, endedAtMs: 1_000 * index })

async function read(ledger: UsageLedger, fromMs = 0, untilMs = Number.MAX_SAFE_INTEGER): Promise<UsageRecord[]> {
  const records: UsageRecord[] = []
  for await (const record of ledger.read({ fromMs, untilMs })) records.push(record)
  return records
}

test('records are deduplicated across restarts, and periods are half-open', async () => {
  const path = join(temporaryDirectory(), 'database')
  const database = await openDatabase(path)
  const ledger = await UsageLedger.open(database)
  await ledger.put([ended(2), ended(1)])
  await ledger.put([ended(2), ended(3)])
  await database.close()
  const again = await openDatabase(path)
  onTestFinished(() => again.close())
  const reopened = await UsageLedger.open(again)
  await reopened.put([ended(1)])
  expect(await read(reopened)).toEqual([ended(1), ended(2), ended(3)])
  expect(await read(reopened, 2_000, 3_000)).toEqual([ended(2)])
})

test('the elements of a packed record count once each, in their own periods', async () => {
  const database = await openDatabase(join(temporaryDirectory(), 'database'))
  onTestFinished(() => database.close())
  const ledger = await UsageLedger.open(database)
  const unitId = `${JOB}_1.1.0`
  const packed = {
    ...usageRecordOf({ unitId, endedAtMs: 3_000 }),
    elements: '1,0,3,0,5,5,,,,,,;2,7,3,2000,5,5,10,,,,,',
  }
  await ledger.put([packed, usageRecordOf({ unitId, endedAtMs: 3_000 })])
  expect(await read(ledger)).toHaveLength(2)
  expect(await read(ledger, 0, 2_000)).toMatchObject([
    { unitId: `${JOB}_2.1.0`, exit: { code: 7 }, usage: { userMs: 10 } },
  ])
})

test('a full ledger evicts the oldest records', async () => {
  const database = await openDatabase(join(temporaryDirectory(), 'database'))
  onTestFinished(() => database.close())
  const ledger = await UsageLedger.open(database, 6_000)
  const all = Array.from({ length: 7_000 }, (_, index) => ended(index))
  for (let from = 0; from < all.length; from += 1_000) await ledger.put(all.slice(from, from + 1_000))
  const left = await read(ledger)
  expect(left.length).toBeLessThanOrEqual(6_000)
  expect(left).toEqual(all.slice(-left.length))
})

test('duplicates evict nothing', async () => {
  const database = await openDatabase(join(temporaryDirectory(), 'database'))
  onTestFinished(() => database.close())
  const ledger = await UsageLedger.open(database, 3)
  const records = [1, 2, 3].map(ended)
  await Promise.all([ledger.put(records), ledger.put(records)])
  await ledger.put(records)
  expect(await read(ledger)).toEqual(records)
})

test('the limit still holds after many writers have crossed it at once', async () => {
  const database = await openDatabase(join(temporaryDirectory(), 'database'))
  onTestFinished(() => database.close())
  const ledger = await UsageLedger.open(database, 10)
  const all = Array.from({ length: 40 }, (_, index) => ended(index))
  await Promise.all(all.slice(0, 20).map((record) => ledger.put([record])))
  await ledger.put(all.slice(20))
  expect((await read(ledger)).length).toBeLessThanOrEqual(10)
})

test('reads and writes work again after the database has once failed to reopen', async () => {
  const database = await openDatabase(join(temporaryDirectory(), 'database'))
  onTestFinished(() => database.close())
  const ledger = await UsageLedger.open(database, 2)
  await ledger.put([ended(1)])
  failLevel('_batch')
  failLevel('_open')
  for (const _failure of ['write', 'reopening'])
    await expect(ledger.put([ended(2)])).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect(await Promise.all([read(ledger), read(ledger)])).toEqual([[ended(1)], [ended(1)]])
  await ledger.put([ended(2)])
  expect(await read(ledger)).toEqual([ended(1), ended(2)])
})
