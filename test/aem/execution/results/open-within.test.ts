import { closeSync, readdirSync, readFileSync, readlinkSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { FileOpener } from '../../../../aem/execution/results/open-within.ts'
import { ignoringErrors } from '../../../../aem/data/results/journal-file.ts'
import { folderWith } from '../../data/folders/fixture.ts'

test('opens only regular files below the root, follows links within it, and keeps no directory open', async () => {
  const top = folderWith({ outside: 'secret', 'work/a/one': '1', 'work/a/two': '2', 'work/top': '3' })
  const links = { 'a/in': 'one', alias: 'a', 'a/out': '../../outside', up: '..' }
  for (const [name, target] of Object.entries(links)) symlinkSync(target, join(top, 'work', name))
  const opener = new FileOpener(join(top, 'work'))
  const read = (name: string): string => {
    const fd = opener.open(name)
    using _file = { [Symbol.dispose]: () => closeSync(fd) }
    return readFileSync(fd, 'utf8')
  }
  for (const name of ['a/out', 'up/outside', '../outside', 'a', join(top, 'outside')])
    expect(() => read(name)).toThrow('it is not a regular file in the sandbox')
  expect(() => read('a/none')).toThrow('the file no longer exists')
  expect(['top', 'a/in', 'alias/two', 'a/one', 'a/two'].map(read).join('')).toBe('31212')
  await nextTurn()
  const open = readdirSync('/proc/self/fd').map((fd) => ignoringErrors(() => readlinkSync(`/proc/self/fd/${fd}`)))
  expect(open.filter((path) => path?.startsWith(top))).toEqual([])
})
