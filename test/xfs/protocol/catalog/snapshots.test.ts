import { expect, test } from 'vitest'
import { foundIn, KeptCatalog, OTHER } from './catalog-fixture.ts'

const place = (path: string) => ({ place: { path } })
const fails = (code: string) => expect.objectContaining({ code })
const namesIn = (kept: KeptCatalog, path: string): string[] => {
  const page = kept.ask({ type: 'list', ...place(path), after: '' })
  return page.type === 'entries' ? page.entries.map(({ name }) => name) : []
}

test('a snapshot reads like any other tree and cannot be modified', () => {
  const kept = new KeptCatalog()
  kept.tell({ type: 'make-directory', ...place('/d'), mode: 0o755 })
  kept.write('/d/f', 1)
  kept.tell({ type: 'make-link', ...place('/link'), target: '/d/f' })
  kept.tell({ type: 'make-snapshot', name: 'monday' })
  kept.write('/d/f', 2)
  kept.tell({ type: 'make-snapshot', name: 'tuesday' })
  expect([namesIn(kept, '/'), namesIn(kept, '/.snap')]).toEqual([
    ['d', 'link'],
    ['monday', 'tuesday'],
  ])
  expect(foundIn(kept, 'size == 1', { path: '/.snap/monday' })).toEqual(['d/f'])
  expect(foundIn(kept, 'path == "/.snap/monday/d/f"', { path: '/.snap/monday/d' })).toEqual(['f'])
  // A link resolves within the snapshot.
  const file = kept.ask({ type: 'open', ...place('/.snap/monday/link') })
  expect(file).toMatchObject({ entry: { sizeBytes: 1 }, extents: [{ bytes: 1 }] })
  for (const path of ['/.snap', '/.snap/monday', '/.snap/monday/d/f', '/d/../.snap/new'])
    expect(() => kept.write(path, 1)).toThrow(fails('EROFS'))
  expect(() => kept.tell({ type: 'rename', from: { path: '/.snap/monday/d' }, to: { path: '/e' } })).toThrow(
    fails('EROFS'),
  )
  expect(() => kept.ask({ type: 'open', ...place('/.snap/sunday/d/f') })).toThrow(fails('ENOENT'))
})

test("only the volume's owner manages snapshots, and others read them with the permissions of the time", () => {
  const kept = new KeptCatalog()
  kept.write('/open', 1)
  kept.write('/secret', 1)
  kept.tell({ type: 'set', ...place('/secret'), mode: 0o600 })
  expect(() => kept.tell({ type: 'make-snapshot', by: OTHER, name: 'mine' })).toThrow(fails('EPERM'))
  for (const name of ['', '.', '..', 'a/b', '/a', 'a\0'])
    expect(() => kept.tell({ type: 'make-snapshot', name })).toThrow()
  kept.tell({ type: 'make-snapshot', name: 'monday' })
  expect(() => kept.tell({ type: 'make-snapshot', name: 'monday' })).toThrow(fails('EEXIST'))
  expect(() => kept.tell({ type: 'remove-snapshot', by: OTHER, name: 'monday' })).toThrow(fails('EPERM'))
  expect(kept.ask({ type: 'open', by: OTHER, ...place('/.snap/monday/open') })).toMatchObject({ type: 'file' })
  expect(() => kept.ask({ type: 'open', by: OTHER, ...place('/.snap/monday/secret') })).toThrow(fails('EACCES'))
})
