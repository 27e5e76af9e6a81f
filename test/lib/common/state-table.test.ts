import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { StateTable } from '../../../lib/common/disk/index.ts'
import { shape } from '../../../overlay/index.ts'

test('keeps concurrent changes, and starts again after damage', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'roost-table-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const open = (): StateTable<number> => new StateTable(directory, shape.integer(), { warn() {} })
  const [table, keys] = [open(), Array.from({ length: 60 }, (_, at) => `../${at ** 3}`)]
  await Promise.all(keys.map((key, at) => table.set(key, at)))
  expect(readdirSync(directory).length).toBeLessThan(keys.length)
  await table.delete('../0')
  for (const one of [table, open()])
    expect(keys.map((key) => one.get(key))).toEqual(keys.map((_, at) => at || undefined))
  for (const name of readdirSync(directory)) writeFileSync(join(directory, name), '{')
  expect(open().get('../1')).toBeUndefined()
})
