import { randomUUID } from 'node:crypto'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { CHUNK_BYTES } from '../../../../aem/execution/tasks/messages.ts'
import { restoreSyncState, withSyncStateInside } from '../../../../aem/execution/tasks/sync/index.ts'
import { treeOf } from '../../data/results/tree.ts'
import { sandboxes } from './sandboxes.ts'

test('copies large files, odd names, modes, links and deletions, and never copies them back', async () => {
  const { first, other, sync } = await sandboxes()
  const odd = (directory: string): Buffer => Buffer.from(`${directory}/caf\xE9\n`, 'latin1')
  const contents = Buffer.alloc(CHUNK_BYTES + 5, 'abc')
  fs.writeFileSync(odd(first), contents, { mode: 0o500 })
  fs.symlinkSync(`${first}/log`, `${first}/link`)
  fs.rmdirSync(`${first}/dir`)
  await sync().push()
  expect(fs.readFileSync(odd(other)).equals(contents)).toBe(true)
  expect(fs.statSync(odd(other)).mode & 0o777).toBe(0o500)
  expect([fs.readlinkSync(`${other}/link`), fs.existsSync(`${other}/dir`)]).toEqual(['log', false])

  fs.rmSync(odd(first))
  fs.mkdirSync(`${first}/dir`)
  expect(await sync().pull()).toEqual([])
  await sync().push()
  for (const directory of [first, other]) expect(fs.readdirSync(directory)).toEqual(['dir', 'link', 'log'])
})

test('merges each appended line once, and keeps both versions after other conflicts', async () => {
  const { first, other, sync } = await sandboxes()
  for (const round of [1, 2]) {
    fs.appendFileSync(`${first}/log`, `first ${round}\n`)
    fs.appendFileSync(`${other}/log`, `other ${round}\n`)
    expect(await sync().pull()).toEqual([])
  }
  await sync().push()
  expect(fs.readFileSync(`${other}/log`, 'utf8')).toBe('start\nfirst 1\nother 1\nfirst 2\nother 2\n')

  for (const directory of [first, other]) {
    fs.writeFileSync(`${directory}/log`, directory)
    fs.writeFileSync(`${directory}/same`, 'same')
  }
  expect(await sync().pull()).toEqual(['several nodes wrote log; the version of node 1 is in log.node-1'])
  expect(['log', 'log.node-1'].map((name) => fs.readFileSync(join(first, name), 'utf8'))).toEqual([first, other])
})

test.for([true, false])('keeps equal additions, and one to a touched file (hashed: %s)', async (isHashed) => {
  const { first, other, sync } = await sandboxes({ log: 'a', touched: 'a' }, { isHashed })
  for (const directory of [first, other]) fs.appendFileSync(`${directory}/log`, 'b')
  fs.utimesSync(`${first}/touched`, 1, 1)
  fs.appendFileSync(`${other}/touched`, 'b')
  expect([await sync().pull(), treeOf(first)]).toEqual([[], { log: 'abb', touched: 'ab' }])
})

test('passes on a new time or mode without the contents, and reads no untouched file', async () => {
  const { first, other, sync, requests } = await sandboxes()
  await sync().push()
  expect(requests).toEqual(['changes'])
  fs.chmodSync(`${first}/log`, 0o700)
  fs.utimesSync(`${first}/log`, 5, 5)
  await sync().push()
  const { mode, mtimeMs } = fs.statSync(`${other}/log`)
  expect([mode & 0o777, mtimeMs, requests.includes('read')]).toEqual([0o700, 5_000, false])
})

test('keeps what a task writes while its file is being replaced', async () => {
  const { first, other, sync, units } = await sandboxes()
  fs.writeFileSync(`${other}/log`, 'other')
  const ask = units.first
  units.first = (message) => {
    if (message.type === 'upload') fs.writeFileSync(`${first}/log`, 'late')
    return ask(message)
  }
  await sync().pull()
  expect(treeOf(first)).toEqual({ log: 'late', 'log.node-1': 'other' })
})

test('continues from the state that 0.4 has stored', async () => {
  const { root, first, other, sync } = await sandboxes({}, { isHashed: false })
  const put = (directory: string, name: string, text: string): string => {
    fs.writeFileSync(join(directory, name), text)
    const { ino, size, mtimeMs, mode } = fs.statSync(join(directory, name))
    return `${ino} ${size} ${mtimeMs} ${mode}`
  }
  const agreed = ['pushed', 'pulled', 'both', 'log', 'deleted'].map((name): unknown => [
    name,
    { first: put(first, name, 'a'), other: put(other, name, 'a'), commonBytes: 1 },
  ])
  put(first, 'merged', 'a01')
  agreed.push(['merged', { first: 'outdated', other: put(other, 'merged', 'a1'), commonBytes: 1, mergedBytes: 2 }])
  fs.writeFileSync(`${root}/first/synced-1`, JSON.stringify(agreed))
  for (const [name, text] of Object.entries({ pushed: 'new', both: 'first', log: 'a0' })) put(first, name, text)
  for (const [name, text] of Object.entries({ pulled: 'new', both: 'other', log: 'a1', merged: 'a12' }))
    put(other, name, text)
  fs.rmSync(`${other}/deleted`)
  await sync().push()
  expect(treeOf(other)['pushed']).toBe('new')
  await sync().pull()
  const expected = { pushed: 'new', pulled: 'new', both: 'first', 'both.node-1': 'other', log: 'a01', merged: 'a012' }
  expect(treeOf(first)).toEqual(expected)
})

test('a checkpoint keeps a rewrite that left the size and time alone', async () => {
  const before = await sandboxes({ log: 'a', same: 'a' }, { isMovable: true })
  const after = await sandboxes({}, { isMovable: true })
  fs.writeFileSync(`${before.other}/log`, 'b')
  fs.utimesSync(`${before.other}/log`, 1, 1)
  for (const side of ['first', 'other'] as const) {
    const [from, to] = [before, after].map((one) => ({ path: join(one.root, side), work: one[side] }))
    await withSyncStateInside(from!, 2, async () =>
      fs.cpSync(from!.work, to!.work, { recursive: true, preserveTimestamps: true }),
    )
    fs.rmSync(join(to!.path, 'initial-files'))
    await restoreSyncState(to!, 2)
  }
  expect([await after.sync().pull(), treeOf(after.first)]).toEqual([[], { log: 'b', same: 'a' }])
})

test.each(['../../private', 'out/private', 'direct'])('the path %s does not leave the sandbox', async (path) => {
  const { root, other, units } = await sandboxes()
  fs.writeFileSync(`${root}/private`, 'private')
  fs.symlinkSync(root, `${other}/out`)
  fs.symlinkSync(`${root}/private`, `${other}/direct`)
  const read = await units.other({ type: 'read', path, offset: 0, bytes: 10 }).catch(() => ({ data: '' }))
  const upload = randomUUID()
  const entry = { kind: 'file', version: '', bytes: 1, mode: 0o600, mtimeMs: 0 } as const
  await units.other({ type: 'upload', upload, offset: 0, data: 'eA==' })
  await expect(units.other({ type: 'commit', upload, path, entry, contents: 'append' })).rejects.toThrow(
    /ENO|ELOOP|invalid/,
  )
  expect([read.data, fs.readFileSync(`${root}/private`, 'utf8')]).toEqual(['', 'private'])
})
