import { expect, test } from 'vitest'
import { reportDamage } from '../../../xfs/commands/damaged-files.ts'

test('counts the files that were found damaged since the last repair round', () => {
  const health = { damaged: { objectsCount: 1, filesCount: 1, snapshotFilesCount: 0 } } as never
  const volumes = [{ name: 'lab', health, damagedFiles: ['/a', '/b'] }]
  expect(() => reportDamage({ line() {} } as never, volumes)).toThrow('volume lab has 2 damaged files')
})
