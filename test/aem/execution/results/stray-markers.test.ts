import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { recordBaseline, SandboxResults } from '../../../../aem/execution/results/index.ts'
import { warnOfHomeFiles } from '../../../../aem/execution/stray-files.ts'
import { UnitDirectory } from '../../../../aem/execution/unit-directory.ts'
import { folderWith } from '../../data/folders/fixture.ts'

test('a unit that deleted an input reports that it has left files in its home directory', async () => {
  const directory = new UnitDirectory(folderWith({ 'work/result': '' }))
  const order = { folder: { here: true }, outputs: [] } as never
  const listed = async (): Promise<string[]> =>
    [...(await new SandboxResults(order, directory).entries())].map(({ type, name }) => `${type} ${name}`)
  await recordBaseline(directory)
  folderWith({ '.home/result': '' }, directory.tmp)
  warnOfHomeFiles({ order, directory } as never)
  expect(await listed()).toEqual([])
  rmSync(join(directory.work, 'result'))
  expect(await listed()).toEqual(['deleted result', 'skipped ~'])
})
