import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { fetchRemoteInputs, Staging } from '../../../aem/execution/staging/inputs.ts'
import type { RemoteFile } from '../../../aem/protocol/index.ts'
import type { BorrowedVolume, GridFiles } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { NODE, orderFor, temporaryDirectory } from './fixture.ts'

/** An in-memory volume for staging tests. */

interface Volume {
  readonly files: Readonly<Record<string, string>>
  /** The first read of each file fails after this many bytes. */
  readonly breaksAt?: number
  readonly refusal?: RoostError
}

function filesOf({ files, breaksAt = Infinity, refusal }: Volume): GridFiles & { readonly readFrom: number[] } {
  const readFrom: number[] = []
  const volume: Pick<BorrowedVolume, 'below' | 'open'> = {
    async *below(path) {
      if (refusal) throw refusal
      if (path in files) yield { name: '', isDirectory: false }
      const below = Object.keys(files).filter((name) => name.startsWith(`${path}/`))
      for (const name of below) yield { name: name.slice(path.length + 1), isDirectory: files[name] === 'directory' }
    },
    open: async (path) => {
      const bytes = Buffer.from(files[path]!)
      return {
        sizeBytes: bytes.length,
        tag: '7',
        async *read(from) {
          readFrom.push(from)
          yield bytes.subarray(from, from === 0 ? breaksAt : undefined)
          if (from === 0 && breaksAt < bytes.length) throw new RoostError('STORES_UNREACHABLE', 'gone')
        },
      }
    },
  }
  return {
    readFrom,
    borrow: (member, grant) => {
      expect([member, grant.volume]).toEqual([NODE, 'home'])
      return volume as BorrowedVolume
    },
  }
}

/** Stages an input and returns the sandbox's files. */
async function fetched(
  files: GridFiles | undefined,
  remote: Omit<RemoteFile, 'name'>,
): Promise<Record<string, string>> {
  const sandbox = temporaryDirectory()
  const loans = [{ volume: 'home', atMs: 0, nonce: new Uint8Array(16), signature: new Uint8Array(64) }]
  const order = orderFor('true', { remoteInputs: [{ name: 'in/data', ...remote }], loans })
  const capabilities = { sourceOf: undefined, files, isOutsideOnly: false }
  await fetchRemoteInputs(order, new Staging(sandbox), capabilities, new AbortController().signal)
  const found = readdirSync(sandbox, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  const paths = found.map((entry) => join(entry.parentPath, entry.name)).toSorted()
  return Object.fromEntries(paths.map((path) => [path.slice(sandbox.length + 1), readFileSync(path, 'utf8')]))
}

test('stages a file or a directory tree', async () => {
  const files = filesOf({ files: { '/d/a': 'one', '/d/more': 'directory', '/d/more/b': 'two', '/e': 'three' } })
  expect(await fetched(files, { url: 'home:/d' })).toEqual({ 'in/data/a': 'one', 'in/data/more/b': 'two' })
  expect(await fetched(files, { url: 'home:/e' })).toEqual({ 'in/data': 'three' })
})

test('resumes an interrupted read', async () => {
  const files = filesOf({ files: { '/a': 'one two three' }, breaksAt: 4 })
  expect(await fetched(files, { url: 'home:/a' })).toEqual({ 'in/data': 'one two three' })
  expect(files.readFrom).toEqual([0, 4])
})

test('names a file that the owner may not read', async () => {
  const refusal = new RoostError('EACCES', '/secret/a: permission denied')
  const refused = fetched(filesOf({ files: {}, refusal }), { url: 'home:/secret/a' })
  await expect(refused).rejects.toMatchObject({
    code: 'UNIT_FAILED',
    message: 'home:/secret/a could not be fetched: /secret/a: permission denied',
  })
})

test('rejects an unsafe name, and reports a node without volumes', async () => {
  await expect(fetched(filesOf({ files: { '/d/../../x': 'out' } }), { url: 'home:/d' })).rejects.toThrow('leads out')
  await expect(fetched(undefined, { url: 'home:/d' })).rejects.toThrow('this node does not run the file plugin')
})
