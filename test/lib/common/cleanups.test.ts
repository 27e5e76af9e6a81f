import { expect, test } from 'vitest'
import { startOrUndo } from '../../../lib/common/index.ts'
import { quiet } from '../../aem/execution/fixture.ts'

test('a failed start runs every cleanup in reverse, logs those that fail, and throws its own error', async () => {
  const logged: unknown[] = []
  const starting = startOrUndo({ ...quiet, error: (fields) => void logged.push(fields) }, async (cleanups) => {
    for (const name of ['disk', 'network', 'api']) cleanups.defer(() => Promise.reject(name))
    throw new Error('no port')
  })
  await expect(starting).rejects.toThrow('no port')
  expect(logged).toEqual([{ error: 'api' }, { error: 'network' }, { error: 'disk' }])
})
