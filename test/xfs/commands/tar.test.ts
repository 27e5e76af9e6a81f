import { Readable } from 'node:stream'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { metadataOf } from '../../../xfs/commands/archive/pax-metadata.ts'
import { checksumOf, type TarHeader } from '../../../xfs/commands/archive/tar-format.ts'
import { readTar } from '../../../xfs/commands/archive/tar-reader.ts'
import { encodeHeader, END_OF_ARCHIVE } from '../../../xfs/commands/archive/tar-writer.ts'
import { SEED, sweep } from '../../support/seed.ts'

const text = fc
  .string({ unit: 'grapheme', minLength: 1, maxLength: 120, size: 'max' })
  .filter((one) => !one.endsWith('/'))

test('a header survives with any name, size, time and attribute', async () => {
  const fields = fc.record({
    path: text,
    sizeBytes: fc.integer({ min: 0, max: 2 ** 45 }),
    modifiedMs: fc.integer({ min: 0, max: 2 ** 46 }),
  })
  await fc.assert(
    fc.asyncProperty(fields, fc.uint8Array({ maxLength: 120, size: 'max' }), async (given, value) => {
      const bytes = encodeHeader({
        ...given,
        type: 'file',
        mode: 0o644,
        records: new Map([['key', Buffer.from(value)]]),
      })
      const { value: entry } = await readTar(Readable.from([bytes]), 'test').next()
      expect(entry).toMatchObject(given)
      expect((entry as TarHeader).records.get('key')).toEqual(Buffer.from(value))
    }),
    { seed: SEED },
  )
})

test('a damaged archive is read or rejected with ARCHIVE_INVALID', async () => {
  const records = new Map([['SCHILY.acl.access', Buffer.from('user::rw-,user:ann:r--,mask::r--')]])
  const header = encodeHeader({ path: 'a', type: 'file', mode: 0, modifiedMs: 1, sizeBytes: 4_096, records }, [
    [512, 512],
  ])
  const intact = Buffer.concat([header, Buffer.alloc(512, 1), END_OF_ARCHIVE])
  const used = [...header.keys()].filter((at) => header[at] !== 0)
  const edits = fc.array(
    fc.tuple(fc.constantFrom(...used), fc.constantFrom(...Buffer.from('0179SLKxg =\n\0\x80\xff', 'latin1'))),
    { maxLength: 4 },
  )
  await fc.assert(
    fc.asyncProperty(edits, async (changes) => {
      const bytes = Buffer.from(intact)
      for (const [at, byte] of changes) bytes[at] = byte
      for (const at of [0, 1_024])
        bytes.write(
          `${checksumOf(bytes.subarray(at, at + 512))
            .toString(8)
            .padStart(7, '0')}\0`,
          at + 148,
        )
      const read = async (): Promise<void> => {
        for await (const entry of readTar(Readable.from([bytes]), 'test')) {
          if (!('body' in entry)) continue
          await metadataOf(entry.records, { resolve: async () => undefined, drop: () => {} })
          expect(Buffer.concat(await Array.fromAsync(entry.body))).toHaveLength(entry.sizeBytes)
        }
      }
      await read().catch((error) => expect(error).toMatchObject({ code: 'ARCHIVE_INVALID' }))
    }),
    { seed: SEED, numRuns: sweep(500, 50_000) },
  )
})
