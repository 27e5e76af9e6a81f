import { execFileSync } from 'node:child_process'
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { listOutputs, openOutput } from '../../../aem/execution/index.ts'
import { temporaryDirectory } from './fixture.ts'
import { writeTree } from './layout.ts'

test('opens only regular files in the sandbox that match stage.out', async () => {
  const [sandbox, outside] = [temporaryDirectory(), temporaryDirectory()]
  for (const file of [join(sandbox, 'one.txt'), join(sandbox, 'kept'), join(outside, 'secret')])
    writeFileSync(file, file)
  symlinkSync('one.txt', join(sandbox, 'link.txt'))
  symlinkSync(join(outside, 'secret'), join(sandbox, 'out.txt'))
  execFileSync('mkfifo', [join(sandbox, 'pipe.txt')])
  const read = async (name: string): Promise<string> => {
    const handle = await openOutput(sandbox, ['*.txt'], name)
    return handle.readFile('utf8').finally(() => handle.close())
  }
  expect(await read('one.txt')).toBe(join(sandbox, 'one.txt'))
  expect(await read('link.txt')).toBe(join(sandbox, 'one.txt'))
  for (const name of ['kept', 'out.txt', 'pipe.txt', 'none.txt', '../secret'])
    await expect(read(name)).rejects.toMatchObject({ code: 'RECORD_NOT_FOUND' })
})

test.each([
  ['*.csv', ['a.csv']],
  ['*.{csv,log}', ['a.csv', 'b.log']],
  ['**/*.csv', ['a.csv', 'd/c.csv', 'd/e/f.csv']],
  ['d/**', ['d/c.csv', 'd/e/f.csv']],
  ['*/?.csv', ['d/c.csv', 'way/c.csv']],
  ['.hidden/*', ['.hidden/g.csv']],
  ['x[1]', ['x[1]']],
  ['out/*', []],
  [`${'*a'.repeat(20)}*b`, []],
  [`${'**/'.repeat(40)}${'{a,b}'.repeat(40)}`, []],
])('the pattern %s matches %j', async (pattern, names) => {
  const all = ['a.csv', 'b.log', 'd/c.csv', 'd/e/f.csv', '.hidden/g.csv', 'x[1]', 'a'.repeat(200)]
  const sandbox = writeTree(temporaryDirectory(), Object.fromEntries(all.map((name) => [name, ''])))
  symlinkSync('d', join(sandbox, 'way'))
  symlinkSync('..', join(sandbox, 'd/round'))
  symlinkSync(writeTree(temporaryDirectory(), { 's.csv': '' }), join(sandbox, 'out'))
  expect((await listOutputs(sandbox, [pattern])).files.map(({ name }) => name)).toEqual(names)
  const opens = (name: string): Promise<boolean> =>
    openOutput(sandbox, [pattern], name).then(
      (handle) => handle.close().then(() => true),
      () => false,
    )
  for (const name of all) expect([name, await opens(name)]).toEqual([name, (names as string[]).includes(name)])
})
