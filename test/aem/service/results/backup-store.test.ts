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
  const part = {
    unitId: `${'a'.repeat(26)}.1.${index}`,
    totalBytes: 1,
    offset: 0,
    data: Buffer.from('x'),
    isWhole: true,
  }
  return store.put(node, { keepMs, parts: [{ ...part, receipt: new Uint8Array(64), ...fields }] })
}

const nameOf = ({ node, unitId }): string => node + unitId.at(-1)
const stored = async (): Promise<string[]> => (await store.find(() => true)).map(nameOf)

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

test('a full store deletes nothing, and proposes the oldest backups of the node that uses the most', async () => {
  await put('A', 0)
  for (const index of [1, 2, 3]) await put('B', index)
  await expect(put('B', 4)).rejects.toMatchObject({ code: 'DISK_FULL' })
  const victims = async (node: string, bytes: number, except = ''): Promise<string[]> =>
    (await store.victimsFor(node, bytes, ({ unitId }) => unitId.at(-1) !== except)).map(nameOf)
  expect([await victims('B', 65_536), await victims('A', 65_536, '1')]).toEqual([['B1'], ['B2']])
  expect([await victims('C', 256 * 1024), await stored()]).toEqual([[], ['A0', 'B1', 'B2', 'B3']])
})

test('a backup is replaced only by a larger one, or by a whole one if it has gaps', async () => {
  const text = (value: string, isWhole = true) =>
    put('A', 0, { data: Buffer.from(value), totalBytes: value.length, isWhole })
  await text('part', false)
  await text('all')
  await text('ALL')
  await text('a', false)
  expect(Object.values(treeOf(root))).toEqual(['all'])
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
  const part = { totalBytes: 1, offset: 0, data: Buffer.from('x'), receipt: new Uint8Array(64), isWhole: true }
  await store.put('A', {
    keepMs: 500,
    parts: [0, 1, 2].map((at) => ({ ...part, unitId: `${'a'.repeat(26)}.1.${at}` })),
  })
  await put('A', 1, { data: Buffer.from('yy'), totalBytes: 2 })
  expect(Object.values(treeOf(root)).sort()).toEqual(['x', 'x', 'yy'])
})

test('refuses a unit id that is a path, and a limit that is not a size', async () => {
  await expect(put('A', 0, { unitId: '../x' })).rejects.toMatchObject({ code: 'MESSAGE_MALFORMED' })
  expect(() => resultSettingsOf({ config: { resultBackup: 'lots' } })).toThrow('plugins.aem.resultBackup')
})

test('a lowered limit keeps the needed backups first, and then the newest', async () => {
  for (const index of [0, 1, 2, 3]) await put('A', index, {}, 100 + index)
  store = new BackupStore(root, { bytesMax: 128 * 1024, keepMs: 1_000, wallMs: () => nowMs })
  expect((await store.excess(({ unitId }) => unitId.endsWith('0'))).map(nameOf)).toEqual(['A2', 'A1'])
})

test('a backup that a power cut has truncated does not count', async () => {
  await put('A', 0)
  await put('A', 1)
  truncateSync(store.pathOf((await store.find(() => true))[0]!))
  store = open()
  expect(await stored()).toEqual(['A1'])
})
