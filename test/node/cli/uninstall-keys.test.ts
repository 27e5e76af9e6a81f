import { renameSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { keyringOf } from '../../../node/client/index.ts'
import { temporaryDirectory } from '../../aem/execution/fixture.ts'
import { requireNoVolumeKeys } from '../../../node/cli/commands/uninstall/plan.ts'

test('uninstall names the encrypted volumes whose keys it would delete, until those are moved away', async () => {
  const home = temporaryDirectory()
  const userDir = join(home, 'roost')
  await keyringOf(userDir, fetch, 'one').add('vault', Buffer.from('key'))
  await keyringOf(userDir, fetch, 'other').add('safe', Buffer.from('key'))
  await expect(requireNoVolumeKeys([userDir], [userDir])).rejects.toMatchObject({
    code: 'CONFLICT',
    message: expect.stringContaining('safe, vault'),
    hint: expect.stringContaining(join(userDir, 'keys')),
  })
  await expect(requireNoVolumeKeys([userDir], [home])).rejects.toThrow('vault')
  await requireNoVolumeKeys([userDir], [join(home, 'roo')])
  renameSync(join(userDir, 'keys'), join(home, 'saved'))
  await requireNoVolumeKeys([userDir], [userDir])
})
