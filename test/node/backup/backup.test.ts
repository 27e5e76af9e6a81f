import { execFileSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { Readable } from 'node:stream'
import { gunzipSync, gzipSync } from 'node:zlib'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { writeArchive, type Entry } from '../../../node/backup/archive.ts'
import {
  createBackup,
  markRestored,
  resetIdentity,
  restoreBackup,
  type BackupOptions,
} from '../../../node/backup/index.ts'
import { openLevel, readMarker, requireStartable, writeMarker } from '../../../node/data/index.ts'
import { loadOrCreateKey } from '../../../node/keys/index.ts'
import { builtInPlugins } from '../../../node/main.ts'

const plugins = await Promise.all(Object.values(builtInPlugins).map((load) => load()))
let root: string
let file: string
const at = (path: string): string => join(root, path)
const read = (path: string): string => readFileSync(at(path), 'utf8')

function write(path: string, text: string): void {
  mkdirSync(dirname(at(path)), { recursive: true })
  writeFileSync(at(path), text)
}

function on(machine: string, more: Partial<BackupOptions> = {}): BackupOptions & { hasFiles: boolean } {
  const directories = { dataDir: at(`${machine}/data`), userDir: at(`${machine}/user`) }
  return {
    ...directories,
    plugins,
    signal: new AbortController().signal,
    isUserOnly: false,
    isForced: false,
    hasFiles: true,
    warn: () => {},
    ...more,
  }
}

async function makeNode(machine: string): Promise<void> {
  for (const name of ['data/node.key', 'user/user.key']) await loadOrCreateKey(at(`${machine}/${name}`))
  for (const name of ['data/vo/node.crt', 'user/certificates/grid.crt'])
    write(`${machine}/${name}`, `certificate of ${machine}`)
}

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'roost-backup-test-'))
  file = at('a.tar.gz')
  await makeNode('a')
})
afterEach(() => rmSync(root, { recursive: true }))

test('copies databases consistently while they are written and compacted', async () => {
  const level = await openLevel(at('a/data/groups'), { writeBufferSize: 65_536, cacheSize: 65_536 })
  const sqlite = new DatabaseSync(at('a/data/history.db'))
  sqlite.exec(
    'PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF; CREATE TABLE t (n)',
  )
  let count = 0
  const step = async (): Promise<void> => {
    sqlite.exec(`INSERT INTO t VALUES (${count})`)
    await level.put(String(count++).padStart(9, '0'), new Uint8Array(8_192))
  }
  while (count < 100) await step()
  const state = { isDone: false }
  const saving = createBackup(file, on('a')).finally(() => (state.isDone = true))
  while (!state.isDone) await step()
  await Promise.all([saving, level.end()])
  sqlite.close()

  await restoreBackup(file, on('b'))
  const restored = await openLevel(at('b/data/groups'))
  const keys = (await restored.keys().all()).map(Number)
  await restored.end()
  expect(keys.length).toBeGreaterThanOrEqual(100)
  expect(keys).toEqual([...keys.keys()])
  using copy = new DatabaseSync(at('b/data/history.db'))
  expect(copy.prepare('SELECT count(*) >= 100 AND count(*) = max(n) + 1 AS ok FROM t').get()).toEqual({ ok: 1 })
})

test("keeps finished units with their links and odd names, and leaves out running ones and the API's token", async () => {
  const units = 'data/plugins/aem/units'
  const odd = `${units}/x.1.0.a/work/${'é'.repeat(90)} \n\\.db`
  write(`a/${units}/x.1.0.a/exit`, '0')
  write(`a/${odd}`, 'result')
  symlinkSync(at('a/user'), at(`a/${units}/x.1.0.a/work/link`))
  write(`a/${units}/y.1.0.a/exit`, '  ')
  write('a/data/api.token', 'secret')
  write('a/data/api-tokens.json', '{}')
  await createBackup(file, on('a'))
  await restoreBackup(file, on('b'))
  expect(read(`b/${odd}`)).toBe('result')
  expect(readlinkSync(at(`b/${units}/x.1.0.a/work/link`))).toBe(at('a/user'))
  expect(execFileSync('tar', ['tzf', file], { encoding: 'utf8' })).not.toMatch(/api[.-]token|y\.1\.0/)
  for (const path of ['a.tar.gz', 'b/data', 'b/data/node.key', 'b/user/certificates/grid.crt'])
    expect(statSync(at(path)).mode & 0o077).toBe(0)
})

test.each<[string, (bytes: Buffer) => Buffer]>([
  ['is empty', () => Buffer.alloc(0)],
  ['is text', () => Buffer.from('hello')],
  ['is cut in half', (bytes) => bytes.subarray(0, bytes.length / 2)],
  ['lacks its last byte', (bytes) => bytes.subarray(0, -1)],
  [
    'was edited and compressed again',
    (bytes) => gzipSync(Buffer.from(gunzipSync(bytes).toString('latin1').replace('of a', 'of b'), 'latin1')),
  ],
])('changes nothing if the backup %s', async (_, damage) => {
  await createBackup(file, on('a'))
  writeFileSync(file, damage(readFileSync(file)))
  await expect(restoreBackup(file, on('b'))).rejects.toMatchObject({ code: 'BACKUP_INVALID' })
  expect(existsSync(at('b'))).toBe(false)
})

test.each(['user/../x', 'user/link/x', 'x'])('refuses the entry %s', async (name) => {
  const entries: Entry[] = [
    { header: { name: 'user/link', type: 'symlink', linkname: root } },
    { header: { name, type: 'directory' } },
  ]
  await writeArchive(file, { format: 1, createdAtMs: 0 }, Readable.from(entries), on('a'))
  await expect(restoreBackup(file, on('b'))).rejects.toThrow('unexpected entry')
})

test('replaces nothing without --force, and deletes nothing with it', async () => {
  await createBackup(file, on('a'))
  await expect(createBackup(file, on('a'))).rejects.toThrow('already exists')
  await expect(createBackup(at('a/data/x'), on('a'))).rejects.toThrow('is being backed up')
  await makeNode('b')
  const keys = [read('b/data/node.key'), read('b/user/user.key')]
  await expect(restoreBackup(file, on('b'))).rejects.toThrow('already holds a node')
  await expect(restoreBackup(file, on('b', { isUserOnly: true }))).rejects.toThrow('another user key')
  await expect(restoreBackup(file, on('b', { dataDir: root, isForced: true }))).rejects.toThrow('neither empty')
  const {
    setAside: [data, user],
  } = await restoreBackup(file, on('b', { isForced: true }))
  expect([readFileSync(`${data}/node.key`, 'utf8'), readFileSync(`${user}/user.key`, 'utf8')]).toEqual(keys)
  expect(read('b/user/user.key')).toBe(read('a/user/user.key'))
})

test('leaves no file behind if a backup is interrupted', async () => {
  const interrupt = new AbortController()
  await expect(
    createBackup(file, on('a', { signal: interrupt.signal, onBytes: () => interrupt.abort() })),
  ).rejects.toThrow('abort')
  expect(readdirSync(root)).toEqual(['a'])
})

test('lets no daemon start until an interrupted restore is repeated', async () => {
  await createBackup(file, on('a'))
  await writeMarker(at('a/data'), 'incomplete.json', { command: 'roost restore' })
  expect(() => requireStartable(at('a/data'))).toThrow('has not finished')
  await restoreBackup(file, on('a'))
  expect(() => requireStartable(at('a/data'))).not.toThrow()
})

test("resets only a clone's identity, and keeps its owner's limits", async () => {
  write('a/data/offer.json', '{}')
  await expect(resetIdentity(on('a'), false)).rejects.toThrow('not been found to be a clone')
  await writeMarker(at('a/data'), 'clone.json', { atMs: 0, where: 'elsewhere' })
  await resetIdentity(on('a'), false)
  expect(readdirSync(at('a/data'))).toEqual(['offer.json', 'pending-join', 'replaced'])
})

test('restores a linked package as a link, and leaves its files where they are', async () => {
  write('checkout/index.js', 'source')
  mkdirSync(at('a/user/node_modules'))
  symlinkSync(at('checkout'), at('a/user/node_modules/plugin'))
  await createBackup(file, on('a'))
  await restoreBackup(file, on('b'))
  expect(read('checkout/index.js')).toBe('source')
  expect(readlinkSync(at('b/user/node_modules/plugin'))).toBe(at('checkout'))
})

test('fails if part of the node is on a disk that is not mounted', async () => {
  symlinkSync(at('disk/plugins'), at('a/data/plugins'))
  await expect(createBackup(file, on('a'))).rejects.toThrow('which is missing')
  expect(readdirSync(root)).toEqual(['a'])
})

test('remembers through further restores which logs may have diverged', async () => {
  const served = ['volume.notes.1']
  await writeMarker(at('a/data'), 'restored.json', { atMs: 0, stale: [], unconfirmed: served, served })
  await createBackup(file, on('a'))
  await restoreBackup(file, on('b'))
  await markRestored(at('a/data'))
  for (const path of ['a/data', 'b/data'])
    expect(readMarker(at(path), 'restored.json')).toEqual({ atMs: expect.any(Number), served })
})

test('deletes the files of a killed restore, but not those of a running one', async () => {
  // No system hands out a pid this large.
  const stages = [2 ** 30, process.pid].map((pid) => `b/data/.restore-${pid}_abcdef`)
  for (const stage of stages) write(`${stage}/node.key`, 'key')
  await createBackup(file, on('a'))
  await restoreBackup(file, on('b'))
  expect(stages.map((stage) => existsSync(at(stage)))).toEqual([false, true])
})

test('warns if it sets aside file data that the backup lacks', async () => {
  write('a/data/plugins/xfs/store/packs/a/0', 'chunk')
  await createBackup(file, { ...on('a'), hasFiles: false })
  const warnings: string[] = []
  const { setAside } = await restoreBackup(file, on('a', { isForced: true, warn: (text) => warnings.push(text) }))
  expect(warnings).toEqual([expect.stringContaining(`move ${setAside[0]}/plugins/xfs/store`)])
})

test('does not replace the marker of a newer roost', async () => {
  write('a/data/restored.json', '{"version":2,"atMs":0}')
  await expect(markRestored(at('a/data'))).rejects.toMatchObject({ hint: expect.stringContaining('upgrade') })
})
