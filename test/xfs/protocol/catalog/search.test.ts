import { expect, test } from 'vitest'
import { foundIn, KeptCatalog, MIB, OTHER, OWNER } from './catalog-fixture.ts'

const place = (path: string) => ({ place: { path } })
const fails = (code: string) => expect.objectContaining({ code })

function mark(kept: KeptCatalog, path: string, given: Readonly<Record<string, string>>): void {
  const bytes = Object.entries(given).map(([name, value]) => [name, Buffer.from(value)] as const)
  kept.tell({ type: 'set-attributes', ...place(path), given: Object.fromEntries(bytes), gone: [] })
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
  const kept = new KeptCatalog()
  kept.tell({ type: 'make-directory', ...place('/a'), mode: 0o755 })
  kept.write('/a/large', 3 * MIB)
  kept.write('/a/small', 1)
  kept.tell({ type: 'make-link', ...place('/link'), target: 'a' })
  mark(kept, '/a/large', { run: '7' })
  mark(kept, '/a/small', { run: '8', site: 'ulm', 'detector.layer': '3' })
  expect(foundIn(kept, where)).toEqual(found)
})

test('searches thousands of entries in pages, and misses none if one is removed between pages', () => {
  const kept = new KeptCatalog()
  const names = Array.from({ length: 3_000 }, (_, at) => String(at).padStart(4, '0'))
  kept.tell({ type: 'make-directory', ...place('/d'), mode: 0o755 })
  for (const name of names) kept.write(`/d/${name}`, 1)
  const first = kept.ask({ type: 'find', ...place('/'), where: 'name == "2999"', after: '' })
  if (first.type !== 'found' || first.next === undefined) throw new Error('expected more than one page')
  expect(first.found).toEqual([])
  kept.tell({ type: 'remove', ...place(`/${first.next}`), isDirectory: false })
  expect(kept.ask({ type: 'find', ...place('/'), where: 'name == "2999"', after: first.next })).toMatchObject({
    found: [{ path: 'd/2999' }],
  })
  expect(foundIn(kept, 'type == "file"')).toHaveLength(2_999)
})

test('returns shorter pages for an expensive expression, and rejects a malformed one', () => {
  const kept = new KeptCatalog()
  for (let at = 0; at < 20; at++) kept.write(`/${at}`, 1)
  const costly = `regexp("(a?){300}b", "${'a'.repeat(300)}") || true`
  const page = kept.ask({ type: 'find', ...place('/'), where: costly, after: '' })
  expect(page).toHaveProperty('next')
  expect(foundIn(kept, costly)).toHaveLength(20)
  expect(() => foundIn(kept, 'size >')).toThrow(fails('EXPRESSION_MALFORMED'))
})

test('does not search directories that the member cannot list', () => {
  const kept = new KeptCatalog()
  kept.tell({ type: 'make-directory', ...place('/mine'), mode: 0o700 })
  kept.write('/mine/secret', 1)
  expect(foundIn(kept, 'true')).toEqual(['mine', 'mine/secret'])
  expect(foundIn(kept, 'true', { by: OTHER })).toEqual(['mine'])
  expect(kept.ask({ type: 'find', by: OTHER, ...place('/'), where: 'true', after: '' })).toMatchObject({
    closedCount: 1,
  })
  expect(() => foundIn(kept, 'true', { path: '/mine', by: OTHER })).toThrow(fails('EACCES'))
})

test('limits the number of attributes per file', () => {
  const kept = new KeptCatalog()
  kept.write('/f', 1)
  for (let at = 0; at < 16; at++) mark(kept, '/f', { [`a${at}`]: '1' })
  expect(() => mark(kept, '/f', { more: '1' })).toThrow(fails('EDQUOT'))
  mark(kept, '/f', { a0: '2' })
  expect(foundIn(kept, 'a0 == 2')).toEqual(['f'])
})
