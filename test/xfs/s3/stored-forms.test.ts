import { expect, test } from 'vitest'
import { volumeOfBucket } from '../../../xfs/s3/operations/bucket-names.ts'
import { describeParts, parseParts } from '../../../xfs/s3/operations/parts.ts'

test('a bucket keeps the volume that its name has always mapped to', () => {
  expect(['a', 'a'.repeat(24), 'data.example.org'].map(volumeOfBucket)).toEqual([
    'a',
    'a'.repeat(24),
    'data-exampl-4ca6af104717',
  ])
})

test.each(['', 'a'.repeat(64), 'Data', 'a_b', 'a..b', 'a.-b', 'ab-', '10.0.0.1'])('%j is not a bucket name', (name) => {
  expect(volumeOfBucket(name)).toBeUndefined()
})

test('the sizes of 10,000 equal parts fit in a note, even though their checksums do not', () => {
  const checksum = { algorithm: 'crc32', value: 'AAAAAA==' } as const
  const parts = Array.from({ length: 10_000 }, (_, at) => ({ sizeBytes: at < 9_999 ? 8 : 3, checksum }))
  const [full = '', short = ''] = describeParts(parts, true)
  expect(parseParts(full, 79_995, 'crc32')).toEqual(parts)
  expect(short).toBe('{"runs":[{"bytes":8,"count":9999},{"bytes":3,"count":1}]}')
  expect(() => parseParts(short, 79_994, 'crc32')).toThrow('do not match')
})
