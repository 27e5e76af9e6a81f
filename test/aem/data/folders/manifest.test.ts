import { expect, test } from 'vitest'
import {
  decodeManifest,
  knowsPage,
  sha256Of,
  decodeRoot,
  encodeManifest,
  type Chunking,
  type Entry,
} from '../../../../aem/data/folders/index.ts'

const file = (path: string): Entry => ({ type: 'file', path, mode: 0o644, mtimeMs: 1, size: 0, chunks: [] })
const sized = (size: number, sizes: unknown): object => ({
  ...file('a'),
  size,
  sizes,
  chunks: ['a'.repeat(64), 'b'.repeat(64)],
})

function roundTrip(entries: readonly unknown[], chunking?: Chunking): ReturnType<typeof decodeManifest> {
  const { sha256, chunks } = encodeManifest(entries as Entry[], chunking)
  const { pages, version } = decodeRoot(chunks.get(sha256)!)
  return decodeManifest(
    pages.map((page) => chunks.get(page.sha256)!),
    version,
  )
}

test('reads a manifest that spans several chunks', async () => {
  const entries = Array.from({ length: 1_500 }, (_, at) => file(`${'語'.repeat(1_000)}\n${at}`))
  expect((await roundTrip(entries)).entries).toEqual(entries)
  expect(await roundTrip(entries, 'content-defined')).toMatchObject({ version: 2, entries })
})

test.each<[string, unknown[]]>([
  ['a path that leads out', [file('../a')]],
  ['an absolute path', [file('/a')]],
  ['the parent directory', [{ ...file('..'), type: 'directory' }]],
  ['a file below a link', [{ ...file('a'), type: 'link', target: 'c' }, file('a/b')]],
  ['a file without its directory', [file('a/b')]],
  ['a repeated path', [file('a'), file('a')]],
  ['the set-user-ID bit', [{ ...file('a'), mode: 0o4755 }]],
  ['a size that does not match the chunks', [{ ...file('a'), size: 1 }]],
  ['a chunk name that is not a hash', [{ ...file('a'), size: 1, chunks: ['../b'] }]],
  ['sizes with another sum', [sized(4, [1, 2])]],
  ['too few sizes', [sized(3, [3])]],
  ['a negative size', [sized(3, [4, -1])]],
  ['a chunk of over 4 MiB', [sized(2 ** 22 + 2, [1, 2 ** 22 + 1])]],
  ['an entry that is not an object', [{ toJSON: () => null }]],
])('refuses %s', async (_, entries) => {
  await expect(roundTrip(entries)).rejects.toMatchObject({ code: 'MESSAGE_MALFORMED' })
})

test('has version 2 only if it lists sizes, and refuses later versions', async () => {
  const { sha256, chunks } = encodeManifest([file('a')], 'content-defined')
  expect(String(chunks.get(sha256))).toMatch(/^{"size":\d+,"chunks":\["\w{64}"]}$/)
  expect(await roundTrip([sized(3, [1, 2])])).toMatchObject({ version: 2, bytes: 3 })
  expect(() => decodeRoot(Buffer.from('{"version":3,"size":0,"chunks":[]}'))).toThrow('newer version')
})

test('takes a known page by its hash wherever it was cut, unless it ends in a very long line', async () => {
  const lines = ['é', 'ü', 'x'.repeat(20_000), 'ö', 'ä'].map(
    (path) => `${JSON.stringify({ type: 'directory', path, mode: 0o755, mtimeMs: 0 })}\n`,
  )
  const text = Buffer.from(lines.join(''))
  for (let cut = 1; cut < 130; cut++) {
    const pages = [text.subarray(0, cut), text.subarray(cut, -cut), text.subarray(-cut)]
    const earlier = await decodeManifest(pages, 2)
    const given = pages.map((page) => (knowsPage(earlier, 2, sha256Of(page)) ? sha256Of(page) : page))
    expect(given.map((page) => typeof page)).toEqual(['string', expect.any(String), 'string'])
    if (cut === 129) expect(given[1]).toBe(pages[1])
    expect(await decodeManifest(given, 2, earlier)).toEqual(earlier)
    expect(knowsPage(earlier, 1, sha256Of(pages[0]!))).toBe(false)
  }
})
