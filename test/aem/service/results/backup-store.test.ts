import { truncateSync } from 'node:fs'
import { beforeEach, expect, test } from 'vitest'
import { BackupStore } from '../../../../aem/service/results/backup-store.ts'
import { resultSettingsOf } from '../../../../aem/service/results/settings.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { treeOf } from '../../data/results/tree.ts'

let root: string
let nowMs: number
let store: BackupStore

/** Opens a store with room for four small backups. */
const open = (): BackupStore => new BackupStore(root, { bytesMax: 256 * 1024, keepMs: 1_000, wallMs: () => nowMs })

beforeEach(() => {
  ;[root, nowMs] = [temporaryDirectory(), 0]
  store = open()
})

function put(node: string, index: number, fields: object = {}, keepMs = 5_000): Promise<void> {
  const part = { unitId: `${'a'.repeat(26)}.1.${index}`, totalBytes: 1, offset: 0, data: Buffer.from('x') }
  return store.put(node, { keepMs, parts: [{ ...part, receipt: new Uint8Array(64), ...fields }] })
}

const stored = async (): Promise<string[]> =>
  (await store.find(() => true)).map(({ node, unitId }) => node + unitId.at(-1))

test('backups survive a restart, and expire with the shorter retention of the two nodes', async () => {
  await put('A', 0, {}, 500)
  await put('A', 1)
  store = open()
  expect(await stored()).toEqual(['A0', 'A1'])
  nowMs = 500
  expect(await stored()).toEqual(['A1'])
  nowMs = 1_000
  await store.sweep()
  expect(treeOf(root)).toEqual({})
})

test('a node that fills the store displaces only its own oldest backups', async () => {
  await put('A', 0)
  for (const index of [1, 2, 3, 4, 5]) await put('B', index)
  await expect(put('C', 6, { totalBytes: 256 * 1024 })).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect(await stored()).toEqual(['A0', 'B3', 'B4', 'B5'])
})

test('a backup counts only once all its parts have arrived in order', async () => {
  await put('A', 0, { totalBytes: 3 })
  await expect(put('A', 0, { offset: 2 })).rejects.toMatchObject({ code: 'CONFLICT' })
  await put('A', 0, { offset: 1 })
  expect(await stored()).toEqual([])
  await put('A', 0, { offset: 2 })
  expect(await stored()).toEqual(['A0'])
})

test('equal backups are replaced independently', async () => {
  const part = { totalBytes: 1, offset: 0, data: Buffer.from('x'), receipt: new Uint8Array(64) }
  await store.put('A', {
    keepMs: 500,
    parts: [0, 1, 2].map((at) => ({ ...part, unitId: `${'a'.repeat(26)}.1.${at}` })),
  })
  await put('A', 1, { data: Buffer.from('y') })
  expect(Object.values(treeOf(root)).sort()).toEqual(['x', 'x', 'y'])
})

test('refuses a unit id that is a path, and a limit that is not a size', async () => {
  await expect(put('A', 0, { unitId: '../x' })).rejects.toMatchObject({ code: 'MESSAGE_MALFORMED' })
  expect(() => resultSettingsOf({ config: { resultBackup: 'lots' } })).toThrow('plugins.aem.resultBackup')
})

const unit = (index: number): string => `${'a'.repeat(26)}.1.${index}`

test('only copies outlast newer backups and a restart, and give way only to a last resort after a day', async () => {
  const DAY = 24 * 3_600_000
  const lost: string[] = []
  const options = {
    bytesMax: 256 * 1024,
    keepMs: 9 * DAY,
    wallMs: () => nowMs,
    onLoss: ({ unitId }) => lost.push(unitId),
  }
  const send = (index: number, isLastResort = false, data = Buffer.from(`${index}`)) =>
    store.put('A', {
      keepMs: 9 * DAY,
      isLastResort,
      parts: [{ unitId: unit(index), totalBytes: data.length, offset: 0, data, receipt: new Uint8Array(64) }],
    })
  store = new BackupStore(root, options)
  for (const index of [0, 1, 2, 3]) await send(index)
  await store.markOnlyCopies('A', [unit(0), unit(1)])
  store = new BackupStore(root, options)
  for (const index of [4, 5]) await send(index)
  expect((await stored()).sort()).toEqual(['A0', 'A1', 'A4', 'A5'])
  await expect(store.markOnlyCopies('A', [unit(2)])).rejects.toMatchObject({ code: 'DISK_FULL' })
  nowMs = DAY - 1
  await store.markOnlyCopies('A', [unit(4), unit(5)])
  await expect(send(6, true)).rejects.toMatchObject({ code: 'DISK_FULL' })
  nowMs = DAY
  await expect(send(6)).rejects.toMatchObject({ code: 'DISK_FULL' })
  await expect(send(6, true, Buffer.alloc(200_000))).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect([lost, (await stored()).length]).toEqual([[], 4])
  await send(6, true)
  expect([lost, (await stored()).sort()]).toEqual([[unit(0)], ['A1', 'A4', 'A5', 'A6']])
  nowMs = 10 * DAY
  await store.sweep()
  expect(treeOf(root)).toEqual({})
})

test('a lowered limit removes other backups, and leaves the only copies to be moved', async () => {
  for (const index of [0, 1, 2, 3]) await put('A', index, {}, 100 + index)
  await store.markOnlyCopies('A', [unit(0), unit(1)])
  store = new BackupStore(root, { bytesMax: 64 * 1024, keepMs: 1_000, wallMs: () => nowMs })
  expect((await store.trim()).map(({ unitId }) => unitId)).toEqual([unit(0)])
  expect(await stored()).toEqual(['A0', 'A1'])
})

test('a backup that a power cut has truncated does not count', async () => {
  await put('A', 0)
  await put('A', 1)
  truncateSync(store.pathOf((await store.find(() => true))[0]!))
  store = open()
  expect(await stored()).toEqual(['A1'])
})
