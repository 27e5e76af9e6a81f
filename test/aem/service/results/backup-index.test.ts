import { Readable } from 'node:stream'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import type { ResultEntry } from '../../../../aem/data/results/index.ts'
import { decodeIndex, encodeIndex, type BackupHeader } from '../../../../aem/service/results/backup-index.ts'
import { OpenBackups } from '../../../../aem/service/results/open-backups.ts'
import { collect } from '../../../../lib/common/streams/index.ts'

const header: BackupHeader = {
  owner: '12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA',
  job: { hasFolder: true, outputs: ['"entries":['], unitsCount: 1, elementsCount: 1, endedAtMs: 1 },
  stdout: { from: 0, to: 0 },
  stderr: { from: 0, to: 0 },
}
const file = (name: string, bytes = 1): ResultEntry => ({ type: 'file', name, bytes, mode: 0o644, mtimeMs: 1 })

async function decode(text: string, chunkBytes: number): Promise<object> {
  const [data, entries] = [Buffer.from(text), [] as ResultEntry[]]
  const chunks = Array.from({ length: Math.ceil(data.length / chunkBytes) }, (_, at) =>
    data.subarray(at * chunkBytes, (at + 1) * chunkBytes),
  )
  return { ...(await decodeIndex(Readable.from(chunks), (entry) => entries.push(entry))), entries }
}

test('an index is the JSON that stored backups have', () => {
  for (const length of [0, 1, 2_001]) {
    const entries = Array.from({ length }, (_, at) => file(String(at)))
    expect(Buffer.concat([...encodeIndex(header, entries)]).toString()).toBe(JSON.stringify({ ...header, entries }))
  }
})

test('reads any names, wherever the chunks end and the entries are', async () => {
  const name = fc.string({ unit: fc.constantFrom('"', '\\', ',', '[', ']', '{', '}', 'é', '😀', 'a'), minLength: 1 })
  await fc.assert(
    fc.asyncProperty(fc.array(name), fc.integer({ min: 1, max: 400 }), fc.boolean(), async (names, bytes, isFirst) => {
      const entries = names.map((one) => ({ ...file(one), base: { bytes: 1, mtimeMs: 2 } }))
      const index = isFirst ? { entries, later: [1, 2], ...header } : { later: [1, 2], ...header, entries }
      expect(await decode(JSON.stringify(index), bytes)).toEqual({ ...header, entries })
    }),
  )
})

test('refuses an index that is cut short, lacks its entries or has an invalid one', async () => {
  const whole = JSON.stringify({ ...header, entries: [file('a'), file('b')] })
  for (const text of [whole.slice(0, -1), whole.slice(0, -9), JSON.stringify(header), whole.replace('"b"', '7')])
    await expect(decode(text, 16)).rejects.toThrow(/./)
})

test('the requests of a download share one reading of the index, unless it failed', async () => {
  const index = Buffer.concat([...encodeIndex(header, [file('a', 2), file('b', 3), file('a', 2)])])
  const data = Buffer.concat([Buffer.alloc(4), index, Buffer.from('aabbb')])
  data.writeUInt32BE(index.length)
  let opensCount = 0
  const read = (offset: number, bytes: number): AsyncIterable<Uint8Array> => {
    if (offset === 0) opensCount++
    return Readable.from(opensCount === 1 ? [] : [data.subarray(offset, offset + bytes)])
  }
  const [backups, version] = [new OpenBackups(), {}]
  await expect(backups.open(version, read)).rejects.toMatchObject({ code: 'RESULTS_UNAVAILABLE' })
  const [backup] = await Promise.all([backups.open(version, read), backups.open(version, read)])
  expect([String(await collect(backup.read('b', 3))), opensCount]).toEqual(['bbb', 2])
  expect(await backups.open({}, read)).not.toBe(backup)
})
