import { expect, test } from 'vitest'
import { foundIn, CatalogFixture, OTHER, STORE } from './catalog-fixture.ts'

const place = (path: string) => ({ place: { path } })
const fails = (code: string) => expect.objectContaining({ code })
const namesIn = (fixture: CatalogFixture, path: string): string[] => {
  const page = fixture.query({ type: 'list', ...place(path), after: '' })
  return page.type === 'entries' ? page.entries.map(({ name }) => name) : []
}

test('a snapshot reads like any other tree and cannot be modified', () => {
  const fixture = new CatalogFixture()
  fixture.execute({ type: 'make-directory', ...place('/d'), mode: 0o755 })
  fixture.write('/d/f', 1)
  fixture.execute({ type: 'make-link', ...place('/link'), target: '/d/f' })
  fixture.execute({ type: 'make-snapshot', name: 'monday' })
  fixture.write('/d/f', 2)
  fixture.execute({ type: 'make-snapshot', name: 'tuesday' })
  expect([namesIn(fixture, '/'), namesIn(fixture, '/.snap')]).toEqual([
    ['d', 'link'],
    ['monday', 'tuesday'],
  ])
  expect(foundIn(fixture, 'size == 1', { path: '/.snap/monday' })).toEqual(['d/f'])
  expect(foundIn(fixture, 'path == "/.snap/monday/d/f"', { path: '/.snap/monday/d' })).toEqual(['f'])
  // A link resolves within the snapshot.
  const file = fixture.query({ type: 'open', ...place('/.snap/monday/link') })
  expect(file).toMatchObject({ entry: { sizeBytes: 1 }, extents: [{ bytes: 1 }] })
  for (const path of ['/.snap', '/.snap/monday', '/.snap/monday/d/f', '/d/../.snap/new'])
    expect(() => fixture.write(path, 1)).toThrow(fails('EROFS'))
  expect(() => fixture.execute({ type: 'rename', from: { path: '/.snap/monday/d' }, to: { path: '/e' } })).toThrow(
    fails('EROFS'),
  )
  expect(() => fixture.query({ type: 'open', ...place('/.snap/sunday/d/f') })).toThrow(fails('ENOENT'))
})

test("only the volume's owner manages snapshots, and others read them with the permissions of the time", () => {
  const fixture = new CatalogFixture()
  fixture.write('/open', 1)
  fixture.write('/secret', 1)
  fixture.execute({ type: 'set', ...place('/secret'), mode: 0o600 })
  expect(() => fixture.execute({ type: 'make-snapshot', by: OTHER, name: 'mine' })).toThrow(fails('EPERM'))
  for (const name of ['', '.', '..', 'a/b', '/a', 'a\0'])
    expect(() => fixture.execute({ type: 'make-snapshot', name })).toThrow()
  fixture.execute({ type: 'make-snapshot', name: 'monday' })
  expect(() => fixture.execute({ type: 'make-snapshot', name: 'monday' })).toThrow(fails('EEXIST'))
  expect(() => fixture.execute({ type: 'remove-snapshot', by: OTHER, name: 'monday' })).toThrow(fails('EPERM'))
  expect(fixture.query({ type: 'open', by: OTHER, ...place('/.snap/monday/open') })).toMatchObject({ type: 'file' })
  expect(() => fixture.query({ type: 'open', by: OTHER, ...place('/.snap/monday/secret') })).toThrow(fails('EACCES'))
})

test('a closed root also closes the snapshots, but a copy in an earlier log still applies', () => {
  const fixture = new CatalogFixture()
  fixture.write('/f', 1)
  fixture.execute({ type: 'make-directory', ...place('/d'), mode: 0o777 })
  fixture.execute({ type: 'make-snapshot', name: 'v1' })
  const [by, key, path] = [OTHER, '.snap/v1/f', '/.snap/v1/f']
  const { version } = fixture.catalog.describe(fixture.catalog.tree.entry(1, 'f')!)
  const directory = fixture.catalog.tree.entry(1, 'd')!
  const copy = { type: 'copy', by, from: { path }, to: { at: directory, path: 'copy' } } as const
  const mount = { volume: 'home-000000000000', mount: 2, tree: '/.snap/v1', place: { at: 1, path: 'f' } }
  const requests = [
    () => fixture.query({ type: 'open', by, ...place(path) }),
    () => fixture.query({ type: 'list', by, ...place('/.snap'), after: '' }),
    () => fixture.query({ type: 'open-key', by, key }),
    () => fixture.query({ type: 'keys', by, prefix: '.snap/v1/', delimiter: '', after: '', count: 9 }),
    () => fixture.query({ type: 'mount-view', by, ...mount, aspect: { type: 'stat' } }),
    () => fixture.execute(copy),
  ]
  const openSmall = () => fixture.query({ type: 'open-files', by, files: [{ path, version }] })
  for (const request of requests) request()
  expect(openSmall()).toMatchObject({ extents: [{ bytes: 1 }] })

  fixture.execute({ type: 'set', ...place('/'), mode: 0o750 })
  for (const request of requests) expect(request).toThrow(fails('EACCES'))
  expect(openSmall()).not.toMatchObject({ extents: [{ bytes: 1 }] })
  expect(fixture.query({ type: 'open', ...place(path) })).toMatchObject({ type: 'file' })
  const logged = fixture.catalog.command({ ...copy, atMs: 0 }, 'command')
  expect(fixture.catalog.migration.apply(logged, { index: 99, atMs: 0, peer: STORE }, 7)).toMatchObject({
    type: 'entry',
  })
})
