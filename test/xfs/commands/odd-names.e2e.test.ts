import { spawnSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { connect, type RoostClient } from '../../../client.ts'
import { Machine } from '../../support/machine.ts'
import { SEED } from '../../support/seed.ts'

/** Any valid name must survive every way into and out of a volume. Uses one real daemon. */

/** Larger than both the API's limit for buffered requests and the size from which the daemon delivers a download. */
const LARGE_BYTES = 8 * 1_048_576 + 1
const FRAGMENTS = [
  ...Array.from('\n\r\t\u0001\u001b\u007f\u0085\u2028\u2029\uFEFF\uFFFD\u0301 %?#\\*[]{}+&=:;~-.\'"$é😀'),
  '%2F',
  '%2e',
  '%0A',
]
const validName = fc
  .string({
    unit: fc.oneof(fc.constantFrom(...FRAGMENTS), fc.string({ unit: 'binary', minLength: 1, maxLength: 1 })),
    minLength: 1,
    maxLength: 8,
  })
  .filter((name) => !/[/\0]|^\.\.?$/.test(name))
const ALL_FRAGMENTS = FRAGMENTS.join('')
const NAMES = [
  ...new Set([
    ALL_FRAGMENTS,
    ...fc.sample(validName, { seed: SEED, numRuns: 20 }),
    ...['a\nb', '\n', ' ', '-', '~', '*', '...', '%2e%2e', '\uFEFFa', '\uFFFD', '__proto__', '€'.repeat(85)],
  ]),
]

let machine: Machine
let client: RoostClient
beforeAll(async () => {
  machine = new Machine()
  await machine.up()
  client = await connect({ dataDir: machine.dataDir, userDir: machine.userDir })
  for (const volume of ['v', 'w']) await fs('mk', volume)
})
afterAll(() => machine.end())

async function fs(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await machine.run('fs', ...args)
  if (status !== 0) throw new Error(stderr)
  return stdout
}

const local = (...names: string[]): string => join(machine.home, ...names)
const digest = (bytes: Uint8Array | string): string => hash('sha256', bytes)
const digestBody = async (response: Response): Promise<string> => digest(new Uint8Array(await response.arrayBuffer()))
const readText = async (path: string): Promise<string> => (await client.read(path)).text()

describe.each([
  { size: 'small', names: NAMES, paddingBytes: 1 },
  { size: 'large', names: NAMES.slice(0, 2), paddingBytes: LARGE_BYTES },
])(`$size files (seed ${SEED})`, ({ size, names, paddingBytes }) => {
  const contentOf = (name: string): Buffer<ArrayBuffer> => Buffer.from(name + 'x'.repeat(paddingBytes))
  const expected = new Map(names.map((name) => [name, digest(contentOf(name))]))
  const readLocalTree = (directory: string): Map<string, string> =>
    new Map(readdirSync(local(directory)).map((name) => [name, digest(readFileSync(local(directory, name)))]))

  beforeAll(async () => {
    mkdirSync(local(size))
    for (const name of names) writeFileSync(local(size, name), contentOf(name))
    await fs('put', '-r', size, 'v:/')
  })

  test('keep their names through put, ls, cp, mv, transfers and get', async () => {
    const { entries } = await machine.json('fs', 'ls', `v:/${size}`)
    expect(new Set(entries.map(({ name }: { name: string }) => name))).toEqual(new Set(names))
    const directory = `${size}${ALL_FRAGMENTS}`
    const url = `file://${machine.home}/${encodeURIComponent(directory)}`
    await fs('cp', '-r', `v:/${size}`, `v:/${directory}`)
    await fs('mv', `v:/${directory}`, 'w:/')
    await fs('cp', '-r', `w:/${directory}`, url)
    expect(readLocalTree(directory)).toEqual(expected)
    await fs('mv', url, 'v:/')
    await fs('get', '-r', `v:/${directory}`, `${size}-back`)
    expect(readLocalTree(`${size}-back`)).toEqual(expected)
  })

  test('can be piped in over an existing file and printed', async () => {
    for (const name of names.slice(0, 2)) {
      await client.write(`v:/${name}`, Buffer.from('old'))
      expect(
        await machine.runWith({ stdin: contentOf(name).toString() }, 'fs', 'put', '-', `v:/${name}`),
      ).toMatchObject({ status: 0 })
      expect(digest(await fs('cat', `v:/${name}`))).toBe(expected.get(name))
    }
  })

  test('can be streamed, appended to and read with the client', async () => {
    for (const name of names) {
      await client.write(`v:/${name}`, new Blob([contentOf(name)]).stream())
      await client.append(`v:/${name}`, new Blob([contentOf(name)]).stream())
      expect(await digestBody(await client.read(`v:/${name}`)), name).toBe(digest(contentOf(name).toString().repeat(2)))
    }
  })

  test('can be written and read over HTTP, and through temporary URLs', async () => {
    for (const name of names) {
      const url = `http://roost/xfs/files/w/${encodeURIComponent(name)}`
      await client.fetch(url, { method: 'PUT', body: contentOf(name) })
      expect(await digestBody(await client.fetch(url)), name).toBe(expected.get(name))
    }
    const { urls } = await machine.json('fs', 'url', ...names.map((name) => `w:/${name}`))
    for (const [index, name] of names.entries())
      expect(await digestBody(await fetch(urls[index])), name).toBe(expected.get(name))
  })

  test('keep their names when a job stages them in from a volume and out to another', async () => {
    const job = {
      run: `cp -r ${size} out`,
      stage: { from: { [size]: `v:/${size}` }, out: ['out/*', 'out/.*'], to: `w:/${size}-job` },
    }
    const { id } = await client.submit(job, { volumes: ['v', 'w'] })
    const waited = await machine.run('wait', id)
    expect(waited.status, waited.stdout + waited.stderr).toBe(0)
    await fs('get', '-r', `w:/${size}-job/out`, `${size}-job`)
    expect(readLocalTree(`${size}-job`)).toEqual(expected)
  })
})

/** Runs `roost fs` through a shell, for redirections and for arguments that are not UTF-8. */
function runInShell(args: string): { readonly status: number | null; readonly stderr: string } {
  const launcher = join(import.meta.dirname, '../../../roost')
  return spawnSync('sh', ['-c', `"$0" fs ${args}`, launcher], { cwd: machine.home, env: machine.env, encoding: 'utf8' })
}

test('listings print a name on one line, and changes report it exactly with --json', async () => {
  expect(await machine.json('fs', 'mkdir', 'v:/lines')).toEqual({ paths: ['v:/lines'] })
  expect(await machine.json('fs', 'touch', 'v:/lines/a\nb')).toEqual({ paths: ['v:/lines/a\nb'] })
  expect(await fs('ls', 'v:/lines')).toBe('a\uFFFDb\n')
  expect(await fs('find', 'v:/lines', 'true')).toBe('v:/lines/a\uFFFDb\n')
  expect(await machine.json('fs', 'chmod', '700', 'v:/lines')).toEqual({ changedCount: 1 })
  expect(await machine.json('fs', 'rm', '-r', 'v:/lines')).toEqual({ removedCount: 2 })
})

test('a failed put leaves the old file unchanged', async () => {
  await client.write('v:/old\nfile', Buffer.from('old'))
  const broken = async function* (): AsyncGenerator<Uint8Array> {
    yield Buffer.alloc(2_000_000, 1)
    throw new Error('the source failed')
  }
  await expect(client.write('v:/old\nfile', broken())).rejects.toThrow()
  expect(runInShell('put - "v:/old\nfile" < .').stderr).toContain('EISDIR')
  await expect(fs('put', '--at', '0', '/dev/zero', 'v:/old\nfile')).rejects.toThrow('needs a regular file')
  expect(await readText('v:/old\nfile')).toBe('old')
})

test('copies the rest of a tree, then fails and lists the names and link targets that are not UTF-8', async () => {
  mkdirSync(local('latin'))
  writeFileSync(Buffer.from(local('latin/café'), 'latin1'), 'invalid')
  symlinkSync(Buffer.from('café', 'latin1'), local('latin/link'))
  for (const name of ['a', 'caf\uFFFD', 'z']) writeFileSync(local('latin', name), name)
  for (const [verb, source] of [
    ['put', 'latin'],
    ['cp', `file://${local('latin')}`],
  ] as const) {
    const { status, stderr } = await machine.run('fs', verb, '-r', source, `v:/latin-${verb}`)
    expect(status).toBe(1)
    expect(stderr).toContain(String.raw`latin/caf\xe9`)
    expect(stderr).toContain('latin/link')
    expect(await fs('ls', `v:/latin-${verb}`)).toBe('a\ncaf\uFFFD\nz\n')
  }
})

test('rejects an argument that is not UTF-8, and a URL that would name a different file', async () => {
  expect(runInShell(String.raw`touch "$(printf 'v:/caf\351')"`)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('not valid UTF-8'),
  })
  await client.write('v:/plain', Buffer.from('x'))
  for (const name of ['a#b', 'a\nb'])
    await expect(fs('cp', 'v:/plain', `file://${local(name)}`)).rejects.toThrow('must be percent-encoded')
})
