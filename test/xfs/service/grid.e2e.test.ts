import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import {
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
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { access } from '../../../xfs/commands/access.ts'
import { makeDirectories, remove, touch } from '../../../xfs/commands/change.ts'
import { copy, get, move, put } from '../../../xfs/commands/copy.ts'
import { health } from '../../../xfs/commands/health.ts'
import { show, where } from '../../../xfs/commands/list.ts'
import { changeGroup, group } from '../../../xfs/commands/owners.ts'
import { cat } from '../../../xfs/commands/read.ts'
import { url as urlOf } from '../../../xfs/commands/url.ts'
import { changeReplica } from '../../../xfs/commands/replica.ts'
import { expire, pin, reserve, unpin, unreserve } from '../../../xfs/commands/retention.ts'
import { listSnapshots, makeSnapshot, removeSnapshot } from '../../../xfs/commands/snapshots.ts'
import { scrub } from '../../../xfs/commands/scrub.ts'
import { key } from '../../../xfs/commands/volume-keys.ts'
import { removeVolume } from '../../../xfs/commands/volume-removal.ts'
import { makeVolume, policy } from '../../../xfs/commands/volumes.ts'
import { LiveGrid } from '../../support/live-grid.ts'
import { until } from '../../support/machine.ts'

/** End-to-end tests from the commands to the disks of three real daemons. */

const home = mkdtempSync(join(tmpdir(), 'roost-files-'))
/** Larger than the limit for buffered requests. */
const large = randomBytes(9 * 1_048_576 + 7)
let grid: LiveGrid
beforeAll(async () => {
  grid = await LiveGrid.start(3, () => {}, { members: 1 })
  await grid.waitForStores()
  mkdirSync(join(home, 'tree/below'), { recursive: true })
  writeFileSync(join(home, 'tree/large'), large)
  writeFileSync(join(home, 'tree/below/empty'), '')
  writeFileSync(join(home, 'tree/below/zeros'), Buffer.alloc(3_000_000))
  symlinkSync('below/zeros', join(home, 'tree/link'))
})
afterAll(async () => {
  rmSync(home, { recursive: true, force: true })
  await grid.end()
})

const at = (number: number, run: (context: CommandContext) => Promise<void>): Promise<any> => grid.command(number, run)

/** Returns the contents of all files and links in a tree, by path. */
function contentOf(directory: string): Record<string, string> {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true }).filter(
    (entry) => !entry.isDirectory(),
  )
  return Object.fromEntries(
    entries.map((entry) => {
      const path = join(entry.parentPath, entry.name)
      return [path.slice(directory.length), entry.isSymbolicLink() ? readlinkSync(path) : readFileSync(path, 'latin1')]
    }),
  )
}

/** Returns the files in the daemons' data directories that contain a string. */
function filesWith(text: string): string {
  const directories = [1, 2, 3].map((number) => join(grid.dir, String(number)))
  return spawnSync('grep', ['-rlasF', '-D', 'skip', text, ...directories]).stdout.toString()
}

test('a tree uploaded on one node reads identically on another, even after a store is killed', async () => {
  const tree = join(home, 'tree')
  expect(await at(1, (context) => makeVolume(context, 'home', {}))).toMatchObject({ copiesCount: 3, quorumCount: 2 })
  await at(1, (context) => put(context, [tree], 'home:/', { recursive: true }))
  const fetched = join(home, 'fetched')
  await at(2, (context) => get(context, ['home:/tree'], fetched, { recursive: true }))
  expect(contentOf(fetched)).toEqual(contentOf(tree))

  // A write waits only briefly for the copies beyond its quorum, and leaves the late ones to repair.
  await at(1, (context) => health(context, 'home', { now: true }))
  const { pieces } = await at(1, (context) => where(context, 'home:/tree/large'))
  expect(pieces.map(({ stores }: { stores: string[] }) => stores.length)).toEqual(pieces.map(() => 3))
  await grid.kill(3)
  await at(1, (context) => copy(context, ['home:/tree'], 'home:/copy', { recursive: true }))
  await at(1, (context) => remove(context, ['home:/tree'], { recursive: true }))
  await at(1, (context) => move(context, ['home:/copy'], 'home:/moved'))
  const again = join(home, 'again')
  await at(2, (context) => get(context, ['home:/moved'], again, { recursive: true }))
  expect(contentOf(again)).toEqual(contentOf(tree))
})

test('deleted files can be read and restored from a snapshot', async () => {
  await at(1, (context) => makeSnapshot(context, 'home', 'monday'))
  await at(2, (context) => remove(context, ['home:/moved'], { recursive: true }))
  const past = 'home:/.snap/monday/moved'
  const fetched = join(home, 'past')
  await at(2, (context) => get(context, ['home:/.snap/mon*/moved'], fetched, { recursive: true }))
  expect(contentOf(fetched)).toEqual(contentOf(join(home, 'tree')))
  await expect(at(1, (context) => makeDirectories(context, [`${past}/new`], {}))).rejects.toMatchObject({
    code: 'EROFS',
  })
  await at(1, (context) => copy(context, [past], 'home:/', { recursive: true }))
  expect(await at(2, (context) => listSnapshots(context, 'home'))).toMatchObject({ snapshots: [{ name: 'monday' }] })
  await at(1, (context) => removeSnapshot(context, 'home', 'monday'))
  const again = join(home, 'back')
  await at(2, (context) => get(context, ['home:/moved'], again, { recursive: true }))
  expect(contentOf(again)).toEqual(contentOf(join(home, 'tree')))
})

test('sets and shows an ACL in setfacl and getfacl syntax', async () => {
  const { owner } = await at(1, (context) => show(context, 'home:/moved'))
  const { files } = await at(1, (context) => access(context, 'home:/moved', [`user:${owner}:rx`, 'd:o::-'], {}))
  expect(files[0].entries).toEqual(expect.arrayContaining([`user:${owner}:r-x`, 'mask::r-x', 'default:other::---']))
  expect(await at(2, (context) => access(context, 'home:/moved', [], {}))).toEqual({ files })
})

test('a group created on one node can be used on another', async () => {
  const { owner } = await at(1, (context) => show(context, 'home:/moved'))
  await at(1, (context) => group(context, 'home', ['lab', owner]))
  await at(2, (context) => changeGroup(context, 'lab', ['home:/mov*']))
  expect(await at(1, (context) => show(context, 'home:/moved'))).toMatchObject({ group: 'lab' })
  expect(await at(2, (context) => group(context, 'home', ['lab']))).toEqual({ members: [owner] })
  await at(1, (context) => group(context, 'home', ['lab', `-${owner}`]))
  expect(await at(2, (context) => group(context, 'home', []))).toEqual({ groups: [] })
})

test('a physical name reads only the replica on the named node', async () => {
  const { names } = await at(1, (context) => where(context, 'home:/moved/large', { pfn: true }))
  const [, living, killed] = (await grid.daemons()).map(({ id }) => names.findLast((name: string) => name.includes(id)))
  expect(await at(1, (context) => cat(context, [living]))).toMatchObject({
    base64: large.subarray(-7).toString('base64'),
  })
  await expect(at(1, (context) => cat(context, [killed]))).rejects.toMatchObject({ code: 'STORES_UNREACHABLE' })
})

test('anyone can read a temporary URL until it expires or the file changes', async () => {
  await at(1, (context) => copy(context, ['home:/moved/large'], 'home:/given', {}))
  const give = async (time: string): Promise<string> =>
    (await at(2, (context) => urlOf(context, ['home:/given'], { for: time }))).urls[0]
  const statusOf = async (url: string, method = 'HEAD'): Promise<number> => (await fetch(url, { method })).status
  const [brief, lasting] = [await give('1s'), await give('1h')]
  const part = await fetch(lasting, { headers: { range: 'bytes=5-' } })
  expect(large.subarray(5).equals(await part.bytes())).toBe(true)
  expect(await statusOf(lasting, 'PUT')).toBe(404)
  expect(await statusOf(lasting.replace('/given', 'x/given'))).toBe(410)
  await until('the URL has expired', async () => (await statusOf(brief)) === 410)
  expect(await statusOf(lasting)).toBe(200)
  await at(1, (context) => copy(context, ['home:/moved/below/zeros'], 'home:/given', {}))
  expect(await statusOf(lasting)).toBe(410)
})

test('direct delivery needs the Unix socket and an empty file with the expected identity', async () => {
  const file = join(home, 'delivered')
  writeFileSync(file, '')
  const { dev, ino } = statSync(file, { bigint: true })
  const authorization = `Bearer ${readFileSync(join(grid.dir, '1/api.token'), 'utf8').trim()}`
  const { api } = await grid.status(1)
  const ask = async (identity: string, options = grid.fetchOf(1)): Promise<unknown> => {
    const body = JSON.stringify({ path: '/moved/large', file, identity })
    const headers = { 'content-type': 'application/json', authorization }
    return (await options(`${api}/xfs/volumes/home/deliveries`, { method: 'POST', headers, body })).json()
  }
  expect(await ask(`${dev}:${ino + 1n}`)).toEqual({ isDelivered: false })
  expect(await ask(`${dev}:${ino}`, fetch)).toEqual({ isDelivered: false })
  expect(await ask(`${dev}:${ino}`)).toEqual({ isDelivered: true })
  expect(await ask(`${dev}:${ino}`)).toEqual({ isDelivered: false })
  expect(readFileSync(file).equals(large)).toBe(true)
})

test('the HTTP API supports range reads and conditional writes', async () => {
  const fetch = grid.fetchOf(2)
  const url = 'http://roost/xfs/files/home/new%20file'
  const written = await fetch(url, { method: 'PUT', body: large })
  const etag = written.headers.get('etag')!
  const part = await fetch(url, { headers: { range: 'bytes=1048570-2097160', 'if-range': etag } })
  expect([part.status, part.headers.get('content-range')]).toEqual([206, `bytes 1048570-2097160/${large.length}`])
  expect(Buffer.compare(Buffer.from(await part.arrayBuffer()), large.subarray(1_048_570, 2_097_161))).toBe(0)
  const second = { method: 'PUT', body: 'other', headers: { 'if-match': etag } }
  expect((await fetch(url, second)).headers.get('etag')).not.toBe(etag)
  await expect(fetch(url, second)).rejects.toMatchObject({ code: 'ESTALE' })
  expect(await (await fetch(url)).text()).toBe('other')
})

test("replicates data written during a node's downtime once the node returns", async () => {
  await grid.restart(3)
  await until(
    'everything has three copies',
    async () => {
      const { volumes } = await at(2, (context) => health(context, undefined, {}))
      const [{ objectsCount, byCopies }] = volumes
      return objectsCount > 0 && byCopies[3] === objectsCount
    },
    60_000,
  )
})

test('a file expires unless it is pinned, and quota can be reserved', async () => {
  await at(1, (context) => touch(context, ['home:/a.tmp', 'home:/b.tmp']))
  await at(2, (context) => pin(context, ['lfn:/home/a.tmp'], { for: '1h' }))
  await at(2, (context) => expire(context, ['home:/*.tmp'], { in: '1ms' }))
  await until('the unpinned file has expired', async () => {
    await at(1, (context) => health(context, 'home', { now: true }))
    return (await at(1, (context) => show(context, 'home:/b.tmp')).catch((error) => error)).code === 'ENOENT'
  })
  await expect(at(1, (context) => remove(context, ['home:/a.tmp'], {}))).rejects.toMatchObject({ code: 'EBUSY' })
  await at(1, (context) => unpin(context, ['home:/a.tmp'], {}))
  await at(1, (context) => remove(context, ['home:/a.tmp'], {}))

  await at(1, (context) => policy(context, 'home', { quota: '2GiB' }))
  await at(2, (context) => reserve(context, 'home:/', '1GiB', { for: '1h' }))
  expect(await at(1, (context) => policy(context, 'home', {}))).toMatchObject({ reservations: [{ bytes: 2 ** 30 }] })
  await at(2, (context) => unreserve(context, 'home', {}))
  expect(await at(1, (context) => policy(context, 'home', {}))).not.toHaveProperty('reservations')
})

test('an encrypted volume leaves no plaintext on disk, and is readable with its key', async () => {
  const text = 'nobody is to read this'
  const secret = Buffer.alloc(2_000_000, text)
  const file = 'vault:/secret'
  writeFileSync(join(home, 'secret'), secret)
  await at(1, (context) => makeVolume(context, 'vault', { encrypted: true }))
  await at(1, (context) => put(context, [join(home, 'secret')], file, {}))
  const { key: redact } = await at(1, (context) => key(context, 'vault', {}))
  // The catalog is not encrypted, so file names are visible.
  expect(filesWith('secret')).not.toBe('')
  for (const hidden of [text, redact, text.slice(3, 15)]) expect(filesWith(hidden)).toBe('')

  // Authorise another node without giving it the key.
  const none = { get: async () => undefined, add: async () => {}, remove: async () => {} }
  await at(2, (context) => show({ ...context, keys: none }, file))
  const url = 'http://roost/xfs/files/vault/secret'
  await expect(grid.fetchOf(2)(url)).rejects.toMatchObject({ code: 'KEY_REQUIRED' })
  await expect(grid.fetchOf(2)(url, { method: 'PUT', body: text })).rejects.toMatchObject({ code: 'KEY_REQUIRED' })
  await at(2, (context) => show(context, file))
  const part = await grid.fetchOf(2)(url, { headers: { range: 'bytes=1048570-1048599' } })
  expect(await part.text()).toBe(secret.toString('latin1', 1_048_570, 1_048_600))
  const { stores } = await at(2, (context) => scrub(context, 'vault'))
  expect(stores.map((store: { damagedCount: number }) => store.damagedCount)).toEqual([0, 0, 0])
})

test("changes a volume's policy, adds and removes replicas, and removes the volume", async () => {
  const file = 'home:/new file'
  const copiesOf = async (): Promise<number> => (await at(1, (context) => where(context, file))).pieces[0].stores.length
  await at(1, (context) => policy(context, 'home', { copies: 1, quorum: 1 }))
  await until('no file has more than one copy', async () => (await copiesOf()) === 1, 60_000)
  const { stores } = await at(1, (context) => scrub(context, 'home'))
  expect(stores).toHaveLength(3)
  // Wait for trimming to finish, so that the added replicas do not count as surplus.
  await at(1, (context) => health(context, 'home', { now: true }))
  for (const node of ['dev-1', 'dev-2', 'dev-3'])
    await at(1, (context) => changeReplica(context, 'add', 'home:/new*', node))
  await at(1, (context) => health(context, 'home', { now: true }))
  expect(await copiesOf()).toBe(3)
  await at(1, (context) => changeReplica(context, 'remove', file, 'dev-2'))
  expect(await copiesOf()).toBe(2)
  await at(2, (context) => removeVolume(context, 'home', { yes: true }))
  await expect(copiesOf()).rejects.toMatchObject({ code: 'VOLUME_NOT_FOUND' })
  await at(1, (context) => makeVolume(context, 'home', {}))
})
