import { execFileSync } from 'node:child_process'
import { realpathSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { folderPath, isSubmitDirectory } from '../../../../aem/commands/results/submit-directory.ts'
import { directoryIdentityOf, Journal } from '../../../../aem/data/results/index.ts'
import { SLOW } from '../../../support/long-test.ts'
import { folderWith } from '../../data/folders/fixture.ts'

const MODULE = new URL('../../../../aem/commands/results/submit-directory.ts', import.meta.url).href

/** Sends `exp`, renames it to `old`, and makes another `exp`. */
function replacedFolder() {
  const [root, stateDir] = [realpathSync(folderWith({ 'exp/sub/in': '' })), folderWith({})]
  const [directory, old] = [join(root, 'exp'), join(root, 'old')]
  new Journal(stateDir, directory).recordUpload('snapshot', { readAtMs: 0 })
  const plan = { id: 'a'.repeat(26), folder: { isLocal: true, directory, snapshot: 'snapshot' } } as never
  const context = { stateDir } as never
  expect(folderPath(context, plan)).toBe(directory)
  renameSync(directory, old)
  folderWith({ 'exp/in': '' }, root)
  return { root, old, plan, context, hasIdentity: directoryIdentityOf(old) !== undefined }
}

test("results do not go to a folder that has taken the name of the job's", ({ skip }) => {
  const { root, old, plan, context, hasIdentity } = replacedFolder()
  skip(!hasIdentity)
  expect(() => folderPath(context, plan)).toThrow('has been replaced')
  expect([old, root].map((path) => isSubmitDirectory(context, plan, path))).toEqual([true, false])
})

test('a renamed folder is found from within', SLOW, ({ skip }) => {
  const { old, plan, context, hasIdentity } = replacedFolder()
  skip(!hasIdentity)
  const code = `process.stdout.write((await import('${MODULE}')).folderPath(...${JSON.stringify([context, plan])}))`
  const options = { cwd: join(old, 'sub'), encoding: 'utf8' } as const
  expect(execFileSync(process.execPath, ['--input-type=module', '-e', code], options)).toBe(old)
})
