import { expect, test } from 'vitest'
import { foundIn, CatalogFixture, MIB, OTHER, OWNER } from './catalog-fixture.ts'

const place = (path: string) => ({ place: { path } })
const fails = (code: string) => expect.objectContaining({ code })

function mark(fixture: CatalogFixture, path: string, given: Readonly<Record<string, string>>): void {
  const bytes = Object.entries(given).map(([name, value]) => [name, Buffer.from(value)] as const)
  fixture.execute({ type: 'set-attributes', ...place(path), given: Object.fromEntries(bytes), gone: [] })
}

test.each([
  ['size > 2MiB', ['a/large']],
  ['name == "small"', ['a/small']],
  ['regexp("^/a/", path) && type == "file"', ['a/large', 'a/small']],
  ['type == "directory"', ['a']],
  ['type == "link" && target == "a"', ['link']],
  ['mode == 0755', ['a']],
  ['run == 7', ['a/large']],
  ['run >= 1 && site == "ulm"', ['a/small']],
  ['detector.layer == 3', ['a/small']],
  [`owner == "${OWNER}" && links > 1`, ['a']],
  ['modified < absTime("1970-01-01T00:00:02Z") && time() == 0', ['a', 'a/large', 'a/small', 'link']],
  ['nothing > 1', []],
])('%s finds %j', (where, found) => {
  const fixture = new CatalogFixture()
  fixture.execute({ type: 'make-directory', ...place('/a'), mode: 0o755 })
  fixture.write('/a/large', 3 * MIB)
  fixture.write('/a/small', 1)
  fixture.execute({ type: 'make-link', ...place('/link'), target: 'a' })
  mark(fixture, '/a/large', { run: '7' })
  mark(fixture, '/a/small', { run: '8', site: 'ulm', 'detector.layer': '3' })
  expect(foundIn(fixture, where)).toEqual(found)
})

test('searches thousands of entries in pages, and misses none if one is removed between pages', () => {
  const fixture = new CatalogFixture()
  const names = Array.from({ length: 3_000 }, (_, at) => String(at).padStart(4, '0'))
  fixture.execute({ type: 'make-directory', ...place('/d'), mode: 0o755 })
  for (const name of names) fixture.write(`/d/${name}`, 1)
  const first = fixture.query({ type: 'find', ...place('/'), where: 'name == "2999"', after: '' })
  if (first.type !== 'found' || first.next === undefined) throw new Error('expected more than one page')
  expect(first.found).toEqual([])
  fixture.execute({ type: 'remove', ...place(`/${first.next}`), isDirectory: false })
  expect(fixture.query({ type: 'find', ...place('/'), where: 'name == "2999"', after: first.next })).toMatchObject({
    found: [{ path: 'd/2999' }],
  })
  expect(foundIn(fixture, 'type == "file"')).toHaveLength(2_999)
})

test('returns shorter pages for an expensive expression, and rejects a malformed one', () => {
  const fixture = new CatalogFixture()
  for (let at = 0; at < 20; at++) fixture.write(`/${at}`, 1)
  const costly = `regexp("(a?){300}b", "${'a'.repeat(300)}") || true`
  const page = fixture.query({ type: 'find', ...place('/'), where: costly, after: '' })
  expect(page).toHaveProperty('next')
  expect(foundIn(fixture, costly)).toHaveLength(20)
  expect(() => foundIn(fixture, 'size >')).toThrow(fails('EXPRESSION_MALFORMED'))
})

test('does not search directories that the member cannot list', () => {
  const fixture = new CatalogFixture()
  fixture.execute({ type: 'make-directory', ...place('/mine'), mode: 0o700 })
  fixture.write('/mine/secret', 1)
  expect(foundIn(fixture, 'true')).toEqual(['mine', 'mine/secret'])
  expect(foundIn(fixture, 'true', { by: OTHER })).toEqual(['mine'])
  expect(fixture.query({ type: 'find', by: OTHER, ...place('/'), where: 'true', after: '' })).toMatchObject({
    closedCount: 1,
  })
  expect(() => foundIn(fixture, 'true', { path: '/mine', by: OTHER })).toThrow(fails('EACCES'))
})

test('limits the number of attributes per file', () => {
  const fixture = new CatalogFixture()
  fixture.write('/f', 1)
  for (let at = 0; at < 16; at++) mark(fixture, '/f', { [`a${at}`]: '1' })
  expect(() => mark(fixture, '/f', { more: '1' })).toThrow(fails('EDQUOT'))
  mark(fixture, '/f', { a0: '2' })
  expect(foundIn(fixture, 'a0 == 2')).toEqual(['f'])
})
