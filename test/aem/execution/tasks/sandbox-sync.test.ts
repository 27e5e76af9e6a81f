import { randomUUID } from 'node:crypto'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { CHUNK_BYTES, type AskUnit } from '../../../../aem/execution/tasks/messages.ts'
import { SandboxReplica, SandboxSync } from '../../../../aem/execution/tasks/sync/index.ts'

/** Creates two sandboxes with the same files. `sync` starts from the stored state each time, as after a restart. */
async function sandboxes() {
  const root = fs.mkdtempSync(join(tmpdir(), 'roost-sync-'))
  onTestFinished(() => fs.rmSync(root, { recursive: true }))
  const open = async (name: string): Promise<AskUnit> => {
    const work = join(root, name, 'work')
    fs.mkdirSync(join(work, 'dir'), { recursive: true })
    fs.writeFileSync(join(work, 'log'), 'start\n')
    const replica = new SandboxReplica({ path: join(root, name), work })
    await replica.recordInitial()
    return (message) => replica.answer(message as never) as never
  }
  const units = { first: await open('first'), other: await open('other') }
  const sync = (): SandboxSync => new SandboxSync({ units, index: 1, statePath: join(root, 'state') })
  return { root, units, sync, first: join(root, 'first/work'), other: join(root, 'other/work') }
}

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

test.each(['../../private', 'out/private', 'direct'])('the path %s does not leave the sandbox', async (path) => {
  const { root, other, units } = await sandboxes()
  fs.writeFileSync(`${root}/private`, 'private')
  fs.symlinkSync(root, `${other}/out`)
  fs.symlinkSync(`${root}/private`, `${other}/direct`)
  const read = await units.other({ type: 'read', path, offset: 0, bytes: 10 }).catch(() => ({ data: '' }))
  const upload = randomUUID()
  const entry = { kind: 'file', version: '', bytes: 1, mode: 0o600, mtimeMs: 0 } as const
  await units.other({ type: 'upload', upload, offset: 0, data: 'eA==' })
  await expect(units.other({ type: 'commit', upload, path, entry, appends: true })).rejects.toThrow(/ENO|ELOOP|invalid/)
  expect([read.data, fs.readFileSync(`${root}/private`, 'utf8')]).toEqual(['', 'private'])
})
