import { hash, randomBytes } from 'node:crypto'
import { request as httpRequest } from 'node:http'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { CommandContext, Fetch } from '../../../overlay/contract/index.ts'
import { listLocks, lock } from '../../../xfs/commands/lock.ts'
import { append, overwrite } from '../../../xfs/commands/put-part.ts'
import { makeVolume } from '../../../xfs/commands/volumes.ts'
import { LiveGrid } from '../../support/live-grid.ts'
import { until } from '../../support/machine.ts'

/** Partial writes and locks, through two real daemons. */

const MIB = 1_048_576
const home = mkdtempSync(join(tmpdir(), 'roost-parts-'))
const url = (name: string): string => `http://roost/xfs/files/home/${name}`
let grid: LiveGrid
const one: Fetch = (...request) => grid.fetchOf(1)(...request)
const other: Fetch = (...request) => grid.fetchOf(2)(...request)
beforeAll(async () => {
  grid = await LiveGrid.start(2, () => {}, { members: 1 })
  await grid.waitForStores()
  await at(1, (context) => makeVolume(context, 'home', {}))
  // Authorise the second node for the volume.
  writeFileSync(join(home, 'empty'), '')
  await at(2, (context) => append(context, [join(home, 'empty')], 'home:/known'))
})
afterAll(async () => {
  rmSync(home, { recursive: true, force: true })
  await grid.end()
})

const at = (number: number, run: (context: CommandContext) => Promise<void>): Promise<any> => grid.command(number, run)
const textOf = async (name: string): Promise<string> => (await one(url(name))).text()

test('of two daemons that create a volume at once, only one succeeds', async () => {
  for (const name of ['race-1', 'race-2', 'race-3']) {
    const outcomes = await Promise.allSettled([1, 2].map((on) => at(on, (context) => makeVolume(context, name, {}))))
    const refusals = outcomes.flatMap((outcome) => (outcome.status === 'rejected' ? [outcome.reason.message] : []))
    expect(refusals).toEqual([expect.stringContaining('already exists')])
  }
})

test('overwrites ranges across chunk boundaries and past the end of the file', async () => {
  const whole = randomBytes(3 * MIB)
  const part = randomBytes(2 * MIB)
  const range = (from: number): string => `bytes ${from}-${from + part.length - 1}/*`
  await one(url('f'), { method: 'PUT', body: whole })
  // `curl -C` uses PUT, and our own commands use PATCH.
  await other(url('f'), { method: 'PUT', body: part, headers: { 'content-range': range(7) } })
  await one(url('f'), { method: 'PATCH', body: part, headers: { 'content-range': range(4 * MIB) } })
  const expected = Buffer.concat([whole, Buffer.alloc(MIB), part])
  part.copy(expected, 7)
  const found = Buffer.from(await (await other(url('f'))).arrayBuffer())
  expect(found.equals(expected)).toBe(true)
})

test('a partial write with a wrong range or a stale ETag changes nothing', async () => {
  const { headers } = await one(url('g'), { method: 'PUT', body: 'whole' })
  const patch = (body: string, given: Record<string, string>) =>
    one(url('g'), { method: 'PATCH', body, headers: given })
  for (const range of ['bytes 0-3/*', 'bytes 0-5/*', 'bytes 3-0/*', 'words 0-4/*'])
    await expect(patch('other', { 'content-range': range })).rejects.toMatchObject({ code: 'USAGE' })
  const mine = { 'content-range': 'bytes 0-0/*', 'if-match': headers.get('etag')! }
  await patch('W', mine)
  await expect(patch('V', mine)).rejects.toMatchObject({ code: 'ESTALE' })
  expect(await textOf('g')).toBe('Whole')
})

function statusOf(method: string, name: string, headers: Record<string, string> = {}): Promise<number | undefined> {
  const socketPath = join(grid.dir, '1', 'roost.sock')
  return new Promise((resolve, reject) =>
    httpRequest(url(name), { socketPath, method, headers }, (response) => resolve(response.resume().statusCode))
      .on('error', reject)
      .end(method.startsWith('P') ? 'new' : undefined),
  )
}

const PAST = 'Mon, 01 Jan 2001 00:00:00 GMT'
const FUTURE = 'Fri, 01 Jan 2100 00:00:00 GMT'

test.each<[string, Record<string, string>, number]>([
  ['GET', { 'if-match': '"a,b", TAG' }, 200],
  ['GET', { 'if-match': 'W/TAG' }, 412],
  ['GET', { 'if-none-match': '"1", W/TAG' }, 304],
  ['HEAD', { 'if-none-match': '*' }, 304],
  ['HEAD', { range: 'bytes=1-1' }, 200],
  ['GET', { 'if-modified-since': FUTURE }, 304],
  ['GET', { 'if-modified-since': '2100' }, 200],
  ['GET', { 'if-modified-since': FUTURE, 'if-none-match': '"1"' }, 200],
  ['GET', { 'if-unmodified-since': 'Sunday, 06-Nov-94 08:49:37 GMT' }, 412],
  ['GET', { 'if-unmodified-since': 'Sun Nov  6 08:49:37 1994' }, 412],
  ['PUT', { 'if-none-match': '*' }, 412],
  ['PUT', { 'if-none-match': 'TAG' }, 412],
  ['PUT', { 'if-match': '"other"' }, 412],
  ['PUT', { 'if-unmodified-since': PAST }, 412],
  ['PUT', { 'if-unmodified-since': PAST, 'if-match': '"1", TAG' }, 200],
  ['PUT', { 'if-modified-since': FUTURE }, 200],
  ['PUT', { 'content-md5': hash('md5', 'new', 'base64') }, 200],
  ['PUT', { 'content-md5': hash('md5', 'new', 'hex') }, 400],
  ['PUT', { 'content-md5': hash('md5', 'other', 'base64') }, 400],
  ['POST', { 'content-md5': hash('md5', 'other', 'base64') }, 400],
  ['DELETE', { 'if-match': '"1"' }, 412],
  ['DELETE', { 'if-match': 'TAG' }, 204],
  ['DELETE', {}, 204],
])('%s with %j gets %i', async (method, given, status) => {
  const etag = (await one(url('c'), { method: 'PUT', body: 'old' })).headers.get('etag')!
  const headers = Object.fromEntries(Object.entries(given).map(([name, value]) => [name, value.replace('TAG', etag)]))
  expect(await statusOf(method, 'c', headers)).toBe(status)
  if (status === 204) expect(await statusOf('DELETE', 'c')).toBe(404)
  else expect(await textOf('c')).toBe(method === 'PUT' && status === 200 ? 'new' : 'old')
})

test('concurrent appends are all kept and never interleaved', async () => {
  const lines = Array.from({ length: 6 }, (_, number) => `line ${String(number).padStart(2, '0')}\n`)
  await Promise.all(lines.map((body, number) => (number % 2 ? one : other)(url('log'), { method: 'POST', body })))
  expect((await textOf('log')).match(/.*\n/g)!.toSorted()).toEqual(lines)
})

test('put --append and put --at write parts of a file', async () => {
  const file = join(home, 'text')
  writeFileSync(file, 'abc')
  await at(1, (context) => append(context, [file, file], 'home:/text'))
  await at(2, (context) => overwrite(context, [file], { target: 'home:/text', offset: 1 }))
  expect(await textOf('text')).toBe('aabcbc')
})

test('fs lock excludes commands on other nodes until it exits', async () => {
  const path = 'home:/lock'
  const marker = join(home, 'go on')
  const wait = `until [ -e '${marker}' ]; do sleep 0.1; done; exit 7`
  const first = at(1, (context) => lock(context, path, ['sh', '-c', wait], {}))
  first.catch(() => {})
  const locks = async (): Promise<any[]> =>
    (await at(2, (context) => listLocks(context, path)).catch(() => ({ locks: [] }))).locks
  await until('it is locked', async () => (await locks()).length === 1)
  const second = (options: object) => at(2, (context) => lock(context, path, ['true'], options))
  await expect(second({ wait: 0 })).rejects.toMatchObject({ code: 'EAGAIN' })
  const waiting = second({ wait: 30 })
  waiting.catch(() => {})
  writeFileSync(marker, '')
  await expect(first).rejects.toThrow('exit 7')
  await expect(waiting).rejects.toThrow('exit 0')
  expect(await locks()).toEqual([])
})
