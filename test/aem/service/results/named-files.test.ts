import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import type { ResultEntry } from '../../../../aem/data/results/index.ts'
import { Selector, type UnitResults } from '../../../../aem/execution/index.ts'
import { NamedFiles } from '../../../../aem/service/results/named-files.ts'
import { folderWith } from '../../data/folders/fixture.ts'

const file = (name: string): ResultEntry => ({ type: 'file', name, bytes: name.length, mode: 0o644, mtimeMs: 0 })
const link = (name: string, target: string): ResultEntry => ({ type: 'link', name, target })

/** A backup in which each file contains its name. */
const results: UnitResults = {
  owner: 'owner',
  entries: async () => [
    file('a/named'),
    file('other'),
    link('b/up', '../a'),
    link('loop', 'loop'),
    link('out', '/other'),
  ],
  read: (name) => ReadableStream.from([Buffer.from(name)]),
}

function deny(): never {
  throw new Error('denied')
}

test.each([
  ['a backup', undefined],
  ['a sandbox', { 'a/named': 'a/named', other: 'other' }],
])('a job reads from %s only the files that it names', async (_, files) => {
  const named = new NamedFiles({ results, sandbox: files && folderWith(files) }, ['a/named', 'absent'], deny)
  const listed = await named.entries(new Selector({ paths: ['a/named', 'absent', 'other'] }))
  expect(listed).toMatchObject([{ name: 'a/named', bytes: 7 }])
  expect(await text(named.read('a/named', 7))).toBe('a/named')
  await expect(named.entries(new Selector({}))).rejects.toThrow('denied')
  await expect(text(named.read('other', 5))).rejects.toThrow('denied')
})

test('a name leads through the relative links of a backup', async () => {
  const paths = ['b/up/named', 'loop', 'out']
  const named = new NamedFiles({ results }, paths, deny)
  expect(await named.entries(new Selector({ paths }))).toMatchObject([{ type: 'file', name: 'b/up/named' }])
  expect(await text(named.read('b/up/named', 7))).toBe('a/named')
})
