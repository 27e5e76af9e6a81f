import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { JournalFile } from '../../../aem/execution/runners/journal-file.ts'
import { UnitDirectory } from '../../../aem/execution/unit-directory.ts'
import type { UnitOrder } from '../../../aem/protocol/index.ts'
import { failCalls, failFlushes } from '../data/failing-disk.ts'
import { temporaryDirectory } from './fixture.ts'

const counting = (length: number): Uint8Array => Uint8Array.from({ length }, (_, at) => 255 - at)

function orderWith(bytes: (length: number) => Uint8Array): UnitOrder {
  const plain = { volume: 'plain', atMs: 1, nonce: bytes(16), signature: bytes(64) }
  return {
    unitId: 'unit',
    limits: {},
    loans: [plain, { ...plain, volume: 'secret', key: bytes(32) }],
  } as unknown as UnitOrder
}

test.each([
  ['Uint8Array', counting],
  ['Buffer', (length: number) => Buffer.from(counting(length))],
])('a stored order keeps the bytes of its grants that were a %s', async (_, bytes) => {
  const root = mkdtempSync(join(tmpdir(), 'roost-order-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const [order, expected] = [orderWith(bytes), orderWith(counting)]
  const directory = UnitDirectory.create(root, order)
  expect(directory.readOrder()?.order).toStrictEqual(expected)

  // This is how 0.1 to 0.3 write it.
  writeFileSync(join(directory.path, 'order'), JSON.stringify({ bootId: 'earlier', order }))
  expect(directory.readOrder()?.order).toStrictEqual(expected)

  const journal = await JournalFile.create(join(root, 'journal'), order)
  journal.release()
  expect(journal.readHeader()?.order).toStrictEqual(expected)
})

test('an order that cannot be stored leaves no directory, so that it can be stored again', async () => {
  const [root, order] = [temporaryDirectory(), orderWith(counting)]
  const faults = [failCalls('writeFileSync', 'ENOSPC'), failFlushes()]
  expect(() => UnitDirectory.create(root, order)).toThrow('ENOSPC')
  await expect(JournalFile.create(join(root, 'journal'), order)).rejects.toThrow('EIO')
  expect(readdirSync(root)).toEqual([])
  for (const fault of faults) fault.repair()
  const journal = await JournalFile.create(join(root, 'journal'), order)
  journal.release()
  expect(journal.readHeader()?.order).toStrictEqual(order)
})
